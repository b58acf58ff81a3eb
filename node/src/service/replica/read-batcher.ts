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

/** Gets are batched together only if their deadlines fall in the same interval of this length. */
const DEADLINE_STEP_MS = 100;

/** With fewer gets than this in flight, no get waits to be batched with others. */
const GATHER_FROM = 24;
const GATHER_MS_MAX = 2;
/** The decay factor, per batch of gets, of the estimated peak number of concurrent gets. */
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
  const { reader } = replica;
  let records = reader.getMany(keys);
  let revision: number = replica.position().state.revision;
  // Storage can be ahead of the replica's last known revision. A missing key doesn't tell when it
  // was deleted, so read it again at storage's revision.
  while (records.includes(undefined)) {
    const stored = reader.position().revision;
    if (stored <= revision) break;
    revision = stored;
    records = reader.getMany(keys);
  }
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
  /** The number of gets that are waiting for the next ReadIndex round to start. */
  #gathered = 0;
  #waiting = 0;
  /** The recent peak number of gets in flight. */
  #peak = 0;
  #isDue = false;
  #timer: NodeJS.Timeout | undefined;

  /** Creates a batcher of gets. @param keysMax the most keys to read in one engine call */
  constructor(replica: ReplicaService, tasks: TaskQueue, keysMax: number) {
    this.#replica = replica;
    this.#tasks = tasks;
    this.#keysMax = keysMax;
  }

  /** Reads a key in a batch with concurrent reads. @throws ReplicaError if the barrier fails */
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
   * Schedules the next ReadIndex round for the waiting gets. A round costs as much as a dozen gets,
   * so under load it waits briefly to collect half as many as were recently in flight.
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
    // Decay the estimated peak of concurrent gets, so that gets after a burst aren't held back.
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
    // Read each client's keys in a separate call, so one's large values don't delay the others.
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
      // If only some keys were read due to large values, yield so sent responses can free memory.
      if (records.length < part.length) await nextTurn();
    }
  }
}
