/**
 * The contract between RPC methods (api/etcd) and the transports that carry them (api/grpc). The
 * composition root hands a table of methods to a transport, so neither imports the other.
 */

export { borrowBuffer, returnBuffer } from "../../buffers/index.ts";
export { type Encoded, embed, LargeResponse } from "./large-response.ts";
export type { Call, Client, Messages, Meter, Method, Methods } from "./method.ts";
export { contextOf, ETCD_VERSION, SMALL_RESPONSE_BYTES, streaming, unary } from "./method.ts";
export { allocateMessage } from "./slab.ts";
export {
  clientLeftError,
  describeStatus,
  etcdError,
  etcdErrors,
  GrpcError,
  statusCodes,
  toCancelReason,
  toGrpcError,
  toStreamError,
} from "./status.ts";
