/**
 * Batches linearizable gets: those that arrive in one iteration of the event loop share one read
 * barrier, and each client's one call to the storage engine. A get never joins a barrier that was
 * requested before it arrived.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import type { CurrentRecord, CurrentRecords, ReplicaService } from "../../replica/index.ts";
import { currentOwner, onBehalfOf, type TaskOwner, type TaskQueue } from "../limits/scheduler.ts";

interface Waiter {
  readonly key: Uint8Array;
  readonly owner: TaskOwner;
  readonly resolve: (response: CurrentRecord) => void;
  readonly reject: (error: unknown) => void;
}

/** A gRPC client sends the time that it has left, so no two of its deadlines are equal. */
const DEADLINE_STEP_MS = 100;

/** With fewer gets in flight, none waits for others. */
const GATHER_FROM = 24;
const GATHER_MS_MAX = 2;
/** Applied to the peak at each barrier. */
const PEAK_DECAY = 0.9;

function stepOf(deadlineMs: number): number {
  return Math.ceil(deadlineMs / DEADLINE_STEP_MS);
}

/** Gets with similar deadlines share a barrier, which has the longest of them. */
interface Batch {
  deadlineMs: number;
  readonly waiters: Waiter[];
}

/** Implements `ReplicaPort.getMany` synchronously. */
export function readCurrent(replica: ReplicaService, keys: readonly Uint8Array[]): CurrentRecords {
  const records = replica.reader.getMany(keys);
  // Storage may have applied more than the driver knows, and the records then show it.
  let revision: number = replica.status().state.revision;
  for (const record of records) {
    if (record !== undefined && record.modRevision > revision) revision = record.modRevision;
  }
  return { records, revision };
}

export class ReadBatcher {
  readonly #replica: ReplicaService;
  readonly #tasks: TaskQueue;
  readonly #keysMax: number;
  #pending: Batch[] = [];
  /** Gets in `#pending`, and gets whose barrier is under way. */
  #gathered = 0;
  #waiting = 0;
  /** The recent maximum of their sum. */
  #peak = 0;
  #isDue = false;
  #timer: NodeJS.Timeout | undefined;

  /** @param keysMax maximum keys per engine call, so that a long batch doesn't block the loop */
  constructor(replica: ReplicaService, tasks: TaskQueue, keysMax: number) {
    this.#replica = replica;
    this.#tasks = tasks;
    this.#keysMax = keysMax;
  }

  /** @throws ReplicaError as readBarrier */
  get(key: Uint8Array, deadlineMs: number): Promise<CurrentRecord> {
    return new Promise((resolve, reject) => {
      const waiter = { key, owner: currentOwner(), resolve, reject };
      this.#noteArrival();
      const batch = this.#pending.find((one) => stepOf(one.deadlineMs) === stepOf(deadlineMs));
      if (batch !== undefined) {
        batch.deadlineMs = Math.max(batch.deadlineMs, deadlineMs);
        batch.waiters.push(waiter);
        return;
      }
      this.#pending.push({ deadlineMs, waiters: [waiter] });
    });
  }

  /**
   * Schedules the next barrier. A barrier costs as much as a dozen gets, so while many clients read
   * at once, it waits briefly for half as many gets as were recently in flight.
   */
  #noteArrival(): void {
    this.#gathered += 1;
    this.#peak = Math.max(this.#peak, this.#gathered + this.#waiting);
    if (this.#isDue) return;
    this.#isDue = this.#peak < GATHER_FROM || this.#gathered >= this.#peak / 2;
    if (this.#isDue) {
      clearTimeout(this.#timer);
      setImmediate(() => this.#flush());
    } else this.#timer ??= setTimeout(() => this.#flush(), GATHER_MS_MAX);
  }

  #flush(): void {
    // After a burst, a few clients wait only once.
    this.#peak = Math.min(this.#peak * PEAK_DECAY, 8 * this.#gathered);
    this.#gathered = 0;
    this.#isDue = false;
    this.#timer = undefined;
    const batches = this.#pending;
    this.#pending = [];
    for (const batch of batches) {
      this.#serve(batch).catch((error: unknown) => {
        for (const waiter of batch.waiters) waiter.reject(error);
      });
    }
  }

  async #serve({ deadlineMs, waiters }: Batch): Promise<void> {
    const replica = this.#replica;
    this.#waiting += waiters.length;
    try {
      await replica.readBarrier(deadlineMs);
    } finally {
      this.#waiting -= waiters.length;
    }
    // Otherwise one client's large values would hold up the gets of another.
    const byOwner = Map.groupBy(waiters, ({ owner }) => owner);
    await Promise.all(
      Array.from(byOwner, ([owner, own]) => onBehalfOf(owner, () => this.#read(own))),
    );
  }

  async #read(waiters: readonly Waiter[]): Promise<void> {
    const replica = this.#replica;
    let from = 0;
    while (from < waiters.length) {
      const part = waiters.slice(from, from + this.#keysMax);
      const keys = part.map((waiter) => waiter.key);
      const { records, revision } = await this.#tasks.run(() => readCurrent(replica, keys));
      for (const [i, record] of records.entries()) part[i]?.resolve({ record, revision });
      from += records.length;
      // Large values: their responses must be on their way, or rejected, before more are read.
      if (records.length < part.length) await nextTurn();
    }
  }
}
