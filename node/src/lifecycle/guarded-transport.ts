/**
 * Keeps the disk from being filled through other nodes. A leader rejects the puts that they forward
 * as it rejects those of its own clients. A follower whose disk is smaller than the leader's takes
 * no entries once half of the reserve is used: it stays alive and falls behind. When there is room
 * again, or a snapshot fits beside its state, it catches up.
 */

import { decodeCommand } from "../kv/index.ts";
import type { Member, NodeId } from "../raft/index.ts";
import type { PeerMessage, Transport, TransportHandlers } from "../replica/index.ts";
import type { DiskGuard } from "./disk-guard.ts";

type Guard = Pick<DiskGuard, "rejection" | "takesEntries" | "isLow">;
type Forward = Extract<PeerMessage, { readonly type: "forward" }>;

export class GuardedTransport implements Transport {
  readonly #transport: Transport;
  readonly #guard: Guard;

  constructor(transport: Transport, guard: Guard) {
    this.#transport = transport;
    this.#guard = guard;
  }

  start(handlers: TransportHandlers): void {
    this.#transport.start({
      ...handlers,
      onMessage: (from, message) => {
        if (message.type === "forward") handlers.onMessage(from, this.#admitted(from, message));
        else if (!this.#isRejected(message)) handlers.onMessage(from, message);
      },
    });
  }

  setPeers(members: readonly Member[]): void {
    this.#transport.setPeers(members);
  }

  send(to: NodeId, message: PeerMessage): void {
    this.#transport.send(to, message);
  }

  reaches(peer: NodeId): boolean {
    return this.#transport.reaches(peer);
  }

  sendSnapshot(...parameters: Parameters<Transport["sendSnapshot"]>): void {
    this.#transport.sendSnapshot(...parameters);
  }

  /** A leader repeats entries that got no response. */
  #isRejected(message: PeerMessage): boolean {
    if (message.type !== "raft" || message.message.type !== "appendEntries") return false;
    return message.message.entries.length > 0 && !this.#guard.takesEntries();
  }

  /** The message without the proposals that need more room; their node is told. */
  #admitted(from: NodeId, message: Forward): Forward {
    const { origin, term } = message;
    const rejected = message.proposals.filter(({ data }) => this.#needsRoom(data));
    if (rejected.length === 0) return message;
    const sequences = rejected.map(({ sequence }) => sequence);
    const reason = "overloaded";
    this.send(from, { type: "forwardRejected", origin, term, sequences, reason });
    return { ...message, proposals: message.proposals.filter((one) => !rejected.includes(one)) };
  }

  #needsRoom(data: Uint8Array): boolean {
    return this.#guard.isLow && this.#guard.rejection(decodeCommand(data).command) !== null;
  }
}
