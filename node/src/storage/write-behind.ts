/**
 * The replica's `Storage` port. It decides which thread applies a committed entry first
 * (docs/adr/0018-write-behind.md).
 *
 * A few small entries are applied to the overlay on the main thread, and are done. The writer
 * thread applies them to the engine later, many at a time. All other entries are handed over to the
 * writer thread at once, after it has caught up with the overlay.
 *
 * Both apply only entries that are durable in the local log. So a node that restarts can tell from
 * its log whether its state may be older than what it served before.
 */
import { hasPrefix, valueBytes } from "../kv/index.ts";
import {
  corrupt,
  type IdempotencyFilter,
  type Load,
  Overlay,
  type OverlayChange,
  OverlayReader,
} from "../mvcc/index.ts";
import type { Entry, LogIndex, LogWrite, SnapshotMetadata } from "../raft/index.ts";
import type {
  Applied,
  PrefixObserver,
  PrefixUsage,
  SnapshotSink,
  StateReader,
  StateSummary,
  Storage,
  StorageExcess,
  StorageStats,
  UsageMeter,
} from "../replica/index.ts";
import type { OverlayLimits } from "./options.ts";
import type { WriterClient } from "./writer/client.ts";

export interface WriteBehindOptions {
  /** The state that the writer thread has opened. */
  readonly summary: StateSummary;
  readonly filter: IdempotencyFilter;
  /** Identifies this run of the process. Results are returned only for commands it proposed. */
  readonly origin: number;
  readonly limits: OverlayLimits;
  /** Runs a task after the current one. */
  schedule(task: () => void): void;
  /** Runs a task after `ms`, unless the returned function is called before. */
  after(ms: number, task: () => void): () => void;
}

/** A call that waits for the calls before it. `run` returns false if it must be run again later. */
type WriteStep = () => boolean;

/** The entries of one apply may take this part of the overlay's memory at most. */
const APPLY_SHARE = 1 / 64;
/** The overlay is flushed early when this part of its memory has been added since the last flush. */
const FLUSH_SHARE = 1 / 8;
/** The part of the overlay's memory that may be used to cache changes that the engine has. */
const CACHE_SHARE: Readonly<Record<Load, number>> = { light: 1 / 8, heavy: 1 / 2 };
/** The most unapplied entries that are kept for the overlay. Older ones go to the writer thread. */
const KEPT_ENTRIES_MAX = 256;

export class WriteBehind implements Storage, UsageMeter, PrefixObserver {
  readonly reader: StateReader;
  readonly #client: WriterClient;
  readonly #options: WriteBehindOptions;
  readonly #overlay: Overlay;
  /** Consecutive entries that are appended, and not yet applied or handed over. */
  #entries: Entry[] = [];
  /** The highest index that was applied here or handed over. */
  #appliedIndex: number;
  readonly #steps: WriteStep[] = [];
  #isScheduled = false;
  /** The applies and snapshot installs that the writer thread runs ahead of the overlay. */
  #handedOver = 0;
  /** The overlay's applied index and `appliedBytes` at the start of the last flush. */
  #flushed = { index: 0, bytes: 0 };
  /** The overlay's `appliedBytes` as of the last flush that has completed. */
  #writtenBytes = 0;
  #cancelTimer: (() => void) | null = null;
  #flushWaiters: { readonly index: number; readonly resolve: () => void }[] = [];
  /** What the unwritten changes add to the usage of each counted prefix. */
  #growth: { readonly prefix: Uint8Array; keys: number; bytes: number }[] = [];

  constructor(client: WriterClient, options: WriteBehindOptions) {
    const { summary, filter, origin, limits } = options;
    this.#client = client;
    this.#options = options;
    this.#appliedIndex = summary.appliedIndex;
    this.#overlay = new Overlay(summary, {
      getCached: (keys) => client.reader.getCached(keys),
      filter,
      origin,
      keysMax: limits.keysMax,
      cacheBytes: limits.bytesMax * CACHE_SHARE.heavy,
    });
    this.reader = new OverlayReader(this.#overlay, client.reader, () => this.#whenWritten());
  }

  append(write: LogWrite, done: () => void): void {
    const { entries } = write;
    const first = entries[0]?.index;
    if (first !== undefined) {
      if (first <= this.#appliedIndex) {
        throw new Error(`entry ${first} is applied and can't be replaced`);
      }
      const kept = this.#entries;
      while ((kept.at(-1)?.index ?? 0) >= first) kept.pop();
      if (kept.length + entries.length > KEPT_ENTRIES_MAX) this.#entries = [];
      else kept.push(...entries);
    }
    this.#client.append(write, () => {
      done();
      if (this.#steps.length > 0) this.#schedule();
    });
  }

  apply(index: LogIndex, done: (applied: Applied) => void): void {
    let isDeclined = false;
    this.#enqueue(() => {
      if (!this.#client.isDurable(index)) return false;
      const applied = isDeclined ? null : this.#applyHere(index);
      if (applied !== null) {
        done(applied);
        return true;
      }
      isDeclined = true;
      if (!this.#handOver()) return false;
      this.#takeEntries(index);
      this.#client.apply(index, (outcome) => {
        this.#takeBack(outcome.summary);
        done(outcome);
      });
      return true;
    });
  }

  /** Applies the entries up to `index` to the overlay, or returns null if it can't. */
  #applyHere(index: LogIndex): Applied | null {
    const overlay = this.#overlay;
    const { bytesMax, entriesMax, flushMs } = this.#options.limits;
    const count = index - this.#appliedIndex;
    if (this.#handedOver > 0 || count > entriesMax) return null;
    if (overlay.appliedBytes - this.#writtenBytes > bytesMax) return null;
    const entries = this.#entries.slice(0, Math.max(0, count));
    // Entries from before a restart, and those of a long backlog, are only in the log.
    if (entries.length !== count || entries.at(-1)?.index !== index) return null;
    let bytes = 0;
    for (const { data } of entries) bytes += data.length;
    const first = overlay.unwritten.length;
    const applied = bytes > bytesMax * APPLY_SHARE ? null : overlay.apply(entries);
    if (applied === null) return null;
    this.#takeEntries(index);
    if (this.#growth.length > 0) this.#countGrowth(overlay.unwritten.slice(first));
    if (overlay.appliedBytes - this.#flushed.bytes > bytesMax * FLUSH_SHARE) this.#flush();
    else this.#cancelTimer ??= this.#options.after(flushMs, () => this.#flush());
    return applied;
  }

  #takeEntries(index: number): void {
    this.#appliedIndex = Math.max(this.#appliedIndex, index);
    const first = this.#entries[0]?.index ?? index;
    this.#entries.splice(0, index + 1 - first);
  }

  /** Lets the writer thread go ahead. Returns false if it must catch up with the overlay first. */
  #handOver(): boolean {
    this.#flush();
    if (this.#overlay.isAhead) return false;
    this.#overlay.reset(this.#overlay.summary);
    this.#handedOver += 1;
    return true;
  }

  /**
   * Ends a handover.
   * @param summary the engine's state, or null if that is unchanged
   */
  #takeBack(summary: StateSummary | null): void {
    this.#handedOver -= 1;
    if (summary === null) return;
    this.#overlay.reset(summary);
    this.#takeEntries(summary.appliedIndex);
  }

  /** Has the writer thread apply the overlay's entries, and checks that it gets the same state. */
  #flush(): void {
    this.#cancelTimer?.();
    this.#cancelTimer = null;
    const overlay = this.#overlay;
    const { summary: expected, appliedBytes } = overlay;
    if (!overlay.isAhead || expected.appliedIndex <= this.#flushed.index) return;
    this.#flushed = { index: expected.appliedIndex, bytes: appliedBytes };
    this.#client.apply(expected.appliedIndex, ({ summary }) => {
      // Flushes that were applied together all get the last one's summary.
      if (summary.appliedIndex === expected.appliedIndex && !isSameState(summary, expected)) {
        const states = `the overlay has ${describe(expected)}, and the engine ${describe(summary)}`;
        this.#client.fail(corrupt(`log entry ${summary.appliedIndex}`, states));
        return;
      }
      this.#writtenBytes = appliedBytes;
      overlay.markWritten(summary);
      this.#recountGrowth();
      const waiters = this.#flushWaiters;
      this.#flushWaiters = waiters.filter(({ index }) => index > summary.appliedIndex);
      for (const { index, resolve } of waiters) if (index <= summary.appliedIndex) resolve();
      if (this.#steps.length > 0) this.#schedule();
    });
  }

  #whenWritten(): Promise<void> {
    if (!this.#overlay.isAhead) return Promise.resolve();
    this.#flush();
    const index = this.#overlay.summary.appliedIndex;
    return new Promise((resolve) => this.#flushWaiters.push({ index, resolve }));
  }

  #enqueue(step: WriteStep): void {
    this.#steps.push(step);
    this.#schedule();
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#options.schedule(this.#run);
  }

  readonly #run = (): void => {
    while (!this.#client.isStopped && this.#steps[0]?.()) this.#steps.shift();
    this.#isScheduled = false;
  };

  /** Sends a request to the writer thread after all entries that were applied before this call. */
  #afterFlush(request: () => void): void {
    this.#enqueue(() => {
      this.#flush();
      request();
      return true;
    });
  }

  hashAt(...request: Parameters<Storage["hashAt"]>): void {
    this.#afterFlush(() => this.#client.hashAt(...request));
  }

  compactLog(...request: Parameters<Storage["compactLog"]>): void {
    this.#afterFlush(() => this.#client.compactLog(...request));
  }

  openSnapshot(...request: Parameters<Storage["openSnapshot"]>): void {
    this.#afterFlush(() => this.#client.openSnapshot(...request));
  }

  /** Makes everything durable and closes. Calls `done` when the writer thread has finished. */
  close(done: () => void): void {
    this.#afterFlush(() => this.#client.close(done));
  }

  beginInstall(metadata: SnapshotMetadata, done: (sink: SnapshotSink) => void): void {
    this.#client.beginInstall(metadata, (sink) => {
      const install: SnapshotSink["install"] = (installed) =>
        this.#enqueue(() => {
          if (!this.#handOver()) return false;
          sink.install((outcome) => {
            // The snapshot may have replaced the whole log.
            if (outcome !== null) this.#entries = [];
            this.#takeBack(outcome?.summary ?? null);
            installed(outcome);
          });
          return true;
        });
      done({ ...sink, install });
    });
  }

  readEntries(...request: Parameters<Storage["readEntries"]>): void {
    this.#client.readEntries(...request);
  }

  saveLineage(...request: Parameters<Storage["saveLineage"]>): void {
    this.#client.saveLineage(...request);
  }

  sizeFor(load: Load): void {
    this.#overlay.resizeCache(this.#options.limits.bytesMax * CACHE_SHARE[load]);
    this.#client.sizeFor(load);
  }

  retainHistory(revision: number): void {
    this.#client.retainHistory(revision);
  }

  get progressAtMs(): number {
    return this.#client.progressAtMs;
  }

  stats(): StorageStats {
    return this.#client.stats();
  }

  excess(): StorageExcess {
    return this.#client.excess();
  }

  countUsage(prefixes: readonly Uint8Array[]): void {
    this.#client.countUsage(prefixes);
    this.#growth = prefixes.map((prefix) => ({ prefix, keys: 0, bytes: 0 }));
    this.#recountGrowth();
  }

  get usage(): readonly PrefixUsage[] {
    const stored = this.#client.usage;
    if (!this.#overlay.isAhead) return stored;
    return stored.map(({ keys, bytes }, at) => ({
      keys: keys + (this.#growth[at]?.keys ?? 0),
      bytes: bytes + (this.#growth[at]?.bytes ?? 0),
    }));
  }

  observe(prefixes: readonly Uint8Array[]): void {
    this.#client.observe(prefixes);
  }

  observed(): ReadonlyMap<string, PrefixUsage> {
    return this.#client.observed();
  }

  #recountGrowth(): void {
    for (const growth of this.#growth) [growth.keys, growth.bytes] = [0, 0];
    this.#countGrowth(this.#overlay.unwritten);
  }

  #countGrowth(changes: readonly OverlayChange[]): void {
    for (const growth of this.#growth) {
      for (const { key, record, previous } of changes) {
        if (!hasPrefix(key, growth.prefix)) continue;
        const keys = Number(record !== undefined) - Number(previous !== undefined);
        const bytes = (record?.value.length ?? 0) - (previous ? valueBytes(previous) : 0);
        growth.keys += keys;
        growth.bytes += keys * key.length + bytes;
      }
    }
  }
}

function isSameState(one: StateSummary, other: StateSummary): boolean {
  return describe(one) === describe(other);
}

function describe({ revision, keys, leases, hash }: StateSummary): string {
  return `revision ${revision}, ${keys} keys, ${leases} leases and hash ${hash}`;
}
