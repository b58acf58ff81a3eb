/**
 * The in-memory index of the log: its bounds, the position of each entry, and its terms and
 * configurations. Both recovery and appends update it the same way. It does no I/O.
 */
import { type Entry, type LogIndex, type Term, toLogIndex, toTerm } from "../../raft/index.ts";
import {
  CONFIGURATION_TYPE,
  ENTRY_HEADER_BYTES,
  type EntryBlock,
  visitEntries,
} from "./entry-block.ts";

export interface FrameRow {
  /** The log index of the frame's first entry. */
  readonly firstIndex: number;
  /** The number of entries in the frame, including those that a later frame replaced. */
  readonly count: number;
  readonly segment: number;
  readonly position: number;
}

const INITIAL_ROWS = 256;

/**
 * The position of each frame, in typed arrays, in ascending order and without gaps. Rows are added
 * and truncated at the end, and dropped at the front.
 */
class FrameTable {
  #firstIndex = new Float64Array(INITIAL_ROWS);
  #segment = new Float64Array(INITIAL_ROWS);
  #position = new Uint32Array(INITIAL_ROWS);
  #count = new Uint32Array(INITIAL_ROWS);
  #start = 0;
  #end = 0;

  get size(): number {
    return this.#end - this.#start;
  }

  add(row: FrameRow): void {
    if (this.#end === this.#firstIndex.length) this.#grow();
    this.#firstIndex[this.#end] = row.firstIndex;
    this.#segment[this.#end] = row.segment;
    this.#position[this.#end] = row.position;
    this.#count[this.#end] = row.count;
    this.#end += 1;
  }

  /** Drops the log frames that start at or after `index`, and keeps one that straddles it. */
  cutFrom(index: number): void {
    while (this.#end > this.#start && (this.#firstIndex[this.#end - 1] ?? 0) >= index) {
      this.#end -= 1;
    }
  }

  /** Drops the frames of all segments before the given one. */
  dropBefore(segment: number): void {
    while (this.#start < this.#end && (this.#segment[this.#start] ?? 0) < segment) this.#start += 1;
  }

  clear(): void {
    this.#start = 0;
    this.#end = 0;
  }

  /** Returns the frame that holds `index`, or null if every frame starts after it. */
  find(index: number): FrameRow | null {
    let low = this.#start;
    let high = this.#end;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#firstIndex[middle] ?? 0) <= index) low = middle + 1;
      else high = middle;
    }
    if (low === this.#start) return null;
    const at = low - 1;
    return {
      firstIndex: this.#firstIndex[at] ?? 0,
      count: this.#count[at] ?? 0,
      segment: this.#segment[at] ?? 0,
      position: this.#position[at] ?? 0,
    };
  }

  /** Returns the first index of the frame after the one with `index`, or null if there's none. */
  nextFirstIndex(index: number): number | null {
    let low = this.#start;
    let high = this.#end;
    while (low < high) {
      const middle = (low + high) >>> 1;
      if ((this.#firstIndex[middle] ?? 0) <= index) low = middle + 1;
      else high = middle;
    }
    return low < this.#end ? (this.#firstIndex[low] ?? null) : null;
  }

  /** Compacts the index's arrays, and doubles their size if more than half of them is in use. */
  #grow(): void {
    const rows = this.size * 2 > this.#firstIndex.length ? this.#firstIndex.length * 2 : undefined;
    this.#firstIndex = this.#moved(this.#firstIndex, new Float64Array(rows ?? this.#end));
    this.#segment = this.#moved(this.#segment, new Float64Array(rows ?? this.#end));
    this.#position = this.#moved(this.#position, new Uint32Array(rows ?? this.#end));
    this.#count = this.#moved(this.#count, new Uint32Array(rows ?? this.#end));
    this.#end -= this.#start;
    this.#start = 0;
  }

  #moved<T extends Float64Array<ArrayBuffer> | Uint32Array<ArrayBuffer>>(from: T, to: T): T {
    to.set(from.subarray(this.#start, this.#end));
    return to;
  }
}

export interface TermRun {
  readonly index: LogIndex;
  readonly term: Term;
}

/** Where each term starts, and the configuration entries. Raft needs both at startup. */
class LogFacts {
  #runs: TermRun[] = [];
  #configurations: Entry[] = [];

  /**
   * Records the terms and configurations of the next block of entries.
   * @throws DecodeError
   */
  note(block: EntryBlock): void {
    visitEntries(block, ({ index, type, term, start, end }) => {
      if (this.#runs.at(-1)?.term !== term) {
        this.#runs.push({ index: toLogIndex(index), term: toTerm(term) });
      }
      if (type !== CONFIGURATION_TYPE) return;
      const data = block.bytes.slice(start + ENTRY_HEADER_BYTES, end);
      this.#configurations.push({
        index: toLogIndex(index),
        term: toTerm(term),
        type: "configuration",
        data,
      });
    });
  }

  /** Returns the term of an entry in the log, or undefined if it precedes all known terms. */
  termAt(index: number): Term | undefined {
    return this.#runs.findLast((run) => run.index <= index)?.term;
  }

  get lastTerm(): Term | undefined {
    return this.#runs.at(-1)?.term;
  }

  /** Returns the runs of entries with equal terms, starting at `index + 1` at the earliest. */
  runsAfter(index: number, lastIndex: number): TermRun[] {
    if (index >= lastIndex) return [];
    const first = this.termAt(index + 1);
    const later = this.#runs.filter((run) => run.index > index + 1);
    return first === undefined ? later : [{ index: toLogIndex(index + 1), term: first }, ...later];
  }

  configurationsAfter(index: number): readonly Entry[] {
    return this.#configurations.filter((entry) => entry.index > index);
  }

  cutFrom(index: number): void {
    this.#runs = this.#runs.filter((run) => run.index < index);
    this.#configurations = this.#configurations.filter((entry) => entry.index < index);
  }

  /** Drops the terms and configurations of the entries up to `index`. */
  dropTo(index: number): void {
    const last = this.#runs.findLastIndex((run) => run.index <= index + 1);
    if (last > 0) this.#runs.splice(0, last);
    this.#configurations = this.#configurations.filter((entry) => entry.index > index);
  }

  clear(): void {
    this.#runs = [];
    this.#configurations = [];
  }
}

/** A log frame (one on-disk record) with entries, and its location, to be added to the index. */
export interface NotedFrame {
  readonly segment: number;
  readonly position: number;
  readonly block: EntryBlock;
}

export class LogView {
  readonly #table = new FrameTable();
  readonly #facts = new LogFacts();
  #baseIndex = 0;
  #baseTerm = 0;
  #lastIndex = 0;

  /** The index just before the log's first entry. No entry up to it is in the log. */
  get baseIndex(): number {
    return this.#baseIndex;
  }

  get baseTerm(): number {
    return this.#baseTerm;
  }

  get lastIndex(): number {
    return this.#lastIndex;
  }

  /** Returns the term of an entry or of the base index, or null if it isn't in the log. */
  termAt(index: number): number | null {
    if (index === this.#baseIndex) return this.#baseTerm;
    if (index < this.#baseIndex || index > this.#lastIndex) return null;
    return this.#facts.termAt(index) ?? null;
  }

  termRuns(): readonly TermRun[] {
    return this.#facts.runsAfter(this.#baseIndex, this.#lastIndex);
  }

  configurationsAfter(index: number): readonly Entry[] {
    return this.#facts.configurationsAfter(index);
  }

  /** Returns the frame that holds `index`, and its last entry that hasn't been replaced. */
  find(index: number): { readonly row: FrameRow; readonly last: number } | null {
    const row = this.#table.find(index);
    if (row === null) return null;
    return { row, last: (this.#table.nextFirstIndex(index) ?? this.#lastIndex + 1) - 1 };
  }

  /** Adds a frame, which replaces any entries at and after its first index. */
  note({ segment, position, block }: NotedFrame): void {
    const { firstIndex, count } = block;
    if (count === 0) return;
    this.cutFrom(firstIndex);
    this.#table.add({ firstIndex, count, segment, position });
    this.#facts.note(block);
    this.#lastIndex = firstIndex + count - 1;
  }

  /** Drops the entries from `index` on. */
  cutFrom(index: number): void {
    if (index > this.#lastIndex) return;
    this.#table.cutFrom(index);
    this.#facts.cutFrom(index);
    this.#lastIndex = index - 1;
  }

  /** Drops the entries up to `index` and the frames of all segments before `segment`. */
  dropTo(index: number, segment: number): void {
    this.#table.dropBefore(segment);
    if (index <= this.#baseIndex) return;
    this.#baseTerm = this.termAt(index) ?? 0;
    this.#baseIndex = index;
    this.#facts.dropTo(index);
  }

  /** Resets to an empty log that continues after the entry (index, term). */
  restart(index: number, term: number): void {
    this.#table.clear();
    this.#facts.clear();
    this.#baseIndex = index;
    this.#baseTerm = term;
    this.#lastIndex = index;
  }
}
