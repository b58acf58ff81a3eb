/**
 * The layout of an archive. Names carry everything that is needed to plan a restore or a retention
 * pass, so neither reads an object or needs a key. Each shard has a directory for its part of a
 * timeline. Random IDs keep different contents from ever sharing a name.
 *
 *   timelines/ID-BEGAN-PARENT-ORIGIN-…-NAMESPACE-NAME
 *   SHARD/log/HOUR/FIRST-LAST-TERM-REVISION-TIME-DEMOTED-WRITER-ID   a segment of the Raft log
 *   SHARD/parts/ID/N                                       a part of a full backup
 *   SHARD/full/INDEX-REVISION-TIME-PARTS-BYTES-ID          its manifest, written last
 *   SHARD/states/INDEX-SINCE-REVISION-TIME-SHARDS          the shard's map and ranges
 *   SHARD/keys/KEY…                                        an encrypted encryption key
 *   SHARD/markers/TYPE-TIME-…                              see `Marker`
 */
import type { RestorePoint, RestoreTestSummary, StoreName } from "@kvcluster/protocol";
import { type ClusterSettings, TIMELINE_ORIGINS, type Timeline } from "../kv/index.ts";

export const TIMELINES = "timelines";
const HOUR_MS = 3_600_000;
const NUMBER_DIGITS = 16;
/** The placeholder for an empty field in an object's name. */
const NONE = "_";

/** The revision of a segment that ends before the state which its leader had applied. */
export const UNKNOWN_REVISION = 0;

export interface NamedTimeline extends Timeline, StoreName {}

/** Consecutive archived log entries, with the revision and time up to which they're complete. */
export interface LogRange extends RestorePoint {
  readonly first: number;
  readonly last: number;
  /** The Raft term of the last log entry that the archive object covers. */
  readonly term: number;
  /** The revision at which the shard was made read-only, or 0 if it's writable after this range. */
  readonly demotedAt: number;
}

export interface Segment extends LogRange {
  /** The ID of the leader that uploaded the object. It begins with that leader's Raft term. */
  readonly writer: string;
  readonly id: string;
}

export interface FullBackup extends RestorePoint {
  /** The index of the last log entry that the backup includes. */
  readonly index: number;
  readonly parts: number;
  readonly bytes: number;
  /** The backup's ID. It begins with the time, which dates parts that have no manifest. */
  readonly id: string;
}

/** An archived record of which shards and key ranges existed at one point in a shard's log. */
export interface StateSample extends RestorePoint {
  readonly index: number;
  readonly since: RestorePoint & { readonly index: number };
  /** The archive directories of the other shards in the sampled shard map. */
  readonly shards: readonly string[];
}

/**
 * A small archive object whose file name records an event. These types track who may upload:
 *
 * - "claimed": the leader `id` wants to upload. The previous uploader's term ended at `index`.
 * - "confirmed": that leader found no competing claim, and uploads.
 * - "promoted": standby `id` takes over, so the primary stays read-only. Its body authenticates it.
 * - "withdrawn": cancels the "promoted" marker with the same ID and time.
 * - "unverified": the leader uploads although a shard's directory may be that of a copy of the
 *   store. `id` is TERM.DIRECTORY, and that directory counts only up to the revision `index`.
 * - "verified": cancels the "unverified" markers for its directory, up to its term.
 */
export type Marker = { readonly timeMs: number } & Subject &
  (({ readonly type: "tested" } & RestoreTestSummary) | { readonly type: PlainMarkerType });

type PlainMarkerType = (typeof PLAIN_MARKER_TYPES)[number];
const PLAIN_MARKER_TYPES = [
  "damaged",
  "expired",
  "claimed",
  "confirmed",
  "promoted",
  "withdrawn",
  "unverified",
  "verified",
] as const;

/** What an event in the archive is about: a backup, log file, leader or standby, by its ID. */
export interface Subject {
  readonly id: string;
  readonly index: number;
}

/** The ID in an archive's expiry marker if log entries have expired, rather than a full backup. */
export const LOG_ID = "log";

/** Returns an ID's last 8 characters, which name its archive directory and keep names short. */
export function directoryOf(id: string): string {
  return id.slice(-8);
}

/**
 * Derives the ID that names an existing shard's backup directory when the store starts a new backup
 * history (timeline). It mixes the history's ID into the shard's cluster ID.
 */
export function inheritedIdOf(timeline: string, clusterId: string): string {
  const [one = 0, other = 0] = [timeline, clusterId].map((id) =>
    Number.parseInt(directoryOf(id), 16),
  );
  const mixed = ((Math.imul(one, 0x9e3779b1) + other) >>> 0).toString(16).padStart(8, "0");
  return clusterId.slice(0, -8) + mixed;
}

/** Returns the archive directories of shards 1 and up, as shard 0's settings name them. */
export function shardDirectoriesOf({ sharding, archive }: ClusterSettings): readonly string[] {
  return (sharding?.map.shards.slice(1) ?? []).map(({ clusterId }) => {
    const isInherited = archive?.inheritedShards.includes(clusterId) === true;
    return directoryOf(isInherited ? inheritedIdOf(archive.timeline.id, clusterId) : clusterId);
  });
}

/** Creates a random timeline ID of 32 hexadecimal digits, like a cluster ID. */
export function createTimelineId(random: () => number): string {
  return Array.from({ length: 32 }, () => Math.floor(random() * 16).toString(16)).join("");
}

/**
 * Creates a random ID with a numeric prefix.
 * @param timeMs the time or, for a writer, its term
 */
export function createId(timeMs: number, random: () => number): string {
  return `${Math.floor(timeMs)}.${Math.floor(random() * 2 ** 48).toString(36)}`;
}

/** Returns the Raft term in the ID of a leader that writes backups, or NaN for an invalid ID. */
export function termOfWriter(id: string): number {
  return timeOfId(id);
}

/** Returns the time in an ID, or NaN if the text isn't an ID. */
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

  oneOf<T extends string>(values: readonly T[], otherwise: T): T {
    const field = this.text();
    return values.find((one) => one === field) ?? otherwise;
  }

  point(): RestorePoint {
    return { revision: this.number(), timeMs: this.number() };
  }
}

export interface NameFormat<T> {
  write(value: T): string;
  /** Parses the name of an archive object. Returns null if it isn't exactly in this format. */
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

/** The file name format of a backup history's record in the archive, at most 254 characters. */
export const timelineName: NameFormat<NamedTimeline> = format<NamedTimeline>(
  (one) =>
    join(
      ...[one.id, one.beganAtMs, one.parent, one.origin, one.parentRevision, one.firstRevision],
      ...[one.namespace, one.name].map((text) => text.replaceAll("-", "~")),
    ),
  (from) => ({
    id: from.text(),
    beganAtMs: from.number(),
    parent: from.text(),
    origin: from.oneOf(TIMELINE_ORIGINS, "blank"),
    parentRevision: from.number(),
    firstRevision: from.number(),
    namespace: from.text().replaceAll("~", "-"),
    name: from.text().replaceAll("~", "-"),
  }),
);

export const segmentName: NameFormat<Segment> = format<Segment>(
  (one) =>
    join(
      one.first,
      one.last,
      one.term,
      one.revision,
      one.timeMs,
      one.demotedAt,
      one.writer,
      one.id,
    ),
  (from) => ({
    first: from.number(),
    last: from.number(),
    term: from.number(),
    ...from.point(),
    demotedAt: from.number(),
    writer: from.text(),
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
    const outcome = one.type === "tested" ? [one.durationMs, one.error] : [];
    return join(one.type, one.timeMs, one.id, one.index, ...outcome);
  },
  (from) => {
    const type = from.oneOf<Marker["type"]>(PLAIN_MARKER_TYPES, "tested");
    const common = { timeMs: from.number(), id: from.text(), index: from.number() };
    if (type === "tested")
      return { type, ...common, durationMs: from.number(), error: from.text() };
    return { type, ...common };
  },
);

/** Returns a segment's directory. Grouping by hour spares readers from listing all segments. */
export function hourOf({ timeMs }: RestorePoint): string {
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
