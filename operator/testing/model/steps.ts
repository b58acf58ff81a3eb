/** Summarizes the results of planner steps as short strings that tests can compare. */
import type { Action } from "../../src/model/plan/action.ts";
import type { Step } from "../../src/model/plan/steps/step.ts";
import { factsIn, type Scene } from "./scene.ts";

/** Runs a step and returns its actions (`deletePod demo-1`), `wait …`, `blocked …` or null. */
export function runStep(step: Step, scene: Scene): readonly string[] | string | null {
  const result = step(factsIn(scene));
  if (result === null) return null;
  if (result.type !== "act") return `${result.type} ${result.reason}: ${result.message}`;
  return result.actions.map(shorten);
}

export function shorten(action: Action): string {
  switch (action.type) {
    case "deletePod":
      return `deletePod ${action.pod}${action.force ? " by force" : ""}`;
    case "evictPod":
      return `evictPod ${action.pod}`;
    case "deleteClaim":
      return `deleteClaim ${action.claim}`;
    case "addMember":
    case "bootstrap":
    case "drainNode":
      return `${action.type} ${action.pod}`;
    case "removeMember":
      return [
        `removeMember ${action.member} ${action.nodeId}`,
        ...(action.isReplacement ? ["replaced"] : []),
      ].join(" ");
    case "transferLeadership":
      return `transferLeadership ${action.to}`;
    case "updateAddresses":
      return `updateAddresses ${action.member}`;
    default:
      return action.type;
  }
}
