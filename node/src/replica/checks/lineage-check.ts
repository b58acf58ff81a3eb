/**
 * Keeps two histories of a cluster apart (docs/adr/0020-rollbacks.md). Members send each other their
 * lineages. A member follows a leader only after it has compared their lineages, and ignores peers
 * with another history. If its own history has lost committed writes, it stops permanently.
 */
import type { Lineage } from "@kvcluster/protocol";
import {
  isFromLeader,
  type Message,
  type NodeId,
  type RaftStatus,
  toLogIndex,
} from "../../raft/index.ts";
import type { CoreLoop } from "../core-loop.ts";
import type { LineageRecord, LineageReport, PeerMessage, ReplicaSetup } from "../ports.ts";
import { committedLineage, epochsUpTo, mayFollow, proveFork, withEpochs } from "./epochs.ts";

/** From this feature version on, every member sends and understands lineages. */
const FEATURE_VERSION_MIN = 2;
/** How often members compare their lineages while no election makes them. */
const REPORT_MS = 1000;
/** Maximum number of messages that wait for their leader's lineage. Raft resends the others. */
const HELD_MAX = 4;
const EPOCH_ID_MAX = 2 ** 53;

type LineageMessage = Extract<PeerMessage, { readonly type: "lineage" }>;
type Leader = Pick<Message, "from" | "term">;

export interface LineageCheckHooks {
  readonly loop: Pick<CoreLoop, "status" | "termAt" | "termStart" | "offer">;
  featureVersion(): number;
  /** Called once when this member must stop serving, and again after each restart. */
  stop(reason: string): void;
}

export class LineageCheck {
  readonly #setup: ReplicaSetup;
  readonly #hooks: LineageCheckHooks;
  readonly #reports = new Map<NodeId, LineageReport>();
  /** The peers whose latest reports prove that they have another history. */
  readonly #forked = new Set<NodeId>();
  #record: LineageRecord;
  /** The leader whose lineage this member has accepted. */
  #accepted: Leader | null = null;
  #held: readonly Message[] = [];
  #ledTerm = 0;
  #reportedAtMs = Number.NEGATIVE_INFINITY;

  constructor(setup: ReplicaSetup, hooks: LineageCheckHooks) {
    this.#setup = setup;
    this.#hooks = hooks;
    this.#record = setup.recovered.lineage;
  }

  start(): void {
    // A term that the crash has lost will be led again, under another ID.
    const { currentTerm } = this.#setup.recovered.restore.hardState;
    const epochs = this.#record.epochs.filter(({ term }) => term <= currentTerm);
    if (epochs.length < this.#record.epochs.length) this.#save({ epochs });
    if (this.#record.rollback !== null) this.#hooks.stop(this.#record.rollback.reason);
  }

  lineage(): Lineage {
    return committedLineage(this.#report());
  }

  /** Names the members with another history, or returns an empty string if there are none. */
  describeForked(): string {
    if (this.#forked.size === 0) return "";
    const names = [...this.#forked].map((id) => this.#nameOf(id)).sort();
    return `these members were rolled back, and have another history: ${names.join(", ")}`;
  }

  /** Reports whether to drop a peer's messages, other than its lineage. */
  ignores(peer: NodeId): boolean {
    return this.#record.rollback !== null || this.#forked.has(peer);
  }

  /** Reports whether the core may get a message now. It may get a held one later. */
  admits(message: Message): boolean {
    if (!isFromLeader(message) || this.follows(message)) return true;
    this.#held = [...this.#held, message].slice(-HELD_MAX);
    return false;
  }

  /** Reports whether a leader's messages are safe. Requests its lineage if that is missing. */
  follows(leader: Leader): boolean {
    if (this.#accepted?.from === leader.from && this.#accepted.term === leader.term) return true;
    // The core only responds to a deposed leader.
    if (leader.term < this.#hooks.loop.status.term) return true;
    if (this.#reportOf(leader) !== null) return this.#accept(leader);
    if (this.#isEnabled()) {
      this.#send(leader.from, "request");
      return false;
    }
    // An earlier release sends no lineage. Raising the feature version doesn't interrupt its term.
    this.#accepted = { from: leader.from, term: leader.term };
    return true;
  }

  receive(from: NodeId, { kind, report }: LineageMessage): void {
    this.forget(from);
    this.#reports.set(from, report);
    this.#compare(from, report);
    // A peer with another history may not be in this configuration, so it gets no other report.
    const isNews = kind === "periodic" && this.#forked.has(from);
    if (kind === "request" || isNews) this.#send(from, "response");
    const held = this.#held.filter((message) => message.from === from);
    this.#held = this.#held.filter((message) => message.from !== from);
    if (this.ignores(from)) return;
    for (const message of held) if (this.#accept(message)) this.#hooks.loop.offer(message);
  }

  /** Forgets a peer's lineage. After a broken connection, it may return with another disk. */
  forget(peer: NodeId): void {
    this.#reports.delete(peer);
    this.#forked.delete(peer);
    if (this.#accepted?.from === peer) this.#accepted = null;
  }

  /** Starts an epoch if this member has just been elected. Call it after each step. */
  stepped({ role, term }: RaftStatus): void {
    if (role !== "leader" || term === this.#ledTerm) return;
    this.#ledTerm = term;
    const { loop } = this.#hooks;
    const { runtime } = this.#setup;
    const firstIndex = loop.termStart();
    const epoch = {
      term,
      id: Math.floor(runtime.random() * EPOCH_ID_MAX),
      firstIndex,
      startedAtMs: Math.floor(runtime.wallMs()),
      previousTerm: loop.termAt(toLogIndex(firstIndex - 1)) ?? 0,
    };
    this.#save({ epochs: withEpochs(this.#record.epochs, [epoch]) });
    this.#broadcast();
  }

  tick(nowMs: number): void {
    if (nowMs - this.#reportedAtMs < REPORT_MS) return;
    for (const peer of this.#reports.keys()) {
      if (!this.#isMember(peer) && peer !== this.#accepted?.from) this.forget(peer);
    }
    this.#broadcast();
  }

  /**
   * Stops this member permanently, and through it all members with the same history.
   * @param index a log index from after the rollback
   */
  stop(reason: string, index: number): void {
    if (this.#record.rollback !== null) return;
    const epoch = this.#report().epochs.findLast(({ firstIndex }) => firstIndex <= index);
    this.#save({ rollback: { reason, epochId: epoch?.id ?? null } });
    this.#hooks.stop(reason);
    this.#broadcast();
  }

  #compare(peer: NodeId, report: LineageReport): void {
    const own = this.#report();
    const fork = proveFork(own, report);
    if (fork !== null) this.#forked.add(peer);
    // A removed member must not stop the cluster. Its ID is the index of the entry that added it.
    const wasRemoved = !this.#isMember(peer) && peer < (fork?.index ?? Number.POSITIVE_INFINITY);
    if (wasRemoved) return;
    const stopped = own.epochs.find(({ id }) => id === report.rollback?.epochId);
    if (report.rollback !== null && stopped !== undefined) {
      this.stop(report.rollback.reason, stopped.firstIndex);
    } else if (fork?.rolledBack === "first") {
      const reason = `${this.#nameOf(peer)} has other log entries from index ${fork.index} on`;
      this.stop(reason, fork.index);
    }
  }

  #reportOf({ from, term }: Leader): LineageReport | null {
    const report = this.#reports.get(from);
    return report?.epochs.at(-1)?.term === term ? report : null;
  }

  #accept({ from, term }: Leader): boolean {
    const report = this.#reportOf({ from, term });
    if (report === null || !mayFollow(this.#report(), report)) return false;
    const epochs = withEpochs(this.#record.epochs, report.epochs);
    if (epochs !== this.#record.epochs) this.#save({ epochs });
    this.#accepted = { from, term };
    return true;
  }

  #report(): LineageReport {
    const { loop } = this.#hooks;
    const { role, configuration, commitIndex, persistedIndex, lastTerm } = loop.status;
    // Until its vote is durable, a sole voter may crash and lead the same term again.
    const voters = configuration.members.filter((member) => member.role === "voter");
    const isVoteDurable = role === "leader" && voters.length > 1;
    const epochs = epochsUpTo(this.#record.epochs, lastTerm).filter(
      ({ firstIndex }) => isVoteDurable || firstIndex <= Math.max(persistedIndex, commitIndex),
    );
    const commitTerm = loop.termAt(commitIndex) ?? 0;
    return { commitIndex, commitTerm, epochs, rollback: this.#record.rollback };
  }

  #broadcast(): void {
    if (!this.#isEnabled()) return;
    this.#reportedAtMs = this.#setup.runtime.monotonicMs();
    const { id: self, configuration } = this.#hooks.loop.status;
    for (const { id } of configuration.members) if (id !== self) this.#send(id, "periodic");
  }

  #send(to: NodeId, kind: LineageMessage["kind"]): void {
    this.#setup.transport.send(to, { type: "lineage", kind, report: this.#report() });
  }

  #save(change: Partial<LineageRecord>): void {
    this.#record = { ...this.#record, ...change };
    this.#setup.storage.saveLineage(this.#record);
  }

  #isEnabled(): boolean {
    return this.#hooks.featureVersion() >= FEATURE_VERSION_MIN;
  }

  #isMember(peer: NodeId): boolean {
    return this.#hooks.loop.status.configuration.members.some(({ id }) => id === peer);
  }

  #nameOf(peer: NodeId): string {
    const { members } = this.#hooks.loop.status.configuration;
    return members.find(({ id }) => id === peer)?.name ?? `the member with ID ${peer}`;
  }
}
