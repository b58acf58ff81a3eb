/**
 * Accepts or rejects KVRestores, and reports their progress. A rejection is final, because a
 * KVRestore left pending on a healthy store would run as soon as a restart interrupts the quorum.
 */
import type { KVRestore, KVRestoreStatus } from "../../api/types.ts";
import { canonicalJson } from "../../desired/stable-hash.ts";
import { paths } from "../../names.ts";
import { formatTime, parseTime } from "../../time.ts";
import type { KubeAction } from "../action.ts";
import { whyHibernated } from "../facts/effective-spec.ts";
import type { Facts } from "../facts/facts.ts";
import { describeInstance } from "../facts/instances.ts";
import type { MemberFact } from "../facts/members.ts";
import { READY_PODS_WAIT_MS } from "../limits.ts";
import { describeChoice } from "../status/rollback.ts";
import type { Recovery } from "./state.ts";

/** Reasons of a KVRestore's conditions. `docs/operations/recovery.md` explains each one. */
export const restoreReasons = [
  ...["WaitingForCluster", "AnotherRestoreRunning", "UnsafeToStop"],
  ...["Stopping", "Inspecting", "Salvaging", "Committing", "Starting", "Recovered"],
  ...["ClusterIdMismatch", "QuorumAvailable", "Hibernated", "NoSurvivor"],
] as const;

interface Verdict {
  readonly phase: KVRestoreStatus["phase"];
  readonly reason: (typeof restoreReasons)[number];
  readonly message: string;
  /** Whether the KVRestore can't continue until a person intervenes. */
  readonly isBlocked?: boolean;
  readonly details?: Pick<
    KVRestoreStatus,
    "volumes" | "histories" | "source" | "newest" | "clusterId" | "keys"
  >;
}

/**
 * Plans status updates for KVRestores, and lets at most one of them start.
 * @param restores oldest first
 */
export function planRequests(facts: Facts, restores: readonly KVRestore[]): readonly KubeAction[] {
  // Handle no KVRestore before the nodes were queried, or the quorum would wrongly seem lost.
  if (!facts.hasQueriedNodes) return [];
  const actions: KubeAction[] = [];
  let running = facts.recovery?.request ?? null;
  for (const request of restores) {
    let status = finalStatusOf(request);
    if (status === null) {
      const verdict = judge(facts, request, running);
      if (verdict.reason === "Stopping") running = request;
      status = toStatus(request, verdict, facts.now);
    }
    if (canonicalJson(status) === canonicalJson(request.status ?? {})) continue;
    const { name, resourceVersion } = request.metadata;
    actions.push({ type: "writeRestoreStatus", name, resourceVersion, status });
  }
  return actions;
}

/**
 * Returns the status of a finished KVRestore, or null if it's unfinished. An edit changes only its
 * `observedGeneration`, which deployment tools would otherwise wait for forever.
 */
function finalStatusOf({ metadata, status }: KVRestore): KVRestoreStatus | null {
  if (status?.phase !== "Succeeded" && status?.phase !== "Failed") return null;
  const observedGeneration = metadata.generation;
  const conditions = status.conditions?.map((one) => ({ ...one, observedGeneration }));
  return { ...status, observedGeneration, ...(conditions && { conditions }) };
}

function judge(facts: Facts, request: KVRestore, running: KVRestore | null): Verdict {
  const { recovery, clusterId, cluster } = facts;
  if (recovery?.request === request) return reportProgress(recovery);
  const wanted = request.spec.salvage.clusterId;
  if (wanted === cluster.status?.recoveredFrom) return reportStart(facts, request);
  // Fail a KVRestore if the KVCluster has no cluster ID yet. If it waited for the ID, it would run
  // as soon as the first node reports it, before the other nodes have started.
  if (cluster.status?.clusterId === undefined) {
    const message = "the KVCluster had no status.clusterId yet; nothing was changed";
    return { phase: "Failed", reason: "ClusterIdMismatch", message };
  }
  if (wanted !== clusterId) {
    const message = `the KVCluster has the ID ${clusterId}, not ${wanted}; nothing was changed`;
    return { phase: "Failed", reason: "ClusterIdMismatch", message };
  }
  if (running !== null) {
    const message = `KVRestore ${running.metadata.name} is already recovering this cluster`;
    return { phase: "Failed", reason: "AnotherRestoreRunning", message };
  }
  return admit(facts, request);
}

function admit(facts: Facts, request: KVRestore): Verdict {
  if (facts.cluster.spec.replicas === 0) {
    const message = `${whyHibernated(facts.cluster)}: start the nodes first; nothing was changed`;
    return { phase: "Failed", reason: "Hibernated", message };
  }
  const rejection = facts.isRolledBack ? null : checkQuorum(facts, request);
  if (rejection !== null) return rejection;
  const risks = risksOfStopping(facts, request);
  if (risks.length > 0) {
    return { phase: "Pending", reason: "UnsafeToStop", message: risks.join("; "), isBlocked: true };
  }
  const details = facts.histories === null ? {} : { histories: describeChoice(facts.histories) };
  return { phase: "Running", reason: "Stopping", message: "stopping the nodes", details };
}

/** Rejects or delays a KVRestore while there may be a quorum. Returns null if there is none. */
function checkQuorum(facts: Facts, request: KVRestore): Verdict | null {
  const { needed } = facts.quorum;
  // Skipping the members that serve chooses the history of one that was rolled back.
  const hasChoice = facts.instances.some(({ state }) => state === "rolledBack");
  const skipped = hasChoice ? request.spec.salvage.skipMembers : [];
  const voters = facts.members.filter(({ isVoter, name }) => isVoter && !skipped.includes(name));
  const responding = voters.filter(({ takesPart }) => takesPart);
  if (responding.length >= needed) {
    const count = `${responding.length} of ${voters.length} voters respond`;
    const message = `${count}, which is a quorum; nothing was changed`;
    return { phase: "Failed", reason: "QuorumAvailable", message };
  }
  const unreachable = voters.filter(isReadyButUnreachable);
  if (responding.length + unreachable.length >= needed) {
    const names = unreachable.map(({ name }) => name).join(", ");
    const message = `there may be a quorum: the operator can't query the ready pods ${names}`;
    return pendingMs(request, facts.now) < READY_PODS_WAIT_MS
      ? { phase: "Pending", reason: "WaitingForCluster", message }
      : { phase: "Failed", reason: "QuorumAvailable", message: `${message}; nothing was changed` };
  }
  return null;
}

/** Whether a pod is ready but its node doesn't respond, as under overload or with a bad token. */
function isReadyButUnreachable({ instance }: MemberFact): boolean {
  return (
    (instance?.state === "unreachable" || instance?.state === "silent") &&
    instance.pod?.isReady === true
  );
}

/** Returns how long ago the operator first saw a KVRestore, in ms. */
function pendingMs({ status }: KVRestore, now: number): number {
  const since = status?.conditions?.find(({ type }) => type === "Ready")?.lastTransitionTime;
  return now - (parseTime(since ?? "") ?? now);
}

/** Lists the risks of stopping pods, which may hold the only copy of a deleted claim or Secret. */
function risksOfStopping(facts: Facts, { spec }: KVRestore): readonly string[] {
  const atRisk = facts.instances
    .filter(({ name }) => !spec.salvage.skipMembers.includes(name))
    .filter(({ claim, pod }) => claim?.isDeleting === true && pod?.nodeName != null)
    .filter(({ state }) => state !== "blank")
    .map(
      ({ name, claim }) =>
        `volume claim ${claim?.name} was deleted, so stopping ${name} would destroy its data: ` +
        `copy ${paths.dataDir} from the pod for "kv snapshot salvage", or add ${name} to ` +
        "spec.salvage.skipMembers to give the data up",
    );
  return [...atRisk, ...facts.startErrors, ...facts.copyErrors];
}

function reportProgress({ stage, message, isBlocked, volumes, salvage }: Recovery): Verdict {
  const { clusterId, newest, keys = null } = salvage?.result ?? {};
  const details = {
    ...(volumes.length === 0 ? {} : { volumes }),
    ...(salvage?.member == null ? {} : { source: salvage.member }),
    ...(newest && { newest }),
    ...(clusterId === undefined ? {} : { clusterId }),
    ...(keys === null ? {} : { keys }),
  };
  const phase = stage === "NoSurvivor" ? "Failed" : "Running";
  return { phase, reason: stage, message, isBlocked, details };
}

/** Reports the recovered cluster's start. The KVRestore doesn't wait for other nodes to join. */
function reportStart(facts: Facts, { status }: KVRestore): Verdict {
  const { leaderView, clusterId, members } = facts;
  const { volumes, source, newest, keys } = status ?? {};
  const details = {
    ...(volumes === undefined ? {} : { volumes }),
    ...(source === undefined ? {} : { source }),
    ...(newest && { newest }),
    ...(clusterId === null ? {} : { clusterId }),
    ...(keys === undefined ? {} : { keys }),
  };
  // Report "Starting" until the recovered cluster has a leader, or has added a second member.
  if (leaderView === null && members.length <= 1) {
    return { phase: "Running", reason: "Starting", ...describeStart(facts), details };
  }
  const done = `the store was recovered as cluster ${clusterId}; the old claims were kept`;
  const message = newest === undefined ? done : `${done}; ${newest.reason}`;
  return { phase: "Succeeded", reason: "Recovered", message, details };
}

function describeStart({ instances }: Facts): Pick<Verdict, "message" | "isBlocked"> {
  const waiting = "waiting for the first node of the new cluster";
  const first = instances.find(({ ordinal }) => ordinal === 0);
  if (first?.pod?.deletingUntil !== null) return { message: waiting };
  const state = describeInstance(first);
  const isLost = first.state === "blank" || first.state === "corrupt";
  if (!isLost) return { message: `${waiting}: ${state}` };
  const remedy = "keep the old volume claims, and salvage one (docs/operations/recovery.md)";
  return { message: `the recovered volume was lost (${state}): ${remedy}`, isBlocked: true };
}

function toStatus({ metadata, status }: KVRestore, verdict: Verdict, now: number): KVRestoreStatus {
  const { phase, reason, message, isBlocked = false, details } = verdict;
  const observedGeneration = metadata.generation;
  const truths = [
    ["Ready", phase === "Succeeded"],
    ["Stalled", phase === "Failed" || isBlocked],
  ] as const;
  const conditions = truths.map(([type, isTrue]) => {
    const value = isTrue ? ("True" as const) : ("False" as const);
    const before = status?.conditions?.find((one) => one.type === type && one.status === value);
    const lastTransitionTime = before?.lastTransitionTime ?? formatTime(now);
    return { type, status: value, reason, message, observedGeneration, lastTransitionTime };
  });
  const { histories } = status ?? {};
  return { observedGeneration, phase, conditions, ...(histories && { histories }), ...details };
}
