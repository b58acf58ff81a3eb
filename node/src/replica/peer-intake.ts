/**
 * Dispatches messages from peers to the parts of the driver that handle them. It ignores most
 * messages from non-members: any node with the peer secret can connect, even a removed one.
 */
import { DecodeError } from "../codec/index.ts";
import {
  type Input,
  type LogIndex,
  type Message,
  type NodeId,
  type RaftStatus,
  whyImpossible,
} from "../raft/index.ts";
import type { HashCheck } from "./checks/hash-check.ts";
import type { LineageCheck } from "./checks/lineage-check.ts";
import type { SettingsAgreement } from "./cluster-settings/agreement.ts";
import type { LeaseRequests } from "./leases/requests.ts";
import type { PeerMessage } from "./ports.ts";
import type { AdminRequests } from "./requests/admin-requests.ts";
import type { Forwarding } from "./requests/forwarding.ts";

export interface PeerIntakeOptions {
  readonly forwarding: Forwarding;
  readonly admin: AdminRequests;
  readonly leases: LeaseRequests;
  readonly hashCheck: HashCheck;
  readonly lineage: LineageCheck;
  readonly agreement: SettingsAgreement;
  appliedIndex(): LogIndex;
  status(): RaftStatus;
  /** Queues a message for the Raft core. It's dropped if the inbox is full. */
  offer(message: Message): void;
  input(input: Input): void;
  /** Schedules a Raft step, because requests that wait for a leader may now be forwardable. */
  schedule(): void;
}

/**
 * Reports whether a peer may send messages other than Raft's, which the core checks itself. A
 * joining node knows no members yet, and a lagging one may not know that its leader is one.
 */
function isMember({ configuration: { members }, leader }: RaftStatus, nodeId: NodeId): boolean {
  return members.length === 0 || leader === nodeId || members.some(({ id }) => id === nodeId);
}

export class PeerIntake {
  readonly #options: PeerIntakeOptions;

  constructor(options: PeerIntakeOptions) {
    this.#options = options;
  }

  /** Handles a broken connection to a peer. */
  unreachable(nodeId: NodeId): void {
    this.#options.agreement.forget(nodeId);
    this.#options.lineage.forget(nodeId);
    this.#options.forwarding.unreachable(nodeId);
    this.#options.input({ type: "unreachable", nodeId });
  }

  /**
   * Handles a peer's message.
   * @throws DecodeError if it's invalid, which closes the connection
   */
  receive(from: NodeId, message: PeerMessage): void {
    const { forwarding, admin, agreement, lineage } = this.#options;
    if (message.type === "lineage") {
      lineage.receive(from, message);
      return;
    }
    if (lineage.ignores(from)) return;
    const status = this.#options.status();
    if (message.type === "raft") {
      if (!lineage.admits(message.message)) return;
      const problem = whyImpossible(status, message.message);
      if (problem !== null) throw new DecodeError(problem);
      this.#options.offer(message.message);
      return;
    }
    if (!isMember(status, from)) {
      // Reject a removed node's forwarded writes, so its clients learn that nothing was written.
      if (message.type === "forward") forwarding.reject(from, message, "notLeader");
      return;
    }
    switch (message.type) {
      case "forward":
        for (const input of forwarding.receive(from, message)) {
          this.#options.input(input);
        }
        return;
      case "forwardRejected":
        forwarding.rejectedByLeader(from, message);
        return;
      case "leaderClock":
        forwarding.heardClock(message);
        this.#options.schedule();
        return;
      case "hashRequest":
      case "hashReport":
        this.#options.hashCheck.receive(from, message);
        return;
      case "announcement":
        agreement.receive(from, message.announcement);
        return;
      case "leaseRequest":
        this.#options.leases.receive(from, message);
        return;
      case "leaseResponse":
        this.#options.leases.responded(message);
        return;
      case "adminRequest":
        this.#options.input(admin.receive(from, message.requestId, message.request));
        return;
      case "adminResponse":
        admin.responded(message.requestId, message.outcome, this.#options.appliedIndex());
        this.#options.schedule();
        return;
    }
  }
}
