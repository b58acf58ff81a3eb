/** Sums each tenant's usage over the members and shards of a store. Pure. */

import type { ClusterTenants, Tenant, TenantUsage } from "@kvcluster/protocol";
import { groupBy } from "@kvcluster/protocol";

/** A tenant and what it uses in the whole store. */
export interface TenantTotals extends Tenant {
  /** Null if no member measures the tenant. */
  readonly usage: Omit<TenantUsage, "prefix"> | null;
}

/** @param reports one for each shard, starting with shard 0 */
export function sumTenants(reports: readonly ClusterTenants[]): readonly TenantTotals[] {
  const shards = reports.map(({ members }) =>
    groupBy(
      members.flatMap(({ usage }) => usage),
      ({ prefix }) => prefix,
    ),
  );
  return (reports[0]?.tenants ?? []).map((tenant) => {
    const byShard = shards.map((shard) => shard.get(tenant.prefix) ?? []);
    const all = byShard.flat();
    // Each member of a shard has all of its keys, but one that has just started is still counting.
    const stored = (unit: "keys" | "bytes"): number =>
      byShard.reduce((sum, copies) => sum + Math.max(0, ...copies.map((one) => one[unit])), 0);
    const served = (unit: "requests" | "watches" | "rejections"): number =>
      all.reduce((sum, one) => sum + one[unit], 0);
    const usage = {
      keys: stored("keys"),
      bytes: stored("bytes"),
      requests: served("requests"),
      watches: served("watches"),
      rejections: served("rejections"),
    };
    return { ...tenant, usage: all.length === 0 ? null : usage };
  });
}
