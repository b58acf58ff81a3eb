/**
 * When members were replaced, read off the difference between the members that the status has and
 * those that the leader tells: an attempt that failed does not count, and none is forgotten in a
 * crash, for the reconciler writes the status before it removes a member. A voter that a person
 * removed counts, too.
 */

import { ordinalOf } from "../../names.ts";
import { formatTime, parseTime } from "../../time.ts";
import { REPLACEMENTS_WINDOW_MS } from "../limits.ts";
import { conditionOf } from "../status/condition.ts";
import { type Facts, isWanted, quorumOf } from "./facts.ts";

/** RFC 3339, oldest first, those of the last 24 h. */
export function replacementsOf(facts: Facts): readonly string[] {
  const { cluster, now } = facts;
  const recent = (cluster.status?.replacements ?? []).filter((text) => {
    const at = parseTime(text);
    return at !== null && now - at < REPLACEMENTS_WINDOW_MS;
  });
  // A move to another storage class must not use up the replacements that repairs may need.
  const moved = cluster.status?.storageMove?.remaining ?? [];
  const repaired = newlyReplaced(facts).filter((name) => !moved.includes(name));
  return [...recent, ...repaired.map(() => formatTime(now))];
}

/** Names of wanted members that were replaced and aren't voters again yet. */
export function replacingOf(facts: Facts): readonly string[] {
  const { cluster, members } = facts;
  const names = [...(cluster.status?.replacing ?? []), ...newlyReplaced(facts)];
  return [...new Set(names)].filter((name) => {
    const ordinal = ordinalOf(cluster.metadata.name, name);
    const isBack = members.some((member) => member.name === name && member.isVoter);
    return ordinal !== null && isWanted(facts, ordinal) && !isBack;
  });
}

/**
 * Voters that have to stay when another one restarts or is given up: a majority of the store.
 * Members that were replaced count before they are back; nodes that have never been members don't.
 */
export function othersNeeded(facts: Facts): number {
  const size = facts.quorum.voters + replacingOf(facts).length;
  return size < 3 ? size - 1 : quorumOf(size);
}

function newlyReplaced(facts: Facts): readonly string[] {
  const { cluster, leaderView, members } = facts;
  if (leaderView === null) return [];
  // Told before the removal; the spec may have been scaled down since. To 0 removes no member.
  const isReplacing =
    cluster.spec.replicas === 0 ||
    conditionOf(cluster.status, "Progressing")?.reason === "Replacing";
  return (cluster.status?.members ?? [])
    .filter(({ name, role }) => {
      const ordinal = ordinalOf(cluster.metadata.name, name);
      return role !== "learner" && ordinal !== null && (isReplacing || isWanted(facts, ordinal));
    })
    .filter((one) => members.every(({ nodeId }) => nodeId !== one.nodeId))
    .map(({ name }) => name);
}
