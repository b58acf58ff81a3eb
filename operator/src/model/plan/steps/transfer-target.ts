/** Who may be handed leadership. */
import { type Facts, isOutdated, isWanted } from "../facts/facts.ts";
import type { MemberFact } from "../facts/member-facts.ts";

/** A caught-up voter that stays; null: there is none. Up-to-date pods first, then low ordinals. */
export function transferTarget(facts: Facts): MemberFact | null {
  const able = ableVoters(facts).filter(
    ({ ordinal }) => ordinal !== null && isWanted(facts, ordinal),
  );
  return able.find((member) => !isOld(facts, member)) ?? able[0] ?? null;
}

/** The same, or one that a scale-down will remove: the leader itself is to come back. */
export function substituteLeader(facts: Facts): MemberFact | null {
  return transferTarget(facts) ?? ableVoters(facts)[0] ?? null;
}

function ableVoters({ members }: Facts): readonly MemberFact[] {
  return members.filter(({ isVoter, isLeader, isCaughtUp }) => isVoter && !isLeader && isCaughtUp);
}

function isOld(facts: Facts, { place }: MemberFact): boolean {
  return place !== null && isOutdated(facts, place);
}
