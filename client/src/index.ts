/** Exports of @kvcluster/client: what other packages may use is exported here by name. */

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
export {
  type Connect,
  type ConnectionSettings,
  createAgent,
} from "./http/connections.ts";
export type { EntryPage, LeaseDetails } from "./http/decode-documents.ts";
export { decodeProblem } from "./http/decode-response.ts";
export { normalizeEndpoint, type ProbeOutcome, probeReadiness } from "./http/probe.ts";
export type { TlsSettings } from "./http/secure.ts";
export { leadersAmong, type ProbedEndpoint } from "./leader-tracker.ts";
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
export {
  type AttemptOutcome,
  defaultPickerSettings,
  isAboutCluster,
  type Picked,
  Picker,
  type PickerClock,
  type PickerSettings,
  type PickRequest,
} from "./picking/picker.ts";
export {
  type AttemptFailure,
  judge,
  type RequestKind,
  RetryBudget,
  type RetryVerdict,
} from "./picking/retry-policy.ts";
export type {
  BatchItem,
  CompareAndSetResult,
  DeleteOptions,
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
