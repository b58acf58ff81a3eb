/**
 * Copies one store with etcd's API into another, and keeps the copy up to date. There is nothing to
 * remember between two runs: each one compares the stores and writes what differs.
 */

import { pause } from "@kvcluster/client/internal";
import {
  Event_EventType as EventType,
  type KeyValue,
  type WatchCreateRequest,
  type WatchResponse,
} from "@kvcluster/protocol/etcd";
import { type EtcdClient, EtcdError } from "./etcd-client.ts";
import {
  type Comparison,
  compareKeys,
  newestRevision,
  type Range,
  readKeys,
  type Write,
  Writer,
} from "./etcd-keys.ts";
import { LeaseCopies } from "./lease-copies.ts";

/** Rounds in which the source may compact the revision that is being read. */
const ROUNDS_MAX = 8;
/** Comparisons with one revision of the source: the second shows what the first has done. */
const LOOKS_MAX = 2;
const RENEWAL_INTERVAL_MS = 500;
const RECONNECT_PAUSE_MS = 250;

export interface CopyOptions {
  readonly source: EtcdClient;
  readonly target: EtcdClient;
  readonly range: Range;
  /** Delete keys that only the target has. */
  readonly deletes: boolean;
  /** Called for each key that was compared. */
  readonly onKey: () => Promise<void>;
}

/** The outcome of a comparison. */
export interface Compared {
  /** Of the source. */
  readonly revision: bigint;
  readonly keys: number;
  /** Written or deleted. */
  readonly changed: number;
  /** Keys that only the target has, and the first one. */
  readonly additional: number;
  readonly firstAdditional: Uint8Array | null;
}

export class EtcdCopy {
  readonly #options: CopyOptions;
  readonly #leases: LeaseCopies;

  constructor(options: CopyOptions) {
    this.#options = options;
    this.#leases = new LeaseCopies(options.source, options.target);
  }

  /** Keeps the copies of leases for as long as their originals, until the signal fires. */
  async keepLeases(signal: AbortSignal): Promise<void> {
    const repeat = async (task: () => Promise<void>): Promise<void> => {
      while (!signal.aborted) {
        await task();
        await pause(RENEWAL_INTERVAL_MS, signal);
      }
    };
    await Promise.all([
      repeat(() => this.#leases.renew(performance.now())),
      repeat(() => this.#leases.revokeEnded()),
    ]);
  }

  /** @throws Error when everything that the target has would be deleted */
  async assertSourceHasKeys(): Promise<void> {
    const { source, range } = this.#options;
    const { done } = await readKeys(source, range, 0n).next();
    if (done !== true) return;
    throw new Error("the source has no such keys, and --delete-others would delete the target's");
  }

  /** Makes the target equal to the source's current revision, and verifies it in a second pass. */
  async synchronize(): Promise<Compared> {
    let changed = 0;
    for (let round = 0; round < ROUNDS_MAX; round += 1) {
      const revision = await newestRevision(this.#options.source, this.#options.range);
      try {
        for (let look = 0; look < LOOKS_MAX; look += 1) {
          const { gaps } = this.#leases;
          const compared = await this.#compare(revision);
          changed += compared.changed;
          const isSame = compared.changed === 0 && this.#leases.gaps === gaps;
          if (isSame) return { ...compared, changed };
        }
      } catch (error) {
        // It's quicker each time, as there is less to write.
        if (!(error instanceof EtcdError && error.isCompacted)) throw error;
      }
    }
    throw new Error(
      `the stores still differed after ${ROUNDS_MAX} rounds: does something else write to the ` +
        "target, or does the source compact its history within seconds?",
    );
  }

  /**
   * Replays the source's changes until the signal fires, or until it has compacted the next one.
   * @param after revision of the last change that the target has
   */
  async follow(
    after: bigint,
    signal: AbortSignal,
    onChanges: (revision: bigint) => Promise<void>,
  ): Promise<void> {
    const { source, range } = this.#options;
    let last: bigint | null = after;
    while (last !== null && !signal.aborted) {
      // Fails if the source can't be reached, and authenticates again.
      const newest = await newestRevision(source, range);
      // A source that was restored has other changes with the same revisions.
      if (newest < last) return;
      last = await this.#watch(last, signal, onChanges);
      await pause(RECONNECT_PAUSE_MS, signal);
    }
  }

  /** @returns the last change that the target has; null if the source has compacted the next one */
  async #watch(
    after: bigint,
    signal: AbortSignal,
    onChanges: (revision: bigint) => Promise<void>,
  ): Promise<bigint | null> {
    const { source, range } = this.#options;
    const writer = this.#createWriter();
    let last = after;
    let changes: readonly Change[] = [];
    for await (const response of source.watch(watchAfter(after, range), signal)) {
      const { fragment, canceled, cancelReason, compactRevision } = response;
      if (compactRevision > 0n) return null;
      if (canceled) throw new Error(`the source ended the watch: ${cancelReason}`);
      changes = [...changes, ...changesOf(response)];
      const newest = changes.at(-1)?.kv.modRevision ?? last;
      // The next message may have more changes of the newest revision.
      const whole = fragment ? changes.filter(({ kv }) => kv.modRevision < newest) : changes;
      if (whole.length === 0) continue;
      for (const together of groupByRevision(whole)) await writer.add(await this.#repeat(together));
      await writer.flush();
      changes = changes.slice(whole.length);
      last = whole.at(-1)?.kv.modRevision ?? last;
      await onChanges(last);
    }
    return last;
  }

  /** One for each task: what an interrupted one hasn't written is out of date. */
  #createWriter(): Writer {
    return new Writer(this.#options.target, (lease) =>
      this.#leases.copyAgain(lease, performance.now()),
    );
  }

  async #compare(revision: bigint): Promise<Compared> {
    const { source, target, range, deletes, onKey } = this.#options;
    let [keys, changed, additional] = [0, 0, 0];
    let firstAdditional: Uint8Array | null = null;
    const writer = this.#createWriter();
    const all = compareKeys(readKeys(source, range, revision), readKeys(target, range, 0n));
    for await (const compared of all) {
      if (compared.type === "additional" && !deletes) {
        additional += 1;
        firstAdditional ??= compared.key;
        continue;
      }
      if (compared.type !== "additional") {
        keys += 1;
        await onKey();
      }
      const write = await this.#correct(compared);
      if (write === null) continue;
      changed += 1;
      await writer.add([write]);
    }
    await writer.flush();
    return { revision, keys, changed, additional, firstAdditional };
  }

  /** @returns null if the target has what it should */
  async #correct(compared: Comparison): Promise<Write | null> {
    if (compared.type === "additional") return { type: "delete", key: compared.key };
    const { type, kv } = compared;
    // An earlier run may have copied this lease. Only this command renews it.
    if (await this.#hasLease(kv)) return type === "same" ? null : { type: "put", kv };
    // By now, the source has deleted the key.
    return type === "missing" ? null : { type: "delete", key: kv.key };
  }

  async #repeat(changes: readonly Change[]): Promise<readonly Write[]> {
    const writes: Write[] = [];
    for (const { type, kv } of changes) {
      // A key whose lease has ended is deleted by a later change.
      const isPut = type === EventType.PUT && (await this.#hasLease(kv));
      writes.push(isPut ? { type: "put", kv } : { type: "delete", key: kv.key });
    }
    return writes;
  }

  async #hasLease({ lease }: KeyValue): Promise<boolean> {
    return lease === 0n || (await this.#leases.copy(lease, performance.now()));
  }
}

interface Change {
  readonly type: EventType;
  readonly kv: KeyValue;
}

function watchAfter(revision: bigint, { start, end }: Range): WatchCreateRequest {
  return {
    key: start,
    rangeEnd: end,
    startRevision: revision + 1n,
    progressNotify: false,
    filters: [],
    prevKv: false,
    watchId: 0n,
    // Else a thousand revisions come in one message.
    fragment: true,
  };
}

function changesOf({ events }: WatchResponse): readonly Change[] {
  return events.flatMap(({ type, kv }) => (kv === undefined ? [] : [{ type, kv }]));
}

function groupByRevision(changes: readonly Change[]): readonly (readonly Change[])[] {
  const groups: Change[][] = [];
  for (const change of changes) {
    const group = groups.at(-1);
    if (group?.[0]?.kv.modRevision === change.kv.modRevision) group.push(change);
    else groups.push([change]);
  }
  return groups;
}
