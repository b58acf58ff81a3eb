/** Summarizes the open watches for administrators: grouped by client and keys, slowest first. */
import { prefixEnd, WATCH_GROUPS_MAX, type WatchGroup } from "@kvcluster/protocol";
import type { Identity, KeyRange } from "../authorization.ts";
import { clientKey } from "../context.ts";
import { keyToJson } from "../kv/keys.ts";

interface Member {
  readonly identity: Identity;
}

/** A watched key range, and all watches on exactly that range. */
interface Watched<M> {
  readonly keys: KeyRange;
  readonly members: readonly M[];
}

/** Maximum total size of the watch groups, which must fit in a response to another member. */
const REPORT_BYTES_MAX = 512 * 1024;

function describeKeys({ start, end }: KeyRange): Pick<WatchGroup, "keys" | "start" | "end"> {
  const key = keyToJson(start);
  if (end === null) return { keys: "key", start: key };
  if (Buffer.compare(prefixEnd(start), end) === 0) return { keys: "prefix", start: key };
  return { keys: "range", start: key, end: keyToJson(end) };
}

interface Group {
  readonly identity: Identity;
  readonly range: KeyRange;
  watches: number;
  behind: number;
}

function describe({ identity, range, watches, behind }: Group): WatchGroup {
  const { subject, issuer } = identity;
  return { subject, issuer, ...describeKeys(range), watches, behind };
}

function groupByClient<M extends Member>(
  { keys: range, members }: Watched<M>,
  lagOf: (member: M) => number,
): Group[] {
  const groups = new Map<string, Group>();
  for (const member of members) {
    const { identity } = member;
    const name = clientKey(identity);
    const group = groups.get(name) ?? { identity, range, watches: 0, behind: 0 };
    group.watches += 1;
    group.behind = Math.max(group.behind, lagOf(member));
    groups.set(name, group);
  }
  return [...groups.values()];
}

/** Which clients' watches a report shows, and how many bytes it leaves off the start of keys. */
export interface WatchView {
  includes(identity: Identity): boolean;
  readonly hiddenBytes: number;
}

/** Returns what a view shows of the watches on a range. */
export function restrict<M extends Member>(watched: Watched<M>, view: WatchView): Watched<M>[] {
  const members = watched.members.filter(({ identity }) => view.includes(identity));
  const { start, end } = watched.keys;
  const shown = (key: Uint8Array): Uint8Array => key.subarray(view.hiddenBytes);
  return members.length === 0
    ? []
    : [{ keys: { start: shown(start), end: end && shown(end) }, members }];
}

function slowest<T extends { readonly behind: number }>(items: T[]): T[] {
  return items.sort((a, b) => b.behind - a.behind).slice(0, WATCH_GROUPS_MAX);
}

/** @param lagOf how many writes a watch is behind */
export function groupWatches<M extends Member>(
  ranges: readonly Watched<M>[],
  lagOf: (member: M) => number,
): readonly WatchGroup[] {
  // To save work, pick the key ranges whose watches lag most, and group only those watches.
  const lags = ranges.map((range) => ({
    range,
    behind: range.members.reduce((most, member) => Math.max(most, lagOf(member)), 0),
  }));
  const latest = slowest(slowest(lags).flatMap(({ range }) => groupByClient(range, lagOf)));
  let bytesLeft = REPORT_BYTES_MAX;
  return latest.map(describe).filter((group) => {
    const bytes = Buffer.byteLength(JSON.stringify(group));
    if (bytes > bytesLeft) return false;
    bytesLeft -= bytes;
    return true;
  });
}
