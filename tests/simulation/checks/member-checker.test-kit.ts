/**
 * Checks what one member writes, sends, commits and applies against Figures 2 and 3 of the Raft
 * paper, across its restarts.
 */
import type { Entry, LogWrite, Message, NodeId, RaftStatus } from "../../../node/src/raft/index.ts";
import type { Applied, Recovered, StateSummary } from "../../../node/src/replica/index.ts";
import type { CommittedLog, LogModel } from "./committed-log.test-kit.ts";
import type { Coverage } from "./coverage.test-kit.ts";
import { LogMirror } from "./log-mirror.test-kit.ts";
import { assertProperty } from "./violation.test-kit.ts";

/** The cluster-wide facts that the checkers of all members share. */
export interface ClusterFacts<M extends LogModel = LogModel> {
  readonly log: CommittedLog<M>;
  readonly coverage: Coverage;
  readonly leaders: Map<number, NodeId>;
  /** The checker of each member by ID, including members that are permanently gone. */
  readonly watches: Map<NodeId, MemberChecker>;
}

/** Returns a member's checker, which it keeps across restarts. */
export function checkerOf(facts: ClusterFacts, id: NodeId): MemberChecker {
  const checker = facts.watches.get(id) ?? new MemberChecker(id, facts);
  facts.watches.set(id, checker);
  return checker;
}

export class MemberChecker {
  readonly id: NodeId;
  readonly #facts: ClusterFacts;
  readonly #mirror = new LogMirror();
  /** Who got this member's vote, by term. */
  readonly #votes = new Map<number, NodeId>();
  #nodeProcess = 0;
  #origin = 0;
  #status: RaftStatus | null = null;
  #appliedIndex = 0;

  constructor(id: NodeId, facts: ClusterFacts) {
    this.id = id;
    this.#facts = facts;
  }

  get status(): RaftStatus | null {
    return this.#status;
  }
  get appliedIndex(): number {
    return this.#appliedIndex;
  }

  holdsDurably(index: number, term: number): boolean {
    return this.#mirror.holdsDurably(index, term);
  }

  restarted(recovered: Recovered, origin: number): void {
    this.#nodeProcess += 1;
    this.#origin = origin;
    // Records the bootstrap entry, which was written before the checks could observe it.
    for (const entry of recovered.restore.configurationEntries)
      this.#facts.log.written(entry, null);
    this.#recordVisible(this.#mirror.restarted(recovered, this.#who()), null);
    this.#status = null;
    this.#appliedIndex = recovered.summary.appliedIndex;
    this.#facts.log.applied(recovered.summary, this.#who());
  }

  writing(write: LogWrite): void {
    const [first] = write.entries;
    const replaced = this.#mirror.write(write, this.#who());
    if (replaced === 0) return;
    this.#facts.coverage.count("log truncations");
    const configurationIndex = this.#status?.configurationIndex ?? 0;
    if (first !== undefined && configurationIndex >= first.index) {
      this.#facts.coverage.count("membership changes rolled back");
    }
  }

  wrote(): void {
    const { entries, previousTerm } = this.#mirror.wrote();
    this.#recordVisible(entries, previousTerm);
  }

  compacted(index: number): void {
    this.#mirror.compacted(index);
  }

  installed(metadata: { readonly index: number; readonly term: number }): void {
    this.#facts.coverage.count("snapshots installed");
    this.#mirror.installed(metadata.index, metadata.term);
  }

  applied({ summary, proposalResults }: Applied): void {
    this.#summarised(summary);
    for (const { sequence, result } of proposalResults) {
      this.#facts.log.checkResult(this.#origin, sequence, result);
    }
  }

  installedState(summary: StateSummary): void {
    this.#summarised(summary);
  }

  /** Checks that an outgoing message promises only what is durable. */
  sending(message: Message): void {
    const { log } = this.#facts;
    if ("leaderCommit" in message)
      log.sentCommitIndex = Math.max(log.sentCommitIndex, message.leaderCommit);
    switch (message.type) {
      case "requestVote":
        this.#voted(message.term, this.id);
        return;
      case "appendEntries":
        this.#recordVisible(message.entries, message.prevLogTerm);
        return;
      case "requestVoteResponse":
        if (message.voteGranted) this.#voted(message.term, message.to);
        else this.#facts.coverage.count("votes rejected");
        return;
      case "requestPreVoteResponse":
        if (!message.voteGranted) this.#facts.coverage.count("pre-votes rejected");
        return;
      case "appendEntriesResponse":
        if (message.success) this.#acknowledges(message.term, message.matchIndex);
        else this.#facts.coverage.count("appends rejected");
        return;
      default:
        return;
    }
  }

  /** Records entries once they're durable or sent. Before that, the node may still lose them. */
  #recordVisible(entries: readonly Entry[], previousTerm: number | null): void {
    let before = previousTerm;
    for (const entry of entries) {
      this.#facts.log.written(entry, before);
      before = entry.term;
    }
  }

  /** Checks the status of the Raft core after each step. */
  stepped(status: RaftStatus): void {
    const before = this.#status;
    this.#status = status;
    if (before !== null) this.#checkForward(before, status);
    if (before === null || status.commitIndex > before.commitIndex) {
      this.#commits(before, status);
    }
    const isSettled = (before?.commitIndex ?? 0) >= status.configurationIndex;
    if (!isSettled || status.configuration !== before?.configuration) {
      this.#facts.log.follows(status, this.#who());
    }
    const led = before?.role === "leader" && before.term === status.term;
    if (status.role === "leader" && !led) this.#elected(status);
    if (before !== null && before.term !== status.term) this.#facts.coverage.count("term changes");
  }

  #summarised(summary: StateSummary): void {
    assertProperty(summary.appliedIndex >= this.#appliedIndex, "apply in order", () => {
      return `${this.#who()} applied ${summary.appliedIndex} after ${this.#appliedIndex}`;
    });
    this.#appliedIndex = summary.appliedIndex;
    this.#facts.log.applied(summary, this.#who());
  }

  #checkForward(before: RaftStatus, status: RaftStatus): void {
    assertProperty(status.term >= before.term, "terms only grow", () => {
      return `${this.#who()} went from term ${before.term} to ${status.term}`;
    });
    assertProperty(status.commitIndex >= before.commitIndex, "commit index only grows", () => {
      return `${this.#who()} went from ${before.commitIndex} to ${status.commitIndex}`;
    });
  }

  #commits(before: RaftStatus | null, status: RaftStatus): void {
    const from = Math.max(before?.commitIndex ?? 0, this.#mirror.baseIndex);
    const { log } = this.#facts;
    const isNew = status.commitIndex > log.lastIndex;
    if (isNew && status.role === "leader") this.#commitsFirst(status);
    else if (
      isNew &&
      status.commitIndex > log.sentCommitIndex &&
      before?.role === "follower" &&
      before.term === status.term
    ) {
      this.#facts.coverage.count("commits by followers");
      // The follower may have appended a membership change since the leader's announcement.
      this.#commitsFirst({ ...status, configuration: log.configuration });
    }
    for (let index = from + 1; index <= status.commitIndex; index += 1) {
      const term = this.#mirror.termAt(index);
      assertProperty(term !== null, "commit only what is held", () => {
        return `${this.#who()} commits ${index}, its log ends at ${this.#mirror.lastIndex}`;
      });
      log.committed(index, term, this.#who());
    }
  }

  /** Checks that a new commit is on a majority and of the leader's term (§5.4.2, Figure 2). */
  #commitsFirst(status: RaftStatus): void {
    const { commitIndex, term, configuration } = status;
    assertProperty(
      this.#mirror.termAt(commitIndex) === term,
      "commit by counting only one's own term",
      () => {
        const entryTerm = this.#mirror.termAt(commitIndex);
        return `${this.#who()} of term ${term} commits ${commitIndex} of term ${entryTerm}`;
      },
    );
    const voters = configuration.members.filter(({ role }) => role === "voter");
    const holders = voters.filter(({ id }) => {
      return this.#facts.watches.get(id)?.holdsDurably(commitIndex, term) === true;
    });
    assertProperty(
      holders.length * 2 > voters.length,
      "commit what a majority holds durably",
      () => {
        const share = `${holders.length} of ${voters.length}`;
        return `${this.#who()} commits ${commitIndex}, durable on ${share}`;
      },
    );
  }

  #elected(status: RaftStatus): void {
    const { term } = status;
    this.#facts.coverage.count("elections won");
    const other = this.#facts.leaders.get(term);
    assertProperty(other === undefined || other === this.id, "election safety", () => {
      return `nodes ${other} and ${this.id} both lead term ${term}`;
    });
    this.#facts.leaders.set(term, this.id);
    const { log } = this.#facts;
    let index = log.lastIndex;
    while (index > 0 && (log.termAt(index) ?? 0) >= term) index -= 1;
    const held =
      index <= this.#mirror.baseIndex || this.#mirror.termAt(index) === log.termAt(index);
    assertProperty(held, "leader completeness", () => {
      return `${this.#who()} leads term ${term} without ${index} of term ${log.termAt(index)}`;
    });
  }

  #voted(term: number, candidate: NodeId): void {
    const known = this.#votes.get(term);
    assertProperty(known === undefined || known === candidate, "one vote per term", () => {
      return `${this.#who()} voted for ${known} and for ${candidate} in term ${term}`;
    });
    this.#votes.set(term, candidate);
    const durable = this.#mirror.durableHardState;
    const isOver = durable !== null && durable.currentTerm > term;
    const isDurable = durable?.currentTerm === term && durable.votedFor === candidate;
    assertProperty(isOver || isDurable, "vote only after the write", () => {
      const found = JSON.stringify(durable);
      return `${this.#who()} votes for ${candidate} in ${term}, durable is ${found}`;
    });
  }

  #acknowledges(term: number, matchIndex: number): void {
    // Skips an acknowledgement from an older term, because a later leader may have replaced its
    // entry while it waited for the disk write. Sending it is still safe (§5.4.1).
    if (term < this.#mirror.writtenTerm) return;
    const held = this.#mirror.termAt(matchIndex);
    const isHeld =
      matchIndex <= this.#mirror.baseIndex ||
      (held !== null && this.#mirror.holdsDurably(matchIndex, held));
    assertProperty(isHeld, "acknowledge only what is durable", () => {
      return `${this.#who()} acknowledges ${matchIndex}, its log ends at ${this.#mirror.lastIndex}`;
    });
    const durable = this.#mirror.durableHardState?.currentTerm ?? 0;
    assertProperty(durable >= term, "acknowledge only in a durable term", () => {
      return `${this.#who()} acknowledges in ${term}, durable is ${durable}`;
    });
  }

  #who(): string {
    return `node ${this.id} in life ${this.#nodeProcess}`;
  }
}
