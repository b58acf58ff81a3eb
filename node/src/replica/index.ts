/**
 * Exports of the replica, which runs one member of a Raft group. It connects the pure Raft core to
 * storage and the network (ports.ts), and offers proposals and read barriers (service.ts).
 */

export type {
  AppliedListeners,
  ClientIdentity,
  JoinRequest,
  NodePhase,
  NodeService,
  ReplicaErrorCode,
  ReplicaService,
  ReplicaStatus,
  WriteGuard,
} from "./api.ts";
export { type LateOutcome, lateOutcomeOf, ReplicaError, unknownOutcome } from "./api.ts";
export { EPOCHS_MAX } from "./checks/epochs.ts";
export { announcementOf } from "./cluster-settings/agreement.ts";
export type {
  Consistency,
  CurrentRecord,
  CurrentRecords,
  KeyAtRevision,
  LeasedKeysRequest,
  ReplicaPort,
  ReplicaSummary,
  StaleLimit,
  StateAge,
} from "./data-port.ts";
export { Cancellation, Deadline, nextTurn } from "./deadline.ts";
export type { ReplicaOptions } from "./options.ts";
export type {
  AdminOutcome,
  AdminRequest,
  Announcement,
  Applied,
  AppliedChange,
  AppliedChanges,
  ComparedHashes,
  Divergence,
  EngineStats,
  ExpiredLease,
  ForwardedProposal,
  ForwardRejection,
  HashComparison,
  HashReport,
  Identity,
  IncomingSnapshot,
  LeaseChange,
  LeaseQuery,
  LineageRecord,
  LineageReport,
  LinkedEpoch,
  MemberAnnouncement,
  OtherShards,
  PeerMessage,
  PendingChange,
  Placement,
  PrefixObserver,
  PrefixUsage,
  ProposalResult,
  Recovered,
  ReplicaObserver,
  Rollback,
  Runtime,
  SealingKeys,
  ServiceRuntime,
  SnapshotPurpose,
  SnapshotSink,
  SnapshotSource,
  StateSummary,
  Storage,
  StorageExcess,
  StorageStats,
  Transport,
  TransportHandlers,
  UsageMeter,
} from "./ports.ts";
export { Replica } from "./replica.ts";
export { LateOutcomes } from "./requests/late-outcomes.ts";
export { callForAll, sharedInTurn, sharingKeyOf } from "./requests/shared-calls.ts";
export { Stage, type StageTimer } from "./stages.ts";
export type {
  EventsResult,
  GetResult,
  HistoryWindow,
  KeyGrouping,
  KeySize,
  KeyValue,
  LeaseRow,
  ReadFailure,
  RecordPage,
  ScanRequest,
  ScanResult,
  ShardPosition,
  StateReader,
} from "./state-reader.ts";
export { codeOf, nextChunk, sleep, soon, tolerate } from "./tasks.ts";
