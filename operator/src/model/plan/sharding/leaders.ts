/** Spreads the shards' leaders, which do most of the work, over the Kubernetes nodes. */
import type { KVCluster } from "../../api/types.ts";
import type { StoreAction } from "../action.ts";
import { type Facts, leaderOf } from "../facts/facts.ts";
import type { MemberFact } from "../facts/members.ts";
import { conditionOf } from "../status/condition.ts";
import { areMembersSettled } from "../status/reasons.ts";

/** No zone has this name, so the nodes prefer none. */
const ANY_ZONE = "*";

/**
 * Moves a shard's Raft leadership to a Kubernetes node that hosts fewer leaders. Only the leaders
 * of lower-numbered shards count, so that shards don't keep displacing each other.
 */
export function spreadLeader(facts: Facts, parent: KVCluster | undefined): readonly StoreAction[] {
  const leader = leaderOf(facts);
  const isQuiet = areMembersSettled(conditionOf(parent?.status, "Progressing")?.reason);
  if (leader === null || !isQuiet) return [];
  const lower = parent?.status?.sharding?.shards.slice(0, facts.spec.shardOf?.number) ?? [];
  const leadersAt = ({ instance }: MemberFact): number =>
    lower.filter(({ leaderNode }) => leaderNode === instance?.pod?.nodeName).length;
  // The nodes choose their leader's zone themselves, and would undo a move to another one.
  const isFree = facts.spec.settings?.replica?.preferredZones?.join() === ANY_ZONE;
  const isNear = ({ instance }: MemberFact): boolean =>
    isFree || instance?.pod?.zone === leader.instance?.pod?.zone;
  const [best] = facts.members
    .filter(canLead)
    .filter(isNear)
    .sort((a, b) => leadersAt(a) - leadersAt(b));
  if (best === undefined || leadersAt(best) >= leadersAt(leader)) return [];
  const why = `${leader.name} shares its Kubernetes node with the leader of another shard`;
  return [{ type: "transferLeadership", to: best.name, why }];
}

function canLead({ isVoter, isCaughtUp, instance }: MemberFact): boolean {
  const node = instance?.node?.type === "responded" ? instance.node : null;
  const isFit = node?.isReady === true && node.alarms === undefined && node.missesShards !== true;
  return isVoter && isCaughtUp && isFit;
}
