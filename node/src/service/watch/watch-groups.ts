/** Summarizes the open watches for administrators: grouped by client and keys, slowest first. */
import { prefixEnd, WATCH_GROUPS_MAX, type WatchGroup } from "@kvcluster/protocol";
import type { Identity, KeyRange } from "../authorization.ts";
import { keyToJson } from "../kv/keys.ts";
import { toOrder } from "./changes.ts";

interface OpenWatch {
  readonly request: { readonly range: KeyRange };
  /** The first revision that its client has yet to get. */
  readonly from: number;
  /** The same while it waits; null while it doesn't. */
  readonly waitsFrom: number | null;
}

/** Total size of the groups. It must fit in the response to a query between members. */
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

/** Equal for watches of one group. As long as the keys, since there are thousands of them. */
function nameOf({ subject, issuer }: Identity, { start, end }: KeyRange): string {
  const lengths = [subject.length, issuer.length, start.length, end?.length].join();
  return `${lengths} ${subject}${issuer}${toOrder(start)}${end === null ? "" : toOrder(end)}`;
}

/** @param revision this node's latest revision */
export function groupWatches(
  watches: Iterable<readonly [OpenWatch, Identity]>,
  revision: number,
): readonly WatchGroup[] {
  const groups = new Map<string, Group>();
  for (const [{ request, from, waitsFrom }, identity] of watches) {
    const { range } = request;
    const name = nameOf(identity, range);
    const group = groups.get(name) ?? { identity, range, watches: 0, behind: 0 };
    group.watches += 1;
    group.behind = Math.max(group.behind, revision + 1 - (waitsFrom ?? from));
    groups.set(name, group);
  }
  const latest = [...groups.values()]
    .sort((a, b) => b.behind - a.behind)
    .slice(0, WATCH_GROUPS_MAX);
  let bytesLeft = REPORT_BYTES_MAX;
  return latest.map(describe).filter((group) => {
    const bytes = Buffer.byteLength(JSON.stringify(group));
    if (bytes > bytesLeft) return false;
    bytesLeft -= bytes;
    return true;
  });
}
