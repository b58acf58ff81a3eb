/**
 * Which leaders wrote a Raft log, and whether two logs belong to one history.
 *
 * Raft identifies an entry by its index and term (Log Matching, §5.3). That holds only while disks
 * keep what they have acknowledged: members that return to a volume snapshot use the same terms
 * again. So each leader also draws a random ID, as in Couchbase's failover log. Nodes, the operator
 * and `kv check` all compare lineages with {@link findFork}.
 */
import type { Epoch, Lineage } from "./cluster.ts";

/** Where two histories of one cluster part. */
export interface Fork {
  /** The first log index at which they are known to differ. */
  readonly index: number;
  /**
   * The lineage that abandoned entries of the other. Either may hold acknowledged writes. It's
   * unknown if one has no epochs, as a follower's before feature version 2.
   */
  readonly rolledBack: "first" | "second" | "unknown";
}

/**
 * Returns proof that two members of one cluster have committed different entries, or null if there
 * is none. The lineages may be from different moments. Null doesn't prove that the logs match: the
 * shorter one may end before the other's oldest epoch. {@link containsLineage} proves that.
 */
export function findFork(first: Lineage, second: Lineage): Fork | null {
  if (!contradicts(first, second) && !contradicts(second, first)) return null;
  if (first.epochs.length === 0 || second.epochs.length === 0)
    return { index: Math.min(first.index, second.index), rolledBack: "unknown" };
  const [one, other] = [firstOwnEpoch(first, second), firstOwnEpoch(second, first)];
  const order = compareEpochs(one, other) || first.index - second.index || second.term - first.term;
  return {
    index: (order < 0 ? one : other)?.firstIndex ?? Math.min(first.index, second.index),
    rolledBack: order < 0 ? "first" : "second",
  };
}

/** Reports whether `whole` provably has every entry that `part` has committed. */
export function containsLineage(whole: Lineage, part: Lineage): boolean {
  if (part.index === 0) return true;
  const last = part.epochs.at(-1);
  if (last === undefined || part.index > whole.index) return false;
  return epochAt(whole, part.index)?.id === last.id;
}

/** Drops the last leaders that wrote only the no-op with which each term begins (§8). */
export function withoutIdleEpochs(lineage: Lineage): Lineage {
  const epochs = lineage.epochs.slice(0, -1);
  const previous = epochs.at(-1);
  if (previous === undefined || lineage.epochs.at(-1)?.firstIndex !== lineage.index) return lineage;
  return withoutIdleEpochs({ index: lineage.index - 1, term: previous.term, epochs });
}

function epochAt({ epochs }: Lineage, index: number): Epoch | undefined {
  return epochs.findLast(({ firstIndex }) => firstIndex <= index);
}

/** Reports whether `other` names an epoch or an entry that no continuation of `own` can have. */
function contradicts(own: Lineage, other: Lineage): boolean {
  const ids = new Map(own.epochs.map(({ term, id }) => [term, id]));
  return (
    excludes(own, other.index, other.term) ||
    other.epochs.some(
      ({ term, id, firstIndex }) => (ids.get(term) ?? id) !== id || excludes(own, firstIndex, term),
    )
  );
}

/** Reports whether the entry at `index` can't have this term. Terms never fall along a log. */
function excludes(own: Lineage, index: number, term: number): boolean {
  if (index > own.index) return term < own.term;
  const epoch = epochAt(own, index);
  if (epoch !== undefined) return term !== epoch.term;
  const [oldest] = own.epochs;
  return oldest === undefined ? term > own.term : term >= oldest.term;
}

/** Returns the first epoch of `own` after the last one that both logs share. */
function firstOwnEpoch(own: Lineage, other: Lineage): Epoch | undefined {
  const shared = new Set(other.epochs.map(({ id }) => id));
  const [oldest] = other.epochs;
  // The other lineage may lack its older epochs. Those that fit before it don't speak against `own`.
  const isShared = (epoch: Epoch): boolean =>
    shared.has(epoch.id) || (oldest !== undefined && precedes(epoch, oldest));
  return own.epochs[own.epochs.findLastIndex(isShared) + 1];
}

function precedes(one: Epoch, other: Epoch): boolean {
  return (
    one.term < other.term &&
    one.firstIndex < other.firstIndex &&
    one.startedAtMs < other.startedAtMs
  );
}

/** Sorts the epoch that followed a rollback first: it starts at a lower index, or else later. */
function compareEpochs(one: Epoch | undefined, other: Epoch | undefined): number {
  if (one === undefined || other === undefined) return Number(!one) - Number(!other);
  return (
    one.firstIndex - other.firstIndex || other.startedAtMs - one.startedAtMs || one.id - other.id
  );
}
