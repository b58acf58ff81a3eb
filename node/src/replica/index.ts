/** The driver's entry point. */
export type { HashComparison } from "./checks/hash-comparison.ts";
export type { ReplicaOptions } from "./options.ts";
export type {
  AdminOutcome,
  AdminRequest,
  Announcement,
  Applied,
  ComparedHashes,
  Divergence,
  ForwardedProposal,
  ForwardRejection,
  HashReport,
  Identity,
  IncomingSnapshot,
  LeaseAsk,
  LeaseChange,
  PeerMessage,
  PrefixUsage,
  Recovered,
  Runtime,
  SealingKeys,
  SettledCommand,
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
export type {
  AppliedListeners,
  ClientIdentity,
  JoinRequest,
  NodePhase,
  NodeService,
  ReplicaErrorCode,
  ReplicaService,
  ReplicaStatus,
} from "./service.ts";
export { ReplicaError } from "./service.ts";
export type { PendingChange } from "./settings/plan.ts";
export type {
  EventsResult,
  GetResult,
  HistoryWindow,
  KeyGrouping,
  KeyValue,
  LeaseRow,
  ReadFailure,
  ScanRequest,
  ScanResult,
  StateReader,
} from "./state-reader.ts";
