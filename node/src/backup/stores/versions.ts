/** Derives a bucket's history from its object versions. Pure. */
import type { BucketChange } from "@kvcluster/protocol";
import { TIMELINES } from "../../archive/index.ts";

export interface ObjectVersion {
  readonly name: string;
  readonly id: string;
  /** When the version was written, by the server's clock. AWS and SeaweedFS truncate to seconds. */
  readonly timeMs: number;
  readonly isLatest: boolean;
  /** The version's size, or null for a delete marker. */
  readonly bytes: number | null;
}

export interface VersionListing {
  /** Object versions, newest first for each object. Delete markers may be out of order. */
  readonly versions: readonly ObjectVersion[];
  readonly directories: readonly string[];
}

export type StoredVersion = ObjectVersion & { readonly bytes: number };

/** The name prefix of `kv backup check`'s test objects. It sorts after all archive objects. */
export const PROBE_PREFIX = "zz-check-";
/** A pause longer than this between two bucket changes begins a new group of changes. */
const PAUSE_MS_MAX = 5000;

/** The versions of each object, newest first. A tie goes to the data, not to a delete marker. */
function histories(versions: readonly ObjectVersion[]): readonly (readonly ObjectVersion[])[] {
  return [...Map.groupBy(versions, ({ name }) => name).values()].map((all) =>
    all.sort(
      (one, other) =>
        Number(other.isLatest) - Number(one.isLatest) ||
        other.timeMs - one.timeMs ||
        Number(one.bytes === null) - Number(other.bytes === null),
    ),
  );
}

/** Returns the objects that existed just before a time. */
export function objectsBefore(
  versions: readonly ObjectVersion[],
  timeMs: number,
): readonly StoredVersion[] {
  return histories(versions.filter((one) => one.timeMs < timeMs)).flatMap(([newest]) =>
    newest === undefined || newest.bytes === null ? [] : [{ ...newest, bytes: newest.bytes }],
  );
}

/** Returns the changes in one directory that can alter the result of a restore. */
export function changesIn(
  directory: string,
  versions: readonly ObjectVersion[],
): readonly BucketChange[] {
  const [top = "", kind = top] = directory.split("/");
  const own = versions.filter(({ name }) => !name.startsWith(PROBE_PREFIX));
  return histories(own).flatMap((all) =>
    all.flatMap(({ name, timeMs, bytes }, at): readonly BucketChange[] => {
      const kinds = [kind === "markers" ? `markers/${/^[a-z]{0,16}/.exec(name)?.[0]}` : kind];
      const change = { fromMs: timeMs, toMs: timeMs, objects: 1, kinds };
      if (bytes === null) return [{ ...change, type: "deleted" }];
      if (at < all.length - 1) return [{ ...change, type: "overwritten" }];
      return kind === "markers" || kind === TIMELINES ? [{ ...change, type: "added" }] : [];
    }),
  );
}

/** Groups bucket changes of the same type that are close in time. Sorts the groups by time. */
export function groupChanges(changes: readonly BucketChange[]): readonly BucketChange[] {
  const groups: BucketChange[] = [];
  const open = new Map<string, number>();
  for (const change of changes.toSorted((one, other) => one.fromMs - other.fromMs)) {
    // Group bucket changes by type and object kind, so that an unusual change stands out.
    const key = change.type === "deleted" ? change.type : `${change.type} ${change.kinds}`;
    const at = open.get(key) ?? -1;
    const last = groups[at];
    if (last === undefined || change.fromMs - last.toMs > PAUSE_MS_MAX) {
      open.set(key, groups.push(change) - 1);
      continue;
    }
    groups[at] = {
      ...last,
      toMs: Math.max(last.toMs, change.toMs),
      objects: last.objects + change.objects,
      kinds: [...new Set([...last.kinds, ...change.kinds])].sort(),
    };
  }
  return groups;
}
