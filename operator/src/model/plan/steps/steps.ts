/**
 * The steps that change pods, claims and membership, in order of priority. The first step that can
 * act does, and the others wait for the next pass. `docs/operations/conditions.md` has the same
 * list.
 */

import type { StoreAction } from "../action.ts";
import { isAuditBlocked } from "../facts/availability.ts";
import { type Facts, leaderOf } from "../facts/facts.ts";
import { recoveryResult } from "../recovery/report.ts";
import { addresses } from "./addresses.ts";
import { bootstrap, restore } from "./bootstrap.ts";
import { moveVolumes } from "./move-volumes.ts";
import { orphanedLearners, removedNodes, replaceMember } from "./replace-member.ts";
import { rollingUpdate } from "./rolling-update.ts";
import { leftoverClaims, scaleDown } from "./scale-down.ts";
import { scaleUp } from "./scale-up.ts";
import type { Step, StepResult } from "./step.ts";
import { stuckPods } from "./stuck-pods.ts";

export const steps: readonly { readonly name: string; readonly run: Step }[] = [
  { name: "stuck-pods", run: stuckPods },
  { name: "restore", run: restore },
  { name: "bootstrap", run: bootstrap },
  { name: "removed-nodes", run: removedNodes },
  { name: "orphaned-learners", run: orphanedLearners },
  { name: "replace-member", run: replaceMember },
  { name: "scale-down", run: scaleDown },
  { name: "move-volumes", run: moveVolumes },
  { name: "scale-up", run: scaleUp },
  { name: "addresses", run: addresses },
  { name: "rolling-update", run: rollingUpdate },
  { name: "leftover-claims", run: leftoverClaims },
];

export interface StepsOutcome {
  readonly act: Extract<StepResult, { readonly type: "act" }> | null;
  /** The results of the planner steps that are waiting or blocked, by priority. */
  readonly pending: readonly Exclude<StepResult, { readonly type: "act" }>[];
}

/**
 * Makes a planner step wait if the leader would reject its request because its audit log is
 * blocked. Endless retries would keep the rolling update that fixes the log from running.
 */
function unlessRejected(facts: Facts, result: StepResult | null): StepResult | null {
  if (result?.type !== "act" || !isAuditBlocked(leaderOf(facts)?.instance ?? null)) return result;
  const needsLeader = result.actions.some(({ type }) => LEADER_REQUESTS.has(type));
  const message = `${result.message}; waiting: the leader's audit log is blocked`;
  return needsLeader ? { type: "wait", reason: result.reason, message } : result;
}

const LEADER_REQUESTS: ReadonlySet<string> = new Set<StoreAction["type"]>([
  ...(["addMember", "removeMember", "updateAddresses"] as const),
  ...(["transferLeadership", "drainNode"] as const),
]);

export function runSteps(facts: Facts): StepsOutcome {
  const pending: Exclude<StepResult, { readonly type: "act" }>[] = [];
  if (facts.spec.replicas === 0 || facts.spec.paused) return { act: null, pending };
  if (facts.recovery !== null) return { act: null, pending: [recoveryResult(facts.recovery)] };
  if (facts.cluster.status?.copyOf !== undefined) return { act: null, pending };
  // A leaving shard only has to respond. New members would copy its data to further volumes.
  const due = facts.spec.shardOf?.leaving
    ? [stuckPods, rollingUpdate]
    : steps.map(({ run }) => run);
  for (const run of due) {
    const result = unlessRejected(facts, run(facts));
    if (result?.type === "act") return { act: result, pending };
    if (result !== null) pending.push(result);
  }
  return { act: null, pending };
}
