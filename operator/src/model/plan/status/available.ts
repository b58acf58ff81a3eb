/** The condition Available: whether clients can read and write. The operator only reports it. */

import { selectorLabels } from "../../names.ts";
import { isShard } from "../../store.ts";
import { archiveAdvice, lostShardAdvice } from "../archive/advice.ts";
import type { ChildrenPlan } from "../children/children.ts";
import { isEndpoint, whyWritesAreRejected } from "../facts/availability.ts";
import { whyHibernated } from "../facts/effective-spec.ts";
import { describeQuorum, type Facts, leaderOf } from "../facts/facts.ts";
import { describeInstance } from "../facts/instances.ts";
import { whyRecoveryIsRequired } from "../facts/lost-quorum.ts";
import type { MemberFact } from "../facts/members.ts";
import { describeRecovery } from "../recovery/report.ts";
import { conditionOf, type Finding } from "./condition.ts";
import type { AvailableReason } from "./reasons.ts";
import { describeCopy, describeRollback } from "./rollback.ts";

type Availability = Finding<AvailableReason>;

function unavailable(reason: AvailableReason, message: string): Availability {
  return {
    status: "False",
    reason,
    message,
  };
}

export function findAvailable(facts: Facts, children: ChildrenPlan): Availability {
  const { spec, clusterId, conflictingIds, leaderView, quorum, restore } = facts;
  if (spec.replicas === 0) {
    return unavailable(
      "Hibernated",
      `${whyHibernated(facts.cluster)}: the nodes are stopped and their data is kept`,
    );
  }
  if (facts.recovery !== null) return unavailable("Recovering", describeRecovery(facts.recovery));
  const copy = describeCopy(facts);
  if (copy !== null) return unavailable("RecoveryRequired", copy);
  if (conflictingIds.length > 0) {
    return unavailable("ForeignData", `nodes belong to clusters ${conflictingIds.join(" and ")}`);
  }
  if (restore?.type === "standby") return unavailable("Standby", restore.why);
  if (clusterId === null) {
    const message = restore?.why ?? "the store is bootstrapped once every node responds";
    return unavailable("NotBootstrapped", message);
  }
  if (isDataLost(facts)) {
    const what = `every node is blank, and the store was ${clusterId}`;
    const isSharded = isShard(facts.cluster) || facts.sharding !== null;
    const archive = archiveAdvice(facts.cluster);
    const fromFile = isSharded ? SHARDED_RECOVERY : RECOVERY;
    const remedy = archive === null ? fromFile : `It is never bootstrapped again: ${archive}`;
    return unavailable("DataLost", [what, ...lostShardAdvice(facts.cluster), remedy].join(". "));
  }

  if (facts.hasForgottenStore) return unavailable("RecoveryRequired", describeUnjoined(facts));
  const rollback = describeRollback(facts);
  if (rollback !== null) return unavailable("RecoveryRequired", rollback);
  const leader = leaderOf(facts);
  if (leaderView !== null && leader?.isHealthy === true) {
    const message = `${leader.name} is the leader; ${describeQuorum(quorum)}`;
    return findUnserved(facts, children) ?? { status: "True", reason: "QuorumHealthy", message };
  }
  const lost = whyRecoveryIsRequired(facts);
  return lost === null ? findWithoutLeader(facts) : unavailable("RecoveryRequired", lost);
}

function describeUnjoined({ cluster, instances }: Facts): string {
  // The pods go all at once, or the remaining ones would copy their data to the new volumes.
  const objects = [
    ...instances.flatMap(({ claim }) => (claim === null ? [] : `pvc/${claim.name}`)),
    ...instances.flatMap(({ pod }) => (pod === null ? [] : `pod/${pod.name}`)),
  ];
  const deletion = `kubectl -n ${cluster.metadata.namespace} delete ${objects.join(" ")}`;
  return [
    "the shard was rolled back to before it joined the store, so its volumes have none of its keys",
    `Put its latest volumes back, or run \`${deletion}\` and wait for DataLost`,
    ...lostShardAdvice(cluster),
  ].join(". ");
}

/** Why clients fail although there is a quorum. Returns null if they are served. */
function findUnserved(facts: Facts, { whyUnroutable }: ChildrenPlan): Availability | null {
  if (whyUnroutable != null) return unavailable("NoEndpoints", whyUnroutable);
  if (!facts.instances.some(isEndpoint)) {
    const pods = facts.members.map(describeMember).join("; ");
    return unavailable("NoEndpoints", `the store has a quorum, but no pod is ready: ${pods}`);
  }
  const rejected = whyWritesAreRejected(facts);
  return rejected === null ? null : unavailable("WritesRejected", rejected);
}

/** Whether only a recovery or a backup can bring the store back. */
export function isBeyondRepair({ reason }: Availability): boolean {
  return reason === "RecoveryRequired" || reason === "DataLost";
}

/** Whether the operator knows of no leader, although a majority of the voters is running. */
export function isLeaderless({ leaderView, members, quorum }: Facts): boolean {
  const runs = ({ takesPart, instance }: MemberFact): boolean =>
    takesPart ||
    (instance?.state === "unreachable" &&
      instance.pod?.isStarted === true &&
      !instance.pod.isKubeletSilent);
  const running = members.filter((member) => member.isVoter && runs(member));
  return leaderView === null && running.length >= quorum.needed;
}

const RECOVERY =
  "It is never bootstrapped again. To restore a backup, save the key ring's Secret, delete this " +
  "KVCluster and its volume claims, and create it again with spec.bootstrap.restore " +
  "(docs/operations/backup.md)";

const SHARDED_RECOVERY =
  "It is never bootstrapped again. Keep the other shards, and restore a backup into a new " +
  "KVCluster (docs/operations/sharding.md)";

/** Whether the store once existed, but every node now reports that it has no data. */
function isDataLost({ clusterId, instances, replicas, spec }: Facts): boolean {
  if (clusterId === null || spec.replicas === 0) return false;
  const blank = instances.filter(({ state }) => state === "blank");
  return blank.length >= replicas && instances.every(({ pod, state }) => isNothing(pod, state));
}

function isNothing(pod: unknown, state: string): boolean {
  return pod === null || state === "blank";
}

function findWithoutLeader(facts: Facts): Availability {
  const { needed } = facts.quorum;
  const voters = facts.members.filter(({ isVoter }) => isVoter);
  const taking = voters.filter(({ takesPart }) => takesPart);
  const count = `${taking.length} of ${voters.length} voters respond, ${needed} are needed`;
  if (taking.length >= needed) {
    return unavailable("NoLeader", `${count}: they have not elected a leader yet`);
  }
  const unreachable = voters.filter((member) => !member.takesPart && isEndpoint(member.instance));
  if (taking.length + unreachable.length >= needed) {
    const names = unreachable.map(({ name }) => name).join(", ");
    const message = `${names}: the pods are ready, but the operator can't reach them`;
    return { status: "Unknown", reason: "StoreUnreachable", message };
  }
  const away = voters.filter(({ takesPart }) => !takesPart).map(describeMember);
  const message =
    voters.length === 0 ? "no node has responded yet" : `${count}; ${away.join("; ")}`;
  // During a first start or after a hibernation, report "WaitingForNodes", not "QuorumLost".
  const before = conditionOf(facts.cluster.status, "Available")?.reason;
  const isStarting = before !== undefined && STARTS.has(before);
  if (isStarting) return unavailable("WaitingForNodes", message);
  return unavailable("QuorumLost", `${message}. See: ${showPods(facts)}`);
}

const STARTS: ReadonlySet<string> = new Set<AvailableReason>([
  "NotBootstrapped",
  "Hibernated",
  "Recovering",
  "WaitingForNodes",
]);

function describeMember({ instance, name }: MemberFact): string {
  return instance === null ? `pod ${name} does not exist` : describeInstance(instance);
}

function showPods({ cluster: { metadata } }: Facts): string {
  const labels = Object.entries(selectorLabels(metadata.name)).map(([k, v]) => `${k}=${v}`);
  return `kubectl -n ${metadata.namespace} get pods -o wide -l ${labels.join(",")}`;
}
