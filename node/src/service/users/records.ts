/**
 * What the store remembers of access that has ended, so that its end exposes nothing: who was
 * confined to a namespace, and whose history is hidden. It's stored with the users. Pure.
 */
import { encode, type Format, list, struct, text, u64, versioned } from "../../codec/index.ts";
import { fromBound, type KeySpan, prefixEnd, toBound } from "../../kv/index.ts";

/** Says that a rule has confined some clients to a namespace. See auth/policies/bindings.ts. */
export interface Binding {
  /** `policy NAME` or `user NAME`. */
  readonly source: string;
  /** The clients, as a policy's `match` in JSON. */
  readonly match: string;
  readonly namespace: string;
}

/** Hides the changes to a deleted tenant's keys. Prefixes are in the form of `toBound`. */
export interface HistoryFloor {
  readonly prefix: string;
  /** The prefixes of nested tenants, which keep their history. */
  readonly kept: readonly string[];
  /** The revision of the last hidden change. The state at this revision is visible. */
  readonly revision: number;
}

export interface AccessRecords {
  readonly bindings: readonly Binding[];
  /** Sorted by revision. */
  readonly floors: readonly HistoryFloor[];
  /** The prefixes whose last user is gone, oldest first. Each gets a floor with its next user. */
  readonly vacated: readonly string[];
}

export const NO_RECORDS: AccessRecords = { bindings: [], floors: [], vacated: [] };

/** Maximum size of the encoded bindings. */
export const BINDINGS_BYTES_MAX: number = 384 * 1024;
/** Maximum size of the floors, and of the vacated prefixes: about a thousand of each. */
const LIST_BYTES_MAX = 32 * 1024;

const floorFormat = struct<HistoryFloor>({ prefix: text, kept: list(text), revision: u64 });
export const bindingsFormat: Format<readonly Binding[]> = list(
  struct<Binding>({ source: text, match: text, namespace: text }),
);
export const recordsFormat: Format<AccessRecords> = versioned(
  1,
  struct<AccessRecords>({
    bindings: bindingsFormat,
    floors: list(floorFormat),
    vacated: list(text),
  }),
);

/** Returns the last items that fit in `LIST_BYTES_MAX`. */
function newest<T>(format: Format<T>, items: readonly T[]): readonly T[] {
  let size = 0;
  const lastDropped = items.findLastIndex((item) => {
    size += encode(format, item).length;
    return size > LIST_BYTES_MAX;
  });
  return items.slice(lastDropped + 1);
}

/** Adds floors. The oldest ones that don't fit become one for all keys, which hides no less. */
export function withFloors(
  floors: readonly HistoryFloor[],
  added: readonly HistoryFloor[],
): readonly HistoryFloor[] {
  const all = [...floors, ...added].sort((one, other) => one.revision - other.revision);
  const fitting = newest(floorFormat, all);
  const dropped = all.at(-fitting.length - 1);
  return dropped ? [{ prefix: "", kept: [], revision: dropped.revision }, ...fitting] : all;
}

/** Returns the vacated prefixes after a change of the prefixes that users own. */
export function vacatedAfter(
  vacated: readonly string[],
  before: ReadonlySet<string>,
  after: ReadonlySet<string>,
): readonly string[] {
  return newest(
    text,
    [...new Set([...vacated, ...before])].filter((one) => !after.has(one)),
  );
}

/** A range in the form of `toBound`. An empty end is no limit. */
interface Bounds {
  readonly start: string;
  readonly end: string;
}

function hides({ prefix, kept }: HistoryFloor, { start, end }: Bounds): boolean {
  const overlaps = start.startsWith(prefix) || (start < prefix && (end === "" || prefix < end));
  const isInside = (one: string): boolean =>
    start.startsWith(one) && end !== "" && end <= toBound(prefixEnd(fromBound(one)));
  return overlaps && !kept.some(isInside);
}

/** Returns the revision of the highest floor that includes one of the ranges, or 0. */
function highestFloor(floors: readonly HistoryFloor[], ranges: readonly KeySpan[]): number {
  if (ranges.length === 0) return 0;
  const all = ranges.map(({ start, end }) => ({
    start: toBound(start),
    end: end === null ? `${toBound(start)}\0` : toBound(end),
  }));
  // One range around all of them rules out the floors of other tenants.
  const around = all.reduce((one, other) => ({
    start: (one.start < other.start ? one : other).start,
    end: one.end && other.end && (one.end > other.end ? one : other).end,
  }));
  const applies = (floor: HistoryFloor): boolean =>
    hides(floor, around) && all.some((range) => hides(floor, range));
  return floors.findLast(applies)?.revision ?? 0;
}

/** The result for each request's ranges. A transaction asks for each of up to 10,000 reads. */
const found = new WeakMap<
  readonly KeySpan[],
  { floors: readonly HistoryFloor[]; highest: number }
>();

/** Returns the highest floor that hides the state of some ranges at a revision, or null. */
export function findFloor(
  floors: readonly HistoryFloor[],
  ranges: readonly KeySpan[],
  revision: number,
): number | null {
  if ((floors.at(-1)?.revision ?? revision) <= revision) return null;
  const known = found.get(ranges);
  const highest = known?.floors === floors ? known.highest : highestFloor(floors, ranges);
  found.set(ranges, { floors, highest });
  return highest > Math.max(revision, 0) ? highest : null;
}
