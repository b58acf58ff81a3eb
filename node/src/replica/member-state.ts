/**
 * Tracks whether this member may serve requests, and whether it's ready. It rejects requests once
 * it's shutting down, was removed or rolled back, or its data differs from the other replicas'.
 */
import type { NodeId, RaftStatus } from "../raft/index.ts";
import { ReplicaError } from "./api.ts";
import type { Health } from "./checks/health.ts";
import type { Divergence } from "./ports.ts";

export interface ReadinessFacts {
  readonly nowMs: number;
  readonly raft: RaftStatus;
  readonly appliedIndex: number;
  /** Describes the peers that have another history, if there are any. */
  readonly forked?: string;
}

export class MemberState {
  readonly #self: NodeId;
  readonly #health: Health;
  #removed = false;
  #divergence: Divergence | null = null;
  #rollback: string | null = null;
  /** The monotonic time, in ms, until which the node is drained and reports not ready. */
  #drainsUntilMs = Number.NEGATIVE_INFINITY;
  #stopped = false;

  constructor(self: NodeId, health: Health) {
    this.#self = self;
    this.#health = health;
  }

  get removed(): boolean {
    return this.#removed;
  }
  get corrupt(): boolean {
    return this.#divergence !== null;
  }
  /** Why this member was found rolled back, and what to do about it. Null if it wasn't. */
  get rollback(): string | null {
    return this.#rollback;
  }

  /** Fails readiness until `untilMs`. A shorter drain never cuts a longer one short. */
  drain(untilMs: number): void {
    this.#drainsUntilMs = Math.max(this.#drainsUntilMs, untilMs);
  }
  stop(): void {
    this.#stopped = true;
  }
  /** Records that a corruption check found this replica diverged. It never serves again. */
  diverge(divergence: Divergence): void {
    this.#divergence ??= divergence;
  }
  /**
   * Records that this member's history lacks committed writes.
   * @returns the message for users
   */
  rollBack(reason: string): string {
    this.#rollback ??=
      `this member was rolled back, and has lost committed writes: ${reason}. Put its latest ` +
      "disk back. Otherwise replace it if the other members serve, or else recover the cluster";
    return this.#rollback;
  }

  /**
   * Returns true if a committed membership has just removed this node. Memberships from before the
   * log entry that added this node (whose index is the node's ID) are ignored.
   */
  noteConfiguration({ configuration, configurationIndex, commitIndex }: RaftStatus): boolean {
    if (this.#removed || configurationIndex < this.#self || commitIndex < configurationIndex) {
      return false;
    }
    this.#removed = !configuration.members.some((member) => member.id === this.#self);
    return this.#removed;
  }

  /** Returns the error with which this member rejects all requests, or null if it serves them. */
  rejection(): ReplicaError | null {
    if (this.#stopped) return new ReplicaError("SHUTTING_DOWN", "the node is shutting down");
    if (this.#rollback !== null) return new ReplicaError("ROLLED_BACK", this.#rollback);
    if (this.#divergence !== null) {
      const { index } = this.#divergence;
      const detail = `the state of this replica differs from the majority's at entry ${index}`;
      return new ReplicaError("CORRUPT", detail);
    }
    if (this.#removed) {
      return new ReplicaError("REMOVED", `node ${this.#self} was removed from the cluster`);
    }
    return null;
  }

  /** Returns why the node isn't ready, or an empty string if it's ready. */
  notReadyReason(facts: ReadinessFacts): string {
    if (facts.nowMs < this.#drainsUntilMs) return "this node is draining";
    const unhealthy = this.#health.notReadyReason(facts);
    const cause = unhealthy && facts.forked ? `; ${facts.forked}` : "";
    return this.rejection()?.message ?? unhealthy + cause;
  }
}
