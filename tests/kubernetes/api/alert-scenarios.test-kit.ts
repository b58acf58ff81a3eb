/** Prometheus series of a healthy KVCluster, and the failure scenarios that must trigger alerts. */

/** Each series' values in promtool's notation, one per minute: `1x60` is 1 for an hour. */
export type SeriesMap = Readonly<Record<string, string>>;

export interface Scenario {
  readonly alert: string;
  /** Series that override the healthy ones. Null removes a series. */
  readonly ill: Readonly<Record<string, string | null>>;
  /** The alert must not fire yet at minute `quietAt`, and must fire at minute `firesAt`. */
  readonly quietAt: number;
  readonly firesAt: number;
}

export const minutes = 60;
const pods = ["store-0", "store-1", "store-2"];

function labels(pairs: Readonly<Record<string, string>>): string {
  return Object.entries(pairs)
    .map(([name, value]) => `${name}="${value}"`)
    .join(",");
}

/** A series of a pod of the KVCluster shop/store. */
export function of(
  metric: string,
  pod: string,
  more: Readonly<Record<string, string>> = {},
): string {
  return `${metric}{${labels({ namespace: "shop", kvcluster: "store", pod, ...more })}}`;
}

function steady(value: number): string {
  return `${value}x${minutes}`;
}

/** Returns the values of a series that grows by `step` per minute. */
function growing(step: number, start = 0): string {
  return `${start}${step < 0 ? "" : "+"}${step}x${minutes}`;
}

/** Builds Prometheus histogram series in which every observation falls below `bound`. */
function histogram(series: (le: string) => string, bound: number): Record<string, string> {
  const bounds = ["0.005", "0.1", "0.25", "0.5", "1", "+Inf"];
  return Object.fromEntries(
    bounds.map((le) => [
      series(le),
      le === "+Inf" || Number(le) >= bound ? growing(600) : steady(0),
    ]),
  );
}

function syncs(pod: string, bound: number): Record<string, string> {
  return histogram((le) => of("kvcluster_log_sync_duration_seconds_bucket", pod, { le }), bound);
}

function writes(pod: string, bound: number): Record<string, string> {
  return histogram(
    (le) =>
      of("kvcluster_http_request_duration_seconds_bucket", pod, {
        method: "PUT",
        route: "/v1/kv/{key}",
        le,
      }),
    bound,
  );
}

/** Slow list requests, which must not trigger the alert for slow writes. */
const slowReads = histogram(
  (le) =>
    of("kvcluster_http_request_duration_seconds_bucket", "store-0", {
      method: "GET",
      route: "/v1/kv",
      le,
    }),
  1,
);

/** Builds the leader's backup metrics from values that are keyed by metric name suffix. */
function backup<T>(values: Record<string, T>, pod = "store-0"): Record<string, T> {
  return Object.fromEntries(
    Object.entries(values).map(([name, one]) => [of(`kvcluster_backup_${name}`, pod), one]),
  );
}

const DAY = 86_400;
const healthyBackup = backup({
  lag_seconds: steady(4),
  log_usage_ratio: steady(0.01),
  restorable: steady(1),
  periods: steady(2),
  gaps_total: steady(1),
  restorable_since_timestamp_seconds: steady(-DAY),
  next_full_timestamp_seconds: steady(600),
  // Simulate "no restore test has ever run" with a timestamp 1,000 days in the past.
  last_test_timestamp_seconds: steady(-1000 * DAY),
});

function healthyPod(pod: string, voters: number): Record<string, string> {
  return {
    [of("up", pod)]: steady(1),
    [of("kvcluster_ready", pod)]: steady(1),
    [of("kvcluster_has_leader", pod)]: steady(1),
    [of("kvcluster_is_leader", pod)]: steady(pod === "store-0" ? 1 : 0),
    [of("kvcluster_role", pod, { role: "learner" })]: steady(0),
    [of("kvcluster_members", pod, { role: "voter" })]: steady(voters),
    [of("kvcluster_leader_changes_total", pod)]: steady(1),
    [of("kvcluster_corrupt", pod)]: steady(0),
    [of("kvcluster_rolled_back", pod)]: steady(0),
    [of("kvcluster_corruption_checks_undecided_total", pod)]: steady(0),
    [of("kvcluster_incompatible", pod)]: steady(0),
    [of("kvcluster_disk_size_bytes", pod)]: steady(10e9),
    [of("kvcluster_disk_free_bytes", pod)]: steady(8e9),
    [of("kvcluster_proposals_accepted_total", pod)]: growing(60),
    [of("kvcluster_proposals_failed_total", pod)]: steady(0),
    [of("kvcluster_keyring_stale", pod)]: steady(0),
    [of("kvcluster_keyring_active_key_info", pod, { key_id: "k1" })]: steady(1),
    [of("kvcluster_decryption_failures_total", pod)]: steady(0),
    [of("kvcluster_auth_files_stale", pod, { source: "policies" })]: steady(0),
    [of("kvcluster_audit_failing", pod)]: steady(0),
    [of("kvcluster_audit_entries_lost_total", pod)]: steady(0),
    ...(pod === "store-0" ? healthyBackup : {}),
    ...syncs(pod, 0.005),
    ...writes(pod, 0.1),
  };
}

function active(peer: string): string {
  return of("kvcluster_peer_active", "store-0", { peer });
}

function lag(peer: string): string {
  return of("kvcluster_peer_lag_entries", "store-0", { peer });
}

/** A failing second KVCluster in the namespace, which must not trigger this store's alerts. */
const failingNeighbor: SeriesMap = Object.fromEntries(
  [
    ["kvcluster_corrupt", 1],
    ["kvcluster_rolled_back", 1],
    ["kvcluster_incompatible", 1],
    ["kvcluster_has_leader", 0],
    ["kvcluster_ready", 0],
    ["kvcluster_keyring_stale", 1],
    ["up", 0],
  ].map(([metric, value]) => [
    `${metric}{namespace="shop",kvcluster="other",pod="other-0"}`,
    steady(Number(value)),
  ]),
);

export const healthy: SeriesMap = {
  ...Object.assign({}, ...pods.map((pod) => healthyPod(pod, pods.length))),
  [active("store-1")]: steady(1),
  [active("store-2")]: steady(1),
  [lag("store-1")]: steady(3),
  [lag("store-2")]: steady(0),
  ...slowReads,
  ...failingNeighbor,
};

/** A healthy store with a single voter, which is a quorum by itself. */
export const healthySingle: SeriesMap = { ...healthyPod("store-0", 1), ...failingNeighbor };

/** A store in which four of five voters are up, so it can tolerate one more failure. */
export const fourOfFive: SeriesMap = {
  ...Object.assign({}, ...[...pods, "store-3", "store-4"].map((pod) => healthyPod(pod, 5))),
  [of("kvcluster_ready", "store-4")]: steady(0),
};

/** A rolling update: the pods restart one after the other, and the leader changes once. */
export const rolling: SeriesMap = {
  ...healthy,
  ...Object.fromEntries(
    pods.flatMap((pod, i) => {
      const [before, after] = [i * 4, minutes - i * 4 - 3];
      return [
        [of("kvcluster_ready", pod), `1x${before} 0x2 1x${after}`],
        [of("kvcluster_leader_changes_total", pod), `1x${before} _x2 1 2x${after}`],
      ];
    }),
  ),
};

function everyPod(metric: string, values: string): Record<string, string> {
  return Object.fromEntries(pods.map((pod) => [of(metric, pod), values]));
}

const withoutStats = Object.fromEntries(
  Object.keys(healthy)
    .filter((series) => !series.startsWith("up{"))
    .map((series) => [series, null]),
);

/** Returns a metric's series for the three pods of shard 1, all with the same values. */
function otherShard(metric: string, values: string, more = {}): Record<string, string> {
  return Object.fromEntries(
    pods.map((pod) => [of(metric, `s1-${pod}`, { shard: "1", ...more }), values]),
  );
}

/** Relabels series as a shard's. `up` gets no `shard` label, because Prometheus creates it. */
export function inShard(shard: number, series: SeriesMap): SeriesMap {
  const entries = Object.entries(series).map(([name, values]) => {
    const label = name.startsWith("up{") ? "" : `shard="${shard}",`;
    return [name.replace('pod="', `${label}pod="s${shard}-`), values];
  });
  return Object.fromEntries(entries);
}

/** A paused rolling update that turns sharding on or off: only one node has the label `shard`. */
export const partlyLabeled: SeriesMap = {
  ...healthyPod("store-0", 3),
  ...healthyPod("store-1", 3),
  ...inShard(0, healthyPod("store-2", 3)),
};

function moving(startSeconds: number, copiedBytes: string): Record<string, string> {
  return {
    [of("kvcluster_shard_move_age_seconds", "store-0")]: growing(60, startSeconds),
    [of("kvcluster_shard_move_copied_bytes", "store-0")]: copiedBytes,
  };
}

const shardScenarios: readonly Scenario[] = [
  {
    alert: "KVClusterShardUnavailable",
    ill: {
      [of("kvcluster_shard_available", "store-0", { target: "1" })]: steady(1),
      [of("kvcluster_shard_available", "store-1", { target: "1" })]: "1x5 0x54",
      [of("kvcluster_shard_available", "cut-off", { target: "2" })]: steady(0),
      [of("kvcluster_ready", "cut-off")]: steady(0),
    },
    quietAt: 6,
    firesAt: 8,
  },
  { alert: "KVClusterMoveStuck", ill: moving(0, "0+9x20 180x39"), quietAt: 38, firesAt: 42 },
  { alert: "KVClusterMoveStuck", ill: moving(350 * 60, growing(9)), quietAt: 14, firesAt: 17 },
  {
    alert: "KVClusterHotKey",
    ill: { [of("kvcluster_shard_hotspots", "store-0", { target: "1" })]: steady(1) },
    quietAt: 29,
    firesAt: 32,
  },
  // Alerts must fire for one shard's problem even if the other shards are healthy.
  {
    alert: "KVClusterNoLeader",
    ill: otherShard("kvcluster_has_leader", steady(0)),
    quietAt: 0,
    firesAt: 3,
  },
  {
    alert: "KVClusterQuorumAtRisk",
    ill: {
      ...otherShard("kvcluster_members", steady(3), { role: "voter" }),
      ...otherShard("kvcluster_ready", "1x9 0x50"),
    },
    quietAt: 14,
    firesAt: 17,
  },
  {
    alert: "KVClusterWritesFailing",
    ill: {
      ...otherShard("kvcluster_proposals_accepted_total", growing(1)),
      ...otherShard("kvcluster_proposals_failed_total", growing(1)),
    },
    quietAt: 10,
    firesAt: 13,
  },
];

function firesAfter(minute: number, alert: string, ill: Scenario["ill"]): Scenario {
  return { alert, ill, quietAt: minute - 1, firesAt: minute + 1 };
}

const backupScenarios: readonly Scenario[] = [
  firesAfter(9, "KVClusterBackupLagging", backup({ lag_seconds: growing(60) })),
  firesAfter(6, "KVClusterBackupLogFilling", backup({ log_usage_ratio: "0.5x5 0.6x54" })),
  firesAfter(30, "KVClusterBackupAbsent", backup({ lag_seconds: null })),
  firesAfter(6, "KVClusterBackupGap", backup({ gaps_total: "0x5 1x54" })),
  firesAfter(6, "KVClusterBackupGap", backup({ restorable_since_timestamp_seconds: "_x6 300x54" })),
  // A leader change doesn't restart the alert's waiting period.
  firesAfter(30, "KVClusterBackupNotRestorable", {
    ...backup({ restorable: "0x19 stale" }),
    ...backup({ restorable: "_x21 0x39" }, "store-1"),
  }),
  firesAfter(31, "KVClusterFullBackupOverdue", backup({ next_full_timestamp_seconds: "-7200x60" })),
  firesAfter(30, "KVClusterBackupRetentionFailing", {
    [of("kvcluster_backup_failing", "store-0", { task: "delete" })]: steady(1),
  }),
  firesAfter(6, "KVClusterRestoreTestFailed", backup({ last_test_failed: "0x5 1x54" })),
  firesAfter(
    31,
    "KVClusterRestoreTestOverdue",
    backup({ restorable_since_timestamp_seconds: steady(-8 * DAY) }),
  ),
];

export const scenarios: readonly Scenario[] = [
  ...shardScenarios,
  ...backupScenarios,
  {
    alert: "KVClusterAbsent",
    ill: { ...withoutStats, ...everyPod("up", steady(0)) },
    quietAt: 4,
    firesAt: 6,
  },
  {
    alert: "KVClusterAbsent",
    ill: { ...withoutStats, ...Object.fromEntries(pods.map((pod) => [of("up", pod), null])) },
    quietAt: 4,
    firesAt: 6,
  },
  {
    alert: "KVClusterNoLeader",
    ill: {
      ...everyPod("kvcluster_has_leader", steady(0)),
      ...everyPod("kvcluster_ready", steady(0)),
    },
    quietAt: 0,
    firesAt: 3,
  },
  {
    alert: "KVClusterElectionStorm",
    ill: { [of("kvcluster_leader_changes_total", "store-1")]: "1+1x10 11x49" },
    quietAt: 2,
    firesAt: 9,
  },
  {
    alert: "KVClusterQuorumAtRisk",
    ill: { [of("kvcluster_ready", "store-2")]: steady(0) },
    quietAt: 4,
    firesAt: 7,
  },
  {
    alert: "KVClusterQuorumAtRisk",
    ill: { [of("kvcluster_ready", "store-2")]: null, [of("up", "store-2")]: null },
    quietAt: 4,
    firesAt: 7,
  },
  {
    alert: "KVClusterMemberUnreachable",
    ill: { [active("store-2")]: steady(0), [lag("store-2")]: steady(90_000) },
    quietAt: 4,
    firesAt: 15,
  },
  {
    alert: "KVClusterMemberLagging",
    ill: { [lag("store-1")]: steady(5001) },
    quietAt: 9,
    firesAt: 12,
  },
  {
    alert: "KVClusterMemberCorrupt",
    ill: { [of("kvcluster_corrupt", "store-1")]: "0x2 1x58" },
    quietAt: 1,
    firesAt: 5,
  },
  {
    alert: "KVClusterMemberRolledBack",
    ill: { [of("kvcluster_rolled_back", "store-1")]: "0x2 1x58" },
    quietAt: 1,
    firesAt: 5,
  },
  {
    alert: "KVClusterCopiesDiffer",
    ill: { [of("kvcluster_corruption_checks_undecided_total", "store-0")]: "0x3 1+1x56" },
    quietAt: 2,
    firesAt: 6,
  },
  {
    alert: "KVClusterMemberIncompatible",
    ill: { [of("kvcluster_incompatible", "store-1")]: steady(1) },
    quietAt: 4,
    firesAt: 7,
  },
  {
    alert: "KVClusterDiskFilling",
    ill: { [of("kvcluster_disk_free_bytes", "store-1")]: growing(-4e6, 3.9e9) },
    quietAt: 30,
    firesAt: 33,
  },
  {
    alert: "KVClusterVolumeTooSmall",
    ill: {
      [of("kvcluster_disk_free_bytes", "store-1")]: steady(4.5e9),
      [of("kvcluster_db_size_bytes", "store-1")]: steady(5e9),
    },
    quietAt: 29,
    firesAt: 32,
  },
  {
    alert: "KVClusterDiskAlmostFull",
    ill: { [of("kvcluster_disk_free_bytes", "store-1")]: steady(0.9e9) },
    quietAt: 4,
    firesAt: 7,
  },
  { alert: "KVClusterSlowDisk", ill: syncs("store-2", 0.5), quietAt: 10, firesAt: 13 },
  { alert: "KVClusterSlowWrites", ill: writes("store-1", 1), quietAt: 10, firesAt: 13 },
  {
    alert: "KVClusterWritesFailing",
    ill: { [of("kvcluster_proposals_failed_total", "store-0")]: growing(12) },
    quietAt: 10,
    firesAt: 13,
  },
  {
    alert: "KVClusterKeyRingStale",
    ill: { [of("kvcluster_keyring_stale", "store-2")]: steady(1) },
    quietAt: 4,
    firesAt: 7,
  },
  {
    alert: "KVClusterKeyRingsDiffer",
    ill: {
      [of("kvcluster_keyring_active_key_info", "store-2", { key_id: "k1" })]: null,
      [of("kvcluster_keyring_active_key_info", "store-2", { key_id: "k2" })]: steady(1),
    },
    quietAt: 29,
    firesAt: 32,
  },
  {
    alert: "KVClusterValuesUnreadable",
    ill: { [of("kvcluster_decryption_failures_total", "store-1")]: "0x3 1x57" },
    quietAt: 2,
    firesAt: 6,
  },
  {
    alert: "KVClusterAccessFilesStale",
    ill: { [of("kvcluster_auth_files_stale", "store-0", { source: "policies" })]: steady(1) },
    quietAt: 4,
    firesAt: 7,
  },
  {
    alert: "KVClusterCertificateExpiring",
    // The certificate is valid for 50 minutes. The alert's threshold, a fifth left, is minute 40.
    ill: {
      [of("kvcluster_certificate_not_before_timestamp_seconds", "store-1")]: steady(0),
      [of("kvcluster_certificate_not_after_timestamp_seconds", "store-1")]: steady(3_000),
    },
    quietAt: 44,
    firesAt: 47,
  },
  {
    alert: "KVClusterAuditLogFailing",
    ill: { [of("kvcluster_audit_failing", "store-1")]: steady(1) },
    quietAt: 0,
    firesAt: 3,
  },
  {
    alert: "KVClusterAuditEntriesLost",
    ill: { [of("kvcluster_audit_entries_lost_total", "store-1")]: "0x3 7x57" },
    quietAt: 2,
    firesAt: 6,
  },
];

const STORE = 'cluster_namespace="shop",cluster="store"';
const SUCCESS = "kvcluster_operator_cluster_last_success_timestamp_seconds";

function condition(type: string): string {
  return `kvcluster_operator_cluster_condition{pod="op-a",${STORE},condition="${type}"}`;
}

const degraded = condition("Degraded");
const CONTACT = 'kvcluster_operator_watch_contact_age_seconds{pod="op-a",kind="Pod"}';

/** Two healthy operators, the first of which leads and reconciles the KVCluster every minute. */
export const healthyOperator: SeriesMap = {
  'kvcluster_operator_leader{pod="op-a"}': steady(1),
  'kvcluster_operator_leader{pod="op-b"}': steady(0),
  [`${SUCCESS}{pod="op-a",${STORE}}`]: growing(60),
  [degraded]: steady(0),
  [condition("Available")]: steady(1),
  [condition("Stalled")]: steady(0),
  [CONTACT]: steady(20),
};

export const operatorScenarios: readonly Scenario[] = [
  {
    alert: "KVClusterOperatorAbsent",
    ill: { 'kvcluster_operator_leader{pod="op-a"}': steady(0) },
    quietAt: 9,
    firesAt: 12,
  },
  {
    alert: "KVClusterOperatorNotReconciling",
    ill: { [`${SUCCESS}{pod="op-a",${STORE}}`]: steady(0) },
    quietAt: 40,
    firesAt: 43,
  },
  {
    alert: "KVClusterOperatorWatchStale",
    ill: { [CONTACT]: growing(60, 240) },
    quietAt: 6,
    firesAt: 9,
  },
  {
    alert: "KVClusterUnavailable",
    // The store is hibernated for ten minutes, and then its pods fail.
    ill: { [condition("Available")]: steady(0), [degraded]: "0x9 1x50" },
    quietAt: 11,
    firesAt: 14,
  },
  { alert: "KVClusterStalled", ill: { [condition("Stalled")]: steady(1) }, quietAt: 4, firesAt: 7 },
  { alert: "KVClusterDegraded", ill: { [degraded]: steady(1) }, quietAt: 14, firesAt: 17 },
];
