/** The members' recent metrics, which the console charts: `GET /v1/cluster/history`. */
import Type from "typebox";
import { integer, nullable, silentMembers, text } from "./fields.ts";
import { type DocumentOf, jsonObject } from "./schema.ts";

/** The metrics that are recorded. A rate or percentile covers one interval. */
export const metricNames = [
  /** Requests per second, by type. */
  "reads",
  "writes",
  "transactions",
  /** Latency of writes, in milliseconds. */
  "writeMedianMs",
  "writeP99Ms",
  /** Latency of log syncs, in milliseconds. */
  "syncP99Ms",
  "memoryBytes",
  /** Size of the log and the state. */
  "diskBytes",
] as const;
/** One of {@link metricNames}. */
export type MetricName = (typeof metricNames)[number];

/** The sampling intervals, which are kept for an hour, a day and two weeks. */
export const spanLengthsMs = [5_000, 120_000, 1_800_000] as const;

const numbers = Type.Array(Type.Union([Type.Number(), Type.Null()]));
const statsFields = {
  reads: numbers,
  writes: numbers,
  transactions: numbers,
  writeMedianMs: numbers,
  writeP99Ms: numbers,
  syncP99Ms: numbers,
  memoryBytes: numbers,
  diskBytes: numbers,
} satisfies Record<MetricName, unknown>;

/** The metric samples of one sampling interval, oldest first. */
export type MetricSeries = DocumentOf<typeof series>;
const series = jsonObject({
  everyMs: integer("Length of each interval, in milliseconds"),
  at: Type.Array(Type.Number(), { description: "End of each interval, in Unix ms" }),
  stats: Type.Object(statsFields, {
    description: "One value for each interval; null if there was nothing to measure",
  }),
});

/** A change of leader, as one member saw it. */
export type LeaderChange = DocumentOf<typeof leaderChange>;
const leaderChange = jsonObject({
  at: Type.Number({ description: "When the leader changed, as Unix time in milliseconds" }),
  term: Type.Integer(),
  leader: nullable(Type.String(), "Name of the new leader; null if there was none"),
});

/** One member's status and recent metrics. */
export type MemberHistory = DocumentOf<typeof memberHistory>;
const memberHistory = jsonObject({
  name: Type.String(),
  version: text("Version of KVCluster"),
  phase: Type.String(),
  keys: Type.Integer(),
  stateBytes: integer("Estimated size of the state on disk, with its history"),
  appliedIndex: Type.Integer(),
  volume: nullable(
    Type.Object({ freeBytes: Type.Number(), sizeBytes: Type.Number() }),
    "Free and total space of the data volume; null if unknown",
  ),
  series,
  leaders: Type.Array(leaderChange),
});

/** Response to `GET /v1/cluster/history`. */
export type ClusterHistory = DocumentOf<typeof clusterHistorySchema>;
export const clusterHistorySchema = jsonObject(
  { members: Type.Array(memberHistory), silent: silentMembers },
  { title: "ClusterHistory" },
);
