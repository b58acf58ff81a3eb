/**
 * The commands that this node has accepted and that wait for their result. A proposal is parked
 * (queued) until a leader is known, then sent to the leader of one term. It's resent only if that
 * leader rejects it, or if this node applies an entry of a later term without it. Terms never
 * decrease along the log, so the proposal can then never be applied.
 */

import type { CommandResult } from "../../kv/index.ts";
import type { Term } from "../../raft/index.ts";
import { ReplicaError, type ReplicaErrorCode, unknownOutcome } from "../api.ts";
import type { ApplyTimes } from "../applier.ts";
import type { Deadline } from "../deadline.ts";
import type { ProposalResult } from "../ports.ts";
import { Stage } from "../stages.ts";
import { LateOutcomes } from "./late-outcomes.ts";
import { NumberedQueue } from "./numbered-queue.ts";

export interface PendingProposal {
  readonly sequence: number;
  /** The encoded command. */
  readonly data: Uint8Array;
  readonly deadline: Deadline;
  readonly resolve: (result: CommandResult) => void;
  readonly reject: (error: ReplicaError) => void;
  /** The term of the leader that the proposal was sent to, or null while it's still queued. */
  routedTerm: Term | null;
  /** Whether the connection on which it was sent has broken since. */
  mayBeLost: boolean;
}

/**
 * Sequence numbers start above 32 bits, so that a field that is too narrow fails with the first
 * write. Counting up to there would take three days at 15,000 writes a second.
 */
export const FIRST_SEQUENCE: number = 2 ** 32;

export interface ProposalLimits {
  readonly proposalsMax: number;
  readonly proposalBytesMax: number;
}

export class ProposalTable {
  readonly #limits: ProposalLimits;
  readonly #pending: NumberedQueue<PendingProposal>;
  readonly #late: LateOutcomes<Term>;
  #parked: PendingProposal[] = [];
  #bytes = 0;
  #settled = 0;
  #failed = 0;

  constructor(limits: ProposalLimits, firstSequence: number = FIRST_SEQUENCE) {
    this.#limits = limits;
    this.#pending = new NumberedQueue(firstSequence);
    this.#late = new LateOutcomes(limits.proposalsMax);
  }

  get pending(): number {
    return this.#pending.size;
  }
  /** Number of proposals that got a result since the process started. */
  get settled(): number {
    return this.#settled;
  }
  /** Number of proposals that ended without a result since the process started. */
  get failed(): number {
    return this.#failed;
  }
  get hasParked(): boolean {
    return this.#parked.length > 0;
  }

  /**
   * Queues a command.
   * @param encode encodes the command with the given sequence number
   * @param isExempt ignores the limits. The caller must bound such commands itself.
   * @throws ReplicaError OVERLOADED at the limit of count or bytes.
   */
  add(
    deadline: Deadline,
    encode: (sequence: number) => Uint8Array,
    isExempt = false,
  ): Promise<CommandResult> {
    const { proposalsMax, proposalBytesMax } = this.#limits;
    if (!isExempt && (this.#pending.size >= proposalsMax || this.#bytes >= proposalBytesMax)) {
      this.#failed += 1;
      const detail = `${this.#pending.size} proposals of ${this.#bytes} bytes wait on this node`;
      return Promise.reject(
        new ReplicaError("OVERLOADED", `${detail} (limits ${proposalsMax}, ${proposalBytesMax})`),
      );
    }
    const sequence = this.#pending.next;
    const data = encode(sequence);
    this.#bytes += data.length;
    deadline.enter(Stage.leader);
    return new Promise((resolve, reject) => {
      const proposal = {
        sequence,
        data,
        deadline,
        resolve,
        reject,
        routedTerm: null,
        mayBeLost: false,
      };
      this.#pending.push(proposal);
      this.#parked.push(proposal);
    });
  }

  /**
   * Returns the queued proposals, and marks them as sent to the leader of `term`. It fails expired
   * ones first, because no tick may have run since the process was paused.
   */
  takeParked(term: Term, nowMs: number): readonly PendingProposal[] {
    for (const proposal of this.#parked) {
      if (proposal.deadline.hasPassedAt(nowMs)) this.#expireOne(proposal, true);
    }
    const parked = this.#parked.filter((proposal) => this.#pending.get(proposal.sequence));
    this.#parked = [];
    for (const proposal of parked) {
      proposal.routedTerm = term;
      proposal.deadline.timer?.enter(Stage.log, nowMs);
    }
    return parked;
  }

  /** Requeues a proposal that a leader didn't append, so that it's sent again. */
  park(sequence: number): void {
    const proposal = this.#pending.get(sequence);
    if (proposal === undefined || proposal.routedTerm === null) return;
    proposal.routedTerm = null;
    proposal.mayBeLost = false;
    proposal.deadline.enter(Stage.leader);
    this.#parked.push(proposal);
  }

  /** Notes that the leader of `term` has rejected a proposal whose caller already timed out. */
  dismiss(sequence: number, term: Term): void {
    this.#late.dismiss(sequence, term);
  }

  /** Reports whether a proposal is waiting for the leader of `term`. */
  isRoutedIn(sequence: number, term: Term): boolean {
    return this.#pending.get(sequence)?.routedTerm === term;
  }

  /**
   * Requeues the proposals that were sent in terms before `term`. An entry of `term` has been
   * applied, so they can never be applied any more.
   */
  revive(term: Term): void {
    for (const { sequence, routedTerm } of this.#pending.values()) {
      if (routedTerm !== null && routedTerm < term) this.park(sequence);
    }
    this.#late.dismissAll((routedTerm) => routedTerm < term);
  }

  /** Marks the outcome of all sent proposals as unknown, as a new snapshot may contain them. */
  doubt(): void {
    const detail = "this node caught up by a snapshot, so the outcome of the write is unknown";
    for (const { sequence, routedTerm } of this.#pending.values()) {
      if (routedTerm !== null) this.fail(sequence, "OUTCOME_UNKNOWN", detail);
    }
    this.#late.doubt();
  }

  /** Notes that the connection has broken on which the proposals were sent. */
  suspect(): void {
    for (const one of this.#pending.values()) one.mayBeLost = one.routedTerm !== null;
  }

  /** Fails the proposals that may have been lost. Sending them again could apply them twice. */
  failSuspected(): void {
    const detail = "the connection to the leader broke while the write was on its way";
    for (const { sequence, mayBeLost } of this.#pending.values())
      if (mayBeLost) this.fail(sequence, "OUTCOME_UNKNOWN", detail);
  }

  /** Resolves proposals with their results. Those that timed out are reported as late outcomes. */
  settle(settled: readonly ProposalResult[], times?: ApplyTimes): void {
    for (const { sequence, result } of settled) {
      const proposal = this.#remove(sequence);
      if (proposal === undefined) {
        this.#late.settle(sequence, result);
        continue;
      }
      this.#settled += 1;
      if (times !== undefined) {
        proposal.deadline.timer?.enter(Stage.apply, times.committedAtMs);
        proposal.deadline.timer?.enter(Stage.execution, times.appliedAtMs);
      }
      proposal.resolve(result);
    }
  }

  /** Fails one proposal with an error. */
  fail(sequence: number, code: ReplicaErrorCode, detail: string): void {
    const proposal = this.#remove(sequence);
    if (proposal === undefined) return;
    this.#failed += 1;
    proposal.reject(
      code === "OUTCOME_UNKNOWN"
        ? unknownOutcome(detail, this.#late.add(sequence, proposal.routedTerm))
        : new ReplicaError(code, detail),
    );
  }

  /**
   * Fails proposals past their deadline.
   * @param hasLeader whether a leader is reachable
   */
  expire(nowMs: number, hasLeader = false): void {
    for (const proposal of this.#pending.values()) {
      const { deadline, routedTerm } = proposal;
      // A sent proposal can't be taken back, so its client's limits must go on counting it.
      const isOver = routedTerm === null ? deadline.hasPassedAt(nowMs) : deadline.endsAtMs <= nowMs;
      if (isOver) this.#expireOne(proposal, hasLeader);
    }
    // Without a leader, nothing else removes them, and no limit counts their bytes anymore.
    this.#parked = this.#parked.filter(({ sequence }) => this.#pending.get(sequence));
  }

  /** Fails unsent proposals with `code`, and sent ones with OUTCOME_UNKNOWN. */
  abandon(code: ReplicaErrorCode, detail: string): void {
    for (const proposal of this.#pending.values()) {
      const isParked = proposal.routedTerm === null;
      this.fail(proposal.sequence, isParked ? code : "OUTCOME_UNKNOWN", detail);
    }
  }

  #expireOne(proposal: PendingProposal, hasLeader: boolean): void {
    const { sequence, routedTerm } = proposal;
    if (routedTerm !== null) {
      this.fail(sequence, "OUTCOME_UNKNOWN", "the deadline passed before the command was applied");
    } else if (hasLeader) {
      this.fail(sequence, "DEADLINE_EXCEEDED", "the deadline passed before the leader took it");
    } else {
      this.fail(sequence, "NO_LEADER", "no leader was known before the deadline");
    }
  }

  #remove(sequence: number): PendingProposal | undefined {
    const proposal = this.#pending.take(sequence);
    if (proposal === undefined) return undefined;
    this.#bytes -= proposal.data.length;
    return proposal;
  }
}
