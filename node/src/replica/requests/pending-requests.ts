/**
 * What every kind of request has in common that waits for the leader or the log: proposals, reads,
 * administrative requests. The driver calls all of them at the same moments and knows nothing else
 * about how they wait.
 */
import type {
  Acceptance,
  Effects,
  Input,
  LogIndex,
  RaftStatus,
  Rejection,
} from "../../raft/index.ts";
import type { ReplicaErrorCode } from "../api.ts";
import type { Applied, StateSummary } from "../ports.ts";

/**
 * Ids that the driver gives to the core. The kind is in the low bits, so that a rejection finds its
 * table without a lookup, and no id is ever given twice in a process.
 */
export type RequestKind = "proposal" | "read" | "admin";

const KINDS: readonly RequestKind[] = ["proposal", "read", "admin"];

/** @param count the table's own number of the request, from 0, counted up. */
export function toRequestId(kind: RequestKind, count: number): number {
  return count * KINDS.length + KINDS.indexOf(kind);
}

/** The count that `toRequestId` was given. */
export function requestCount(id: number): number {
  return Math.floor(id / KINDS.length);
}

export function requestKind(id: number): RequestKind {
  const kind = KINDS[id % KINDS.length];
  if (kind === undefined) throw new RangeError(`request id ${id} is not a whole number`);
  return kind;
}

/** What the core took on in one step. */
export type Accepted = Pick<Effects, "accepted" | "reads" | "transferred">;

/**
 * Whether the entry that the core accepted is the one at its index now, and not another leader's;
 * null when a snapshot has replaced it.
 */
export type Survived = (acceptance: Acceptance) => boolean | null;

export interface PendingRequests {
  /**
   * Before each step: sends what can go now. Returns inputs for the core. A follower sends some
   * requests to the leader as messages instead.
   */
  route(status: RaftStatus, nowMs: number): readonly Input[];
  /** After a step. Ids of other kinds are ignored, here and in `rejected`. */
  accepted(accepted: Accepted, appliedIndex: LogIndex): void;
  /** After a step, if the core rejected anything. */
  rejected(rejections: readonly Rejection[]): void;
  /** This node has applied entries. */
  applied(applied: Applied, survived: Survived): void;
  /** A snapshot replaced the state. The results of the entries that it covers are unknown. */
  replaced(summary: StateSummary): void;
  /** Ends requests whose deadline has passed. Those that were rejected may be routed again. */
  tick(status: RaftStatus, nowMs: number): void;
  /** Ends all requests: this node doesn't serve any more. */
  abandon(code: ReplicaErrorCode, detail: string): void;
}
