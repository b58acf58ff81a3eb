/**
 * Batches linearizable gets: those that arrive in one iteration of the event loop share one read
 * barrier, and each client's one call to the storage engine. A get never joins a barrier that was
 * requested before it arrived.
 */
import type {
  CurrentRecord,
  CurrentRecords,
  Deadline,
  ReplicaService,
  Runtime,
} from "../../replica/index.ts";
import { callForAll, nextTurn, sharingKeyOf } from "../../replica/index.ts";
import { currentOwner, onBehalfOf, type TaskOwner, type TaskQueue } from "../limits/scheduler.ts";

interface PendingGet {
  readonly key: Uint8Array;
  readonly deadline: Deadline;
  readonly owner: TaskOwner;
  readonly resolve: (response: CurrentRecord) => void;
  readonly reject: (error: unknown) => void;
}

/** Maximum number of keys in one call to the storage engine. */
const KEYS_MAX = 512;

/** With fewer gets than this in flight, no get waits to be batched with others. */
const GATHER_FROM = 24;
const GATHER_MS_MAX = 2;
/** The decay factor, per batch of gets, of the estimated peak number of concurrent gets. */
const PEAK_DECAY = 0.9;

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
  readonly #runtime: Runtime;
  /** The gets that are waiting for the next ReadIndex round to start. */
  #pending: PendingGet[] = [];
  #waiting = 0;
  /** The recent peak number of gets in flight. */
  #peak = 0;
  #isDue = false;
  #stopTimer: (() => void) | undefined;

  constructor(replica: ReplicaService, tasks: TaskQueue, runtime: Runtime) {
    this.#replica = replica;
    this.#tasks = tasks;
    this.#runtime = runtime;
  }

  /** Implements `ReplicaPort.get`. */
  get(key: Uint8Array, deadline: Deadline): Promise<CurrentRecord> {
    return new Promise((resolve, reject) => {
      this.#pending.push({ key, deadline, owner: currentOwner(), resolve, reject });
      this.#noteArrival();
    });
  }

  /**
   * Schedules the next ReadIndex round for the waiting gets. A round costs as much as a dozen gets,
   * so under load it waits briefly to collect half as many as were recently in flight.
   */
  #noteArrival(): void {
    this.#peak = Math.max(this.#peak, this.#pending.length + this.#waiting);
    if (this.#isDue) return;
    this.#isDue = this.#peak < GATHER_FROM || this.#pending.length >= this.#peak / 2;
    if (this.#isDue) {
      this.#stopTimer?.();
      this.#runtime.defer(() => this.#flush());
    } else this.#stopTimer ??= this.#runtime.after(GATHER_MS_MAX, () => this.#flush());
  }

  #flush(): void {
    // Decay the estimated peak of concurrent gets, so that gets after a burst aren't held back.
    this.#peak = Math.min(this.#peak * PEAK_DECAY, 8 * this.#pending.length);
    this.#isDue = false;
    this.#stopTimer = undefined;
    const batches = Map.groupBy(this.#pending, ({ deadline }) => sharingKeyOf(deadline));
    this.#pending = [];
    for (const batch of batches.values()) {
      this.#serve(batch).catch((error: unknown) => {
        for (const waiter of batch) waiter.reject(error);
      });
    }
  }

  async #serve(waiters: readonly PendingGet[]): Promise<void> {
    this.#waiting += waiters.length;
    try {
      await callForAll(this.#runtime, waiters, (deadline) => this.#replica.readBarrier(deadline));
    } finally {
      this.#waiting -= waiters.length;
    }
    // Read each client's keys in a separate call, so one's large values don't delay the others.
    const byOwner = Map.groupBy(waiters, ({ owner }) => owner);
    await Promise.all(
      Array.from(byOwner, ([owner, own]) => onBehalfOf(owner, () => this.#read(own))),
    );
  }

  async #read(waiters: readonly PendingGet[]): Promise<void> {
    const replica = this.#replica;
    let from = 0;
    while (from < waiters.length) {
      const part = waiters.slice(from, from + KEYS_MAX);
      const keys = part.map((waiter) => waiter.key);
      const { records, revision } = await this.#tasks.run(() => readCurrent(replica, keys));
      for (const [i, record] of records.entries()) part[i]?.resolve({ record, revision });
      from += records.length;
      // If only some keys were read due to large values, yield so sent responses can free memory.
      if (records.length < part.length) await nextTurn(this.#runtime);
    }
  }
}
