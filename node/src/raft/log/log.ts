/**
 * The core's view of the log, like `raftLog` in etcd-io/raft: the term of every index after the
 * compacted prefix, the recent entries, and how much is durable. It does no I/O.
 */

import type { RaftRestore } from "../api.ts";
import { assertInvariant } from "../assertion.ts";
import {
  type Entry,
  indexAfter,
  indexBefore,
  type LogIndex,
  lowerIndex,
  type Term,
} from "../types.ts";
import { EntryCache } from "./entry-cache.ts";
import { type TermRun, TermRuns } from "./term-runs.ts";

/** Up to this size, the cache keeps entries that no one needs yet, in case this node is elected. */
const UNNEEDED_BYTES_MAX = 64 * 1024;

export class RaftLog {
  readonly #cache = new EntryCache();
  readonly #pendingWrites = new PendingWrites();
  #runs: TermRuns;
  #compactedIndex: LogIndex;
  #compactedTerm: Term;
  #lastIndex: LogIndex;
  #persistedIndex: LogIndex;
  /** The last slice, shared by followers at the same position so that it is encoded once. */
  #lastSlice: { from: LogIndex; bytesMax: number; entries: readonly Entry[] } | null = null;

  constructor(
    restore: Pick<RaftRestore, "compactedIndex" | "compactedTerm" | "termRuns" | "lastIndex">,
  ) {
    this.#compactedIndex = restore.compactedIndex;
    this.#compactedTerm = restore.compactedTerm;
    this.#lastIndex = restore.lastIndex;
    this.#persistedIndex = restore.lastIndex;
    this.#runs = new TermRuns(restore.termRuns);
    const first = restore.termRuns[0]?.index ?? indexAfter(restore.lastIndex);
    assertInvariant(
      first === restore.compactedIndex + 1 &&
        (this.#runs.all.at(-1)?.index ?? 0) <= this.#lastIndex,
      () =>
        `restored log: compacted ${this.#compactedIndex}, runs from ${first}, ` +
        `last ${this.#lastIndex}`,
    );
  }

  get compactedIndex(): LogIndex {
    return this.#compactedIndex;
  }

  get firstIndex(): LogIndex {
    return indexAfter(this.#compactedIndex);
  }

  get lastIndex(): LogIndex {
    return this.#lastIndex;
  }

  get lastTerm(): Term {
    return this.#runs.all.at(-1)?.term ?? this.#compactedTerm;
  }

  /** Every entry up to here is durable on this node. */
  get persistedIndex(): LogIndex {
    return this.#persistedIndex;
  }

  /** Where each term begins in the uncompacted log. Used by the invariant checks. */
  get termRuns(): readonly TermRun[] {
    return this.#runs.all;
  }

  /** Returns the term at `index`, or null if that's compacted or beyond the end of the log. */
  term(index: LogIndex): Term | null {
    if (index > this.#lastIndex || index < this.#compactedIndex) return null;
    if (index === this.#compactedIndex) return this.#compactedTerm;
    return this.#runs.termAt(index);
  }

  append(entry: Entry): void {
    assertInvariant(
      entry.index === this.#lastIndex + 1 && entry.term >= this.lastTerm,
      () =>
        `append (${entry.index}, term ${entry.term}) after (${this.#lastIndex}, ${this.lastTerm})`,
    );
    this.#runs.append(entry.index, entry.term);
    this.#cache.push(entry);
    this.#lastIndex = entry.index;
    this.#lastSlice = null;
  }

  /** Removes the entries from `index` on, because they conflict with the leader's (§5.3). */
  truncateFrom(index: LogIndex): void {
    const last = indexBefore(index);
    assertInvariant(
      index > this.#compactedIndex,
      () => `truncate from ${index}, compacted ${this.#compactedIndex}`,
    );
    this.#runs.truncateFrom(index);
    this.#cache.truncateFrom(index);
    this.#pendingWrites.truncateTo(last);
    this.#lastIndex = last;
    if (this.#persistedIndex > last) this.#persistedIndex = last;
    this.#lastSlice = null;
  }

  /** Records that a disk write up to the log's last entry has been requested. */
  writeIssued(): void {
    this.#pendingWrites.add(this.#lastIndex, this.lastTerm);
  }

  /** Marks the write that ends at (`index`, `term`) as durable. An unknown write is ignored. */
  writePersisted(index: LogIndex, term: Term): void {
    const proven = this.#pendingWrites.complete(index, term);
    if (proven !== null && proven > this.#persistedIndex) this.#persistedIndex = proven;
  }

  /** Whether the entries from `from` to the end are in memory. */
  holds(from: LogIndex): boolean {
    return this.#cache.holds(from);
  }

  /** Returns cached entries starting at `from`: as many as fit in `bytesMax`, and at least one. */
  slice(from: LogIndex, bytesMax: number): readonly Entry[] {
    const last = this.#lastSlice;
    if (last !== null && last.from === from && last.bytesMax === bytesMax) return last.entries;
    const entries = this.#cache.slice(from, bytesMax);
    this.#lastSlice = { from, bytesMax, entries };
    return entries;
  }

  /**
   * Keeps at most `bytesMax` of the recent entries in memory.
   * @param unneeded entries up to this index are evicted early, which saves garbage collection work
   */
  evict(bytesMax: number, unneeded: LogIndex = this.#compactedIndex): void {
    if (this.#cache.bytes > UNNEEDED_BYTES_MAX) this.#cache.dropThrough(unneeded);
    if (this.#cache.bytes > bytesMax) this.#cache.evict(bytesMax);
    this.#lastSlice = null;
  }

  /**
   * The highest index at or below `index` whose term is at most `term`: where a log that has `term`
   * at `index` may begin to agree with this one. Used by both sides to skip whole terms (§5.3).
   */
  lastAtMost(
    index: LogIndex,
    term: Term,
  ): { readonly index: LogIndex; readonly term: Term | null } {
    if (index <= this.#compactedIndex) return { index, term: this.term(index) };
    return (
      this.#runs.lastAtMost(index, term) ?? {
        index: this.#compactedIndex,
        term: this.#compactedTerm,
      }
    );
  }

  /** The store dropped its log up to `index`, whose entry has `term`. An older call is ignored. */
  compact(index: LogIndex, term: Term): void {
    if (index <= this.#compactedIndex) return;
    assertInvariant(
      this.term(index) === term,
      () => `compacted (${index}, term ${term}), but the log has term ${this.term(index)} there`,
    );
    if (index === this.#lastIndex) this.#runs = new TermRuns([]);
    else this.#runs.dropBefore(indexAfter(index));
    this.#cache.dropThrough(index);
    this.#compactedIndex = index;
    this.#compactedTerm = term;
    this.#lastSlice = null;
  }

  /** The log is replaced by a snapshot that ends at (`index`, `term`). */
  reset(index: LogIndex, term: Term): void {
    this.#runs = new TermRuns([]);
    this.#cache.clear();
    this.#pendingWrites.truncateTo(index);
    this.#compactedIndex = index;
    this.#compactedTerm = term;
    this.#lastIndex = index;
    this.#persistedIndex = index;
    this.#lastSlice = null;
  }

  /** Marks the log as durable up to `index`, because a durable snapshot covers those entries. */
  persistedBySnapshot(index: LogIndex): void {
    if (index > this.#persistedIndex) this.#persistedIndex = index;
  }
}

interface PendingWrite {
  /** The index of the log write's last entry. It identifies the write when that completes. */
  readonly index: LogIndex;
  readonly term: Term;
  /** The highest index that becomes durable when this write completes. */
  proves: LogIndex;
}

/**
 * The writes in flight, and the index that each makes durable. An entry may be overwritten during
 * its write, and then be restored by another leader (the ABA problem that etcd-io/raft describes in
 * `newStorageAppendRespMsg`). So each truncation lowers that index for earlier writes.
 */
export class PendingWrites {
  #writes: PendingWrite[] = [];
  #head = 0;

  /** The number of log writes that were requested but haven't been reported as durable. */
  get length(): number {
    return this.#writes.length - this.#head;
  }

  /** Records that a disk write was requested whose last entry has this index and term. */
  add(index: LogIndex, term: Term): void {
    this.#writes.push({ index, term, proves: index });
  }

  /** Records a log truncation, so that in-flight writes mark nothing after `last` as durable. */
  truncateTo(last: LogIndex): void {
    for (let at = this.#head; at < this.#writes.length; at += 1) {
      const write = this.#writes[at];
      if (write !== undefined) write.proves = lowerIndex(write.proves, last);
    }
  }

  /**
   * Completes the write that ends at (`index`, `term`), and every write before it.
   * @returns the highest index that is now durable, or null if no such write is in flight
   */
  complete(index: LogIndex, term: Term): LogIndex | null {
    for (let at = this.#head; at < this.#writes.length; at += 1) {
      const write = this.#writes[at];
      if (write === undefined || write.index !== index || write.term !== term) continue;
      this.#head = at + 1;
      this.#reclaimSlots();
      return write.proves;
    }
    return null;
  }

  #reclaimSlots(): void {
    if (this.#head * 2 <= this.#writes.length) return;
    this.#writes = this.#writes.slice(this.#head);
    this.#head = 0;
  }
}
