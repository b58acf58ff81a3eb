/** Lists the changes in an archive. Log entries don't show their effects, so it replays them. */
import type {
  ArchivedChange,
  ArchivedChanges,
  JsonKey,
  RestorablePeriod,
  RestoreTarget,
} from "@kvcluster/protocol";
import {
  ArchiveError,
  type Catalog,
  chainsOf,
  compareTo,
  notRestorable,
  Timelines,
} from "../../archive/index.ts";
import { isVisibleEvent, toBound, toRevision } from "../../kv/index.ts";
import { EngineReader } from "../../mvcc/index.ts";
import { keyToJson } from "../../service/index.ts";
import type { ArchivedState } from "./archived-state.ts";
import { createState, type Reader } from "./reader.ts";

const DEFAULT_PERIOD_MS = 3_600_000;
const KEYS_SHOWN_MAX = 5;
const EVENT_BYTES_MAX = 256 * 1024;

export interface ChangesQuery {
  /** The start of the listed period, exclusive. If null, it's an hour before the end. */
  readonly from: RestoreTarget | null;
  readonly prefix: Uint8Array;
  readonly isOnlyDeletes: boolean;
  readonly limit: number;
}

/** Lists the last `limit` matching revisions up to the target, oldest first. Skips gaps. */
export async function listChanges(reader: Reader, query: ChangesQuery): Promise<ArchivedChanges> {
  const timelines = new Timelines(reader.store);
  const store = await timelines.select(reader.timeline, reader.target).catch((error: unknown) => {
    if (!(error instanceof ArchiveError && error.code === "ARCHIVE_GAP")) throw error;
    return timelines.select(reader.timeline, { type: "latest" });
  });
  const [timeline, parent] = [store.id, store.parent || null];
  const end = store.periods.at(-1)?.to;
  if (end === undefined) throw notRestorable([], reader.target);
  const from = query.from ?? defaultStart(store.home, reader.target);
  let changes: ArchivedChange[] = [];
  let omitted = 0;
  const keepLast = (): void => {
    changes = byRevision(changes);
    omitted += changes.splice(0, changes.length - query.limit).length;
  };
  const state = createState(reader, `${reader.scratch()}/0`);
  const listen = (timesMs: ReadonlyMap<number, number>): void => {
    const found = readChanges(state, timesMs, query).filter((one) => compareTo(one, from) > 0);
    for (const change of found) changes.push(change);
    if (changes.length >= 2 * query.limit) keepLast();
  };
  for (const catalog of store.catalogs.values()) {
    for (const chain of chainsOf(catalog)) {
      if (compareTo(chain.to, from) <= 0 || compareTo(chain.from, reader.target) > 0) continue;
      const first = Math.max(
        0,
        chain.fulls.findLastIndex((one) => compareTo(one, from) <= 0),
      );
      const end: RestoreTarget =
        compareTo(chain.to, reader.target) < 0 ? { type: "latest" } : reader.target;
      await state
        .advance({ ...catalog, fulls: chain.fulls.slice(0, first + 1) }, end, listen)
        .finally(() => state.close());
    }
  }
  keepLast();
  const gaps = gapsBetween(store.periods, from, reader.target);
  return { timeline, parent, from, changes, omitted, end, gaps };
}

/** Sorts changes, and joins the parts of a write that spans shards. */
function byRevision(changes: readonly ArchivedChange[]): ArchivedChange[] {
  const joined = new Map<number, ArchivedChange>();
  for (const one of changes) {
    const {
      puts = 0,
      deletes = 0,
      keys = [],
      timeMs = one.timeMs,
    } = joined.get(one.revision) ?? {};
    joined.set(one.revision, {
      revision: one.revision,
      timeMs: Math.min(timeMs, one.timeMs),
      puts: puts + one.puts,
      deletes: deletes + one.deletes,
      keys: [...keys, ...one.keys].slice(0, KEYS_SHOWN_MAX),
    });
  }
  return [...joined.values()].sort((one, other) => one.revision - other.revision);
}

function gapsBetween(
  periods: readonly RestorablePeriod[],
  start: RestoreTarget,
  end: RestoreTarget,
): ArchivedChanges["gaps"] {
  return periods
    .map((period, at) => ({ from: periods[at - 1]?.to ?? null, to: period.from }))
    .filter(({ from, to }) => compareTo(to, start) > 0 && (!from || compareTo(from, end) < 0))
    .filter(({ to }) => to.revision > 1 && start.type !== "latest");
}

function defaultStart({ fulls, ranges }: Catalog, end: RestoreTarget): RestoreTarget {
  const near =
    end.type === "revision" ? fulls.findLast((one) => compareTo(one, end) <= 0) : ranges.at(-1);
  const nearMs = near?.timeMs ?? DEFAULT_PERIOD_MS;
  const endMs = end.type === "time" ? Math.min(end.timeMs, nearMs) : nearMs;
  return { type: "time", timeMs: endMs - DEFAULT_PERIOD_MS };
}

function readChanges(
  state: ArchivedState,
  timesMs: ReadonlyMap<number, number>,
  { prefix, isOnlyDeletes }: ChangesQuery,
): readonly ArchivedChange[] {
  const [first] = timesMs.keys();
  if (first === undefined) return [];
  const {
    revision: last,
    settings: { sharding },
  } = state.built.machine.summary;
  const history = new EngineReader(state.built.engine);
  const changes = new Map<number, { puts: number; deletes: number; keys: JsonKey[] }>();
  for (let next = { revision: toRevision(first), sub: 0 }; next.revision <= last; ) {
    const page = history.events(next, EVENT_BYTES_MAX, "retained");
    next =
      page.type === "events"
        ? page.next
        : { revision: toRevision(Math.max(page.revision, next.revision + 1)), sub: 0 };
    for (const { key, type, revision } of page.type === "events" ? page.events : []) {
      if (
        (isOnlyDeletes && type === "put") ||
        Buffer.compare(key.subarray(0, prefix.length), prefix) !== 0
      )
        continue;
      if (sharding !== undefined && !isVisibleEvent(sharding, toBound(key), revision)) continue;
      const change = changes.get(revision) ?? { puts: 0, deletes: 0, keys: [] };
      changes.set(revision, change);
      change[`${type}s`] += 1;
      if (change.keys.length < KEYS_SHOWN_MAX) change.keys.push(keyToJson(key));
    }
  }
  return [...changes].map(([revision, change]) => ({
    revision,
    timeMs: timesMs.get(revision) ?? 0,
    ...change,
  }));
}
