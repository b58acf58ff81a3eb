/**
 * The contract between RPC methods (api/etcd) and the transports that carry them (api/grpc). The
 * composition root hands a table of methods to a transport, so neither imports the other.
 */

export type { Call, Client, Messages, Method, Methods } from "./method.ts";
export { callerOf, streaming, unary } from "./method.ts";
export { etcdError, etcdErrors, GrpcError, hasLeft, statusCodes, toGrpcError } from "./status.ts";
