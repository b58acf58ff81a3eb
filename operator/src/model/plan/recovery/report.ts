/** Reports a running recovery from a lost quorum in the KVCluster's status. */
import type { EventIntent } from "../action.ts";
import type { Facts } from "../facts/facts.ts";
import { conditionOf } from "../status/condition.ts";
import { event, type StepResult } from "../steps/step.ts";
import type { Recovery } from "./state.ts";

export function describeRecovery({ request, message }: Recovery): string {
  return `KVRestore ${request.metadata.name}: ${message}`;
}

export function recoveryResult(recovery: Recovery): Exclude<StepResult, { readonly type: "act" }> {
  const message = describeRecovery(recovery);
  return recovery.isBlocked
    ? { type: "blocked", reason: "RestoreFailed", message, event: "RestoreFailed" }
    : { type: "wait", reason: "Recovering", message };
}

/** One Event when a recovery starts, and one when it is committed. */
export function recoveryEvents({ cluster, recovery, clusterId }: Facts): readonly EventIntent[] {
  const wasRecovering = conditionOf(cluster.status, "Available")?.reason === "Recovering";
  if (recovery !== null) {
    const note = `KVRestore ${recovery.request.metadata.name} is recovering cluster ${clusterId}`;
    return wasRecovering ? [] : [event("Recovering", note)];
  }
  // Emit "Recovered" only if status.members was cleared. A canceled recovery leaves it set.
  if (!wasRecovering || cluster.status?.members !== undefined) return [];
  return [event("Recovered", `cluster ${cluster.status?.recoveredFrom} is now ${clusterId}`)];
}
