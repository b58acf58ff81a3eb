/**
 * Restarts outdated pods one at a time, while every other member is ready and caught up. Followers
 * go first. The leader goes last, after a leadership transfer to an updated voter, so an update
 * costs one election. It stops if an updated pod doesn't become ready. `restart-order.ts` has the
 * exceptions that let a correction reach pods that are already impaired.
 */
import { formatTime, parseTime } from "../../time.ts";
import { isAuditBlocked, isNodeReady } from "../facts/availability.ts";
import { type Facts, isOutdated, memberAt } from "../facts/facts.ts";
import { describeInstance, type Instance } from "../facts/instances.ts";
import { describeLag, type MemberFact } from "../facts/members.ts";
import { othersNeeded, whyDataIsAtRisk } from "../facts/replacement.ts";
import { hasLasted, leaderless, podNotReady } from "../facts/symptoms.ts";
import { ROLL_READY_WITHIN_MS } from "../limits.ts";
import { isLeaderless } from "../status/available.ts";
import { restartPod } from "./pod-actions.ts";
import {
  findAwaited,
  findAwaitedWithoutLeader,
  inRestartOrder,
  isOutOfService,
} from "./restart-order.ts";
import { transferTarget } from "./retire-member.ts";
import { event, type Step, type StepResult } from "./step.ts";

export const rollingUpdate: Step = (facts) => {
  const outdated = facts.instances.filter(
    (instance) => isOutdated(facts, instance) && isToStay(facts, instance),
  );
  if (outdated.length === 0) return null;
  const isOld = outdated.some(({ pod }) => pod?.revision !== facts.updateRevision);
  const what = isOld ? "an outdated revision" : "a key from a deleted Secret";
  const task = `${outdated.length} of ${facts.replicas} pods have ${what}`;
  if (facts.spec.updatePolicy.pause) {
    const message = `${task}; spec.updatePolicy.pause is true`;
    return { type: "blocked", reason: "RollPaused", message, event: "RollPaused" };
  }
  const candidates = facts.members.filter(
    ({ instance }) => instance !== null && outdated.includes(instance),
  );
  const [next] = inRestartOrder(facts, candidates);
  const awaited = next === undefined ? null : awaitedBy(facts, next, candidates);
  const failing = facts.instances.find((instance) => isFailedUpdate(facts, instance));
  // A failing updated pod stops the rollout, except for pods that serve no clients anyway.
  const mayCure = next !== undefined && awaited === null && isOutOfService(facts, next);
  if (failing !== undefined && !mayCure) return failure(failing, task);
  if (facts.startErrors.length > 0) return unstartable(facts, task);
  const history = { live: facts.cluster.status, now: facts.now };
  const staysLeaderless =
    facts.hasQueriedNodes && isLeaderless(facts) && hasLasted(history, leaderless);
  if (facts.leaderView === null && !staysLeaderless) {
    return { type: "wait", reason: "Rolling", message: `${task}; waiting for a leader` };
  }
  if (next?.instance == null || awaited !== null) {
    const why = awaited === null ? "they aren't members yet" : describeAwaited(awaited);
    return { type: "wait", reason: "Rolling", message: `${task}; waiting: ${why}` };
  }
  const kept = whyDataIsAtRisk(next.instance) ?? whyIndispensable(facts, next);
  if (kept !== null)
    return { type: "wait", reason: "Rolling", message: `${task}; waiting: ${kept}` };
  return next.isLeader && facts.quorum.voters > 1 && canTransferLeadership(facts, next)
    ? transferLeadership(facts, next, task)
    : restart(facts, next, task);
};

function awaitedBy(
  facts: Facts,
  next: MemberFact,
  outdated: readonly MemberFact[],
): MemberFact | null {
  return facts.leaderView === null
    ? findAwaitedWithoutLeader(facts, next, outdated)
    : findAwaited(facts, next, outdated);
}

/** Reports whether a pod will stay. The StatefulSet removes those above `replicas` anyway. */
function isToStay({ replicas }: Facts, { pod, ordinal }: Instance): boolean {
  return ordinal < replicas && pod?.deletingUntil === null;
}

/** Explains why too few other voters remain to risk a restart. Null if there are enough. */
function whyIndispensable(facts: Facts, member: MemberFact): string | null {
  const { name, isVoter, isHeard, instance } = member;
  const { quorum, spec } = facts;
  // Restart despite too few voters if no leader could add any, or if the member serves nobody.
  const isIdle = !isHeard && !isNodeReady(instance) && isOutOfService(facts, member);
  if (facts.leaderView === null || isIdle) return null;
  const others = quorum.voters - 1;
  const needed = Math.max(othersNeeded(facts), Math.min(spec.replicas, 3) - 1);
  if (!isVoter || others >= needed) return null;
  return `${name} restarts when there are ${needed} other voters, and there are ${others}`;
}

function describeAwaited({ instance, name, lag, isHealthy }: MemberFact): string {
  if (isHealthy && lag !== null && instance?.pod?.isReady === true) {
    return `${name} is ${describeLag(lag)}`;
  }
  return instance === null ? `pod ${name} does not exist yet` : describeInstance(instance);
}

function isFailedUpdate(facts: Facts, instance: Instance): boolean {
  const { pod } = instance;
  if (pod === null || isOutdated(facts, instance) || !isToStay(facts, instance)) return false;
  // Only a member's unready pod fails a rolling update. A scale-up's may just be unschedulable.
  if (memberAt(facts, instance) === null) return false;
  if (pod.isReady || instance.state === "blank") return false;
  if (instance.state === "joined") {
    // Start the readiness deadline only once the node is ready but its pod still isn't.
    const grace = { symptom: podNotReady(instance.name), ms: ROLL_READY_WITHIN_MS };
    return hasLasted({ live: facts.cluster.status, now: facts.now }, grace);
  }
  return facts.now - pod.readySince > ROLL_READY_WITHIN_MS;
}

function failure(instance: Instance, task: string): StepResult {
  const since = formatTime(instance.pod?.readySince ?? 0);
  const what = `${instance.name} has the new revision and hasn't been ready since ${since}`;
  const message = `${task}; the rolling update stopped: ${what} (${describeInstance(instance)})`;
  return { type: "blocked", reason: "RollFailing", message, event: "RollFailing" };
}

/** Reports the rolling update as blocked, because a restarted pod would fail to start. */
function unstartable({ startErrors }: Facts, task: string): StepResult {
  const why = `a new pod wouldn't start: ${startErrors.join("; ")}`;
  const message = `${task}; the rolling update stopped: ${why}`;
  return { type: "blocked", reason: "RollFailing", message, event: "RollFailing" };
}

/** Reports whether the leader can transfer leadership. If not, its restart costs an election. */
function canTransferLeadership({ cluster, now }: Facts, { instance }: MemberFact): boolean {
  // A node whose audit log is blocked would reject the operator's leadership transfer.
  if (isAuditBlocked(instance)) return false;
  const rejection = cluster.status?.rejections?.find(({ code }) => code === "LEADER_UNCHANGED");
  return now - (parseTime(rejection?.since ?? "") ?? now) <= ROLL_READY_WITHIN_MS;
}

function transferLeadership(facts: Facts, leader: MemberFact, task: string): StepResult {
  const target = transferTarget(facts);
  if (target === null) {
    const message = `${task}; no caught-up voter can take over from ${leader.name}`;
    return { type: "wait", reason: "Rolling", message };
  }
  const why = `${task}; transferring leadership from ${leader.name} to ${target.name} first`;
  return {
    type: "act",
    reason: "Rolling",
    message: why,
    actions: [{ type: "transferLeadership", to: target.name, why }],
    events: [event("TransferringLeadership", why)],
  };
}

function restart(facts: Facts, member: MemberFact, task: string): StepResult {
  const { voters } = facts.quorum;
  const cost = voters < 3 ? `; with ${voters} voters, writes fail until it is back` : "";
  const why = `${task}; restarting ${member.name}${cost}`;
  return {
    type: "act",
    reason: "Rolling",
    message: why,
    actions: restartPod(facts, member, why),
    events: [event("RestartingPod", why)],
  };
}
