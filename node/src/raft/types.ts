/** A Raft term; 0 before the first election. */
export type Term = number & { readonly __brand: "Term" };
/** The position of an entry in the replicated log; the first entry has index 1. */
export type LogIndex = number & { readonly __brand: "LogIndex" };
/**
 * The identity of a member: the log index of the entry that admitted it. Unique for the life of a
 * cluster and never reused, so a wiped node that comes back can never act as its former self. Ids
 * stay below 2^48: on the wire, the 16 bits above are the Raft group.
 */
export type NodeId = number & { readonly __brand: "NodeId" };
/**
 * The Raft group of every member. A later release may run several groups in one process; this one
 * rejects what belongs to another (docs/adr/0006-formats.md).
 */
export const RAFT_GROUP = 0;
/** 32 lower-case hexadecimal digits, drawn once at bootstrap. */
export type ClusterId = string & { readonly __brand: "ClusterId" };
/**
 * 32 lower-case hexadecimal digits that a node picks at random while it is blank. A member is
 * admitted under one incarnation, so a node that lost its data can't return as its former self.
 */
export type Incarnation = string & { readonly __brand: "Incarnation" };

function assertSafe(value: number, what: string): number {
  if (!Number.isSafeInteger(value) || value < 0) {
    throw new RangeError(`${what} must be a safe integer of at least 0, got ${value}`);
  }
  return value;
}

/** Brands a number as a term. @throws RangeError unless it is a safe integer of at least 0. */
export function toTerm(value: number): Term {
  return assertSafe(value, "term") as Term;
}

/** Brands a number as a log index. @throws RangeError unless a safe integer of at least 0. */
export function toLogIndex(value: number): LogIndex {
  return assertSafe(value, "log index") as LogIndex;
}

/** Brands a number as a node id. @throws RangeError unless a safe integer of at least 1. */
export function toNodeId(value: number): NodeId {
  if (value === 0) throw new RangeError("node id must be at least 1, got 0");
  return assertSafe(value, "node id") as NodeId;
}

/** Brands a cluster id. @throws RangeError unless it is 32 lower-case hexadecimal digits. */
export function toClusterId(value: string): ClusterId {
  if (!/^[0-9a-f]{32}$/.test(value)) {
    throw new RangeError(`cluster id must be 32 hexadecimal digits, got ${JSON.stringify(value)}`);
  }
  return value as ClusterId;
}

/** Brands an incarnation. @throws RangeError unless it is 32 lower-case hexadecimal digits. */
export function toIncarnation(value: string): Incarnation {
  if (!/^[0-9a-f]{32}$/.test(value)) {
    throw new RangeError(`incarnation must be 32 hexadecimal digits, got ${JSON.stringify(value)}`);
  }
  return value as Incarnation;
}

/** What a log entry carries. `noop` is the entry a new leader starts its term with (§5.4.2, §8). */
export type EntryType = "noop" | "command" | "configuration";

/** One entry of the replicated log. `data` is opaque unless the type is `configuration`. */
export interface Entry {
  readonly index: LogIndex;
  readonly term: Term;
  readonly type: EntryType;
  /** Encoded once by the proposer; the same bytes serve log, wire and apply. Never mutated. */
  readonly data: Uint8Array;
}

export type MemberRole = "voter" | "learner";

/** A member of the cluster, as the replicated configuration records it. */
export interface Member {
  readonly id: NodeId;
  /** Peers reject connections from and to any other incarnation of this member. */
  readonly incarnation: Incarnation;
  /** Unique among the members: the pod or process name, 1–63 characters. */
  readonly name: string;
  /** `host:port` of the peer listener, resolved again at each connect. */
  readonly peerAddress: string;
  /** Base URL of the HTTP listener, for example `http://127.0.0.1:5001`. */
  readonly clientAddress: string;
  readonly role: MemberRole;
  /** A learner that an administrator demoted: it stays one until it is promoted by hand. */
  readonly demoted?: true;
}

/** The members of the cluster, sorted by id. In force as soon as its entry is appended (§4.1). */
export interface Configuration {
  readonly members: readonly Member[];
}

/** What must be durable before a vote or an acknowledgement leaves (Figure 2, persistent state). */
export interface HardState {
  readonly currentTerm: Term;
  readonly votedFor: NodeId | null;
}

/** Where a snapshot ends, and who was a member there, learners included. */
export interface SnapshotMetadata {
  readonly index: LogIndex;
  readonly term: Term;
  readonly configuration: Configuration;
  /** Index of the entry that made `configuration`. */
  readonly configurationIndex: LogIndex;
}

export type Role = "leader" | "follower" | "candidate" | "learner";

/** One server added, promoted, demoted or removed at a time (thesis §4.1). */
export type MembershipChange =
  | {
      readonly type: "addLearner";
      /** As reported by the blank node that is to be admitted. */
      readonly incarnation: Incarnation;
      readonly name: string;
      readonly peerAddress: string;
      readonly clientAddress: string;
    }
  | { readonly type: "promote"; readonly nodeId: NodeId }
  | { readonly type: "demote"; readonly nodeId: NodeId }
  | { readonly type: "remove"; readonly nodeId: NodeId }
  | {
      readonly type: "updateAddresses";
      readonly nodeId: NodeId;
      readonly peerAddress: string;
      readonly clientAddress: string;
    };

/**
 * The data types of Raft: terms, indexes, entries and configurations. The names are those of Figure
 * 2 of the Raft paper (Ongaro and Ousterhout, 2014) and of Ongaro's thesis. Only this file and
 * decoders may cast to a branded type.
 */
export function indexAfter(index: LogIndex): LogIndex {
  return toLogIndex(index + 1);
}

export function indexBefore(index: LogIndex): LogIndex {
  return toLogIndex(index - 1);
}

export function termAfter(term: Term): Term {
  return toTerm(term + 1);
}

export function lowerIndex(a: LogIndex, b: LogIndex): LogIndex {
  return a < b ? a : b;
}

export function higherIndex(a: LogIndex, b: LogIndex): LogIndex {
  return a > b ? a : b;
}
