/**
 * Nodes at wanted ordinals whose identity is no member's: removed for a replacement, or scaled away
 * and wanted again. Their data will never be of use: the claim goes, then the pod, and the node
 * comes back blank.
 */
import { type Facts, isWanted, memberAt } from "../facts/facts.ts";
import type { Place } from "../facts/instances.ts";
import { foreignClusterOf, hasOversizedClaim, whyUnreachable } from "../facts/loss.ts";
import { deleteClaim, deletePod } from "./pod-actions.ts";
import { event, type Step } from "./step.ts";

export const removedNodes: Step = (facts) => {
  if (facts.leaderView === null) return null;
  for (const place of facts.places) {
    if (!isWanted(facts, place.ordinal) || memberAt(facts, place) !== null) continue;
    const why = whyDiscarded(facts, place);
    if (why === null) continue;
    const actions = [...deleteClaim(place, why), ...deletePod(facts, place, why)];
    if (actions.length === 0) continue;
    return {
      type: "act",
      reason: "Replacing",
      message: `${place.name} comes back with an empty volume: ${why}`,
      actions,
      events: [event("DiscardingNode", `${place.name}, no member of the store: ${why}`)],
    };
  }
  return null;
};

function whyDiscarded(facts: Facts, place: Place): string | null {
  const { standing, nodeId, claim } = place;
  if (standing === "removed") {
    return nodeId === null ? "it was removed" : `node ${nodeId} was removed`;
  }
  // The operator never deletes another cluster's data.
  if (foreignClusterOf(facts, place) !== null && claim?.isDeleting !== true) return null;
  if (standing === "corrupt") return "its data are corrupt";
  // Begun by a pass that was stopped, or by a person: no member may ever stand on it.
  if (claim?.isDeleting === true) return "its claim is being deleted";
  if (hasOversizedClaim(facts, place)) return "its unbound claim is larger than the spec";
  // A claim that is not bound yet is in nobody's way.
  if (claim === null || claim.phase === "Pending") return null;
  const why = whyUnreachable(facts, place);
  return why === null || !isLasting(facts, place) ? null : why;
}

function isLasting({ now, spec }: Facts, { pod }: Place): boolean {
  return pod !== null && now - pod.readySince >= spec.repair.replaceAfterSeconds * 1000;
}
