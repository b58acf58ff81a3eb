/** Metrics of each tenant. The number of series is bounded, however many tenants there are. */
import type { NamedUsage } from "../service/index.ts";
import { bytes, items, labelled, type PulledMetric } from "./definition.ts";

/** Maximum number of tenants that have their own series. The others are summed under `OTHERS`. */
export const TENANT_SERIES_MAX = 256;
/** No tenant has an empty name. */
const OTHERS = "";

function perTenant(field: Exclude<keyof NamedUsage, "name" | "prefix">): PulledMetric["read"] {
  return ({ tenants, namesTenants }) => {
    const samples = tenants.map((one) => ({ labels: { tenant: one.name }, value: one[field] }));
    const rest = samples.splice(namesTenants ? TENANT_SERIES_MAX : 0);
    const value = rest.reduce((sum, one) => sum + one.value, 0);
    return rest.length === 0 ? samples : [...samples, { labels: { tenant: OTHERS }, value }];
  };
}

export const tenantMetrics: readonly PulledMetric[] = [
  items("kvcluster_tenant_keys", "Keys of a tenant on this shard.", perTenant("keys")),
  bytes(
    "kvcluster_tenant_size_bytes",
    "Size of a tenant's keys and encrypted values on this shard, without the history.",
    perTenant("bytes"),
  ),
  items(
    "kvcluster_tenant_requests_total",
    "Requests of a tenant's clients that this node has admitted.",
    perTenant("requests"),
  ),
  items("kvcluster_tenant_watches", "Open watches of a tenant's clients.", perTenant("watches")),
  items(
    "kvcluster_tenant_rejections_total",
    "Requests of a tenant's clients that a per-client limit has rejected.",
    perTenant("rejections"),
  ),
].map((metric) => labelled(["tenant"], metric));
