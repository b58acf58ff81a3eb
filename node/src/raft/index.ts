/** The Raft consensus algorithm as a deterministic state machine without I/O. See README.md. */

export type {
  Acceptance,
  Effects,
  EntriesToRead,
  Input,
  LogWrite,
  Progress,
  RaftOptions,
  RaftRestore,
  RaftStatus,
  ReadGrant,
  Rejection,
  RejectionReason,
  Witness,
} from "./api.ts";
export { InvariantViolation } from "./assertion.ts";
export {
  configurationFormat,
  decodeConfiguration,
  encodeConfiguration,
  entryTypeFormat,
  incarnationFormat,
  indexFormat,
  nodeIdFormat,
  snapshotMetadataFormat,
  termFormat,
} from "./confchange/codec.ts";
export { ClusterInvariants, checkInvariants, type RaftView } from "./invariants.ts";
export type { TermRun } from "./log/term-runs.ts";
export { isFromLeader, whyImpossible } from "./message-checks.ts";
export type { AppendEntries, AppendEntriesResponse, Message } from "./messages.ts";
export { createRaft, type Raft } from "./raft.ts";
export type {
  ClusterId,
  Configuration,
  Entry,
  EntryType,
  HardState,
  Incarnation,
  LogIndex,
  Member,
  MembershipChange,
  NodeId,
  SnapshotMetadata,
  Term,
} from "./types.ts";
export { RAFT_GROUP, toClusterId, toIncarnation, toLogIndex, toNodeId, toTerm } from "./types.ts";
