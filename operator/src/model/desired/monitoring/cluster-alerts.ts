/** The alerts of one KVCluster: on consensus, storage, keys, the audit log and shards. */

import type { KVCluster } from "../../api/types.ts";
import type { Alert } from "./alert.ts";
import { writeRoutes } from "./route-kinds.ts";
import {
  joinedSeriesOf,
  joinedShards,
  routeMatcher,
  type Series,
  seriesOf,
  titleOf,
  withUniformShard,
} from "./series.ts";

/** Names the shard in an alert's text. It's empty for an unsharded store, which lacks the label. */
export const SHARD = "{{ with $labels.shard }} (shard {{ . }}){{ end }}";

/** Returns PromQL for the number of serving voters, which is zero, not absent, without any. */
function servingVoters(of: Series): string {
  return (
    `(count by (shard) ((${of("kvcluster_ready")} == 1) unless on (pod) ` +
    `(${of("kvcluster_role", 'role="learner"')} == 1)) or 0 * ${voters(of)})`
  );
}

function voters(of: Series): string {
  return `max by (shard) (${of("kvcluster_members", 'role="voter"')})`;
}

/** The alert for missing metrics. Without the operator's ServiceMonitor it would always fire. */
export const ABSENCE_ALERT = "KVClusterAbsent";

/** Returns PromQL that matches if the store, or any one of its shards, has no metrics. */
function absence(cluster: KVCluster): string {
  const of = seriesOf(cluster);
  const scraped = `${of("up")} == 1`;
  const shards = joinedShards(cluster);
  if (shards.length < 2) return `absent(${scraped})`;
  const each = shards.map((number) => `absent(${of("kvcluster_ready", `shard="${number}"`)})`);
  return `absent(${scraped}) or ((${each.join(" or ")}) and on () ${scraped})`;
}

function leaderAlerts(cluster: KVCluster): Alert[] {
  const of = joinedSeriesOf(cluster);
  const title = titleOf(cluster);
  return [
    {
      name: ABSENCE_ALERT,
      severity: "critical",
      expression: absence(cluster),
      after: "5m",
      summary: `Prometheus can't scrape any node of ${title}${SHARD}.`,
      description:
        "Either all nodes are down or the scrape configuration is wrong. Meanwhile, no other " +
        "alert about them can fire.",
    },
    {
      name: "KVClusterNoLeader",
      severity: "critical",
      expression: `max by (shard) (${withUniformShard(cluster, of("kvcluster_has_leader"))}) == 0`,
      after: "1m",
      summary: `${title}${SHARD} has no leader. Writes and linearizable reads fail.`,
      description: "No node knows a leader. Usually, a majority of the voters is down.",
    },
    {
      name: "KVClusterElectionStorm",
      severity: "warning",
      expression: `max by (shard) (increase(${of("kvcluster_leader_changes_total")}[15m])) >= 4`,
      after: "0s",
      summary: `${title}${SHARD} has frequent leader changes.`,
      description:
        "A node saw about {{ $value | humanize }} leader changes in 15 minutes. Each one delays " +
        "writes. A rolling update causes only one.",
    },
  ];
}

function quorumAlert(cluster: KVCluster): Alert {
  const of: Series = (...args) => withUniformShard(cluster, joinedSeriesOf(cluster)(...args));
  const few = `${servingVoters(of)} < ${voters(of)}`;
  const none = `${servingVoters(of)} <= floor(${voters(of)} / 2) + 1`;
  return {
    name: "KVClusterQuorumAtRisk",
    severity: "critical",
    expression: `(${few}) and (${none})`,
    after: "5m",
    summary: `${titleOf(cluster)}${SHARD} can't tolerate another node failure.`,
    description:
      "Only {{ $value | humanize }} voters are ready. If one more fails, the store has no " +
      "quorum.",
  };
}

/** Returns alerts on members as the leader sees them. Lag is ignored for unreachable members. */
function memberAlerts(cluster: KVCluster): Alert[] {
  const of = joinedSeriesOf(cluster);
  const title = titleOf(cluster);
  const undecided = of("kvcluster_corruption_checks_undecided_total");
  const lagMax = Math.max(1000, Math.floor(cluster.spec.raft.snapshotCatchupEntries / 2));
  const active = `max by (shard, peer) (${of("kvcluster_peer_active")})`;
  const lag = `max by (shard, peer) (${of("kvcluster_peer_lag_entries")})`;
  return [
    {
      name: "KVClusterMemberUnreachable",
      severity: "warning",
      expression: `${active} == 0`,
      after: "5m",
      summary: `The leader of ${title} can't reach {{ $labels.peer }}.`,
      description: "The member hasn't responded to the leader for at least an election timeout.",
    },
    {
      name: "KVClusterMemberLagging",
      severity: "warning",
      expression: `(${lag} > ${lagMax}) and on (shard, peer) (${active} == 1)`,
      after: "10m",
      summary: `{{ $labels.peer }} of ${title} is lagging behind the leader.`,
      description:
        `It is {{ $value | humanize }} log entries behind (threshold: ${lagMax}). Writes wait ` +
        "for it if another node fails, and it needs a snapshot once the log is truncated.",
    },
    {
      name: "KVClusterMemberCorrupt",
      severity: "critical",
      expression: `${of("kvcluster_corrupt")} == 1`,
      after: "0s",
      summary: `{{ $labels.pod }} of ${title} is corrupt and has stopped serving.`,
      description: "Its state has diverged from the others', or its disk is damaged.",
    },
    {
      name: "KVClusterMemberRolledBack",
      severity: "critical",
      expression: `${of("kvcluster_rolled_back")} == 1`,
      after: "0s",
      summary: `{{ $labels.pod }} of ${title} was rolled back and has stopped serving.`,
      description: "It lacks committed writes, as after a restore of volume snapshots.",
    },
    {
      name: "KVClusterCopiesDiffer",
      severity: "critical",
      expression: `max by (shard) (increase(${undecided}[15m])) > 0`,
      after: "0s",
      summary:
        `The nodes of ${title}${SHARD} hold different data, and no majority shows which ` +
        "is right.",
      description:
        "All nodes still serve, so clients can read different values. The leader's log lists " +
        "each node's hash.",
    },
    {
      name: "KVClusterMemberIncompatible",
      severity: "warning",
      expression: `${of("kvcluster_incompatible")} == 1`,
      after: "5m",
      summary: `{{ $labels.pod }} of ${title} runs a version that can't read its data.`,
      description: "It has stopped serving. Its data is intact. Upgrade it to the newer image.",
    },
  ];
}

export function consensusAlerts(cluster: KVCluster): readonly Alert[] {
  return [...leaderAlerts(cluster), quorumAlert(cluster), ...memberAlerts(cluster)];
}

function diskAlerts(cluster: KVCluster): Alert[] {
  const of = joinedSeriesOf(cluster);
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
        "{{ $value | humanizePercentage }} is free, and at the rate of the last six hours it " +
        "will be used up within 24 hours.",
    },
    {
      name: "KVClusterVolumeTooSmall",
      severity: "warning",
      expression: `${free} < ${of("kvcluster_db_size_bytes")}`,
      after: "30m",
      summary: `The volume of {{ $labels.pod }} of ${title} has no space for a snapshot.`,
      description:
        "{{ $value | humanize1024 }}B is free, which is less than the state takes. If the member " +
        "falls behind the log, it can't catch up.",
    },
    {
      name: "KVClusterDiskAlmostFull",
      severity: "critical",
      expression: `${share} < 0.1`,
      after: "5m",
      summary: `The volume of {{ $labels.pod }} of ${title} is almost full.`,
      description:
        "{{ $value | humanizePercentage }} is free. Once only the reserve is left, the node " +
        "rejects puts (OVERLOADED). Deletes, compaction and reads still work.",
    },
  ];
}

function p99(buckets: string): string {
  return `histogram_quantile(0.99, sum by (shard, pod, le) (rate(${buckets}[5m])))`;
}

function latencyAlerts(cluster: KVCluster): Alert[] {
  const of = joinedSeriesOf(cluster);
  const title = titleOf(cluster);
  const writes = `method!~"GET|HEAD",${routeMatcher(writeRoutes)}`;
  const failed = `sum by (shard) (rate(${of("kvcluster_proposals_failed_total")}[5m]))`;
  const accepted = `sum by (shard) (rate(${of("kvcluster_proposals_accepted_total")}[5m]))`;
  return [
    {
      name: "KVClusterSlowDisk",
      severity: "warning",
      expression: `${p99(of("kvcluster_log_sync_duration_seconds_bucket"))} > 0.25`,
      after: "10m",
      summary: `The disk of {{ $labels.pod }} of ${title} is slow.`,
      description:
        "The 99th percentile of log fsync durations is {{ $value | humanizeDuration }}. " +
        "Every write waits for a majority of the disks.",
    },
    {
      name: "KVClusterSlowWrites",
      severity: "warning",
      expression: `${p99(of("kvcluster_http_request_duration_seconds_bucket", writes))} > 0.5`,
      after: "10m",
      summary: `Writes through {{ $labels.pod }} of ${title} are slow.`,
      description: "The 99th percentile of write latency is {{ $value | humanizeDuration }}.",
    },
    {
      name: "KVClusterWritesFailing",
      severity: "warning",
      expression: `${failed} / (${failed} + ${accepted}) > 0.05`,
      after: "10m",
      summary: `Writes to ${title}${SHARD} are failing or timing out.`,
      description: "{{ $value | humanizePercentage }} of client proposals failed.",
    },
  ];
}

export function storageAlerts(cluster: KVCluster): readonly Alert[] {
  return [...diskAlerts(cluster), ...latencyAlerts(cluster)];
}

export function keyAlerts(cluster: KVCluster): readonly Alert[] {
  const of = joinedSeriesOf(cluster);
  const notBefore = of("kvcluster_certificate_not_before_timestamp_seconds");
  const notAfter = of("kvcluster_certificate_not_after_timestamp_seconds");
  const title = titleOf(cluster);
  return [
    {
      name: "KVClusterKeyRingStale",
      severity: "warning",
      expression: `${of("kvcluster_keyring_stale")} == 1`,
      after: "5m",
      summary: `{{ $labels.pod }} of ${title} can't load its key ring file.`,
      description: "It keeps using the previous key ring, and would fail to restart.",
    },
    {
      name: "KVClusterKeyRingsDiffer",
      severity: "warning",
      expression: `count(count by (key_id) (${of("kvcluster_keyring_active_key_info")})) > 1`,
      after: "30m",
      summary: `The key rings of ${title} name different active keys.`,
      description:
        "{{ $value }} keys are active, so the rotation waits. It continues once the " +
        "updated Secret has reached every pod.",
    },
    {
      name: "KVClusterValuesUnreadable",
      severity: "critical",
      expression: `increase(${of("kvcluster_decryption_failures_total")}[15m]) > 0`,
      after: "0s",
      summary: `{{ $labels.pod }} of ${title} can't decrypt stored values.`,
      description:
        "About {{ $value | humanize }} reads in 15 minutes found a value that is damaged or " +
        "whose key is not in the key ring.",
    },
    {
      name: "KVClusterAccessFilesStale",
      severity: "warning",
      expression: `${of("kvcluster_auth_files_stale")} == 1`,
      after: "5m",
      summary: `{{ $labels.pod }} of ${title} can't load its {{ $labels.source }} file.`,
      description: "It keeps using the previous version, so new policies or keys don't apply.",
    },
    {
      name: "KVClusterCertificateExpiring",
      severity: "critical",
      // Alert at a fifth of the lifetime left, because renewal usually happens at a third.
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
  const of = joinedSeriesOf(cluster);
  const title = titleOf(cluster);
  return [
    {
      name: "KVClusterAuditLogFailing",
      severity: "critical",
      expression: `${of("kvcluster_audit_failing")} == 1`,
      after: "1m",
      summary: `{{ $labels.pod }} of ${title} can't write its audit log.`,
      description:
        "It will soon drop audit entries or reject writes, depending on " +
        "spec.settings.audit.whenFull.",
    },
    {
      name: "KVClusterAuditEntriesLost",
      severity: "warning",
      expression: `increase(${of("kvcluster_audit_entries_lost_total")}[15m]) > 0`,
      after: "0s",
      summary: `The audit log of {{ $labels.pod }} of ${title} has gaps.`,
      description: "About {{ $value | humanize }} entries were dropped in the last 15 minutes.",
    },
  ];
}

export function shardAlerts(cluster: KVCluster): readonly Alert[] {
  const of = joinedSeriesOf(cluster);
  const title = titleOf(cluster);
  // Count only ready nodes: a partitioned one sees every shard as down, but gets no requests.
  const available = `${of("kvcluster_shard_available")} and on (pod) ${of("kvcluster_ready")} == 1`;
  const age = `max(${of("kvcluster_shard_move_age_seconds")})`;
  const changes = `max(changes(${of("kvcluster_shard_move_copied_bytes")}[15m]))`;
  return [
    {
      name: "KVClusterShardUnavailable",
      severity: "critical",
      expression: `min by (target) (${available}) == 0`,
      after: "1m",
      summary: `Shard {{ $labels.target }} of ${title} is unavailable.`,
      description:
        "At least one ready node rejects requests for its keys with SHARD_UNAVAILABLE. Without " +
        "shard 0, that applies to all writes and linearizable reads.",
    },
    {
      name: "KVClusterMoveStuck",
      severity: "warning",
      // Alert if a range move makes no progress for 15 minutes, or runs for more than 6 hours.
      expression: `(${age} > 900 and ${changes} == 0) or ${age} > 6 * 3600`,
      after: "5m",
      summary: `A move between the shards of ${title} is stuck.`,
      description: "It started {{ $value | humanizeDuration }} ago, and no other range can move.",
    },
    {
      name: "KVClusterHotKey",
      severity: "warning",
      expression: `max by (target) (${of("kvcluster_shard_hotspots")}) > 0`,
      after: "30m",
      summary: `One key overloads shard {{ $labels.target }} of ${title}.`,
      description: "The balancer can't spread the requests for a single key over shards.",
    },
  ];
}
