/**
 * The checks that every incoming message passes first. The sender must be a member, or may have
 * become one after the end of this log. A higher term is adopted, and a lower one gets a response
 * so that the sender catches up (§5.1). Pre-votes never change the term (thesis §9.6).
 */

import type { Input, RaftStatus } from "./api.ts";
import { isLeaderAlive } from "./election/vote.ts";
import type { Message } from "./messages.ts";
import type { NodeState } from "./node-state.ts";
import { respondToStaleLeader } from "./replication/follower.ts";
import { becomeFollower } from "./roles.ts";
import type { NodeId, Term } from "./types.ts";

/**
 * How far a message's term may be ahead of this node's. At one election per second, a node would
 * have to be down for 12 days to fall further behind. Terms never decrease, so a node that reached
 * the highest term could never hold another election. Many messages could still raise the term step
 * by step, but at 100,000 a second that takes a day.
 */
const TERMS_AHEAD_MAX = 2 ** 20;

function isPlausibleTerm(current: Term, term: Term): boolean {
  return term - current <= TERMS_AHEAD_MAX;
}

interface Receiver extends Pick<RaftStatus, "term" | "lastIndex"> {
  readonly role: RaftStatus["role"] | NodeState["role"];
}

/**
 * Returns why no correct member could have sent this message, or null if one could. The driver then
 * closes the connection. Otherwise the message would fail an assertion, and anyone with the peer
 * secret could crash every node.
 */
export function whyImpossible(
  { role, term, lastIndex }: Receiver,
  message: Message,
): string | null {
  if (!isPlausibleTerm(term, message.term)) {
    return `term ${message.term} is too far ahead of term ${term}`;
  }
  if (role !== "leader" || message.term !== term) return null;
  if (isFromLeader(message)) return `node ${message.from} claims to lead term ${term}, too`;
  const isAcknowledgement = message.type === "appendEntriesResponse" && message.success;
  return isAcknowledgement && message.matchIndex > lastIndex
    ? `an acknowledgement of entry ${message.matchIndex}, but the log ends at ${lastIndex}`
    : null;
}

/**
 * Reports whether an untrusted message is one that no correct Raft member could have sent. The
 * check on arrival is repeated here, because this node may have become the leader since.
 */
export function isImpossible(
  node: NodeState,
  { message, isUntrusted = false }: Extract<Input, { readonly type: "message" }>,
): boolean {
  const { role, currentTerm: term, log } = node;
  return isUntrusted && whyImpossible({ role, term, lastIndex: log.lastIndex }, message) !== null;
}

/** Reports whether to handle a Raft message. Adopts the message's term first if necessary. */
export function admit(node: NodeState, message: Message): boolean {
  // A wiped node rejoins with a new ID, and must ignore messages addressed to its old ID.
  if (message.to !== node.id || message.from === node.id) return false;
  if (!isHeard(node, message.from) || !isPossible(node, message)) return false;
  if (message.term === node.currentTerm) return true;
  return message.term > node.currentTerm ? admitLater(node, message) : admitEarlier(node, message);
}

/**
 * Reports whether to accept Raft messages from a sender. One that isn't a known member may have
 * joined later than this node's log shows. A follower accepts it only while it has no live leader,
 * which would have announced it. A leader accepts only the members that it replicates to.
 */
function isHeard(node: NodeState, from: NodeId): boolean {
  if (node.configurations.member(from) !== undefined || node.leader === from) return true;
  return node.leadership?.peers.has(from) ?? !isLeaderAlive(node);
}

/** Checks a message's terms. A stored entry from a future term would make the log unopenable. */
function isPossible(node: NodeState, message: Message): boolean {
  if (!isPlausibleTerm(node.currentTerm, message.term)) return false;
  if (message.type !== "appendEntries") return true;
  return message.entries.every(({ term }) => term <= message.term);
}

function admitLater(node: NodeState, message: Message): boolean {
  switch (message.type) {
    case "requestPreVote":
      return true;
    case "requestPreVoteResponse":
      // Don't adopt the term of a granted pre-vote: it's only proposed, and no member is in it.
      if (message.voteGranted) return true;
      break;
    case "requestVote":
      // While our leader is alive, drop vote requests, except those of a leadership transfer.
      if (!message.leadershipTransfer && isLeaderAlive(node)) return false;
      break;
    default:
  }
  becomeFollower(node, message.term, isFromLeader(message) ? message.from : null);
  return true;
}

/** Reports whether a message is one that makes its receiver follow the sender. */
export function isFromLeader(message: Message): boolean {
  switch (message.type) {
    case "appendEntries":
    case "heartbeat":
    case "installSnapshot":
      return true;
    default:
      return false;
  }
}

function admitEarlier(node: NodeState, message: Message): boolean {
  if (isFromLeader(message)) respondToStaleLeader(node, message.from);
  if (message.type === "requestPreVote") {
    node.outbox.send({
      type: "requestPreVoteResponse",
      from: node.id,
      to: message.from,
      term: node.currentTerm,
      voteGranted: false,
    });
  }
  return false;
}
