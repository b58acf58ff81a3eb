/**
 * The corruption check. The leader asks all members, itself included, for their hash at a
 * checkpoint, and has only the hash that the majority proves compared by the log: the entry then
 * convicts whoever has another one, the leader included. Without proof it convicts nobody.
 */
import type { Command } from "../../kv/index.ts";
import { type LogIndex, type NodeId, type RaftStatus, toLogIndex } from "../../raft/index.ts";
import type { HashReport, PeerMessage, Storage } from "../ports.ts";
import { compareHashes, type HashComparison, hasDifference } from "./hash-comparison.ts";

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

  /** Begins a check; there is one at a time. Settles when it has ended, however it did. */
  begin(index: LogIndex): Promise<unknown> {
    const nowMs = this.#ports.monotonicMs();
    return new Promise((end) => {
      const round = { index, startedMs: nowMs, askedMs: nowMs, reports: new Map(), end };
      this.#round = round;
      this.#ports.storage.hashAt(index, (report) =>
        this.#reported(this.#ports.self, index, report),
      );
      this.#ask(round);
    });
  }

  /** @param from as proved by the handshake: a member reports for itself alone */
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

  #ask({ index, reports }: Round): void {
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
      this.#ask(round);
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
