/**
 * The corruption check. The leader asks all members, including itself, for their hash at a
 * checkpoint, and proposes the majority's hash in a `verifyHash` entry. Each replica with another
 * hash, even the leader, then marks itself corrupt. Without a majority, no replica does.
 */
import type { Command } from "../../kv/index.ts";
import {
  type Configuration,
  type LogIndex,
  type NodeId,
  type RaftStatus,
  toLogIndex,
} from "../../raft/index.ts";
import type { HashComparison, HashReport, PeerMessage, Storage } from "../ports.ts";

/**
 * Finds the correct state hash: the one that a majority of all voters reports. A voter whose state
 * came from a snapshot that no check has confirmed counts only if all voters agree, because it may
 * have copied a corrupt leader.
 */
export function compareHashes(
  { members }: Configuration,
  index: LogIndex,
  reports: ReadonlyMap<NodeId, HashReport>,
): HashComparison {
  const voters = members.filter(({ role }) => role === "voter").map(({ id }) => reports.get(id));
  const proofs = new Map<number, number>();
  for (const report of voters) {
    if (report?.isCopy === false) proofs.set(report.hash, (proofs.get(report.hash) ?? 0) + 1);
  }
  const [proven] = [...proofs].find(([, count]) => count * 2 > voters.length) ?? [null];
  const isUnanimous = !voters.includes(undefined) && countHashes(reports.values()) === 1;
  return {
    index,
    majority: proven ?? (isUnanimous ? (voters[0]?.hash ?? null) : null),
    members: members.map(({ id, name }) => ({ nodeId: id, name, report: reports.get(id) ?? null })),
  };
}

/** Reports whether any two members have reported different hashes. */
export function hasDifference({ members }: HashComparison): boolean {
  return countHashes(members.flatMap(({ report }) => report ?? [])) > 1;
}

function countHashes(reports: Iterable<HashReport>): number {
  return new Set([...reports].map(({ hash }) => hash)).size;
}

type HashMessage = Extract<PeerMessage, { readonly type: "hashRequest" | "hashReport" }>;

export interface HashCheckOptions {
  readonly self: NodeId;
  readonly storage: Pick<Storage, "hashAt">;
  send(to: NodeId, message: HashMessage): void;
  monotonicMs(): number;
  status(): RaftStatus;
  propose(command: Command): Promise<unknown>;
  /** Called when the members report different hashes in a corruption check. */
  differ(comparison: HashComparison): void;
}

interface Round {
  readonly index: LogIndex;
  readonly startedMs: number;
  askedMs: number;
  readonly reports: Map<NodeId, HashReport>;
  readonly end: (outcome: Promise<unknown> | null) => void;
}

/**
 * How long a hash check waits for the remaining members once a majority has reported. It's short,
 * because under load a replica keeps each hash to compare for only a few seconds.
 */
const MAJORITY_WAIT_MS = 1000;
/** How long a hash check waits for reports. A slower member is down or too far behind. */
const REPORTS_WAIT_MS = 5000;
/** Retry interval for hash requests, which can be lost or arrive before the entry is applied. */
const ASK_AGAIN_MS = 500;

export class HashCheck {
  readonly #options: HashCheckOptions;
  #round: Round | null = null;
  #undecided = 0;
  #decidedIndex = toLogIndex(0);

  constructor(options: HashCheckOptions) {
    this.#options = options;
  }

  /** Number of corruption checks in which hashes differed and none was proven right. */
  get undecided(): number {
    return this.#undecided;
  }

  /** The log index of the last corruption check for which this node proposed a state hash. */
  get decidedIndex(): LogIndex {
    return this.#decidedIndex;
  }

  /** Starts a check; only one runs at a time. Resolves when it has ended, with any outcome. */
  begin(index: LogIndex): Promise<unknown> {
    const nowMs = this.#options.monotonicMs();
    return new Promise((end) => {
      const round = { index, startedMs: nowMs, askedMs: nowMs, reports: new Map(), end };
      this.#round = round;
      this.#options.storage.hashAt(index, (report) =>
        this.#reported(this.#options.self, index, report),
      );
      this.#query(round);
    });
  }

  /** Handles a peer's request for, or report of, a state hash. `from` is authenticated. */
  receive(from: NodeId, message: HashMessage): void {
    const { index } = message;
    if (message.type === "hashReport") {
      this.#reported(from, index, message.report);
      return;
    }
    this.#options.storage.hashAt(index, (report) => {
      if (report !== null) this.#options.send(from, { type: "hashReport", index, report });
    });
  }

  tick(): void {
    if (this.#round !== null) this.#continue(this.#round);
  }

  #reported(by: NodeId, index: LogIndex, report: HashReport | null): void {
    if (report === null || this.#round?.index !== index) return;
    this.#round.reports.set(by, report);
    this.#continue(this.#round);
  }

  #query({ index, reports }: Round): void {
    for (const { id } of this.#options.status().configuration.members) {
      const isMissing = id !== this.#options.self && !reports.has(id);
      if (isMissing) this.#options.send(id, { type: "hashRequest", index });
    }
  }

  #continue(round: Round): void {
    const { role, configuration } = this.#options.status();
    if (role !== "leader") {
      this.#end(round, null);
      return;
    }
    const nowMs = this.#options.monotonicMs();
    const comparison = compareHashes(configuration, round.index, round.reports);
    const isComplete = comparison.members.every(({ report }) => report !== null);
    const waitMs = comparison.majority === null ? REPORTS_WAIT_MS : MAJORITY_WAIT_MS;
    if (isComplete || nowMs - round.startedMs >= waitMs) {
      this.#decide(round, comparison);
    } else if (nowMs - round.askedMs >= ASK_AGAIN_MS) {
      round.askedMs = nowMs;
      this.#query(round);
    }
  }

  #decide(round: Round, comparison: HashComparison): void {
    const { index, majority } = comparison;
    const isDifferent = hasDifference(comparison);
    if (isDifferent) this.#options.differ(comparison);
    if (majority === null) {
      if (isDifferent) this.#undecided += 1;
      this.#end(round, null);
      return;
    }
    this.#decidedIndex = index;
    this.#end(round, this.#options.propose({ type: "verifyHash", index, hash: majority }));
  }

  #end(round: Round, outcome: Promise<unknown> | null): void {
    this.#round = null;
    round.end(outcome);
  }
}
