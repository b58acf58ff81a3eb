/**
 * Deletes outdated pods that don't take part in the store: they crash, can't be scheduled, hang,
 * are blank, or have data that is too new for them. This comes first and needs no quorum, because
 * nothing is lost and the new revision may be the fix. The StatefulSet controller never replaces a
 * broken pod of an old revision by itself.
 */
import { type Facts, isOutdated, memberAt } from "../facts/facts.ts";
import {
  describeInstance,
  type Instance,
  isFailing,
  isStuck,
  isUnscheduled,
} from "../facts/instances.ts";
import { whyDataIsAtRisk } from "../facts/replacement.ts";
import { STUCK_AFTER_MS } from "../limits.ts";
import { deletePod } from "./pod-actions.ts";
import { event, type Step, type StepResult } from "./step.ts";

export const stuckPods: Step = (facts) => {
  if (facts.spec.updatePolicy.pause || !facts.hasQueriedNodes) return null;
  // The rolling update reports it.
  if (facts.isReplacementRejected) return null;
  const idle = facts.instances.filter(
    (instance) => isOutdated(facts, instance) && isIdle(facts, instance),
  );
  const kept = idle.filter((instance) => isLastHold(facts, instance));
  const stuck = idle.filter((instance) => !kept.includes(instance));
  if (stuck.length === 0) return kept.length === 0 ? null : keep(facts, kept);
  const failing = facts.instances.find((instance) => isFailedCure(facts, instance));
  const due = stuck.filter((instance) => failing === undefined || isBeyondHarm(facts, instance));
  if (failing !== undefined && due.length === 0) return uncured(stuck, failing);
  const actions = due.flatMap((instance) => deletePod(facts, instance, whyDeleted(instance)));
  if (actions.length === 0) return null;
  return {
    type: "act",
    reason: "Rolling",
    message: `replacing outdated pods: ${due.map(describeInstance).join("; ")}`,
    actions,
    events: due.map((instance) => event("DeletingStuckPod", whyDeleted(instance))),
  };
};

function isIdle(facts: Facts, instance: Instance): boolean {
  const { pod, state } = instance;
  if (pod === null || pod.deletingUntil !== null) return false;
  if (state === "blank" || state === "removed" || state === "incompatible") return true;
  const isLasting = !pod.isReady && facts.now - pod.readySince > STUCK_AFTER_MS;
  const isMember = memberAt(facts, instance) !== null;
  // With a leader, leave starting or corrupt members to the rolling update, which restarts them.
  if (state === "starting" || state === "corrupt") {
    return isLasting && (facts.leaderView === null || !isMember);
  }
  return state === "unreachable" && (isStuck(pod, facts.now) || (isLasting && !isMember));
}

/**
 * Reports whether to update an outdated pod although an updated one is stuck. That does no harm if
 * its version can't read its data, or if it crashes while the stuck pods can't be scheduled.
 */
function isBeyondHarm(facts: Facts, { pod, state }: Instance): boolean {
  if (state === "incompatible") return true;
  const stuck = facts.instances.filter((instance) => isFailedCure(facts, instance));
  const areUnschedulable = stuck.every(
    (instance) => instance.pod !== null && isUnscheduled(instance.pod),
  );
  return state === "unreachable" && pod !== null && isFailing(pod) && areUnschedulable;
}

/** Reports whether a member's claim is being deleted, so that only its pod preserves its data. */
function isLastHold(facts: Facts, instance: Instance): boolean {
  return (
    whyDataIsAtRisk(instance) !== null &&
    instance.state !== "blank" &&
    instance.state !== "removed" &&
    (facts.leaderView === null || memberAt(facts, instance) !== null)
  );
}

/** Blocks the update if there's no leader and deleting the stuck pods would lose their data. */
function keep({ leaderView }: Facts, kept: readonly Instance[]): StepResult | null {
  if (leaderView !== null) return null;
  const pods = kept
    .map((instance) => `${describeInstance(instance)}; ${whyDataIsAtRisk(instance)}`)
    .join("; ");
  const remedy = "correct them in place with kubectl set image pod/NAME node=IMAGE";
  const message = `outdated pods aren't running, but can't be deleted: ${pods}; ${remedy}`;
  return { type: "blocked", reason: "RollFailing", message, event: "RollFailing" };
}

/** Reports whether a member is also stuck with the new revision, so that updating won't help. */
function isFailedCure(facts: Facts, instance: Instance): boolean {
  return (
    !isOutdated(facts, instance) &&
    memberAt(facts, instance) !== null &&
    instance.pod !== null &&
    instance.state === "unreachable" &&
    isStuck(instance.pod, facts.now)
  );
}

function uncured(stuck: readonly Instance[], failing: Instance): StepResult {
  const pods = `outdated pods aren't running: ${stuck.map(describeInstance).join("; ")}`;
  const why = `they stay because updated pods fail too: ${describeInstance(failing)}`;
  return {
    type: "blocked",
    reason: "RollFailing",
    message: `${pods}; ${why}`,
    event: "RollFailing",
  };
}

function whyDeleted(instance: Instance): string {
  return `${describeInstance(instance)}; its revision ${instance.pod?.revision ?? ""} is outdated`;
}
