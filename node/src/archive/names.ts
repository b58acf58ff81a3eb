/**
 * The layout of an archive. Names carry everything that is needed to plan a restore or a retention
 * pass, so neither reads an object or needs a key. Each shard is a cluster, with a directory of its
 * own. Random IDs keep different contents from ever sharing a name.
 *
 *   timelines/CLUSTER-BEGAN-PARENT
 *   CLUSTER/log/HOUR/FIRST-LAST-REVISION-TIME-DEMOTED-ID     a segment of the Raft log
 *   CLUSTER/parts/ID/N                                       a part of a full backup
 *   CLUSTER/full/INDEX-REVISION-TIME-PARTS-BYTES-ID          its manifest, written last
 *   CLUSTER/states/INDEX-SINCE-REVISION-TIME-SHARDS          the shard's map and ranges
 *   CLUSTER/keys/KEY…                                        an encrypted encryption key
 *   CLUSTER/markers/TYPE-TIME-…                              see `Marker`
 */
import type { RestorePoint, RestoreTestSummary } from "@kvcluster/protocol";

export const TIMELINES = "timelines";
const HOUR_MS = 3_600_000;
const NUMBER_DIGITS = 16;
/** Stands for an empty field. */
const NONE = "_";

/** One life of a store, from its bootstrap or restore on. */
export interface Timeline {
  /** Of shard 0. */
  readonly clusterId: string;
  readonly beganAtMs: number;
  /** The timeline that it was restored from; empty if it began blank. */
  readonly parent: string;
}

/** Consecutive log entries. Every change up to its point is in them or before them. */
export interface LogRange extends RestorePoint {
  readonly first: number;
  readonly last: number;
  /** The revision at which the shard became read-only, if it's known to be after `last`; or 0. */
  readonly demotedAt: number;
}

export interface Segment extends LogRange {
  readonly id: string;
}

export interface FullBackup extends RestorePoint {
  /** Of the last entry that it includes. */
  readonly index: number;
  readonly parts: number;
  readonly bytes: number;
  /** Begins with the time, so that the age of parts without a manifest is known. */
  readonly id: string;
}

/** A shard's state at its point. Any change from the previous sample happened after `since`. */
export interface StateSample extends RestorePoint {
  readonly index: number;
  readonly since: RestorePoint & { readonly index: number };
  /** The `directoryOf` each further shard in its map. */
  readonly shards: readonly string[];
}

/** A fact that the name states. Only `promoted` has contents, which authenticate it. */
export type Marker = { readonly timeMs: number } & (
  | ({ readonly type: "tested" } & Subject & RestoreTestSummary)
  | ({ readonly type: "damaged" | "expired" } & Subject)
  | { readonly type: "promoted" }
);

/** A full backup or a segment, and the last entry that the marker is about. */
export interface Subject {
  readonly id: string;
  readonly index: number;
}

/** The ID in an `expired` marker for the segments between its index and the next full backup. */
export const LOG_ID = "log";

/** Short enough for one file name to list all shards. */
export function directoryOf(clusterId: string): string {
  return clusterId.slice(-8);
}

export function createId(timeMs: number, random: () => number): string {
  return `${Math.floor(timeMs)}.${Math.floor(random() * 2 ** 48).toString(36)}`;
}

/** NaN for a name that isn't an ID. */
export function timeOfId(id: string): number {
  return Number(/^(\d+)\.\w+$/.exec(id)?.[1]);
}

function join(...fields: readonly (number | string)[]): string {
  const pad = (value: number): string => String(Math.floor(value)).padStart(NUMBER_DIGITS, "0");
  return fields.map((one) => (typeof one === "number" ? pad(one) : one || NONE)).join("-");
}

class Fields {
  readonly #left: string[];

  constructor(name: string) {
    this.#left = name.split("-");
  }

  text(): string {
    const field = this.#left.shift() ?? NONE;
    return field === NONE ? "" : field;
  }

  number(): number {
    return Number(this.text());
  }

  point(): RestorePoint {
    return { revision: this.number(), timeMs: this.number() };
  }
}

export interface NameFormat<T> {
  write(value: T): string;
  /** Returns null for a name that `write` can't have made. */
  read(name: string): T | null;
}

function format<T>(write: (value: T) => string, parse: (fields: Fields) => T): NameFormat<T> {
  return {
    write,
    read: (name) => {
      const value = parse(new Fields(name));
      return write(value) === name && !name.includes("0NaN") ? value : null;
    },
  };
}

export const timelineName: NameFormat<Timeline> = format<Timeline>(
  (one) => join(one.clusterId, one.beganAtMs, one.parent),
  (from) => ({ clusterId: from.text(), beganAtMs: from.number(), parent: from.text() }),
);

export const segmentName: NameFormat<Segment> = format<Segment>(
  (one) => join(one.first, one.last, one.revision, one.timeMs, one.demotedAt, one.id),
  (from) => ({
    first: from.number(),
    last: from.number(),
    ...from.point(),
    demotedAt: from.number(),
    id: from.text(),
  }),
);

export const fullName: NameFormat<FullBackup> = format<FullBackup>(
  (one) => join(one.index, one.revision, one.timeMs, one.parts, one.bytes, one.id),
  (from) => ({
    index: from.number(),
    ...from.point(),
    parts: from.number(),
    bytes: from.number(),
    id: from.text(),
  }),
);

export const sampleName: NameFormat<StateSample> = format<StateSample>(
  ({ index, since, revision, timeMs, shards }) =>
    join(index, since.index, since.revision, since.timeMs, revision, timeMs, shards.join(".")),
  (from) => ({
    index: from.number(),
    since: { index: from.number(), ...from.point() },
    ...from.point(),
    shards: from.text().split(".").filter(Boolean),
  }),
);

export const markerName: NameFormat<Marker> = format<Marker>(
  (one) => {
    if (one.type === "promoted") return join(one.type, one.timeMs);
    const outcome = one.type === "tested" ? [one.durationMs, one.error] : [];
    return join(one.type, one.timeMs, one.id, one.index, ...outcome);
  },
  (from) => {
    const type = from.text();
    const common = { timeMs: from.number(), id: from.text(), index: from.number() };
    if (type === "tested")
      return { type, ...common, durationMs: from.number(), error: from.text() };
    if (type === "damaged" || type === "expired") return { type, ...common };
    return { type: "promoted", timeMs: common.timeMs };
  },
);

/** Segments are grouped by hour, so that a reader never has to list all of them at once. */
export function hourOf({ timeMs }: LogRange): string {
  return join(timeMs - (timeMs % HOUR_MS));
}

export function segmentPath(directory: string, segment: Segment): string {
  return `${directory}/log/${hourOf(segment)}/${segmentName.write(segment)}`;
}

export function partPath(directory: string, id: string, number: number): string {
  return `${directory}/parts/${id}/${join(number)}`;
}

export function fullPath(directory: string, full: FullBackup): string {
  return `${directory}/full/${fullName.write(full)}`;
}

export function samplePath(directory: string, sample: StateSample): string {
  return `${directory}/states/${sampleName.write(sample)}`;
}

export function markerPath(directory: string, marker: Marker): string {
  return `${directory}/markers/${markerName.write(marker)}`;
}
