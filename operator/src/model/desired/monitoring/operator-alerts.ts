/** Alerts on the operator itself, for its own chart. They cover every KVCluster it watches. */
import type { Json } from "../../api/json.ts";
import { type Alert, ruleGroups } from "./alert.ts";

const NAMED = "{{ $labels.cluster_namespace }}/{{ $labels.cluster }}";

function condition(type: string): string {
  const series = `kvcluster_operator_cluster_condition{condition="${type}"}`;
  return `max by (cluster_namespace, cluster) (${series})`;
}

export const operatorAlerts: readonly Alert[] = [
  {
    name: "KVClusterOperatorAbsent",
    severity: "warning",
    expression: "absent(kvcluster_operator_leader == 1)",
    after: "10m",
    summary: "No KVCluster operator is running.",
    description:
      "No process holds the Lease, or none is scraped. Stores keep serving, but nothing is " +
      "repaired, scaled or updated.",
  },
  {
    name: "KVClusterOperatorNotReconciling",
    severity: "warning",
    expression:
      "time() - max by (cluster_namespace, cluster) " +
      "(kvcluster_operator_cluster_last_success_timestamp_seconds) > 1800",
    after: "10m",
    summary: `The operator can't reconcile ${NAMED}.`,
    description: "No reconciliation has succeeded for at least 30 minutes.",
  },
  {
    name: "KVClusterOperatorWatchStale",
    severity: "warning",
    expression: "max by (pod, kind) (kvcluster_operator_watch_contact_age_seconds) > 300",
    after: "5m",
    summary: "The operator receives no updates from the API server.",
    description:
      "The watch of {{ $labels.kind }} in {{ $labels.pod }} has been silent for " +
      "{{ $value | humanizeDuration }}.",
  },
  {
    name: "KVClusterUnavailable",
    severity: "critical",
    // Require Degraded too, because a hibernated or starting cluster is also not Available.
    expression: `(${condition("Available")} == 0) and (${condition("Degraded")} == 1)`,
    after: "2m",
    summary: `Clients can't use ${NAMED}.`,
    description: "The condition Available of the KVCluster is False. Its message has the cause.",
  },
  {
    name: "KVClusterStalled",
    severity: "warning",
    expression: `${condition("Stalled")} == 1`,
    after: "5m",
    summary: `${NAMED} needs an intervention.`,
    description: "The condition Stalled of the KVCluster is True. Its message has the cause.",
  },
  {
    name: "KVClusterDegraded",
    severity: "warning",
    expression: `${condition("Degraded")} == 1`,
    after: "15m",
    summary: `${NAMED} is degraded.`,
    description: "The condition Degraded of the KVCluster is True. Its message has the cause.",
  },
];

/** The `groups` of the operator's PrometheusRule. */
export const operatorRuleGroups: readonly Json[] = ruleGroups({
  "kvcluster-operator": operatorAlerts,
});
