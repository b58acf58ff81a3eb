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

function hides({ prefix, kept }: HistoryFloor, range: KeySpan): boolean {
  const start = toBound(range.start);
  const end = range.end === null ? `${start}\0` : toBound(range.end);
  const overlaps = start.startsWith(prefix) || (start < prefix && (end === "" || prefix < end));
  const isInside = (one: string): boolean =>
    start.startsWith(one) && end !== "" && end <= toBound(prefixEnd(fromBound(one)));
  return overlaps && !kept.some(isInside);
}

/** Returns the highest floor that hides the state of some ranges at a revision, or null. */
export function findFloor(
  floors: readonly HistoryFloor[],
  ranges: readonly KeySpan[],
  revision: number,
): number | null {
  // Most reads are above all floors, and end the search at once.
  const found = floors.findLast(
    (floor) => floor.revision <= revision || ranges.some((range) => hides(floor, range)),
  );
  return found !== undefined && found.revision > revision ? found.revision : null;
}
