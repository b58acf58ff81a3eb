/**
 * The replicated state that orders the shards' changes (docs/internals/sharding.md). Shard 0 is the
 * sequencer: its revision is the store's. The other shards reserve revisions from it, and apply its
 * decisions in revision order.
 */
import type {
  ClusterSettings,
  Command,
  CommandResult,
  Comparison,
  Growth,
  IdempotencyMark,
  KeySpan,
  LeaseEnd,
  LimitedGrowth,
  PlainCommand,
  PutOperation,
  RangeLimits,
  TransactionPut,
} from "../types.ts";
import type { Interval, Move, Size } from "./types.ts";

/** Allows one command of a shard other than shard 0 to use one revision. */
export interface Stamp {
  /** The term of the leader that reserved the revision. The stamp is void in any other. */
  readonly term: number;
  readonly revision: number;
  /** The revision of the last decision for this shard before `revision`, or 0 if it's applied. */
  readonly after: number;
}

/** What shard 0 knows about another shard. */
export interface Participant {
  /** The highest term in which a leader of that shard has reserved. */
  readonly term: number;
  /** That shard may have released what it locked below this revision, so that can't commit. */
  readonly watermark: number;
  /** The revision of the last decision for that shard, or 0. */
  readonly latest: number;
}

/** What a leader must know about a prepared part, without reading its row. */
export interface PartSummary {
  readonly id: number;
  readonly snapshot: number;
  /** How long the part may wait for its decision before the leader aborts it. */
  readonly holdMs: number;
  readonly bytes: number;
  /** The log index at which the part was prepared. */
  readonly index: number;
}

/** The small part of the ordering state. Decisions and prepared parts have rows of their own. */
export interface Ledger {
  /** On shard 0: the other shards, by number. */
  readonly participants: readonly Participant[];
  /** On shard 0: the ID of the last move whose range was handed over. */
  readonly handedOver: number;
  /** On the other shards: the prepared parts, oldest first. */
  readonly parts: readonly PartSummary[];
}

const NO_LEDGER: Ledger = { participants: [], handedOver: 0, parts: [] };
const NEW_PARTICIPANT: Participant = { term: 0, watermark: 0, latest: 0 };

export function ledgerOf({ ledger = NO_LEDGER }: ClusterSettings): Ledger {
  return ledger;
}

export function participantOf(settings: ClusterSettings, shard: number): Participant {
  return ledgerOf(settings).participants[shard] ?? NEW_PARTICIPANT;
}

/** One grant of a lease on shard 0. */
export interface HostedLease {
  readonly lease: bigint;
  /** See `StoredLease.grantRevision`. */
  readonly grantRevision: number;
}

/** Records on shard 0 that another shard may have keys of a lease. */
export interface LeaseHost {
  readonly shard: number;
  /** A prefix of all keys that were attached there. */
  readonly prefix: string;
  /** The revision at which that shard learned of the lease. */
  readonly revision: number;
}

/** A comparison, and the outcome that a transaction's branch was chosen for. */
export interface Guard {
  readonly comparison: Comparison;
  readonly holds: boolean;
}

/** A write, and the `sub` of its first event, which orders the events of all shards. */
export interface OrderedWrite<Put = TransactionPut> {
  readonly sub: number;
  readonly write: Put | { readonly type: "delete"; readonly range: KeySpan };
}

/** One shard's share of a write that spans shards. Its writes don't overlap. */
export interface Part extends RangeLimits, LimitedGrowth {
  readonly guards: readonly Guard[];
  readonly writes: readonly OrderedWrite[];
  /** Set in the part that owns the mark's key. That part stores the whole write's result. */
  readonly mark?: IdempotencyMark;
}

/** A lease whose end would change what a prepared part does. */
export interface LeaseUse extends HostedLease {
  /** How many of the keys that the part deletes have this lease. */
  readonly deletes: number;
  /** Whether the part's guards or puts rely on the lease. */
  readonly isRequired: boolean;
}

/** What a shard promises when it prepares a part. */
export interface Vote {
  /** The number of keys that the part changes. */
  readonly changes: number;
  readonly leases: readonly LeaseUse[];
  /** How much the part adds under each prefix of its `growthMax`. */
  readonly growth: readonly Growth[];
}

/** A part that has passed all checks, and whose keys are locked until it's decided. */
export interface PreparedPart extends Vote {
  readonly id: number;
  readonly writes: readonly OrderedWrite<PutOperation>[];
  readonly mark?: IdempotencyMark;
  /** The keys that no other part may use, and those that no one may write. Sorted and disjoint. */
  readonly written: readonly Interval[];
  readonly locked: readonly Interval[];
}

/** A change that shard 0 has decided for a shard, which applies it at the decision's revision. */
export type Decision =
  /** Applies a prepared part. `result` is that of the whole write. */
  | { readonly type: "finish"; readonly id: number; readonly result: CommandResult }
  /** Creates copies of leases, so that this shard's keys can be attached to them. */
  | { readonly type: "host"; readonly leases: readonly HostedLease[] }
  /** Deletes this shard's keys of a lease that has ended. */
  | ({ readonly type: "endGuest"; readonly why: LeaseEnd } & HostedLease)
  /** On the source of a move: gives up the range. */
  | { readonly type: "release"; readonly move: Move; readonly size: Size }
  /** On the target of a move: starts to serve the range. */
  | { readonly type: "adopt"; readonly move: number };

/** A decision that waits on shard 0 until its shard has applied it. */
export interface QueuedDecision {
  readonly revision: number;
  /** The revision of the same shard's previous decision, or 0. */
  readonly after: number;
  readonly decision: Decision;
}

/** A leader's request for revisions. */
export interface Reservation {
  readonly shard: number;
  readonly term: number;
  /** The number of revisions. With 0, the leader only learns the store's revision. */
  readonly count: number;
  /** The revision that the leader has applied. */
  readonly applied: number;
  /** Raises the shard's watermark to this revision. */
  readonly watermark: number;
  /**
   * A recorded term that the leader has proved obsolete, or 0. That happens only if a shard has
   * lost its log, or was replaced by a new cluster.
   */
  readonly replacesTerm: number;
}

/** The commands of the sequencer, which only shard 0 applies. */
export type SequencerStep =
  /** Takes `count` revisions, and results in the last of them. */
  | ({ readonly type: "reserve" } & Reservation)
  /** Deletes decisions that a shard has applied. */
  | { readonly type: "confirm"; readonly shard: number; readonly revisions: readonly number[] }
  /** Lets a shard attach keys with these prefixes to leases. Missing leases are skipped. */
  | {
      readonly type: "attach";
      readonly shard: number;
      readonly leases: readonly { readonly lease: bigint; readonly prefix: string }[];
    }
  /** The commit point of a write that spans shards. All of `shards` have prepared their parts. */
  | {
      readonly type: "commit";
      readonly id: number;
      readonly snapshot: number;
      readonly shards: readonly number[];
      readonly leases: readonly LeaseUse[];
      /** The part of shard 0, which may be empty. */
      readonly part: Part;
      /** The write's result, counting only the other shards' deletes. */
      readonly result: CommandResult;
    }
  /** The commit point of a move. `frozenAt` identifies the freeze that the copy has reached. */
  | {
      readonly type: "handover";
      readonly move: Move;
      readonly frozenAt: number;
      readonly size: Size;
    };

/** The commands with which a shard other than shard 0 takes part in a write that spans shards. */
export type ParticipantStep =
  /** Checks a part, and locks its keys. `snapshot` is a revision from before the attempt. */
  | ({ readonly type: "prepare"; readonly part: Part } & Omit<PartSummary, "bytes" | "index">)
  /** Releases a part that its coordinator will never commit. */
  | { readonly type: "abort"; readonly id: number }
  /** Releases the parts with a snapshot below a watermark that shard 0 has recorded. */
  | { readonly type: "expire"; readonly watermark: number };

/** The steps that a shard other than shard 0 can apply in any order with shard 0's decisions. */
const UNORDERED_STEPS: ReadonlySet<string> = new Set([
  "configure",
  "begin",
  "discard",
  "prepare",
  "abort",
]);

/** Whether a shard other than shard 0 applies a command only with a stamp. */
export function needsStamp(command: Command): boolean {
  switch (command.type) {
    case "put":
    case "delete":
    case "deleteRange":
    case "batch":
    case "transaction":
    case "idempotent":
      return true;
    case "shard":
      if (command.step.type === "reset") return command.step.isOrdered;
      return !UNORDERED_STEPS.has(command.step.type);
    default:
      return false;
  }
}

const DECISIONS: Readonly<Record<Decision["type"], true>> = {
  finish: true,
  host: true,
  endGuest: true,
  release: true,
  adopt: true,
};

export function isDecision(command: Command): boolean {
  return command.type === "shard" && command.step.type in DECISIONS;
}

/** Returns the command that a stamp wraps, or the command itself. */
export function unstamped(command: Command): PlainCommand {
  return command.type === "stamped" ? command.command : command;
}

/**
 * The events of a lease's end have a `sub` from this number on, in one block for each shard. No
 * shard knows the others' keys, so a reader sorts these events by key.
 */
export const KEY_ORDER_SUB: number = 2 ** 31;
export const SUBS_PER_SHARD: number = 2 ** 24;
