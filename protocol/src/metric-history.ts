/** The members' recent metrics, which the console charts: `GET /v1/cluster/history`. */
import Type from "typebox";
import { type JsonSchema, schemaOf } from "./schema.ts";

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

/** The metric samples of one sampling interval, oldest first. */
export interface MetricSeries {
  /** Length of each interval, in milliseconds. */
  readonly everyMs: number;
  /** End of each interval, as Unix time in milliseconds. */
  readonly at: readonly number[];
  /** One value for each interval; null if there was nothing to measure. */
  readonly stats: Readonly<Record<MetricName, readonly (number | null)[]>>;
}

/** A change of leader, as one member saw it. */
export interface LeaderChange {
  /** When the leader changed, as Unix time in milliseconds. */
  readonly at: number;
  readonly term: number;
  /** Name of the new leader; null if there was none. */
  readonly leader: string | null;
}

/** One member's status and recent metrics. */
export interface MemberHistory {
  readonly name: string;
  readonly version: string;
  readonly phase: string;
  readonly keys: number;
  /** Estimated size of the state on disk, with its history. */
  readonly stateBytes: number;
  readonly appliedIndex: number;
  /** Free and total space of the data volume; null if unknown. */
  readonly volume: { readonly freeBytes: number; readonly sizeBytes: number } | null;
  readonly series: MetricSeries;
  readonly leaders: readonly LeaderChange[];
}

/** Response to `GET /v1/cluster/history`. */
export interface ClusterHistory {
  readonly members: readonly MemberHistory[];
  /** Members that didn't respond, and why. */
  readonly silent: readonly { readonly name: string; readonly why: string }[];
}

const numbers = Type.Array(Type.Union([Type.Number(), Type.Null()]));
const statsField = Type.Object({
  reads: numbers,
  writes: numbers,
  transactions: numbers,
  writeMedianMs: numbers,
  writeP99Ms: numbers,
  syncP99Ms: numbers,
  memoryBytes: numbers,
  diskBytes: numbers,
});

/** JSON schema of {@link ClusterHistory}. */
export const clusterHistorySchema: JsonSchema<ClusterHistory> = schemaOf<ClusterHistory>()(
  Type.Object(
    {
      members: Type.Array(
        Type.Object({
          name: Type.String(),
          version: Type.String({ description: "Version of KVCluster" }),
          phase: Type.String(),
          keys: Type.Integer(),
          stateBytes: Type.Integer(),
          appliedIndex: Type.Integer(),
          volume: Type.Union([
            Type.Object({ freeBytes: Type.Number(), sizeBytes: Type.Number() }),
            Type.Null(),
          ]),
          series: Type.Object({
            everyMs: Type.Integer({ description: "Length of each interval, in milliseconds" }),
            at: Type.Array(Type.Number(), { description: "End of each interval, in Unix ms" }),
            stats: statsField,
          }),
          leaders: Type.Array(
            Type.Object({
              at: Type.Number({ description: "Unix time in milliseconds" }),
              term: Type.Integer(),
              leader: Type.Union([Type.String(), Type.Null()]),
            }),
          ),
        }),
      ),
      silent: Type.Array(Type.Object({ name: Type.String(), why: Type.String() }), {
        description: "Members that didn't respond",
      }),
    },
    { title: "ClusterHistory" },
  ),
);
