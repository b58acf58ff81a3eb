/** etcd's methods, independent of the transport that carries them. */

export { clusterMethods } from "./cluster.ts";
export { Counts } from "./counts.ts";
export { leaseMethods } from "./leases.ts";
export { lockMethods } from "./locks.ts";
export type { Call, Client, Messages, Method } from "./method.ts";
export { streaming } from "./method.ts";
export { rangeMethods } from "./ranges.ts";
export { etcdError, etcdErrors, GrpcError, hasLeft, statusCodes, toGrpcError } from "./status.ts";
export { transactionMethods } from "./transactions.ts";
export { watchMethods } from "./watches.ts";
