/**
 * The common interface of requests that wait for the leader or the log: proposals, reads and
 * administrative requests. The driver calls all kinds at the same points, and knows nothing else
 * about how they wait.
 */

import type { Acceptance, Effects, Input, RaftStatus, Rejection } from "../../raft/index.ts";
import type { ReplicaErrorCode } from "../api.ts";
import type { ApplyTimes } from "../applier.ts";
import type { Applied, StateSummary } from "../ports.ts";

/**
 * The kind of a request, stored in the low bits of the ID that the driver gives to the core. So a
 * rejection finds its table without a lookup, and no ID is used twice in a process.
 */
export type RequestKind = "proposal" | "read" | "admin";

const KINDS: readonly RequestKind[] = ["proposal", "read", "admin"];

/**
 * Builds a request ID.
 * @param count a counter for requests of this kind, starting at 0
 */
export function toRequestId(kind: RequestKind, count: number): number {
  return count * KINDS.length + KINDS.indexOf(kind);
}

/** Extracts the counter from a request ID that `toRequestId` built. */
export function requestCount(id: number): number {
  return Math.floor(id / KINDS.length);
}

export function requestKind(id: number): RequestKind {
  const kind = KINDS[id % KINDS.length];
  if (kind === undefined) throw new RangeError(`request id ${id} is not a whole number`);
  return kind;
}

/** The proposals, reads and transfers that the Raft core accepted in one step. */
export type Accepted = Pick<Effects, "accepted" | "reads" | "transferred">;

/**
 * Reports whether an accepted entry is still in the log, and not overwritten by another leader.
 * Returns null if a snapshot has replaced it.
 */
export type Survived = (acceptance: Acceptance) => boolean | null;

export interface PendingRequests {
  /**
   * Sends the waiting requests before each step. Returns inputs for the core. A follower sends some
   * requests to the leader as messages instead.
   */
  route(status: RaftStatus, nowMs: number): readonly Input[];
  /** Reports the requests that the Raft core has just accepted. Unknown IDs are ignored. */
  accepted(accepted: Accepted, state: StateSummary): void;
  /** Handles the requests that the Raft core rejected in a step. Ignores IDs it doesn't track. */
  rejected(rejections: readonly Rejection[]): void;
  /** Called after this node has applied a batch of entries. */
  applied(applied: Applied, survived: Survived, times: ApplyTimes): void;
  /** Called after a snapshot install. The results of the entries that it covers are unknown. */
  replaced(summary: StateSummary): void;
  /** Fails requests whose deadline has passed, and allows rejected ones to be resent. */
  tick(status: RaftStatus, nowMs: number): void;
  /** Fails all pending requests, because this node has stopped serving. */
  abandon(code: ReplicaErrorCode, detail: string): void;
}
