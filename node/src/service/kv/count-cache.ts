/**
 * Remembers how many keys a range has from certain keys on. etcd's clients get the remaining count
 * with every page of a list, from any node, and a count takes a scan. With this cache, a node scans
 * only the keys between a page's start and the nearest mark before it. A later list of the same
 * range inherits the marks, corrected by the events in between.
 */
import { LRUCache } from "lru-cache";
import { type EventPosition, toBound, toRevision } from "../../kv/index.ts";
import type { ReplicaPort } from "../../replica/index.ts";
import type { Gate } from "../gate.ts";

/** Says that a range has `keys` keys from `start` on. Keys are strings here, as from `toBound`. */
export interface Mark {
  readonly start: string;
  readonly keys: number;
}

/** The end of a range (empty if it has none), at one revision. */
export interface CountedRange {
  readonly end: string;
  readonly revision: number;
  /** An import changes keys without changing the revision. */
  readonly importSteps: number;
}

interface Marks {
  readonly revision: number;
  /** In key order. */
  readonly marks: readonly Mark[];
}

const MARKS_MAX = 128;
const CACHE_BYTES = 2 * 1024 * 1024;
const MARK_BYTES = 64;
/** Marks are inherited across at most this many revisions, which may take this many reads. */
const INHERITED_REVISIONS_MAX = 2048;
const EVENT_READS_MAX = 4;
const EVENT_READ_BYTES = 64 * 1024;

export class CountCache {
  /** The marks of each range at each revision. A range's newest ones also have a key of their own. */
  readonly #entries = new LRUCache<string, Marks>({
    maxSize: CACHE_BYTES,
    sizeCalculation: ({ marks }, name) =>
      marks.reduce((sum, { start }) => sum + start.length + MARK_BYTES, name.length + MARK_BYTES),
  });
  readonly #gate: Pick<Gate, "isSharded" | "localReader">;

  constructor(gate: Pick<Gate, "isSharded" | "localReader">) {
    this.#gate = gate;
  }

  /** Returns the last mark up to `start`, else the first after it, or undefined if there's none. */
  async nearest(range: CountedRange, start: string): Promise<Mark | undefined> {
    if (!this.#entries.has(nameOf(range))) await this.#inherit(range);
    const marks = this.#entries.get(nameOf(range))?.marks;
    return marks?.findLast((mark) => mark.start <= start) ?? marks?.[0];
  }

  /** Adds a mark. If the range has too many, the new one replaces its predecessor. */
  add(range: CountedRange, mark: Mark): void {
    const marks = this.#entries.get(nameOf(range))?.marks ?? [];
    const at = marks.findLastIndex(({ start }) => start <= mark.start);
    if (marks[at]?.start === mark.start) return;
    const isFull = marks.length >= MARKS_MAX;
    this.#set(range, isFull ? marks.with(Math.max(0, at), mark) : marks.toSpliced(at + 1, 0, mark));
  }

  #set(range: CountedRange, marks: readonly Mark[]): void {
    const entry = { revision: range.revision, marks };
    this.#entries.set(nameOf(range), entry);
    const newest = this.#entries.get(newestNameOf(range));
    if (range.revision >= (newest?.revision ?? 0)) this.#entries.set(newestNameOf(range), entry);
  }

  async #inherit(range: CountedRange): Promise<void> {
    const older = this.#entries.get(newestNameOf(range));
    const revisions = range.revision - (older?.revision ?? range.revision);
    if (!older || revisions <= 0 || revisions > INHERITED_REVISIONS_MAX || this.#gate.isSharded)
      return;
    const changes = await readGrowth(this.#gate.localReader(), older.revision, range);
    if (changes === null) return;
    const marks = older.marks.map(({ start, keys }) => ({
      start,
      keys: changes.reduce((sum, { key, growth }) => sum + (key >= start ? growth : 0), keys),
    }));
    this.#set(range, marks);
  }
}

function nameOf({ importSteps, revision, end }: CountedRange): string {
  return `${importSteps} ${revision} ${end}`;
}

function newestNameOf({ importSteps, end }: CountedRange): string {
  return `${importSteps} newest ${end}`;
}

/**
 * Returns the keys before a range's end that were created (1) or deleted (-1) after a revision, up
 * to the range's revision. Returns null if the events are too many or can't be read.
 */
async function readGrowth(
  replica: ReplicaPort,
  after: number,
  { end, revision }: CountedRange,
): Promise<readonly { readonly key: string; readonly growth: number }[] | null> {
  const changes = [];
  let from: EventPosition = { revision: toRevision(after + 1), sub: 0 };
  for (let reads = 0; from.revision <= revision; reads += 1) {
    if (reads === EVENT_READS_MAX) return null;
    // If the error also prevents a scan, the scan reports it.
    const page = await replica.events(from, EVENT_READ_BYTES).catch(() => null);
    if (page?.type !== "events") return null;
    for (const event of page.events) {
      const growth = Number(event.type === "put") - Number(event.previousRevision > 0);
      if (growth === 0 || event.revision > revision) continue;
      const key = toBound(event.key);
      if (end === "" || key < end) changes.push({ key, growth });
    }
    from = page.next;
  }
  return changes;
}
