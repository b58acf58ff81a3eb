/** Alerts on the audit log. Nodes without one have no such series. */
import type { KVCluster } from "../../api/types.ts";
import type { Alert } from "./alert.ts";
import { seriesOf, titleOf } from "./series.ts";

export function auditAlerts(cluster: KVCluster): readonly Alert[] {
  const of = seriesOf(cluster);
  const title = titleOf(cluster);
  return [
    {
      name: "KVClusterAuditLogFailing",
      severity: "critical",
      expression: `${of("kvcluster_audit_failing")} == 1`,
      after: "1m",
      summary: `{{ $labels.pod }} of ${title} can't write its audit log.`,
      description:
        "Soon it leaves out what clients do, or rejects writes, depending on " +
        "spec.settings.audit.whenFull.",
    },
    {
      name: "KVClusterAuditEntriesLost",
      severity: "warning",
      expression: `increase(${of("kvcluster_audit_entries_lost_total")}[15m]) > 0`,
      after: "0s",
      summary: `The audit log of {{ $labels.pod }} of ${title} has gaps.`,
      description: "About {{ $value | humanize }} entries found no room within 15 minutes.",
    },
  ];
}
