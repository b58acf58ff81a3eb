/**
 * Finds the last point to which a sharded store can be restored, and the archived writes after it.
 *
 * Names show only the revision that all shards have archived. But a shard gets every revision from
 * shard 0's log. If that log gives it none after the end of its archive, it has missed nothing, and
 * the other shards are restored beyond that end.
 */
import type { RestorablePeriod, RestoreTarget } from "@kvcluster/protocol";
import { type Command, changesData, decodeCommand, unstamped } from "../../kv/index.ts";
import { type Catalog, lastIndexOf, listPoints } from "../catalog.ts";
import { UNKNOWN_REVISION } from "../names.ts";
import { chainsOf, compareTo, endByHome, membershipsOf } from "../periods.ts";
import type { Archive } from "../ports.ts";
import {
  type DroppedWrites,
  endsInGap,
  numberOf,
  type StoreCatalog,
  verifiedPeriodsOf,
} from "../store-catalog.ts";
import { listSegments, readLog } from "./downloads.ts";
import { Timelines } from "./timelines.ts";

const POLL_MS = 1000;
/** The time that an upload may take, beyond the interval between two uploads. */
const UPLOAD_MS = 5000;
/** Covers the longest interval that a KVCluster can have, which is five minutes. */
const WAIT_MS_MAX = 360_000;
const NO_WRITES = { count: 0, firstRevision: 0, lastRevision: 0 };

export type RevisionListener = (revision: number, command: Command) => void;

export interface EndRequest {
  readonly archive: Archive;
  readonly target: RestoreTarget;
  /** Replays a log from the catalog's last full backup, and reports each revision in order. */
  trace(catalog: Catalog, target: RestoreTarget, listener: RevisionListener): Promise<void>;
}

/** A shard other than shard 0, and the revision up to which its archive is complete. */
interface ShardEnd {
  readonly number: number;
  readonly directory: string;
  readonly revision: number;
}

/**
 * Returns how many revisions a command of shard 0 gives to another shard. They are the last ones
 * that it takes. A lease's end doesn't count, because a restored shard deletes those keys itself.
 */
function revisionsFor(shard: number, command: Command): number {
  if (command.type !== "shard") return 0;
  const { step } = command;
  switch (step.type) {
    case "reserve":
      return step.shard === shard ? step.count : 0;
    case "commit":
      return Number(step.shards.includes(shard));
    case "handover":
      return Number(step.move.from === shard || step.move.to === shard);
    case "reset":
      return 1;
    default:
      return 0;
  }
}

/** Whether a command that takes a revision is a client's write, or a part of one. */
function isWrite(command: Command): boolean {
  const plain = unstamped(command);
  return changesData(plain) || (plain.type === "shard" && plain.step.type === "finish");
}

function withWrite<T extends typeof NO_WRITES>(writes: T, lastRevision: number): T {
  const firstRevision = writes.firstRevision || lastRevision;
  return { ...writes, count: writes.count + 1, firstRevision, lastRevision };
}

/** Follows shard 0's log to the first revision that some shard's archive lacks. */
class HomeLog {
  /** The last revision that no shard lacks. */
  reach: number;
  lacking: readonly number[] = [0];
  dropped: DroppedWrites = { shard: 0, ...NO_WRITES };
  readonly #others: readonly ShardEnd[];

  constructor(reach: number, others: readonly ShardEnd[]) {
    this.reach = reach;
    this.#others = others;
  }

  readonly listen: RevisionListener = (revision, command) => {
    for (const shard of this.#others) {
      const complete = Math.max(shard.revision, revision - revisionsFor(shard.number, command));
      if (complete >= revision || complete > this.reach) continue;
      this.lacking = complete < this.reach ? [shard.number] : [...this.lacking, shard.number];
      this.reach = complete;
    }
    if (revision > this.reach && isWrite(command)) this.dropped = withWrite(this.dropped, revision);
  };
}

/** Returns the ends of the other shards that were part of the store after a restorable revision. */
function endsAfter(store: StoreCatalog, common: number): readonly ShardEnd[] {
  return [...membershipsOf(store.home.samples)].flatMap(([directory, { to }]) => {
    const catalog = store.catalogs.get(directory);
    if (catalog === undefined || to.revision <= common) return [];
    const periods = verifiedPeriodsOf(catalog, store.home);
    const revision = periods.findLast(({ from }) => from.revision <= common)?.to.revision ?? -1;
    return { number: numberOf(store, catalog), directory, revision };
  });
}

/** Returns a log index up to which a shard has no later revision than the given one. */
async function indexAt(archive: Archive, catalog: Catalog, revision: number): Promise<number> {
  let after = catalog.fulls.findLast((one) => one.revision <= revision)?.index ?? 0;
  for await (const one of listSegments(archive, catalog, { after, last: lastIndexOf(catalog) }))
    if (one.revision !== UNKNOWN_REVISION && one.revision <= revision)
      after = Math.max(after, one.last);
  return after;
}

/** Counts the writes after a revision on a shard other than shard 0, whose entries have stamps. */
async function countWrites(archive: Archive, catalog: Catalog, revision: number) {
  const wanted = { after: await indexAt(archive, catalog, revision), last: lastIndexOf(catalog) };
  let writes = NO_WRITES;
  for await (const { entries } of readLog(archive, catalog, wanted)) {
    for (const { data } of entries.filter(({ type }) => type === "command")) {
      const { command } = decodeCommand(data);
      if (command.type === "stamped" && command.stamp.revision > revision && isWrite(command))
        writes = withWrite(writes, command.stamp.revision);
    }
  }
  return writes;
}

/** Extends a store's last period as far as shard 0's log proves that no shard lacks anything. */
async function extend(
  { archive, target, trace }: EndRequest,
  store: StoreCatalog,
  { from, to }: RestorablePeriod,
) {
  const home = {
    ...store.home,
    fulls: store.home.fulls.filter((one) => one.revision <= to.revision),
  };
  const { to: end = to, last = 0 } = chainsOf(home).at(-1) ?? {};
  const others = endsAfter(store, to.revision);
  const isInLog = target.type === "revision" && target.revision < end.revision;
  const log = new HomeLog(isInLog ? target.revision : end.revision, others);
  const unusable = others.filter(({ revision }) => revision < 0).map(({ number }) => number);
  if (unusable.length > 0) [log.reach, log.lacking] = [to.revision, unusable];
  if ((await indexAt(archive, home, to.revision)) < last) {
    await trace(home, isInLog ? target : { type: "latest" }, (revision, command) => {
      if (revision > to.revision) log.listen(revision, command);
    });
  }
  const revision = Math.max(log.reach, to.revision);
  const points = await listPoints(archive.store, home, revision);
  const proven = endByHome({ from, to: { ...end, revision } }, points);
  const idle = others.filter((one) => 0 <= one.revision && one.revision < revision);
  return {
    period: unusable.length > 0 ? { from, to } : proven,
    idleSince: Object.fromEntries(idle.map((one) => [one.directory, one.revision])),
    log,
  };
}

/**
 * Reads the end of a store's logs, unless it's unsharded or the target is before that end.
 * @returns the store with its `end`, and with a last period that may be longer
 * @throws ArchiveError
 */
export async function readEnd(request: EndRequest, store: StoreCatalog): Promise<StoreCatalog> {
  const { archive, target } = request;
  const last = store.periods.at(-1);
  if (store.shards.length === 1 || !last || compareTo(last.to, target) >= 0) return store;
  const { period, idleSince, log } = await extend(request, store, last);
  const extended = { ...store, periods: store.periods.with(-1, period) };
  const all = [log.dropped];
  if (target.type === "latest" && !endsInGap(extended)) {
    for (const catalog of store.shards.slice(1)) {
      const restored = idleSince[catalog.directory] ?? period.to.revision;
      const writes = await countWrites(archive, catalog, restored);
      all.push({ shard: numberOf(store, catalog), ...writes });
    }
  }
  const dropped = all.filter(({ count }) => count > 0);
  return { ...extended, end: { idleSince, lacking: [...new Set(log.lacking)], dropped } };
}

/**
 * Returns by when running shards have uploaded all that came before this shard's last entry. The
 * ends of three segments span at least one interval, but those of two can be a moment apart.
 */
function nextUploadsMs({ logDirectories }: Catalog): number {
  const recent = logDirectories.flatMap(({ points }) => points).slice(-3);
  const [first, last] = [recent[0], recent.at(-1)];
  return first && last ? last.timeMs + (last.timeMs - first.timeMs) + UPLOAD_MS : 0;
}

/** Returns the revisions up to which the archive has the given shards. */
function revisionsOf(store: StoreCatalog, numbers: readonly number[]): readonly number[] {
  return store.shards
    .filter((one) => numbers.includes(numberOf(store, one)))
    .map((one) => verifiedPeriodsOf(one, store.home).at(-1)?.to.revision ?? 0);
}

/**
 * Like `readEnd`, for a store that may be running. Its shards upload at different moments, so this
 * waits until the writes that the archive has now can be restored. Later ones aren't a loss. It
 * gives up only after a listing that began once every shard had time for another upload.
 */
export async function awaitEnd(
  request: EndRequest & { nowMs(): number; sleep(ms: number): Promise<unknown> },
  listed: StoreCatalog,
): Promise<StoreCatalog> {
  let store = await readEnd(request, listed);
  const goal = Math.max(0, ...(store.end?.dropped ?? []).map((one) => one.lastRevision));
  if (request.target.type !== "latest" || goal === 0 || endsInGap(store)) return store;
  const dueMs = Math.max(...listed.shards.map(nextUploadsMs));
  const endMs = Math.min(dueMs, request.nowMs() + WAIT_MS_MAX);
  const timelines = new Timelines(request.archive.store);
  let isLate = false;
  while (store.end?.dropped.some(({ firstRevision }) => firstRevision <= goal)) {
    if (isLate) return store;
    isLate = request.nowMs() >= endMs;
    if (!isLate) await request.sleep(POLL_MS);
    const [next, { lacking }] = [await timelines.read(listed), store.end];
    const reached = revisionsOf(next, lacking);
    // A replay is costly, so before the last listing, it waits until it's likely to succeed.
    const hasGrown = reached.join() !== revisionsOf(store, lacking).join();
    if (hasGrown && (isLate || Math.min(...reached) >= goal)) store = await readEnd(request, next);
  }
  return store.end ? { ...store, end: { ...store.end, dropped: [] } } : store;
}
