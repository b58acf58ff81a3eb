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
 * The right hash is the one that a majority of all voters reports. A copy that no check has
 * confirmed proves nothing, because a corrupt leader may have sent it. It only counts if all voters
 * report the same hash.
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

/** Two of those who reported differ. */
export function hasDifference({ members }: HashComparison): boolean {
  return countHashes(members.flatMap(({ report }) => report ?? [])) > 1;
}

function countHashes(reports: Iterable<HashReport>): number {
  return new Set([...reports].map(({ hash }) => hash)).size;
}

type HashMessage = Extract<PeerMessage, { readonly type: "hashRequest" | "hashReport" }>;

export interface HashCheckPorts {
  readonly self: NodeId;
  readonly storage: Pick<Storage, "hashAt">;
  send(to: NodeId, message: HashMessage): void;
  monotonicMs(): number;
  status(): RaftStatus;
  propose(command: Command): Promise<unknown>;
  /** The reports of a check are not all the same. */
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
 * A check with a majority waits no longer for the others. Under full load a replica forgets a
 * checkpoint after a few seconds, and the entry must be applied before.
 */
const MAJORITY_WAIT_MS = 1000;
/** A member that hasn't reported by then is down, or too far behind. */
const REPORTS_WAIT_MS = 5000;
/** A request can be lost, or come before the member has applied the entry. */
const ASK_AGAIN_MS = 500;

export class HashCheck {
  readonly #ports: HashCheckPorts;
  #round: Round | null = null;
  #undecided = 0;
  #decidedIndex = toLogIndex(0);

  constructor(ports: HashCheckPorts) {
    this.#ports = ports;
  }

  /** Checks in which hashes differed and none was proven right. */
  get undecided(): number {
    return this.#undecided;
  }

  /** The last checkpoint that this node proposed a hash for. */
  get decidedIndex(): LogIndex {
    return this.#decidedIndex;
  }

  /** Starts a check; only one runs at a time. Resolves when it has ended, with any outcome. */
  begin(index: LogIndex): Promise<unknown> {
    const nowMs = this.#ports.monotonicMs();
    return new Promise((end) => {
      const round = { index, startedMs: nowMs, askedMs: nowMs, reports: new Map(), end };
      this.#round = round;
      this.#ports.storage.hashAt(index, (report) =>
        this.#reported(this.#ports.self, index, report),
      );
      this.#query(round);
    });
  }

  /** @param from the peer that the handshake authenticated: a member reports only its own hash */
  receive(from: NodeId, message: HashMessage): void {
    const { index } = message;
    if (message.type === "hashReport") {
      this.#reported(from, index, message.report);
      return;
    }
    this.#ports.storage.hashAt(index, (report) => {
      if (report !== null) this.#ports.send(from, { type: "hashReport", index, report });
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
    for (const { id } of this.#ports.status().configuration.members) {
      const isMissing = id !== this.#ports.self && !reports.has(id);
      if (isMissing) this.#ports.send(id, { type: "hashRequest", index });
    }
  }

  #continue(round: Round): void {
    const { role, configuration } = this.#ports.status();
    if (role !== "leader") {
      this.#end(round, null);
      return;
    }
    const nowMs = this.#ports.monotonicMs();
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
    if (isDifferent) this.#ports.differ(comparison);
    if (majority === null) {
      if (isDifferent) this.#undecided += 1;
      this.#end(round, null);
      return;
    }
    this.#decidedIndex = index;
    this.#end(round, this.#ports.propose({ type: "verifyHash", index, hash: majority }));
  }

  #end(round: Round, outcome: Promise<unknown> | null): void {
    this.#round = null;
    round.end(outcome);
  }
}
