/**
 * Builders for metric definitions. Each metric is defined once, and both `/metrics` and the
 * reference are generated from it. A label has few values, known beforehand: routes,
 * codes, reasons, members; never a key, a subject or an address.
 */

import type { ClientLimitName, RestorePoint, ShardBackupStatus } from "@kvcluster/protocol";
import type { AuthStats } from "../auth/index.ts";
import type { EncryptionStats } from "../crypto/index.ts";
import type {
  EngineStats,
  Identity,
  NodePhase,
  ReplicaStatus,
  StorageStats,
} from "../replica/index.ts";
import type {
  AuditStats,
  MemoryUsage,
  NamedUsage,
  ShardingStats,
  WatchStats,
} from "../service/index.ts";
import type { TransportStats } from "../transport/index.ts";

export type MetricUnit = "seconds" | "bytes" | "entries" | "items" | "ratio" | "boolean" | "info";

/** A metric's entry in the reference documentation. */
export interface MetricDoc {
  readonly name: string;
  readonly type: "counter" | "gauge" | "histogram";
  readonly unit: MetricUnit;
  readonly labels: readonly string[];
  /** A description of one or two sentences, which is also the Prometheus HELP line. */
  readonly help: string;
}

export interface Sample {
  readonly labels: Readonly<Record<string, string>>;
  readonly value: number;
}

/** The node's state, read once per scrape so that the metrics are consistent. */
export interface Snapshot {
  readonly version: string;
  readonly phase: NodePhase;
  readonly identity: Identity | null;
  /** The replica's status, or null while the node is starting or hasn't joined a cluster. */
  readonly replica: ReplicaStatus | null;
  readonly store: StorageStats | null;
  readonly stalenessMs: number | null;
  readonly transport: TransportStats | null;
  /** The disk space, or null while the node is blank or before the first check. */
  readonly disk: { readonly freeBytes: number; readonly sizeBytes: number } | null;
  readonly auth: AuthStats;
  readonly encryption: EncryptionStats | null;
  readonly watches: WatchStats;
  readonly memory: readonly MemoryUsage[];
  /** The audit log's statistics, or null if there is no audit log. */
  readonly audit: AuditStats | null;
  /** Requests rejected because their client was at its limit. */
  readonly limited: ReadonlyMap<ClientLimitName, number>;
  readonly tenants: readonly NamedUsage[];
  /** Whether tenants' names may be labels. */
  readonly namesTenants: boolean;
  readonly engine: EngineStats | null;
  readonly slowRequests: number;
  readonly loopStallMs: number;
  /** For how long the main thread has waited for a processor. NaN if it's unknown. */
  readonly runQueueMs: number;
  /** The sharding statistics, or null unless the store has several shards. */
  readonly sharding: ShardingStats | null;
  /** The backup statistics, or null if backups are off. Only the leader has a status. */
  readonly backup: {
    readonly status: ShardBackupStatus | null;
    readonly store?: { readonly point: RestorePoint | undefined; readonly lagMs: number } | null;
    readonly gaps: number;
    readonly requests: readonly { call: string; outcome: string; count: number }[];
  } | null;
}

/** A metric whose samples are read at each scrape. It's omitted if it has no samples. */
export interface PulledMetric extends MetricDoc {
  readonly type: "counter" | "gauge";
  readonly read: (snapshot: Snapshot) => readonly Sample[];
}

const noLabels: Readonly<Record<string, string>> = {};

/** Returns one sample without labels, or none if the value is unknown. */
export function single(value: number | null | undefined): readonly Sample[] {
  return value === null || value === undefined ? [] : [{ labels: noLabels, value }];
}

/** Returns one sample, 1 for true and 0 for false, or none if the value is unknown. */
export function flag(value: boolean | null | undefined): readonly Sample[] {
  return value === null || value === undefined ? [] : single(value ? 1 : 0);
}

/** Returns one sample for each value of `label`: 1 for the current one, 0 for the others. */
export function stateSet<S extends string>(
  label: string,
  states: readonly S[],
  current: S | null,
): readonly Sample[] {
  return states.map((state) => ({ labels: { [label]: state }, value: state === current ? 1 : 0 }));
}

function inUnit(unit: MetricUnit) {
  return (name: string, help: string, read: PulledMetric["read"]): PulledMetric => {
    const type = name.endsWith("_total") ? "counter" : "gauge";
    return { name, type, unit, labels: [], help, read };
  };
}

/** Metric constructors, one per unit. A name ending in `_total` makes a counter, others a gauge. */
export const items: ReturnType<typeof inUnit> = inUnit("items");
export const entries: typeof items = inUnit("entries");
export const bytes: typeof items = inUnit("bytes");
export const seconds: typeof items = inUnit("seconds");
export const ratio: typeof items = inUnit("ratio");
export const boolean: typeof items = inUnit("boolean");
export const info: typeof items = inUnit("info");

export function labelled(labels: readonly string[], metric: PulledMetric): PulledMetric {
  return {
    ...metric,
    labels,
  };
}
