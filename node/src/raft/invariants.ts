/**
 * Checks the safety properties of Figure 3 after each step of a test or simulation. The core itself
 * never calls this file.
 */

import type { RaftStatus } from "./api.ts";
import { assertInvariant } from "./assertion.ts";
import type { TermRun } from "./log/term-runs.ts";
import { type Entry, type LogIndex, type NodeId, type Term, toLogIndex } from "./types.ts";

/** The part of a member's `Raft` object that the invariant checks read. */
export interface RaftView {
  status(): RaftStatus;
  term(index: LogIndex): Term | null;
  termRuns(): readonly TermRun[];
}

/**
 * Checks that one step of a member decreased no monotonic value and didn't change its vote.
 * @throws InvariantViolation naming the rule.
 */
export function checkInvariants(before: RaftStatus, after: RaftStatus): void {
  const show = (): string => `before ${JSON.stringify(before)} after ${JSON.stringify(after)}`;
  const hold = (rule: string, condition: boolean): void =>
    assertInvariant(condition, () => `node ${after.id}: ${rule}: ${show()}`);
  hold("terms only grow", after.term >= before.term);
  hold("the commit index only grows", after.commitIndex >= before.commitIndex);
  hold("the compacted prefix only grows", after.firstIndex >= before.firstIndex);
  hold("commit within the log", after.commitIndex <= after.lastIndex);
  hold("persisted within the log", after.persistedIndex <= after.lastIndex);
  hold("only what is committed is compacted", after.firstIndex <= after.commitIndex + 1);
  hold("a leader knows that it leads", after.role !== "leader" || after.leader === after.id);
  if (after.term !== before.term) return;
  hold("one vote per term", before.votedFor === null || after.votedFor === before.votedFor);
  hold(
    "one leader per term",
    before.leader === null || after.leader === null || after.leader === before.leader,
  );
  hold(
    "a leader never cuts its own log (Leader Append-Only)",
    before.role !== "leader" || after.role !== "leader" || after.lastIndex >= before.lastIndex,
  );
}

/** A log as it was after the last step of its member. */
export interface ObservedLog {
  readonly status: Pick<RaftStatus, "id" | "firstIndex" | "lastIndex">;
  termRuns(): readonly TermRun[];
}

interface ObservedMember extends ObservedLog {
  readonly status: RaftStatus;
  readonly lastRun: TermRun | undefined;
}

/** Checks cluster-wide invariants over a whole run. Call `observe` after every member's step. */
export class ClusterInvariants {
  readonly #leaders = new Map<Term, NodeId>();
  /** By index: the term of the committed entry, and the term in which its commit was first seen. */
  readonly #committed = new Map<LogIndex, { readonly term: Term; readonly seenIn: Term }>();
  readonly #committedData = new Map<LogIndex, string>();
  readonly #members = new Map<NodeId, ObservedMember>();

  /**
   * Checks a member against Raft's safety properties, and returns its status.
   * @throws InvariantViolation naming the property of Figure 3 that does not hold.
   */
  observe(view: RaftView): RaftStatus {
    const status = view.status();
    const lastRun = view.termRuns().at(-1);
    const before = this.#members.get(status.id);
    if (before !== undefined) checkInvariants(before.status, status);
    const member = { status, lastRun, termRuns: () => view.termRuns() };
    this.#members.set(status.id, member);
    this.#checkCommitted(view, status, before?.status.commitIndex ?? 0);
    if (status.role === "leader" && isElectionDurable(view, status))
      this.#checkLeader(view, status);
    // Skip the Log Matching check if the log's last index and term show that it hasn't changed.
    if (before?.lastRun === lastRun && before?.status.lastIndex === status.lastIndex) return status;
    for (const other of this.#members.values()) {
      if (other !== member) checkLogMatching(member, other);
    }
    return status;
  }

  /** Forgets a crashed member's last state, so that losing unsynced data isn't a violation. */
  forget(id: NodeId): void {
    this.#members.delete(id);
  }

  /** State Machine Safety: all members apply the same entry at an index. */
  applied(id: NodeId, entry: Entry): void {
    const shown = `${entry.term} ${entry.type} ${entry.data.join(",")}`;
    const known = this.#committedData.get(entry.index) ?? shown;
    this.#committedData.set(entry.index, known);
    assertInvariant(
      known === shown,
      () => `State Machine Safety: node ${id} applied ${shown} at ${entry.index}, others ${known}`,
    );
  }

  #checkCommitted(view: RaftView, status: RaftStatus, from: number): void {
    const first = Math.max(from + 1, status.firstIndex);
    for (let index = first; index <= status.commitIndex; index += 1) {
      const at = toLogIndex(index);
      const term = view.term(at);
      if (term === null) continue;
      const known = this.#committed.get(at)?.term ?? term;
      if (!this.#committed.has(at)) this.#committed.set(at, { term, seenIn: status.term });
      assertInvariant(
        known === term,
        () =>
          `State Machine Safety: node ${status.id} commits term ${term} at ${at}, others ${known}`,
      );
    }
  }

  #checkLeader(view: RaftView, status: RaftStatus): void {
    const known = this.#leaders.get(status.term);
    assertInvariant(
      known === undefined || known === status.id,
      () => `Election Safety: nodes ${known} and ${status.id} both lead term ${status.term}`,
    );
    if (known !== undefined) return;
    this.#leaders.set(status.term, status.id);
    for (const [index, { term, seenIn }] of this.#committed) {
      if (seenIn >= status.term || index < status.firstIndex) continue;
      const held = view.term(index);
      assertInvariant(
        held === term,
        () =>
          `Leader Completeness: node ${status.id} leads term ${status.term} with term ${held} at ` +
          `${index}, where term ${term} is committed`,
      );
    }
  }
}

/**
 * Reports whether a leader's election would survive a crash. Votes from others prove that its own
 * vote is durable. A sole voter leads earlier, but sends nothing until its noop, which is written
 * together with its vote, is durable.
 */
function isElectionDurable(view: RaftView, status: RaftStatus): boolean {
  const voters = status.configuration.members.filter((member) => member.role === "voter");
  const isSoleVoter = voters.length === 1 && voters[0]?.id === status.id;
  return !isSoleVoter || view.term(status.persistedIndex) === status.term;
}

/** Two logs that have an entry with the same index and term are the same up to there (§5.3). */
export function checkLogMatching(a: ObservedLog, b: ObservedLog): void {
  const lower = Math.max(a.status.firstIndex, b.status.firstIndex);
  const upper = Math.min(a.status.lastIndex, b.status.lastIndex);
  const last = lastAgreement(a.termRuns(), b.termRuns(), upper);
  if (last < lower) return;
  const [left, right] = [clip(a.termRuns(), lower, last), clip(b.termRuns(), lower, last)];
  const isSameRun = ({ index, term }: TermRun, at: number): boolean =>
    term === right[at]?.term && Math.max(index, lower) === Math.max(right[at].index, lower);
  assertInvariant(
    left.length === right.length && left.every(isSameRun),
    () =>
      `Log Matching: up to ${last} node ${a.status.id} has ${JSON.stringify(left)}, ` +
      `node ${b.status.id} has ${JSON.stringify(right)}`,
  );
}

/** The highest index at or below `upper` where both logs have the same term; 0 for none. */
function lastAgreement(a: readonly TermRun[], b: readonly TermRun[], upper: number): number {
  let at = upper;
  for (;;) {
    const left = a.findLast((run) => run.index <= at);
    const right = b.findLast((run) => run.index <= at);
    if (left === undefined || right === undefined) return 0;
    if (left.term === right.term) return at;
    // The logs differ here, so search on from just before the higher term's first entry.
    at = (left.term > right.term ? left.index : right.index) - 1;
  }
}

/** Returns the runs of equal terms that overlap the indexes [lower, upper]. */
function clip(runs: readonly TermRun[], lower: number, upper: number): readonly TermRun[] {
  const first = runs.findLastIndex(({ index }) => index <= lower);
  return runs.slice(first, runs.findLastIndex(({ index }) => index <= upper) + 1);
}
