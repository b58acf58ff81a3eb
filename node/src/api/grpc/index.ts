/** Exports of the etcd API. */

import type { Method } from "../etcd/index.ts";
import {
  clusterMethods,
  leaseMethods,
  lockMethods,
  rangeMethods,
  transactionMethods,
  watchMethods,
} from "../etcd/index.ts";
import { GrpcServer, type GrpcServerSetup } from "./grpc-server.ts";
import { withReflection } from "./reflection.ts";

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
export function createEtcdServer(setup: Omit<GrpcServerSetup, "methods">): GrpcServer {
  return new GrpcServer({ ...setup, methods: etcdMethods });
}
