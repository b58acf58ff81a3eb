/** The alerts of one KVCluster: on consensus, storage, keys and the audit log. */
import type { KVCluster } from "../../api/types.ts";
import type { Alert } from "./alert.ts";
import { type Series, seriesOf, titleOf } from "./series.ts";

/** Voters that serve; zero, not absent, when there is none. */
function servingVoters(of: Series): string {
  return (
    `(count((${of("kvcluster_ready")} == 1) unless on (pod) ` +
    `(${of("kvcluster_role", 'role="learner"')} == 1)) or vector(0))`
  );
}

function voters(of: Series): string {
  return `max(${of("kvcluster_members", 'role="voter"')})`;
}

/** Only for a cluster with a ServiceMonitor of ours: without stats, it would fire forever. */
export const ABSENCE_ALERT = "KVClusterAbsent";

function leaderAlerts(cluster: KVCluster): Alert[] {
  const of = seriesOf(cluster);
  const title = titleOf(cluster);
  return [
    {
      name: ABSENCE_ALERT,
      severity: "critical",
      expression: `absent(${of("up")} == 1)`,
      after: "5m",
      summary: `Prometheus gets no stats from any node of ${title}.`,
      description:
        "All nodes are away, or they are not scraped. While this lasts no other alert of this " +
        "KVCluster can fire.",
    },
    {
      name: "KVClusterNoLeader",
      severity: "critical",
      expression: `max(${of("kvcluster_has_leader")}) == 0`,
      after: "1m",
      summary: `${title} has no leader: it serves neither writes nor linearizable reads.`,
      description: "No node knows a leader. Most often a majority of the voters is away.",
    },
    {
      name: "KVClusterElectionStorm",
      severity: "warning",
      expression: `max(increase(${of("kvcluster_leader_changes_total")}[15m])) >= 4`,
      after: "0s",
      summary: `${title} changes its leader again and again.`,
      description:
        "A node saw about {{ $value | humanize }} changes of leader in 15 minutes. Each keeps " +
        "writes waiting; a rolling update makes one.",
    },
  ];
}

function quorumAlert(cluster: KVCluster): Alert {
  const of = seriesOf(cluster);
  const few = `${servingVoters(of)} < ${voters(of)}`;
  const none = `${servingVoters(of)} <= floor(${voters(of)} / 2) + 1`;
  return {
    name: "KVClusterQuorumAtRisk",
    severity: "critical",
    expression: `(${few}) and (${none})`,
    after: "5m",
    summary: `${titleOf(cluster)} cannot bear the loss of another node.`,
    description:
      "Only {{ $value | humanize }} voters serve, which is the majority at best. One more that " +
      "goes stops the store.",
  };
}

/** The leader's view; the lag of a member that does not respond at all says nothing new. */
function memberAlerts(cluster: KVCluster): Alert[] {
  const of = seriesOf(cluster);
  const title = titleOf(cluster);
  const lagMax = Math.max(1000, Math.floor(cluster.spec.raft.snapshotCatchupEntries / 2));
  const active = `max by (peer) (${of("kvcluster_peer_active")})`;
  const lag = `max by (peer) (${of("kvcluster_peer_lag_entries")})`;
  return [
    {
      name: "KVClusterMemberUnreachable",
      severity: "warning",
      expression: `${active} == 0`,
      after: "5m",
      summary: `The leader of ${title} does not reach {{ $labels.peer }}.`,
      description: "The member has not answered the leader for an election timeout or longer.",
    },
    {
      name: "KVClusterMemberLagging",
      severity: "warning",
      expression: `(${lag} > ${lagMax}) and on (peer) (${active} == 1)`,
      after: "10m",
      summary: `{{ $labels.peer }} of ${title} does not keep up.`,
      description:
        `It lacks {{ $value | humanize }} log entries (more than ${lagMax}). It is of no use if ` +
        "another node is lost, and when the log is trimmed it needs a whole snapshot.",
    },
    {
      name: "KVClusterMemberCorrupt",
      severity: "critical",
      expression: `${of("kvcluster_corrupt")} == 1`,
      after: "0s",
      summary: `{{ $labels.pod }} of ${title} is corrupt and serves nothing.`,
      description: "Its state has diverged from the others', or its disk is damaged.",
    },
    {
      name: "KVClusterCopiesDiffer",
      severity: "critical",
      expression: `max(increase(${of("kvcluster_corruption_checks_undecided_total")}[15m])) > 0`,
      after: "0s",
      summary: `The nodes of ${title} hold different data, and no majority shows which is right.`,
      description:
        "All nodes still serve, so clients can read different values. The leader's log lists who " +
        "holds what.",
    },
    {
      name: "KVClusterMemberIncompatible",
      severity: "warning",
      expression: `${of("kvcluster_incompatible")} == 1`,
      after: "5m",
      summary: `{{ $labels.pod }} of ${title} is older than its data and serves nothing.`,
      description: "Its data is whole. It needs the image that the other nodes had before.",
    },
  ];
}

export function consensusAlerts(cluster: KVCluster): readonly Alert[] {
  return [...leaderAlerts(cluster), quorumAlert(cluster), ...memberAlerts(cluster)];
}

function diskAlerts(cluster: KVCluster): Alert[] {
  const of = seriesOf(cluster);
  const title = titleOf(cluster);
  const free = of("kvcluster_disk_free_bytes");
  const share = `${free} / ${of("kvcluster_disk_size_bytes")}`;
  return [
    {
      name: "KVClusterDiskFilling",
      severity: "warning",
      expression: `(${share} < 0.4) and (predict_linear(${free}[6h], 24 * 3600) < 0)`,
      after: "30m",
      summary: `The volume of {{ $labels.pod }} of ${title} will be full within a day.`,
      description:
        "{{ $value | humanizePercentage }} is free, and at the pace of the last six hours it is " +
        "used up within 24 hours.",
    },
    {
      name: "KVClusterDiskAlmostFull",
      severity: "critical",
      expression: `${share} < 0.1`,
      after: "5m",
      summary: `The volume of {{ $labels.pod }} of ${title} is almost full.`,
      description:
        "{{ $value | humanizePercentage }} is free. At the reserve the node rejects writes " +
        "(OVERLOADED); deletes, compaction and reads go on.",
    },
  ];
}

function p99(buckets: string): string {
  return `histogram_quantile(0.99, sum by (pod, le) (rate(${buckets}[5m])))`;
}

function latencyAlerts(cluster: KVCluster): Alert[] {
  const of = seriesOf(cluster);
  const title = titleOf(cluster);
  const writes = 'method=~"PUT|DELETE|POST",route=~"/v1/(kv|batch).*"';
  const failed = `sum(rate(${of("kvcluster_proposals_failed_total")}[5m]))`;
  const accepted = `sum(rate(${of("kvcluster_proposals_accepted_total")}[5m]))`;
  return [
    {
      name: "KVClusterSlowDisk",
      severity: "warning",
      expression: `${p99(of("kvcluster_log_sync_duration_seconds_bucket"))} > 0.25`,
      after: "10m",
      summary: `The disk of {{ $labels.pod }} of ${title} is slow.`,
      description:
        "One in a hundred syncs of the log takes {{ $value | humanizeDuration }} or longer. " +
        "Every write waits for a majority of the disks.",
    },
    {
      name: "KVClusterSlowWrites",
      severity: "warning",
      expression: `${p99(of("kvcluster_http_request_duration_seconds_bucket", writes))} > 0.5`,
      after: "10m",
      summary: `Writes through {{ $labels.pod }} of ${title} take long.`,
      description:
        "One in a hundred takes {{ $value | humanizeDuration }} or longer from the request to " +
        "its response, which comes after the commit.",
    },
    {
      name: "KVClusterWritesFailing",
      severity: "warning",
      expression: `${failed} / (${failed} + ${accepted}) > 0.05`,
      after: "10m",
      summary: `${title} rejects writes or does not respond to them in time.`,
      description: "{{ $value | humanizePercentage }} of the proposals of clients failed.",
    },
  ];
}

export function storageAlerts(cluster: KVCluster): readonly Alert[] {
  return [...diskAlerts(cluster), ...latencyAlerts(cluster)];
}

export function keyAlerts(cluster: KVCluster): readonly Alert[] {
  const of = seriesOf(cluster);
  const notBefore = of("kvcluster_certificate_not_before_timestamp_seconds");
  const notAfter = of("kvcluster_certificate_not_after_timestamp_seconds");
  const title = titleOf(cluster);
  return [
    {
      name: "KVClusterKeyRingStale",
      severity: "warning",
      expression: `${of("kvcluster_keyring_stale")} == 1`,
      after: "5m",
      summary: `{{ $labels.pod }} of ${title} rejects its key ring file.`,
      description: "It goes on with the former key ring and will not start with this file.",
    },
    {
      name: "KVClusterKeyRingsDiffer",
      severity: "warning",
      expression: `count(count by (key_id) (${of("kvcluster_keyring_active_key_info")})) > 1`,
      after: "30m",
      summary: `The key rings of ${title} name different active keys.`,
      description:
        "{{ $value }} keys are active, so the rotation waits. It lasts as long as the Secret " +
        "needs to reach every pod.",
    },
    {
      name: "KVClusterValuesUnreadable",
      severity: "critical",
      expression: `increase(${of("kvcluster_decryption_failures_total")}[15m]) > 0`,
      after: "0s",
      summary: `{{ $labels.pod }} of ${title} cannot decrypt values that are stored.`,
      description:
        "About {{ $value | humanize }} reads in 15 minutes met a value that is damaged or whose " +
        "key is not in the key ring.",
    },
    {
      name: "KVClusterAccessFilesStale",
      severity: "warning",
      expression: `${of("kvcluster_auth_files_stale")} == 1`,
      after: "5m",
      summary: `{{ $labels.pod }} of ${title} rejects its {{ $labels.source }} file.`,
      description: "It goes on with the former content: new rights or keys are not in force.",
    },
    {
      name: "KVClusterCertificateExpiring",
      severity: "critical",
      // Certificates are usually renewed when a third of their lifetime is left.
      expression: `${notAfter} - time() < 0.2 * (${notAfter} - ${notBefore})`,
      after: "5m",
      summary: `A certificate of {{ $labels.pod }} of ${title} expires soon.`,
      description:
        "Less than a fifth of its lifetime is left, so its renewal has failed. Clients can't " +
        "connect once it has expired.",
    },
  ];
}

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
