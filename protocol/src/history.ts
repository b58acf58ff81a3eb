/** The recent past of the members, from their own stats: what the console draws. */
import Type from "typebox";
import { type JsonSchema, schemaOf } from "./schema.ts";

/** What is kept of each moment. A metric of a whole span, such as a percentile, is of that span. */
export const metricNames = [
  /** Requests per second, by what they ask for. */
  "reads",
  "writes",
  "transactions",
  /** Of requests that write, in milliseconds. */
  "writeMedianMs",
  "writeP99Ms",
  /** Until the log is durable, in milliseconds. */
  "syncP99Ms",
  "memoryBytes",
  /** Of the log and the state. */
  "diskBytes",
] as const;
export type MetricName = (typeof metricNames)[number];

/** Lengths of the spans that nodes keep: for an hour, for a day and for two weeks. */
export const spanLengthsMs = [5_000, 120_000, 1_800_000] as const;

/** Spans of one length, the oldest first. */
export interface MetricSeries {
  readonly everyMs: number;
  /** End of each span, in milliseconds since 1970. */
  readonly at: readonly number[];
  /** null: nothing happened that could be measured. */
  readonly stats: Readonly<Record<MetricName, readonly (number | null)[]>>;
}

/** Who led from a moment on, as a member saw it. */
export interface LeaderChange {
  /** Milliseconds since 1970. */
  readonly at: number;
  readonly term: number;
  /** null: nobody. */
  readonly leader: string | null;
}

/** What a member tells of itself. */
export interface MemberHistory {
  readonly name: string;
  readonly version: string;
  readonly phase: string;
  readonly keys: number;
  readonly appliedIndex: number;
  /** Of the volume; null while it isn't known. */
  readonly volume: { readonly freeBytes: number; readonly sizeBytes: number } | null;
  readonly series: MetricSeries;
  readonly leaders: readonly LeaderChange[];
}

/** Answer to `GET /v1/cluster/history`. */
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

export const clusterHistorySchema: JsonSchema<ClusterHistory> = schemaOf<ClusterHistory>()(
  Type.Object(
    {
      members: Type.Array(
        Type.Object({
          name: Type.String(),
          version: Type.String({ description: "Of KVCluster" }),
          phase: Type.String(),
          keys: Type.Integer(),
          appliedIndex: Type.Integer(),
          volume: Type.Union([
            Type.Object({ freeBytes: Type.Number(), sizeBytes: Type.Number() }),
            Type.Null(),
          ]),
          series: Type.Object({
            everyMs: Type.Integer({ description: "Length of each span" }),
            at: Type.Array(Type.Number(), { description: "Ends of the spans, ms since 1970" }),
            stats: statsField,
          }),
          leaders: Type.Array(
            Type.Object({
              at: Type.Number({ description: "Milliseconds since 1970" }),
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
