/**
 * Gathers the evidence for `whyKept`: what each volume holds. A volume usually has no running node
 * when it's deleted, so `status.history` records what was seen while it had one. The records are
 * bound to the claims' UIDs and to an entry of the leader's log, so that they're void after a
 * restore of the objects or of the leader's volume (docs/operations/volume-snapshots.md).
 */
import {
  type ClusterStatus,
  containsLineage,
  findFork,
  type Holding,
  whyKept,
  withoutIdleEpochs,
} from "@kvcluster/protocol";
import { isFromOtherCluster } from "../../api/saved-status.ts";
import type { HistoryStatus, KVCluster, KVClusterStatus } from "../../api/types.ts";
import { canonicalJson } from "../../desired/stable-hash.ts";
import type { Observed, ObservedClaim } from "../../observed.ts";
import type { Instance } from "./instances.ts";
import { epochAt, responseOf } from "./leader.ts";
import type { StoreViews } from "./store-views.ts";

type VolumeRecord = HistoryStatus["volumes"][number];

export interface Volumes {
  /** The next `status.history`. */
  readonly history: HistoryStatus;
  /** What each claim holds, by its UID. */
  readonly holdings: ReadonlyMap<string, Holding>;
  /** The next `status.emptyClaims`. Undefined unless this is a leaving shard. */
  readonly emptyClaims: readonly string[] | undefined;
}

interface Evidence {
  readonly cluster: KVCluster;
  readonly before: HistoryStatus;
  /** The trusted leader, once it has committed an entry of its own term. */
  readonly leader: ClusterStatus | null;
  /** Whether the leader provably has every write that was acknowledged since `before`. */
  readonly isUnbroken: boolean;
}

const NO_HISTORY: HistoryStatus = { index: 0, term: 0, volumes: [] };
const RECORDS_MAX = 64;

export function volumesOf(
  observed: Observed,
  store: StoreViews,
  instances: readonly Instance[],
): Volumes {
  const { cluster } = observed;
  const before = cluster.status?.history ?? NO_HISTORY;
  const response = responseOf(observed, store.leaderView);
  const isWorking = response?.isReady === true || response?.phase === "draining";
  const leader = isWorking && hasCommitted(store.leaderView, before) ? store.leaderView : null;
  const isUnbroken = leader !== null && hasKeptRunning(cluster, leader, instances);
  const evidence = { cluster, before, leader, isUnbroken };
  const volumes = instances
    .flatMap((instance) => nextRecord(evidence, instance) ?? [])
    .slice(0, RECORDS_MAX);
  const history = advance({ ...before, volumes }, evidence);
  const held = instances.flatMap((instance) => {
    const { claim } = instance;
    if (claim === null) return [];
    if (isUnusedRestore(observed, claim)) return { claim, holds: "backup" as const };
    return { claim, holds: holdingOf(evidence, instance, recordOf(history, instance)) };
  });
  const keys = (response?.isDetached ? response.stored?.keys : null) ?? null;
  const empty = held.filter(
    ({ holds }) => whyKept({ type: "shardVolume", holds, keys, isNamed: false }) === null,
  );
  return {
    history,
    holdings: new Map(held.map(({ claim, holds }) => [claim.uid, holds])),
    emptyClaims: cluster.spec.shardOf?.leaving ? empty.map(({ claim }) => claim.uid) : undefined,
  };
}

/** Whether a planned status changes the evidence, which must never come from a stale cache. */
export function hasNewEvidence(
  live: KVClusterStatus | undefined,
  planned: KVClusterStatus,
): boolean {
  const evidenceIn = ({ history, emptyClaims, sharding }: KVClusterStatus = {}): string =>
    canonicalJson({ history, emptyClaims, transient: sharding?.transient });
  return evidenceIn(live) !== evidenceIn(planned);
}

function hasCommitted(leader: ClusterStatus | null, { index }: HistoryStatus): boolean {
  if (leader === null) return false;
  const { commitIndex, term, lineage } = leader.node;
  return commitIndex >= index && (lineage?.term ?? term) === term;
}

/** Records the leader's latest entry, but only with other news, so that writes change no status. */
function advance(history: HistoryStatus, { before, leader }: Evidence): HistoryStatus {
  if (leader === null) return history;
  const { term, commitIndex: index } = leader.node;
  const epoch = epochAt(leader, index);
  const next = { ...(epoch === undefined ? {} : { epoch }), term, volumes: history.volumes };
  return canonicalJson({ ...next, index: before.index }) === canonicalJson(before)
    ? before
    : { ...next, index };
}

function recordOf({ volumes }: HistoryStatus, { claim }: Instance): VolumeRecord | undefined {
  return volumes.find(({ claimUid }) => claimUid === claim?.uid);
}

function isProof(record?: VolumeRecord): boolean {
  return record !== undefined && record.state !== "Unchecked" && record.state !== "InDoubt";
}

function follows(leader: ClusterStatus, { name, pod }: Instance): boolean {
  const { healthy, matchIndex = 0 } = leader.members.find((one) => one.name === name) ?? {};
  return (
    name === leader.node.name || (healthy === true && matchIndex > 0 && pod?.isStarted === true)
  );
}

/**
 * Whether no write can have been lost since the status was written. A volume is only rolled back
 * between two pods. So it takes the same leader, or a pod in every quorum that has kept running.
 */
function hasKeptRunning(
  { status }: KVCluster,
  leader: ClusterStatus,
  instances: readonly Instance[],
): boolean {
  const { history = NO_HISTORY, members = [] } = status ?? {};
  const witnesses = instances
    .filter((one) => follows(leader, one))
    .filter((one) => {
      const record = recordOf(history, one);
      return isProof(record) && record?.podUid === one.pod?.uid;
    })
    .map(({ name }) => name);
  if (leader.node.term === history.term && witnesses.includes(leader.node.name)) return true;
  return [members, leader.members].every((list) => {
    const voters = list.filter(({ role }) => role !== "learner");
    return 2 * voters.filter(({ name }) => witnesses.includes(name)).length >= voters.length;
  });
}

function isBlank({ state, claim }: Instance): boolean {
  return state === "blank" || claim?.isUnprovisioned === true;
}

/** Whether a claim was left by another cluster. A member's claim gets this cluster's status. */
export function isForeignClaim(cluster: KVCluster, { savedStatus }: ObservedClaim): boolean {
  return (
    savedStatus !== undefined &&
    cluster.status?.clusterId !== undefined &&
    isFromOtherCluster(savedStatus, cluster)
  );
}

function nextRecord(evidence: Evidence, instance: Instance): VolumeRecord | undefined {
  const { claim, pod, name } = instance;
  if (claim === null) return undefined;
  const { leader, before, isUnbroken } = evidence;
  const claimUid = claim.uid;
  const checked = { claimUid, ...(pod && { podUid: pod.uid }) };
  if (isBlank(instance)) return { ...checked, state: "Blank" };
  if (mayHaveOwnWrites(leader, instance)) return { claimUid, state: "InDoubt" };
  const isNew = claim.wasCreatedBlank === true && isUnbroken && pod?.isStarted !== true;
  const record = recordOf(before, instance) ?? { ...checked, state: isNew ? "Blank" : "Unchecked" };
  const isMember = leader?.members.some((one) => one.name === name) === true;
  const state = isMember ? "Member" : "Removed";
  if (leader !== null && isReplica(leader, instance, record)) return { ...checked, state };
  if (!isProof(record)) return isMember ? { claimUid, state: "InDoubt" } : record;
  if (leader !== null && !isStillValid(evidence, leader, record))
    return { claimUid, state: "InDoubt" };
  // A new pod may have started on other contents, and may have served them.
  if (instance.state === "unreachable" && pod?.isStarted && pod.uid !== record.podUid)
    return { claimUid, state: "Unchecked" };
  return leader === null || (record.state === "Blank" && !isMember) ? record : { ...record, state };
}

/** Whether the responses of this pass show that the leader has all that can be read on a volume. */
function isReplica(leader: ClusterStatus, instance: Instance, record: VolumeRecord): boolean {
  const { node, name } = instance;
  if (follows(leader, instance)) return true;
  if (node?.type !== "responded") return false;
  if (node.phase === "corrupt")
    return leader.members.some((one) => one.name === name) || isProof(record);
  if (node.phase === "removed") {
    // Its own log has its removal. It reports no lineage, so that counts only without a doubt.
    return (
      record.state === "Unchecked" &&
      node.stored?.clusterId === leader.clusterId &&
      node.stored.revision <= leader.node.revision
    );
  }
  return hasAllWrites(leader, node.status);
}

/** Whether a node has left the leader's history, unless it has provably written nothing since. */
function mayHaveOwnWrites(leader: ClusterStatus | null, { state, node }: Instance): boolean {
  if (state !== "rolledBack") return state === "foreign";
  const status = node?.type === "responded" ? node.status : null;
  if (status?.node.lineage === undefined || leader?.node.lineage === undefined) return true;
  // Without a fork, the leader has the same history, and is about to stop too.
  return (
    findFork(status.node.lineage, leader.node.lineage) === null || !hasAllWrites(leader, status)
  );
}

function hasAllWrites(leader: ClusterStatus, status: ClusterStatus | null): boolean {
  const { lineage, lastTerm, lastIndex = 0 } = status?.node ?? {};
  if (lineage === undefined || leader.node.lineage === undefined) return false;
  // A follower may have acknowledged entries that it doesn't know to be committed.
  return (
    lastTerm === lineage.term &&
    containsLineage(leader.node.lineage, withoutIdleEpochs({ ...lineage, index: lastIndex }))
  );
}

/** A removed member gets no more writes, so the leader needs only the entry that was recorded. */
function isStillValid(
  { before, isUnbroken }: Evidence,
  leader: ClusterStatus,
  { state }: VolumeRecord,
): boolean {
  const hasEntry = before.epoch !== undefined && epochAt(leader, before.index) === before.epoch;
  return isUnbroken || (state === "Removed" && hasEntry);
}

function holdingOf(
  { cluster, leader }: Evidence,
  instance: Instance,
  record?: VolumeRecord,
): Holding {
  const { state, claim, pod } = instance;
  if (isBlank(instance) || (claim?.phase === "Lost" && state === "unreachable")) return "blank";
  if (mayHaveOwnWrites(leader, instance)) return state === "foreign" ? state : "rolledBack";
  if (claim !== null && isForeignClaim(cluster, claim)) return "foreign";
  if (!isProof(record)) return "unknown";
  if (leader !== null) return "replica";
  const isUnused = cluster.status?.clusterId === undefined && pod?.isStarted !== true;
  return record?.state === "Blank" && isUnused ? "blank" : "unknown";
}

/** Whether a claim was created for this KVCluster's restore, and no node can have run on it. */
export function isUnusedRestore({ cluster, statefulSet }: Observed, claim: ObservedClaim): boolean {
  const mayHaveRun =
    cluster.status?.clusterId !== undefined ||
    claim.savedStatus !== undefined ||
    statefulSet !== null;
  return claim.isForRestore === true && !mayHaveRun;
}

/** Returns why a claim must stay once its node is no member, or null if it may then be deleted. */
export function whyClaimIsKept({ holdings }: Volumes, { claim }: Instance): string | null {
  if (claim === null) return null;
  const holds = holdings.get(claim.uid) ?? "unknown";
  return whyKept({ type: "volume", holds, isNamed: claim.isDeleting });
}

/** Returns the command with which a person gives up the data of these claims. */
export function deletionCommand(
  { metadata }: KVCluster,
  claims: readonly Pick<ObservedClaim, "name">[],
): string {
  const names = claims.map(({ name }) => name).join(" ");
  return `kubectl -n ${metadata.namespace} delete pvc ${names} --wait=false`;
}

/** Describes why a claim is kept and how to give it up. Returns null if it may be deleted. */
export function describeKept(
  { cluster, volumes }: { readonly cluster: KVCluster; readonly volumes: Volumes },
  instance: Instance,
): string | null {
  const [why, { claim }] = [whyClaimIsKept(volumes, instance), instance];
  if (why === null || claim === null) return null;
  const command = deletionCommand(cluster, [claim]);
  return `volume claim ${claim.name} is kept, because ${why}. To give its data up: ${command}`;
}
