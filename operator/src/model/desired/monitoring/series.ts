/** PromQL selectors for the series of one KVCluster. */
import type { KVCluster } from "../../api/types.ts";
import { hasSharding } from "../../store.ts";

/** Label that the ServiceMonitor gives every series: the KVCluster's name. */
export const CLUSTER_SERIES_LABEL = "kvcluster";

/** Selects the series of a metric that belong to one KVCluster. */
export type Series = (metric: string, matchers?: string) => string;

/** Returns the selector of a KVCluster's series. Its names are DNS labels and need no escaping. */
export function seriesOf({ metadata }: KVCluster): Series {
  return (metric, matchers = "") => {
    const own = `namespace="${metadata.namespace}",${CLUSTER_SERIES_LABEL}="${metadata.name}"`;
    return `${metric}{${own}${matchers === "" ? "" : `,${matchers}`}}`;
  };
}

/** Returns a builder of PromQL selectors for series whose `shard` label matches a pattern. */
export function shardSeriesOf(cluster: KVCluster, pattern: string): Series {
  return (metric, matchers = "") =>
    seriesOf(cluster)(metric, `shard=~"${pattern}"${matchers === "" ? "" : `,${matchers}`}`);
}

/** The numbers of the shards that are part of the store. */
export function joinedShards({ status }: KVCluster): readonly number[] {
  const shards = status?.sharding?.shards;
  const joined = shards?.filter(({ state }) => state !== "Starting" && state !== "Removing");
  return joined?.map(({ number }) => number) ?? [0];
}

/** Selects a cluster's series, except those of shards that haven't joined it or have left. */
export function joinedSeriesOf(cluster: KVCluster): Series {
  if (!hasSharding(cluster)) return seriesOf(cluster);
  return shardSeriesOf(cluster, ["", ...joinedShards(cluster)].join("|"));
}

/** Relabels series so that `shard=""` and `shard="0"` match while sharding is toggled. */
export function withUniformShard(cluster: KVCluster, series: string): string {
  const [from, to] = hasSharding(cluster) ? ["", "0"] : ["0", ""];
  return `label_replace(${series}, "shard", "${to}", "shard", "${from}")`;
}

/** Returns a KVCluster's `NAMESPACE/NAME`, for use in alerts and titles. */
export function titleOf({ metadata }: KVCluster): string {
  return `${metadata.namespace}/${metadata.name}`;
}

/** Returns a label matcher for some routes. Braces get a class, which needs no escaping. */
export function routeMatcher(routes: readonly string[]): string {
  return `route=~"${[...new Set(routes)].join("|").replace(/[{}]/g, "[$&]")}"`;
}
