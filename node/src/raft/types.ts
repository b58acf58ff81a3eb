/**
 * The data types of Raft: terms, indexes, entries and configurations. The names are those of Figure
 * 2 of the Raft paper (Ongaro and Ousterhout, 2014) and of Ongaro's thesis. Only this file and
 * decoders may cast to a branded type.
 */

/** A Raft term; 0 before the first election. */
export type Term = number & { readonly __brand: "Term" };
/** The position of an entry in the replicated log; the first entry has index 1. */
export type LogIndex = number & { readonly __brand: "LogIndex" };
/**
 * The identity of a member: the log index of the entry that admitted it. It's never reused, so a
 * wiped node that rejoins can't act as the member that it was before. IDs stay below 2^48, because
 * the upper 16 bits hold the Raft group on the wire.
 */
export type NodeId = number & { readonly __brand: "NodeId" };
/**
 * The Raft group of every member. A later release may run several groups in one process. This
 * release rejects data of any other group (docs/adr/0006-formats.md).
 */
export const RAFT_GROUP = 0;
/** A cluster's ID: 32 lower-case hexadecimal digits, picked at random at bootstrap. */
export type ClusterId = string & { readonly __brand: "ClusterId" };
/**
 * An ID of 32 lower-case hexadecimal digits that a blank node picks at random. A member is admitted
 * under one incarnation, so a node that lost its data can't rejoin as the same member.
 */
export type Incarnation = string & { readonly __brand: "Incarnation" };

function assertSafe(value: number, what: string): number {
  if (!Number.isSafeInteger(value) || value < 0) {
    throw new RangeError(`${what} must be a safe integer of at least 0, got ${value}`);
  }
  return value;
}

/**
 * Brands a number as a term.
 * @throws RangeError unless it is a safe integer of at least 0.
 */
export function toTerm(value: number): Term {
  return assertSafe(value, "term") as Term;
}

/**
 * Brands a number as a log index.
 * @throws RangeError unless a safe integer of at least 0.
 */
export function toLogIndex(value: number): LogIndex {
  return assertSafe(value, "log index") as LogIndex;
}

/**
 * Brands a number as a node id.
 * @throws RangeError unless a safe integer of at least 1.
 */
export function toNodeId(value: number): NodeId {
  if (value === 0) throw new RangeError("node id must be at least 1, got 0");
  return assertSafe(value, "node id") as NodeId;
}

/**
 * Brands a cluster id.
 * @throws RangeError unless it is 32 lower-case hexadecimal digits.
 */
export function toClusterId(value: string): ClusterId {
  if (!/^[0-9a-f]{32}$/.test(value)) {
    throw new RangeError(`cluster id must be 32 hexadecimal digits, got ${JSON.stringify(value)}`);
  }
  return value as ClusterId;
}

/**
 * Brands an incarnation.
 * @throws RangeError unless it is 32 lower-case hexadecimal digits.
 */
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
  /** The payload, encoded once and shared by the log, the network and apply. Never mutate it. */
  readonly data: Uint8Array;
}

export type MemberRole = "voter" | "learner";

/** A member of the cluster, as the replicated configuration records it. */
export interface Member {
  readonly id: NodeId;
  /** The random ID of the member's data directory. Peers reject its connections with any other. */
  readonly incarnation: Incarnation;
  /** Unique among the members: the pod or process name, 1–63 characters. */
  readonly name: string;
  /** `host:port` of the peer listener, resolved again at each connect. */
  readonly peerAddress: string;
  /** Base URL of the HTTP listener, for example `http://127.0.0.1:5001`. */
  readonly clientAddress: string;
  readonly role: MemberRole;
  /** Set on a learner that an administrator demoted. It isn't promoted automatically. */
  readonly demoted?: true;
}

/** The members of the cluster, sorted by id. In force as soon as its entry is appended (§4.1). */
export interface Configuration {
  readonly members: readonly Member[];
}

/** The state that must be durable before a vote or an acknowledgement is sent (Figure 2). */
export interface HardState {
  readonly currentTerm: Term;
  readonly votedFor: NodeId | null;
}

/** A snapshot's last entry, and the members at that index, including learners. */
export interface SnapshotMetadata {
  readonly index: LogIndex;
  readonly term: Term;
  readonly configuration: Configuration;
  /** Index of the entry that made `configuration`. */
  readonly configurationIndex: LogIndex;
}

export type Role = "leader" | "follower" | "candidate" | "learner";

/** A membership change. It affects one server at a time (thesis §4.1). */
export type MembershipChange =
  | {
      readonly type: "addLearner";
      /** The random ID of the joining node's data directory, as reported by that node. */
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
