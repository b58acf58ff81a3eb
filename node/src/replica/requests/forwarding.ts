/**
 * Routes proposals to the leader. On the leader they go into the core. A follower sends one message
 * per step, or several if the proposals are large. A proposal is sent again only if it certainly
 * wasn't appended: the leader rejected it, or an entry of a later term was applied without it.
 */
import { DecodeError } from "../../codec/index.ts";
import { type Command, decodeCommand, stampTimestamp } from "../../kv/index.ts";
import {
  type Input,
  type NodeId,
  type RaftStatus,
  type Rejection,
  type Term,
  toTerm,
} from "../../raft/index.ts";
import type { ReplicaErrorCode } from "../api.ts";
import type {
  Applied,
  ForwardedProposal,
  ForwardRejection,
  PeerMessage,
  Runtime,
  StateSummary,
} from "../ports.ts";
import { NumberedQueue } from "./numbered-queue.ts";
import type { Accepted, PendingRequests } from "./pending-requests.ts";
import { requestCount, requestKind, toRequestId } from "./pending-requests.ts";
import type { PendingProposal, ProposalTable } from "./proposals.ts";

/**
 * Expresses this node's deadlines in the leader's clock. A forwarded write may wait for any time in
 * buffers of stopped processes, so only the leader can tell whether its deadline has passed. No two
 * clocks need to agree: the leader sends its monotonic time, and what it sent was true when it
 * arrived or earlier. A deadline derived from it is never too late, and early by the delay of that
 * message.
 */
export class LeaderClock {
  #term: Term | null = null;
  /** The leader's clock minus this node's, at least. */
  #aheadMs = 0;

  /** @param leaderMs what the leader of `term` sent, which arrived at `nowMs` */
  heard(term: Term, leaderMs: number, nowMs: number): void {
    if (this.#term !== null && term < this.#term) return;
    this.#term = term;
    this.#aheadMs = leaderMs - nowMs;
  }

  /** Whether the leader of `term` has sent its time. */
  knows(term: Term): boolean {
    return this.#term === term;
  }

  /** A time of this node in the clock of the leader that was heard last, in whole milliseconds. */
  toLeaderMs(ms: number): number {
    // A node with the peer secret can send any time. Messages can encode only safe integers.
    const leaderMs = Math.min(Number.MAX_SAFE_INTEGER, ms + this.#aheadMs);
    return Math.max(0, Math.floor(leaderMs));
  }
}

type Forward = Extract<PeerMessage, { type: "forward" }>;

/** A proposal in the core. */
interface Routed {
  /** The node that forwarded it; null: it is this node's own. */
  readonly from: NodeId | null;
  readonly origin: number;
  readonly term: Term;
  readonly sequence: number;
}

export interface ForwardingPorts {
  readonly origin: number;
  /** Maximum number of forwarded proposals that wait for the core. More are rejected. */
  readonly forwardedMax: number;
  /** Commands in one message to the leader; it holds one at least. */
  readonly forwardBytesMax: number;
  send(to: NodeId, message: PeerMessage): void;
  /** False when what is sent to the peer now is likely to be dropped. */
  reaches(peer: NodeId): boolean;
  readonly clock: Pick<Runtime, "wallMs" | "monotonicMs">;
}

/** A leader sends its time to the other members every so many ticks. */
const CLOCK_TICKS = 4;

/**
 * Reasons after which the same proposal may be routed again: it was not appended. One that expired
 * in the leader's clock may have been a little early; its own node ends it when its time has come.
 */
function mayRouteAgain(reason: ForwardRejection): boolean {
  return reason === "notLeader" || reason === "leaderNotReady" || reason === "expired";
}

interface RejectedGroup {
  readonly to: NodeId;
  readonly message: PeerMessage;
  readonly sequences: number[];
}

function groupOf(
  to: NodeId,
  about: { readonly origin: number; readonly term: Term; readonly reason: ForwardRejection },
): RejectedGroup {
  const sequences: number[] = [];
  return { to, message: { type: "forwardRejected", ...about, sequences }, sequences };
}

/**
 * What is appended is applied by every replica, and one that cannot read it must end: a damaged or
 * a newer command must never get so far.
 */
function checkForwarded(
  from: NodeId,
  origin: number,
  { sequence, data }: ForwardedProposal,
): Command["type"] {
  const { header, command } = decodeCommand(data);
  if (header.origin === origin && header.sequence === sequence) return command.type;
  throw new DecodeError(
    `node ${from} forwarded ${header.origin}/${header.sequence} as ${origin}/${sequence}`,
  );
}

/**
 * What only a leader proposes, from what it knows itself: with a wrong hash, another node could
 * have all replicas declared corrupt. A leader that was just deposed forwards one, and plans again
 * if it leads again.
 */
function isInternal(type: Command["type"]): boolean {
  return (
    type === "verifyHash" ||
    type === "changeSettings" ||
    type === "expireLease" ||
    type === "checkpointLeases"
  );
}

export class Forwarding implements PendingRequests {
  readonly #table: ProposalTable;
  readonly #ports: ForwardingPorts;
  /** Proposals that the core hasn't accepted or rejected yet, by the count in their request ID. */
  readonly #routed = new NumberedQueue<Routed>();
  /** A leader has just rejected some: it would reject them again. */
  #waitForLeaderChange = false;
  readonly #leaderClock = new LeaderClock();
  /** The last term in which this node, as its leader, has sent its time. */
  #announcedTerm: Term | null = null;
  /** Of the last applied entry. */
  #appliedTerm: Term = toTerm(0);
  #ticks = 0;

  constructor(table: ProposalTable, ports: ForwardingPorts) {
    this.#table = table;
    this.#ports = ports;
  }

  /**
   * Routes what is parked. The inputs are for the core, when this node leads. Nothing is routed to
   * a leader that cannot be reached: it would be lost, and its client would wait in doubt for what
   * the next leader can do as soon as it is elected.
   */
  route(status: RaftStatus, nowMs: number): readonly Input[] {
    const { id: self, leader, term } = status;
    if (leader === self && term !== this.#announcedTerm) this.#announceClock(status);
    if (leader === null || this.#waitForLeaderChange || !this.#table.hasParked) return [];
    if (leader !== self && !this.#canForward(leader, term)) return [];
    const proposals = this.#table.takeParked(term, nowMs);
    if (leader === self) return this.#toCore(proposals, term);
    this.#toLeader(leader, proposals, term);
    return [];
  }

  /** Proposals that a leader rejected wait for the next tick, to avoid a busy loop. */
  tick(status: RaftStatus, nowMs: number): void {
    const { id, leader } = status;
    this.#table.expire(nowMs, leader === id || (leader !== null && this.#ports.reaches(leader)));
    this.#waitForLeaderChange = false;
    this.#ticks += 1;
    if (status.role === "leader" && this.#ticks % CLOCK_TICKS === 0) this.#announceClock(status);
  }

  /** The leader of a term has sent its time. */
  heardClock({ term, leaderMs }: Extract<PeerMessage, { type: "leaderClock" }>): void {
    this.#leaderClock.heard(term, leaderMs, this.#ports.clock.monotonicMs());
  }

  /**
   * Proposals that another node forwarded here.
   * @throws DecodeError for a command that this node cannot read: none of the message is taken
   */
  receive(from: NodeId, message: Forward): readonly Input[] {
    const { origin, term, proposals } = message;
    if (this.#routed.size + proposals.length > this.#ports.forwardedMax) {
      this.reject(from, message, "overloaded");
      return [];
    }
    const internal = proposals.filter((one) => isInternal(checkForwarded(from, origin, one)));
    // The one reason after which it isn't routed again.
    this.reject(from, { ...message, proposals: internal }, "overloaded");
    const clients = proposals.filter((one) => !internal.includes(one));
    const nowMs = this.#ports.clock.monotonicMs();
    const expired = clients.filter(({ expiresAtMs }) => expiresAtMs <= nowMs);
    this.reject(from, { ...message, proposals: expired }, "expired");
    const timely = clients.filter(({ expiresAtMs }) => expiresAtMs > nowMs);
    const now = this.#ports.clock.wallMs();
    return timely.map(({ data, sequence }) => {
      stampTimestamp(data, now);
      return { type: "propose", id: this.#begin({ from, origin, term, sequence }), data, term };
    });
  }

  /** Notifies the node that forwarded them that none of these was appended. */
  reject(from: NodeId, { origin, term, proposals }: Forward, reason: ForwardRejection): void {
    if (proposals.length === 0) return;
    const sequences = proposals.map(({ sequence }) => sequence);
    this.#ports.send(from, { type: "forwardRejected", origin, term, sequences, reason });
  }

  /** The core appended these. Their origin learns the results when it applies them. */
  accepted({ accepted }: Accepted): void {
    for (const { id } of accepted) this.#take(id);
  }

  /** The core rejected these: local ones are parked or failed, forwarded ones sent back. */
  rejected(rejections: readonly Rejection[]): void {
    const byPeer = new Map<string, RejectedGroup>();
    for (const { id, reason, detail } of rejections) {
      const routed = this.#take(id);
      if (routed === undefined) continue;
      const { from, origin, term, sequence } = routed;
      if (from === null) {
        this.#reject(routed, reason, detail);
        continue;
      }
      const key = `${from}/${origin}/${term}/${reason}`;
      const group = byPeer.get(key) ?? groupOf(from, { origin, term, reason });
      group.sequences.push(sequence);
      byPeer.set(key, group);
    }
    for (const { to, message } of byPeer.values()) this.#ports.send(to, message);
  }

  applied({ summary: { appliedTerm }, proposalResults }: Applied): void {
    this.#table.settle(proposalResults);
    if (appliedTerm <= this.#appliedTerm) return;
    this.#appliedTerm = appliedTerm;
    this.#table.revive(appliedTerm);
  }

  replaced({ appliedTerm }: StateSummary): void {
    this.#appliedTerm = appliedTerm;
    this.#table.doubt();
  }

  abandon(code: ReplicaErrorCode, detail: string): void {
    this.#table.abandon(code, detail);
  }

  /** The leader of another node did not append these local proposals. */
  rejectedByLeader(from: NodeId, message: Extract<PeerMessage, { type: "forwardRejected" }>): void {
    const { origin, term, reason } = message;
    if (origin !== this.#ports.origin) return;
    for (const sequence of message.sequences) {
      this.#reject({ term, sequence }, reason, `node ${from} responded with ${reason}`);
    }
  }

  /** The leader of `term` did not append it. One that was routed again since is not meant. */
  #reject(
    { term, sequence }: Pick<Routed, "term" | "sequence">,
    reason: ForwardRejection,
    detail: string,
  ): void {
    this.#table.dismiss(sequence, term);
    if (!this.#table.isRoutedIn(sequence, term)) return;
    if (!mayRouteAgain(reason)) {
      this.#table.fail(sequence, "OVERLOADED", `the leader rejected the proposal: ${detail}`);
      return;
    }
    this.#table.park(sequence);
    this.#waitForLeaderChange = true;
  }

  #begin(routed: Routed): number {
    return toRequestId("proposal", this.#routed.push(routed));
  }

  /** Undefined for a request of another kind. */
  #take(id: number): Routed | undefined {
    return requestKind(id) === "proposal" ? this.#routed.take(requestCount(id)) : undefined;
  }

  /** Without its time, no deadline could go with what is sent to a leader. */
  #canForward(leader: NodeId, term: Term): boolean {
    return this.#leaderClock.knows(term) && this.#ports.reaches(leader);
  }

  #announceClock({ id, term, configuration }: RaftStatus): void {
    this.#announcedTerm = term;
    const leaderMs = Math.floor(this.#ports.clock.monotonicMs());
    for (const member of configuration.members) {
      if (member.id !== id) this.#ports.send(member.id, { type: "leaderClock", term, leaderMs });
    }
  }

  #toCore(proposals: readonly PendingProposal[], term: Term): readonly Input[] {
    const now = this.#ports.clock.wallMs();
    return proposals.map(({ sequence, data }) => {
      stampTimestamp(data, now);
      const { origin } = this.#ports;
      const id = this.#begin({ from: null, origin, term, sequence });
      return { type: "propose", id, data, term };
    });
  }

  /** Proposals that don't fit into the connection's queue are parked again, not dropped. */
  #toLeader(leader: NodeId, proposals: readonly PendingProposal[], term: Term): void {
    if (proposals.length === 0) return;
    const { origin, forwardBytesMax } = this.#ports;
    let forwarded: ForwardedProposal[] = [];
    let bytes = 0;
    const send = (): void => {
      if (this.#ports.reaches(leader)) {
        this.#ports.send(leader, { type: "forward", origin, term, proposals: forwarded });
      } else {
        for (const { sequence } of forwarded) this.#table.park(sequence);
      }
    };
    for (const { sequence, data, deadlineAtMs } of proposals) {
      if (forwarded.length > 0 && bytes + data.length > forwardBytesMax) {
        send();
        forwarded = [];
        bytes = 0;
      }
      const expiresAtMs = this.#leaderClock.toLeaderMs(deadlineAtMs);
      forwarded.push({ sequence, data, expiresAtMs });
      bytes += data.length;
    }
    send();
  }
}
