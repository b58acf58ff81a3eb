/** What the npm package exports. docs/reference/client.md describes it. */

export type {
  BackupProblem,
  BackupStatus,
  FullBackupSummary,
  KeyBounds,
  KeyLocation,
  MoveRequest,
  MoveStatus,
  Permission,
  RangeLoss,
  RestorablePeriod,
  RestorePoint,
  RestoreTestSummary,
  RoleInfo,
  RoleRequest,
  ShardAddress,
  ShardBackupStatus,
  ShardingRequest,
  ShardRange,
  ShardStatus,
  ShardsResponse,
  ShardUsage,
  UserInfo,
  UserRequest,
} from "@kvcluster/protocol";
export { KVStoreClient } from "./client.ts";
export { type AccessQuestion, ClusterAdmin, type MemberRef } from "./cluster-admin.ts";
export type { BarrierOptions } from "./concurrency/barrier.ts";
export type { IncrementOptions } from "./concurrency/counter.ts";
export type { ElectionOptions, Lock, LockOptions } from "./concurrency/lock.ts";
export { type CacheOptions, RangeCache } from "./concurrency/range-cache.ts";
export { type Auth, readSecret } from "./credentials.ts";
export { type Bytes, Entry } from "./entries.ts";
export {
  type ClientErrorCode,
  KVClientError,
  type KVClientErrorDetails,
  UnknownOutcomeError,
} from "./errors.ts";
export type { EntryPage, LeaseDetails } from "./http/decode-documents.ts";
export type { Connect, TlsSettings } from "./http/secure.ts";
export type { Leases } from "./lease.ts";
export { Lease, type LeaseOptions } from "./lease.ts";
export {
  type CallOptions,
  type ClientLimits,
  defaultClientLimits,
  type KVStoreClientOptions,
  parseEndpoints,
} from "./options.ts";
export type { EndpointHealth, EndpointView } from "./picking/endpoint.ts";
export type {
  BatchItem,
  CompareAndSetResult,
  DeleteOptions,
  Expiry,
  GetOptions,
  KeyRange,
  ListOptions,
  RangeToDelete,
  ReadOptions,
  SetOptions,
} from "./requests.ts";
export type { ShardOptions } from "./shard-options.ts";
export type { SnapshotOptions, SnapshotStream } from "./snapshot-stream.ts";
export { mintToken } from "./token.ts";
export type {
  Expected,
  KeyOrRange,
  Transaction,
  TransactionBranchResult,
  TransactionCondition,
  TransactionOperation,
  TransactionOperationResult,
  TransactionResult,
} from "./transactions.ts";
export type { KeyChange, RevisionChanges, WatchOptions } from "./watch.ts";
export type { Watch } from "./watch-handle.ts";
