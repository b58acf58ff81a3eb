/**
 * Computes the configuration that a membership change produces, like `confchange.Changer` in
 * etcd-io/raft. It checks the rules that don't depend on the log: one server at a time (thesis
 * §4.1), unique names, and at least one voter.
 */
import type { Configuration, LogIndex, Member, MembershipChange, NodeId } from "../types.ts";
import { toNodeId } from "../types.ts";

export const MEMBER_NAME_LENGTH_MAX = 63;
const MEMBER_ADDRESS_LENGTH_MAX = 512;
export const MEMBERS_MAX = 64;

export type ConfigurationPlan =
  | { readonly type: "planned"; readonly configuration: Configuration }
  | { readonly type: "invalid"; readonly detail: string };

function invalid(detail: string): ConfigurationPlan {
  return { type: "invalid", detail };
}

/**
 * Plans a membership change.
 * @param index its log index, which is also a new member's ID
 */
export function planConfiguration(
  current: Configuration,
  change: MembershipChange,
  index: LogIndex,
): ConfigurationPlan {
  if (change.type === "addLearner") return planAddition(current, change, index);
  const member = current.members.find(({ id }) => id === change.nodeId);
  if (member === undefined) return invalid(`node ${change.nodeId} is not a member`);
  switch (change.type) {
    case "promote":
      if (member.role === "voter") return invalid(`node ${member.id} is already a voter`);
      return replaced(current, { ...withoutDemotion(member), role: "voter" });
    case "demote":
      if (member.role === "learner") return invalid(`node ${member.id} is already a learner`);
      if (isLastVoter(current, member.id)) return invalid(`node ${member.id} is the last voter`);
      return replaced(current, { ...member, role: "learner", demoted: true });
    case "remove":
      if (isLastVoter(current, member.id)) return invalid(`node ${member.id} is the last voter`);
      return planned(current.members.filter(({ id }) => id !== member.id));
    case "updateAddresses":
      return planAddresses(current, member, change);
  }
}

type Addition = MembershipChange & { readonly type: "addLearner" };
type Readdressing = MembershipChange & { readonly type: "updateAddresses" };

function planAddition(
  current: Configuration,
  change: Addition,
  index: LogIndex,
): ConfigurationPlan {
  const { name, incarnation, peerAddress, clientAddress } = change;
  if (name.length < 1 || name.length > MEMBER_NAME_LENGTH_MAX) {
    return invalid(
      `the name ${JSON.stringify(name)} must have 1 to ${MEMBER_NAME_LENGTH_MAX} characters`,
    );
  }
  const namesake = current.members.find((member) => member.name === name);
  if (namesake !== undefined) return invalid(`node ${namesake.id} has the name ${name}`);
  if (current.members.length >= MEMBERS_MAX)
    return invalid(`the limit of ${MEMBERS_MAX} members is reached`);
  const error = addressError(change);
  if (error !== null) return invalid(error);
  const id = toNodeId(index);
  const learner: Member = { id, incarnation, name, peerAddress, clientAddress, role: "learner" };
  return planned([...current.members, learner]);
}

function planAddresses(
  current: Configuration,
  member: Member,
  change: Readdressing,
): ConfigurationPlan {
  const error = addressError(change);
  if (error !== null) return invalid(error);
  const { peerAddress, clientAddress } = change;
  return replaced(current, { ...member, peerAddress, clientAddress });
}

function addressError(change: Addition | Readdressing): string | null {
  for (const address of [change.peerAddress, change.clientAddress]) {
    if (address.length >= 1 && address.length <= MEMBER_ADDRESS_LENGTH_MAX) continue;
    const quoted = JSON.stringify(address);
    return `the address ${quoted} must have 1 to ${MEMBER_ADDRESS_LENGTH_MAX} characters`;
  }
  return null;
}

function planned(members: readonly Member[]): ConfigurationPlan {
  return {
    type: "planned",
    configuration: { members },
  };
}

function replaced(current: Configuration, member: Member): ConfigurationPlan {
  return planned(current.members.map((one) => (one.id === member.id ? member : one)));
}

function withoutDemotion({ demoted: _, ...member }: Member): Member {
  return member;
}

function isLastVoter(current: Configuration, id: NodeId): boolean {
  return current.members.every((member) => member.role === "learner" || member.id === id);
}

/** The voters of a configuration, ascending. */
export function votersOf(configuration: Configuration): readonly NodeId[] {
  return configuration.members.filter(({ role }) => role === "voter").map(({ id }) => id);
}
