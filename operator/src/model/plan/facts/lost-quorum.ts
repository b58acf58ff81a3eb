/**
 * Distinguishes a quorum that can return from one that can't. A voter that is down may come back.
 * One that has lost its data never votes again, and only a quorum could replace it.
 */

import { restoreAdvice } from "../archive/advice.ts";
import { DEGRADED_AFTER_MS } from "../limits.ts";
import { type Facts, quorumOf } from "./facts.ts";
import type { MemberFact } from "./members.ts";
import { claimUnbound, hasLasted } from "./symptoms.ts";

type Member = Pick<MemberFact, "name" | "nodeId">;

/** Why a member's data is gone or unusable. Returns null if it may still exist. */
function whyDataIsGone(facts: Facts, { name, nodeId }: Member): string | null {
  const instance = facts.instances.find((one) => one.name === name);
  const state = instance?.state;
  if (state === "blank" || state === "corrupt") return `${name} is ${state}`;
  if (state === "rolledBack") return `${name} was rolled back`;
  if (state === "foreign") return `${name} has the data of another cluster`;
  // Don't count a node that reports its own removal as lost: the member list is just outdated.
  if (state === "removed") return null;
  if (instance?.nodeId != null)
    return instance.nodeId === nodeId ? null : `${name} has another node ID`;
  return hasNoVolume(facts, name) ? `${name} has lost its volume` : null;
}

/**
 * Reports whether a member has lost its volume. A member's claim that is unbound was either
 * recreated or is stale in the cache. So it counts as lost only after a grace period, which starts
 * when the operator first sees it unbound.
 */
function hasNoVolume({ cluster, now, rejectedPods, instances }: Facts, name: string): boolean {
  const isOld = (since: number): boolean => now - since > DEGRADED_AFTER_MS;
  const claim = instances.find((instance) => instance.name === name)?.claim ?? null;
  if (claim === null) {
    return rejectedPods.some((pod) => pod.name === name && pod.why !== null && isOld(pod.since));
  }
  if (claim.isUnprovisioned !== true) return claim.phase === "Lost";
  // An unbound claim that is being deleted counts as a lost volume once it's old enough.
  if (claim.isDeleting) return isOld(claim.createdAt);
  const grace = { symptom: claimUnbound(claim.name), ms: DEGRADED_AFTER_MS };
  return hasLasted({ live: cluster.status, now }, grace);
}

/** Whether there is no leader to replace the data that some voters, but not all, have lost. */
export function lacksCopies(facts: Facts): boolean {
  const voters = facts.members.filter(({ isVoter }) => isVoter);
  const lost = voters.filter((voter) => whyDataIsGone(facts, voter) !== null);
  return facts.leaderView === null && lost.length > 0 && lost.length < voters.length;
}

function namesOf(members: readonly Member[]): string {
  return members.map(({ name }) => name).join(", ");
}

function mayFormQuorum(facts: Facts, voters: readonly Member[]): boolean {
  return (
    voters.filter((voter) => whyDataIsGone(facts, voter) === null).length >= quorumOf(voters.length)
  );
}

/**
 * Returns the other sets of voters that the nodes may be using. Without a leader, the member list
 * comes from the status and may be stale, because leaders promote learners on their own.
 */
function otherVoterSets(facts: Facts): readonly (readonly Member[])[] {
  const reported = facts.instances.flatMap(({ state, node }) => {
    if (state !== "joined" || node?.type !== "responded" || node.status === null) return [];
    const voters = node.status.members.filter(({ role }) => role === "voter");
    return [voters.map(({ name, id }) => ({ name, nodeId: id }))];
  });
  const mayExist = (member: Member): boolean => whyDataIsGone(facts, member) === null;
  const isAnySilent = facts.members.some((member) => !member.takesPart && mayExist(member));
  const promoted = facts.members.filter((member) => member.isVoter || mayExist(member));
  return isAnySilent ? [...reported, promoted] : reported;
}

/**
 * Explains why waiting won't bring the quorum back, and what to do instead. Returns null if enough
 * voters may still have their data.
 */
export function whyRecoveryIsRequired(facts: Facts): string | null {
  const { members, quorum, cluster } = facts;
  const lost = members.flatMap((member) => (member.isVoter && whyDataIsGone(facts, member)) || []);
  const left = quorum.voters - lost.length;
  if (lost.length === 0 || left >= quorum.needed) return null;
  if (otherVoterSets(facts).some((voters) => mayFormQuorum(facts, voters))) return null;
  const { name, namespace } = cluster.metadata;
  const survivors = members.filter(
    (member) => member.instance?.state === "rolledBack" || whyDataIsGone(facts, member) === null,
  );
  // Tell the user to keep corrupt members' volumes, which may hold the latest writes' only copy.
  const corrupt = members.filter(({ instance }) => instance?.state === "corrupt");
  const keep =
    corrupt.length === 0
      ? ""
      : `Keep the volumes of ${namesOf(corrupt)}, which may still be partly readable. `;
  const remedy =
    survivors.length === 0
      ? `No member has usable data: ${restoreAdvice(cluster)}. ${keep}`.trimEnd()
      : `${keep}Don't delete the volumes of ${namesOf(survivors)}. ` +
        `To recover from them, run: kubectl kv recover ${name} -n ${namespace}`;
  const count = `at most ${left} of ${quorum.voters} voters have their data`;
  return `${count}, ${quorum.needed} are needed; ${lost.join("; ")}. Waiting won't help. ${remedy}`;
}
