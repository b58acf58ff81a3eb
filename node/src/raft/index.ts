/** The consensus core's entry point. */

export { whyImpossible } from "./admission.ts";
export { InvariantViolation } from "./assertion.ts";
export { ClusterInvariants, checkInvariants, type RaftView } from "./invariants.ts";
export type { TermRun } from "./log/term-runs.ts";
export {
  decodeConfiguration,
  encodeConfiguration,
  readIncarnation,
} from "./membership/configuration-codec.ts";
export type {
  AppendEntries,
  AppendEntriesResponse,
  InstallSnapshot,
  Message,
  RequestVote,
} from "./messages.ts";
export type { RaftOptions } from "./options.ts";
export { createRaft, type Raft } from "./raft.ts";
export type {
  Acceptance,
  ClusterId,
  Configuration,
  Effects,
  EntriesToRead,
  Entry,
  EntryType,
  HardState,
  Incarnation,
  Input,
  LogIndex,
  LogWrite,
  Member,
  MemberRole,
  MembershipChange,
  NodeId,
  Progress,
  RaftRestore,
  RaftStatus,
  ReadGrant,
  Rejection,
  RejectionReason,
  Role,
  SnapshotMetadata,
  Term,
} from "./types.ts";
export { RAFT_GROUP, toClusterId, toIncarnation, toLogIndex, toNodeId, toTerm } from "./types.ts";
