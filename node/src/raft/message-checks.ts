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
 * How far ahead the term of a message may be. With an election every second, a node would have to
 * be away for 12 days to see more. Terms can't go back, so a node must never get near their end: it
 * couldn't take part in another election. Many messages could raise the term step by step, but at
 * 100,000 a second that takes a day.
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
  if (message.type === "heartbeat" && message.term >= term && message.leaderCommit > lastIndex) {
    return `commit index ${message.leaderCommit}, but the log ends at ${lastIndex}`;
  }
  if (role !== "leader" || message.term !== term) return null;
  if (isFromLeader(message)) return `node ${message.from} claims to lead term ${term}, too`;
  const isAcknowledgement = message.type === "appendEntriesResponse" && message.success;
  return isAcknowledgement && message.matchIndex > lastIndex
    ? `an acknowledgement of entry ${message.matchIndex}, but the log ends at ${lastIndex}`
    : null;
}

/**
 * Repeats the driver's `whyImpossible` check, because earlier inputs of this step may have made
 * this node the leader of the message's term.
 */
export function isImpossible(
  node: NodeState,
  { message, isUntrusted = false }: Extract<Input, { readonly type: "message" }>,
): boolean {
  const { role, currentTerm: term, log } = node;
  return isUntrusted && whyImpossible({ role, term, lastIndex: log.lastIndex }, message) !== null;
}

/** @returns whether the message is to be handled in the term that the node then has. */
export function admit(node: NodeState, message: Message): boolean {
  // A wiped node that came back has another id: what is meant for its former self is not for it.
  if (message.to !== node.id || message.from === node.id) return false;
  if (!isHeard(node, message.from) || !isPossible(node, message)) return false;
  if (message.term === node.currentTerm) return true;
  return message.term > node.currentTerm ? admitLater(node, message) : admitEarlier(node, message);
}

/**
 * A node that isn't a member may have been admitted after the end of this log, and even lead. While
 * this node knows a live leader, it learns of such a member from that leader. So only without one
 * does it listen to a stranger. A leader knows all members, and those it is still removing.
 */
function isHeard(node: NodeState, from: NodeId): boolean {
  if (node.configurations.member(from) !== undefined || node.leader === from) return true;
  return node.leadership?.peers.has(from) ?? !isLeaderAlive(node);
}

/** A log that ends in a later term than the member is in can't be opened again. */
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
      // A granted pre-vote carries the proposed term, which no member has entered yet.
      if (message.voteGranted) return true;
      break;
    case "requestVote":
      // Silence, not a rejection: our earlier term would mean nothing to the candidate.
      if (!message.leadershipTransfer && isLeaderAlive(node)) return false;
      break;
    default:
  }
  becomeFollower(node, message.term, isFromLeader(message) ? message.from : null);
  return true;
}

function isFromLeader(message: Message): boolean {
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
