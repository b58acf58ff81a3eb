/** PromQL selectors for the series of one KVCluster. */
import type { KVCluster } from "../../api/types.ts";

/** Label that the ServiceMonitor gives every series: the KVCluster's name. */
export const CLUSTER_SERIES_LABEL = "kvcluster";

/** Selects the series of a metric that belong to one KVCluster. */
export type Series = (metric: string, matchers?: string) => string;

/** Names of namespaces and KVClusters need no escaping: they are DNS labels. */
export function seriesOf({ metadata }: KVCluster): Series {
  return (metric, matchers = "") => {
    const own = `namespace="${metadata.namespace}",${CLUSTER_SERIES_LABEL}="${metadata.name}"`;
    return `${metric}{${own}${matchers === "" ? "" : `,${matchers}`}}`;
  };
}

/** `NAMESPACE/NAME`, for people. */
export function titleOf({ metadata }: KVCluster): string {
  return `${metadata.namespace}/${metadata.name}`;
}
