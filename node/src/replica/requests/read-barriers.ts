/**
 * Reads that wait until the local state is linearizable (ReadIndex, §6.4). All reads that arrive
 * between two steps share one barrier. A barrier that a leader change drops is requested again,
 * which is safe because a read has no effect.
 */

import {
  type Input,
  type LogIndex,
  type RaftStatus,
  type ReadGrant,
  type Rejection,
  toLogIndex,
} from "../../raft/index.ts";
import { ReplicaError, type ReplicaErrorCode } from "../api.ts";
import type { Deadline } from "../deadline.ts";
import type { Applied, StateSummary } from "../ports.ts";
import { Stage } from "../stages.ts";
import { NumberedQueue } from "./numbered-queue.ts";
import type { Accepted, PendingRequests } from "./pending-requests.ts";
import { requestCount, requestKind, toRequestId } from "./pending-requests.ts";

/** A ReadIndex result: every write acknowledged before `askedAtMs` is in the log up to `index`. */
export interface Confirmation extends Omit<ReadGrant, "id"> {
  readonly askedAtMs: number;
}

type Position = Pick<StateSummary, "appliedIndex" | "appliedTerm">;

/** A later leader may have a shorter log. Its first entry follows all that was ever committed. */
function isReached({ index, term }: Omit<ReadGrant, "id">, at: Position): boolean {
  return index <= at.appliedIndex || term < at.appliedTerm;
}

/**
 * To tell how old its data is, a lagging node remembers when it requested past read indexes. To
 * save memory, it keeps only those that are at least this fraction of its lag apart in time.
 */
const RESOLUTION = 1 / 64;

/**
 * Upper bound on the age of this node's data. A read barrier that was asked for at some moment
 * returns an index that covers every write acknowledged before that moment, because a majority
 * confirmed the leader afterwards. Once the index is applied, the state is as recent as that
 * moment. Messages from the leader prove nothing: they can be delayed, and this node can be
 * catching up. Only this node's monotonic clock is read.
 */
export class DataAge {
  /** Confirmed read indexes that aren't applied yet, oldest first. */
  #pending: Confirmation[] = [];
  /** The local state contains every write that was acknowledged before this time. */
  #currentAsOfMs: number | null = null;

  confirmed(confirmation: Confirmation): void {
    const { askedAtMs } = confirmation;
    const oldestMs = this.#pending[0]?.askedAtMs ?? askedAtMs;
    const newestMs = this.#pending.at(-1)?.askedAtMs ?? Number.NEGATIVE_INFINITY;
    if (askedAtMs - newestMs < (askedAtMs - oldestMs) * RESOLUTION) return;
    this.#pending.push(confirmation);
  }

  applied(position: Position): void {
    if (this.#pending.length === 0) return;
    const later: Confirmation[] = [];
    for (const confirmation of this.#pending) {
      if (!isReached(confirmation, position)) later.push(confirmation);
      else this.#raise(confirmation.askedAtMs);
    }
    this.#pending = later;
  }

  /** Returns the data's age in ms, or null if no read index has been applied since the start. */
  ageMs(nowMs: number): number | null {
    return this.#currentAsOfMs === null ? null : nowMs - this.#currentAsOfMs;
  }

  #raise(momentMs: number): void {
    this.#currentAsOfMs = Math.max(momentMs, this.#currentAsOfMs ?? momentMs);
  }
}

interface PendingRead {
  readonly deadline: Deadline;
  readonly resolve: (index: LogIndex) => void;
  readonly reject: (error: ReplicaError) => void;
  done: boolean;
}

interface Asked {
  /** The tick during which it was requested. */
  readonly tick: number;
  readonly askedAtMs: number;
  readonly waiters: readonly PendingRead[];
}

interface Granted extends Omit<ReadGrant, "id">, Omit<Asked, "askedAtMs"> {}

export class ReadBarriers implements PendingRequests {
  /** When the latest barrier that a quorum has confirmed was requested. It may not be applied. */
  confirmedAtMs: number = Number.NEGATIVE_INFINITY;
  readonly #readsMax: number;
  #joining: PendingRead[] = [];
  readonly #asked = new NumberedQueue<Asked>();
  #granted: Granted[] = [];
  readonly #age = new DataAge();
  #waiting = 0;
  #retryAtNextTick = false;
  #tick = 0;
  /** Whether to request a read index for the reads that wait for an uncommitted one. */
  #asksAgain = false;

  constructor(readsMax: number) {
    this.#readsMax = readsMax;
  }

  /** The number of reads that wait for a barrier. */
  get pending(): number {
    return this.#waiting;
  }

  /** Upper bound on the age of the applied state; null before the first barrier has passed. */
  ageMs(nowMs: number): number | null {
    return this.#age.ageMs(nowMs);
  }

  /**
   * Waits for a read barrier.
   * @throws ReplicaError OVERLOADED if too many reads are waiting
   */
  wait(deadline: Deadline): Promise<LogIndex> {
    if (this.#waiting >= this.#readsMax) {
      const detail = `${this.#waiting} reads wait on this node (limit ${this.#readsMax})`;
      return Promise.reject(new ReplicaError("OVERLOADED", detail));
    }
    return this.join(deadline);
  }

  /** Waits for a read barrier, however many reads are waiting. */
  join(deadline: Deadline): Promise<LogIndex> {
    this.#waiting += 1;
    deadline.enter(Stage.leader);
    return new Promise((resolve, reject) => {
      this.#joining.push({ deadline, resolve, reject, done: false });
    });
  }

  /** Waits for a read index that is already confirmed. It says nothing about the data's age. */
  reach(grant: Omit<ReadGrant, "id">, position: Position, deadline: Deadline): Promise<LogIndex> {
    this.#waiting += 1;
    return new Promise((resolve, reject) => {
      this.#granted.push({
        ...grant,
        tick: this.#tick,
        waiters: [{ deadline, resolve, reject, done: false }],
      });
      this.#serve(position);
    });
  }

  /** Requests one ReadIndex for all reads that have arrived since the previous request. */
  route(_status: RaftStatus, nowMs: number): readonly Input[] {
    if ((this.#joining.length === 0 && !this.#asksAgain) || this.#retryAtNextTick) return [];
    this.#asksAgain = false;
    const count = this.#asked.push({ tick: this.#tick, askedAtMs: nowMs, waiters: this.#joining });
    this.#joining = [];
    return [{ type: "readIndex", id: toRequestId("read", count) }];
  }

  accepted({ reads }: Accepted, position: Position): void {
    for (const { id, index, term } of reads) {
      const asked = this.#asked.take(requestCount(id));
      if (asked === undefined) continue;
      // A read index holds for all earlier reads. It's lower once followers are known to be stalled.
      for (const [at, earlier] of this.#granted.entries()) {
        if (earlier.index > index && earlier.tick < asked.tick)
          this.#granted[at] = { ...earlier, index, term };
      }
      this.#granted.push({ index, term, tick: asked.tick, waiters: asked.waiters });
      if (index > position.appliedIndex)
        for (const { deadline } of asked.waiters) deadline.enter(Stage.apply);
      this.confirmedAtMs = Math.max(this.confirmedAtMs, asked.askedAtMs);
      this.#age.confirmed({ askedAtMs: asked.askedAtMs, index, term });
    }
    this.#serve(position);
  }

  /** Retries, at the next tick, the reads whose ReadIndex request the Raft core rejected. */
  rejected(rejections: readonly Rejection[]): void {
    for (const { id } of rejections) {
      const asked = requestKind(id) === "read" ? this.#asked.take(requestCount(id)) : undefined;
      if (asked === undefined) continue;
      this.#joining.push(...asked.waiters.filter((waiter) => !waiter.done));
      this.#retryAtNextTick = true;
    }
  }

  applied({ summary }: Applied): void {
    this.#serve(summary);
  }

  replaced(summary: StateSummary): void {
    this.#serve(summary);
  }

  /** Fails reads whose deadline has passed, and allows dropped barriers to be requested again. */
  tick({ commitIndex }: RaftStatus, nowMs: number): void {
    this.#retryAtNextTick = false;
    const expire = (detail: string) => (waiter: PendingRead) => {
      if (waiter.deadline.hasPassedAt(nowMs)) this.#reject(waiter, "DEADLINE_EXCEEDED", detail);
    };
    for (const { index, waiters } of this.#granted) {
      waiters.forEach(
        expire(`this node lags behind: it hadn't applied entry ${index} by the read's deadline`),
      );
    }
    this.#each(expire("no quorum confirmed the read before its deadline"));
    this.#joining = this.#joining.filter((waiter) => !waiter.done);
    // Drop barriers without waiters, or a node that catches up for hours would accumulate them.
    this.#granted = this.#granted.filter(({ waiters }) => waiters.some((waiter) => !waiter.done));
    const isStuck = ({ index, tick }: Granted): boolean => index > commitIndex && tick < this.#tick;
    this.#asksAgain = this.#granted.some(isStuck);
    this.#tick += 1;
  }

  /** Fails all waiting reads with this error. */
  abandon(code: ReplicaErrorCode, detail: string): void {
    this.#each((waiter) => this.#reject(waiter, code, detail));
    this.#joining = [];
    this.#asked.clear();
    this.#granted = [];
  }

  /** Releases the waiting linearizable reads whose read index has now been applied. */
  #serve(position: Position): void {
    this.#age.applied(position);
    if (this.#granted.length === 0) return;
    const later: Granted[] = [];
    for (const granted of this.#granted) {
      const index = toLogIndex(Math.min(granted.index, position.appliedIndex));
      if (!isReached(granted, position)) later.push(granted);
      else for (const waiter of granted.waiters) this.#resolve(waiter, index);
    }
    this.#granted = later;
  }

  #each(visit: (waiter: PendingRead) => void): void {
    this.#joining.forEach(visit);
    for (const { waiters } of this.#asked.values()) waiters.forEach(visit);
    for (const granted of this.#granted) granted.waiters.forEach(visit);
  }

  #resolve(waiter: PendingRead, index: LogIndex): void {
    if (waiter.done) return;
    waiter.done = true;
    this.#waiting -= 1;
    waiter.deadline.enter(Stage.execution);
    waiter.resolve(index);
  }

  #reject(waiter: PendingRead, code: ReplicaErrorCode, detail: string): void {
    if (waiter.done) return;
    waiter.done = true;
    this.#waiting -= 1;
    waiter.reject(new ReplicaError(code, detail));
  }
}
