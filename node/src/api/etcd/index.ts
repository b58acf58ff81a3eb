/** The methods of etcd's v3 API, independent of the transport that carries them. */

import type { Methods } from "../rpc/index.ts";
import { clusterMethods } from "./cluster.ts";
import { importMethods } from "./import.ts";
import { leaseMethods } from "./leases.ts";
import { lockMethods } from "./locks.ts";
import { rangeMethods } from "./ranges.ts";
import { transactionMethods } from "./transactions.ts";
import { userMethods } from "./users.ts";
import { watchMethods } from "./watches.ts";

/** Every method that KVCluster implements. docs/etcd.md lists the differences from etcd. */
export const etcdMethods: Methods = {
  ...rangeMethods,
  ...transactionMethods,
  ...leaseMethods,
  ...lockMethods,
  ...watchMethods,
  ...clusterMethods,
  ...userMethods,
  ...importMethods,
};
