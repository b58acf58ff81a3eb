/** Exports of the reconciler: one pass from observation to status, and its ports. */

export { codeOf, type Failure } from "./failure.ts";
export type {
  ClusterKey,
  KubeErrorCode,
  KubePort,
  KubeView,
  KVUsersPort,
  MembersPort,
  NodeAccess,
  Planner,
  ReadMode,
  ReconcileOptions,
  StoreAccess,
  StoreResult,
} from "./ports.ts";
export { type ReconcileResult, reconcile } from "./reconcile.ts";
