/** What the metrics tell of leases. Every node counts what it has applied, so never add them up. */
import { items, labelled, type PulledMetric, single } from "./definition.ts";

export const leaseMetrics: readonly PulledMetric[] = [
  items(
    "kvcluster_leases",
    "Leases of the cluster. Further ones are rejected at limits.leasesMax.",
    ({ replica }) => single(replica?.state.leases),
  ),
  items(
    "kvcluster_leases_granted_total",
    "Leases that were granted. Each node counts those of the whole cluster.",
    ({ replica }) => single(replica?.counters.leases.granted),
  ),
  labelled(
    ["reason"],
    items(
      "kvcluster_leases_ended_total",
      "Leases that have expired or were revoked. Each node counts those of the whole cluster. " +
        "Growth of expired means that clients fail, or that nodes respond too late.",
      ({ replica }) =>
        replica === null
          ? []
          : (["expired", "revoked"] as const).map((reason) => ({
              labels: { reason },
              value: replica.counters.leases[reason],
            })),
    ),
  ),
  items(
    "kvcluster_lease_renewals_total",
    "Renewals that this node has responded as the leader.",
    ({ replica }) => single(replica?.counters.leases.renewed),
  ),
];
