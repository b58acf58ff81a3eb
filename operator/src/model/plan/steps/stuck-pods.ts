/**
 * Pods of an old revision that do not take part in the store: they crash, find no place, hang, hold
 * no data yet, or hold data that is too new for them. They are deleted first and at once, with or
 * without a quorum: nothing is lost, and the new revision may be the cure. (The StatefulSet
 * controller itself never replaces a pod that is broken at an old revision.)
 */
import { type Facts, isOutdated, memberAt } from "../facts/facts.ts";
import {
  describePlace,
  isFailing,
  isStuck,
  isUnscheduled,
  type Place,
} from "../facts/instances.ts";
import { whyDoomed } from "../facts/replacement.ts";
import { STUCK_AFTER_MS } from "../limits.ts";
import { deletePod } from "./pod-actions.ts";
import { event, type Step, type StepResult } from "./step.ts";

export const stuckPods: Step = (facts) => {
  if (facts.spec.updatePolicy.pause || !facts.isSurveyed) return null;
  const idle = facts.places.filter((place) => isOutdated(facts, place) && isIdle(facts, place));
  const kept = idle.filter((place) => isLastHold(facts, place));
  const stuck = idle.filter((place) => !kept.includes(place));
  if (stuck.length === 0) return kept.length === 0 ? null : keep(facts, kept);
  const failing = facts.places.find((place) => isFailedCure(facts, place));
  const due = stuck.filter((place) => failing === undefined || isBeyondHarm(facts, place));
  if (failing !== undefined && due.length === 0) return uncured(stuck, failing);
  const actions = due.flatMap((place) => deletePod(facts, place, whyDeleted(place)));
  if (actions.length === 0) return null;
  return {
    type: "act",
    reason: "Rolling",
    message: `replaces pods of an old revision: ${due.map(describePlace).join("; ")}`,
    actions,
    events: due.map((place) => event("DeletingStuckPod", whyDeleted(place))),
  };
};

function isIdle(facts: Facts, place: Place): boolean {
  const { pod, standing } = place;
  if (pod === null || pod.deletingUntil !== null) return false;
  if (standing === "blank" || standing === "removed" || standing === "incompatible") return true;
  const isLasting = !pod.isReady && facts.now - pod.readySince > STUCK_AFTER_MS;
  const isMember = memberAt(facts, place) !== null;
  // With a leader, the rolling update gets to members that have halted.
  if (standing === "starting" || standing === "corrupt") {
    return isLasting && (facts.leaderView === null || !isMember);
  }
  return standing === "unreachable" && (isStuck(pod, facts.now) || (isLasting && !isMember));
}

/**
 * Whether an old pod is replaced although a pod of the new revision is stuck. One that is too old
 * for its data never recovers. One that crashes may hold the room that the new pod is waiting for.
 */
function isBeyondHarm(facts: Facts, { pod, standing }: Place): boolean {
  if (standing === "incompatible") return true;
  const stuck = facts.places.filter((place) => isFailedCure(facts, place));
  const lackRoom = stuck.every((place) => place.pod !== null && isUnscheduled(place.pod));
  return standing === "unreachable" && pod !== null && isFailing(pod) && lackRoom;
}

/** Its pod is all that keeps the data of a member: the volume claim is being deleted. */
function isLastHold(facts: Facts, place: Place): boolean {
  return (
    whyDoomed(place) !== null &&
    place.standing !== "blank" &&
    place.standing !== "removed" &&
    (facts.leaderView === null || memberAt(facts, place) !== null)
  );
}

/** With a quorum, the members are replaced one at a time. */
function keep({ leaderView }: Facts, kept: readonly Place[]): StepResult | null {
  if (leaderView !== null) return null;
  const pods = kept.map((place) => `${describePlace(place)}; ${whyDoomed(place)}`).join("; ");
  const remedy = "correct them in place with kubectl set image pod/NAME node=IMAGE";
  const message = `pods of an old revision don't run, and stay: ${pods}; ${remedy}`;
  return { type: "blocked", reason: "RollFailing", message, event: "RollFailing" };
}

/** A member runs no better with the new revision: it would take down whoever gets it next. */
function isFailedCure(facts: Facts, place: Place): boolean {
  return (
    !isOutdated(facts, place) &&
    memberAt(facts, place) !== null &&
    place.pod !== null &&
    place.standing === "unreachable" &&
    isStuck(place.pod, facts.now)
  );
}

function uncured(stuck: readonly Place[], failing: Place): StepResult {
  const pods = `pods of an old revision don't run: ${stuck.map(describePlace).join("; ")}`;
  const why = `they stay, because the new one doesn't run either: ${describePlace(failing)}`;
  return {
    type: "blocked",
    reason: "RollFailing",
    message: `${pods}; ${why}`,
    event: "RollFailing",
  };
}

function whyDeleted(place: Place): string {
  return `${describePlace(place)}; its revision ${place.pod?.revision ?? ""} is an old one`;
}
