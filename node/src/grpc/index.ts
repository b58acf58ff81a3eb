/** Exports of the etcd API. */
import { clusterMethods } from "./cluster.ts";
import { GrpcServer, type GrpcServerSetup } from "./grpc-server.ts";
import { leaseMethods } from "./leases.ts";
import { lockMethods } from "./locks.ts";
import type { Method } from "./method.ts";
import { rangeMethods } from "./ranges.ts";
import { withReflection } from "./reflection.ts";
import { transactionMethods } from "./transactions.ts";
import { watchMethods } from "./watches.ts";

export type { GrpcServer } from "./grpc-server.ts";

/** By path. */
export const etcdMethods: ReadonlyMap<string, Method> = new Map(
  Object.entries(
    withReflection({
      ...rangeMethods,
      ...transactionMethods,
      ...leaseMethods,
      ...lockMethods,
      ...watchMethods,
      ...clusterMethods,
    }),
  ),
);

/** The API of etcd, for `listen.etcd`. */
export const createEtcdServer = (setup: Omit<GrpcServerSetup, "methods">): GrpcServer =>
  new GrpcServer({ ...setup, methods: etcdMethods });
