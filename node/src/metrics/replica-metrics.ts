/** Metrics of Raft, the store, leases and watches. */
import { FEATURE_VERSION } from "../kv/index.ts";
import type { ReplicaStatus } from "../replica/index.ts";
import {
  boolean,
  bytes,
  entries,
  flag,
  items,
  labelled,
  type PulledMetric,
  type Snapshot,
  seconds,
  single,
  stateSet,
} from "./definition.ts";

const roles = ["leader", "follower", "candidate", "learner"] as const;

type Read = (replica: ReplicaStatus) => number;

/** A replica metric. Omitted until it has a value. */
function pull(read: Read): PulledMetric["read"] {
  return ({ replica }) => (replica === null ? [] : single(read(replica)));
}

function countMembers({ replica }: Snapshot, role: "voter" | "learner"): number {
  return replica?.raft.configuration.members.filter((member) => member.role === role).length ?? 0;
}

const raftMetrics: readonly PulledMetric[] = [
  boolean(
    "kvcluster_has_leader",
    "1 if this node has a leader. Alert if it's 0 for longer than an election takes.",
    pull(({ raft }) => (raft.leader === null ? 0 : 1)),
  ),
  boolean(
    "kvcluster_is_leader",
    "1 if this node is the leader. The sum over the cluster is 1.",
    pull(({ raft }) => (raft.role === "leader" ? 1 : 0)),
  ),
  labelled(
    ["role"],
    boolean("kvcluster_role", "1 for the role of this node, 0 for the others.", ({ replica }) =>
      replica === null ? [] : stateSet("role", roles, replica.raft.role),
    ),
  ),
  items(
    "kvcluster_leader_changes_total",
    "Leader changes that this node has seen.",
    pull(({ counters }) => counters.leaderChanges),
  ),
  labelled(
    ["role"],
    items(
      "kvcluster_members",
      "Members in the current configuration, by role: voter or learner.",
      (snapshot) =>
        snapshot.replica === null
          ? []
          : (["voter", "learner"] as const).map((role) => ({
              labels: { role },
              value: countMembers(snapshot, role),
            })),
    ),
  ),
  items(
    "kvcluster_raft_term",
    "The current term.",
    pull(({ raft }) => raft.term),
  ),
  entries(
    "kvcluster_raft_commit_index",
    "Index of the last log entry known to be committed.",
    pull(({ raft }) => raft.commitIndex),
  ),
  entries(
    "kvcluster_raft_applied_index",
    "Index of the last log entry that the state machine has applied.",
    pull(({ state }) => state.appliedIndex),
  ),
  entries(
    "kvcluster_raft_persisted_index",
    "Index of the last log entry that is durable on this node.",
    pull(({ raft }) => raft.persistedIndex),
  ),
  entries(
    "kvcluster_raft_last_index",
    "Index of the last entry in the log of this node.",
    pull(({ raft }) => raft.lastIndex),
  ),
  entries(
    "kvcluster_raft_first_index",
    "Index of the first entry that the log still holds; everything before was compacted.",
    pull(({ raft }) => raft.firstIndex),
  ),
];

const proposalMetrics: readonly PulledMetric[] = [
  entries(
    "kvcluster_proposals_committed_total",
    "Log entries committed since the cluster was created. Lags behind on a slow node.",
    pull(({ raft }) => raft.commitIndex),
  ),
  entries(
    "kvcluster_proposals_applied_total",
    "Log entries applied since the cluster was created; the gap to committed is the backlog.",
    pull(({ state }) => state.appliedIndex),
  ),
  entries(
    "kvcluster_proposals_accepted_total",
    "Proposals from this node that the leader appended.",
    pull(({ counters }) => counters.proposalsAccepted),
  ),
  entries(
    "kvcluster_proposals_failed_total",
    "Proposals from this node that were rejected or timed out.",
    pull(({ counters }) => counters.proposalsFailed),
  ),
  entries(
    "kvcluster_proposals_pending",
    "Proposals from this node that are waiting to be applied.",
    pull(({ counters }) => counters.proposalsPending),
  ),
  items(
    "kvcluster_reads_pending",
    "Linearizable reads waiting for a read index, or for it to be applied.",
    pull(({ counters }) => counters.readsPending),
  ),
  entries(
    "kvcluster_entries_applied_total",
    "Log entries applied by this process since it started.",
    pull(({ counters }) => counters.entriesApplied),
  ),
  items(
    "kvcluster_inbox_items",
    "Inputs queued for the Raft loop. At its limit, requests get OVERLOADED.",
    pull(({ counters }) => counters.inboxItems),
  ),
  bytes(
    "kvcluster_inbox_bytes",
    "Size of the inputs queued for the Raft loop.",
    pull(({ counters }) => counters.inboxBytes),
  ),
];

const storeMetrics: readonly PulledMetric[] = [
  bytes(
    "kvcluster_db_size_bytes",
    "Size of the state on disk: keys, values and their history, without the log.",
    ({ store }) => single(store?.stateBytes),
  ),
  bytes("kvcluster_log_size_bytes", "Size of the Raft log on disk.", ({ store }) =>
    single(store?.logBytes),
  ),
  items(
    "kvcluster_keys",
    "Number of keys.",
    pull(({ state }) => state.keys),
  ),
  items(
    "kvcluster_revision",
    "The revision of the state that this node has applied.",
    pull(({ state }) => state.revision),
  ),
  items(
    "kvcluster_compact_revision",
    "History before this revision is compacted.",
    pull(({ state }) => state.compactRevision),
  ),
  items(
    "kvcluster_snapshots_sent_total",
    "Snapshots successfully sent to followers.",
    pull(({ counters }) => counters.snapshotsSent),
  ),
  items(
    "kvcluster_snapshots_failed_total",
    "Snapshots that a follower did not install. Growth means that it can't catch up.",
    pull(({ counters }) => counters.snapshotsFailed),
  ),
  items(
    "kvcluster_snapshots_installed_total",
    "Snapshots that this node has installed.",
    pull(({ counters }) => counters.snapshotsInstalled),
  ),
];

function awaitedMembers(
  { pendingChanges }: ReplicaStatus,
  change: "featureVersion" | "sealingKey",
): number {
  return pendingChanges.find((one) => one.change === change)?.awaited.length ?? 0;
}

const settingsMetrics: readonly PulledMetric[] = [
  boolean(
    "kvcluster_incompatible",
    "1 if this node's version is too old for its data. It rejects all requests until upgraded.",
    ({ phase }) => flag(phase === "incompatible"),
  ),
  items(
    "kvcluster_feature_version",
    "Feature version that the whole cluster uses.",
    pull(({ state }) => state.settings.featureVersion),
  ),
  items(
    "kvcluster_feature_version_supported",
    "Highest feature version that this node supports.",
    () => single(FEATURE_VERSION),
  ),
  labelled(
    ["change"],
    items(
      "kvcluster_change_pending_members",
      "Members that a change of the feature version or of the encryption key waits for. Only the " +
        "leader reports it.",
      ({ replica }) =>
        replica?.raft.role !== "leader"
          ? []
          : (["featureVersion", "sealingKey"] as const).map((change) => ({
              labels: { change },
              value: awaitedMembers(replica, change),
            })),
    ),
  ),
];

const rotationMetrics: readonly PulledMetric[] = [
  items(
    "kvcluster_reencrypted_keys",
    "Keys processed by the latest re-encryption. Compare it with kvcluster_keys. Omitted " +
      "before a rotation.",
    ({ replica }) => single(replica?.state.settings.reencryption?.keysDone),
  ),
];

const healthMetrics: readonly PulledMetric[] = [
  boolean(
    "kvcluster_ready",
    "1 if this node can serve linearizable reads. Unlike /readyz, also outside the shard map.",
    ({ replica, phase }) => flag(phase === "serving" && replica?.ready === true),
  ),
  boolean(
    "kvcluster_corrupt",
    "1 if this node has diverged or its data is corrupt. It rejects all requests.",
    ({ replica, phase }) => flag(phase === "corrupt" || replica?.corrupt === true),
  ),
  boolean(
    "kvcluster_rolled_back",
    "1 if this node has proof that it has lost committed writes. It rejects all requests.",
    ({ phase }) => flag(phase === "rolledBack"),
  ),
  items(
    "kvcluster_corruption_checks_undecided_total",
    "Corruption checks in which hashes differed and the leader couldn't find the correct one.",
    pull(({ counters }) => counters.hashChecksUndecided),
  ),
  seconds(
    "kvcluster_data_age_seconds",
    "Upper bound on the age of this node's data, as stale reads report it.",
    ({ stalenessMs }) => single(stalenessMs === null ? null : stalenessMs / 1000),
  ),
];

export const replicaMetrics: readonly PulledMetric[] = [
  ...healthMetrics,
  ...settingsMetrics,
  ...rotationMetrics,
  ...raftMetrics,
  ...proposalMetrics,
  ...storeMetrics,
];

// Every node counts the leases of the whole cluster, so never sum these across nodes.
export const leaseMetrics: readonly PulledMetric[] = [
  items(
    "kvcluster_leases",
    "Active leases in the cluster. Limited by limits.leasesMax.",
    ({ replica }) => single(replica?.state.leases),
  ),
  items(
    "kvcluster_leases_granted_total",
    "Leases granted in the whole cluster. Don't sum it across nodes.",
    ({ replica }) => single(replica?.counters.leases.granted),
  ),
  labelled(
    ["reason"],
    items(
      "kvcluster_leases_ended_total",
      "Leases that expired or were revoked in the whole cluster. Don't sum it across nodes. " +
        "Expirations mean that clients are failing or that nodes are slow.",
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
    "Lease renewals that this node has served as the leader.",
    ({ replica }) => single(replica?.counters.leases.renewed),
  ),
];

export const watchMetrics: readonly PulledMetric[] = [
  items("kvcluster_watches", "Open watches. Limited by limits.watchesMax.", ({ watches }) =>
    single(watches.open),
  ),
  items(
    "kvcluster_watch_events_total",
    "Events sent to watches, counted once for each watch.",
    ({ watches }) => single(watches.changesSent),
  ),
];
