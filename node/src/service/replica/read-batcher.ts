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

/** Deadlines are grouped in steps of this size, because those of gRPC clients all differ. */
const DEADLINE_STEP_MS = 100;

/** With fewer gets than this in flight, no get waits to be batched with others. */
const GATHER_FROM = 24;
const GATHER_MS_MAX = 2;
/** The factor by which the peak number of gets in flight decays at each read barrier. */
const PEAK_DECAY = 0.9;

function stepOf(deadlineMs: number): number {
  return Math.ceil(deadlineMs / DEADLINE_STEP_MS);
}

/** Gets with similar deadlines. They share a read barrier, which uses the longest deadline. */
interface Batch {
  deadlineMs: number;
  readonly waiters: Waiter[];
}

/** Implements `ReplicaPort.getMany` synchronously. */
export function readCurrent(replica: ReplicaService, keys: readonly Uint8Array[]): CurrentRecords {
  const records = replica.reader.getMany(keys);
  // A record can be newer than the replica's last known revision, so report the higher one.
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
  /** The number of gets in `#pending`, and the number whose read barrier is in progress. */
  #gathered = 0;
  #waiting = 0;
  /** The recent peak number of gets in flight. */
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
    // Lower the estimate of concurrent gets quickly, so gets after a burst don't keep waiting.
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
    // Read each client's keys separately, so that its large values don't delay other clients.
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
      // The values are large, so let their responses be sent or rejected before reading more.
      if (records.length < part.length) await nextTurn();
    }
  }
}
