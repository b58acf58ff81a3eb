/**
 * An in-memory node for the tests of the service and its APIs: the real state machine, state store
 * and reader over the in-memory engine. There is no consensus: proposals are applied at once, and
 * tests can turn on the errors that a replica can return.
 */
import assert from "node:assert/strict";
import { setImmediate } from "node:timers/promises";
import { type Command, type CommandResult, encodeCommand } from "../../src/kv/index.ts";
import {
  type Engine,
  EngineReader,
  Overlay,
  StateMachine,
  USAGE_STATS,
} from "../../src/mvcc/index.ts";
import {
  type ClusterId,
  type Configuration,
  type Entry,
  type EntryType,
  encodeConfiguration,
  type Incarnation,
  type LogIndex,
  type Member,
  type MembershipChange,
  type NodeId,
  type RaftStatus,
  toClusterId,
  toIncarnation,
  toLogIndex,
  toNodeId,
  toTerm,
} from "../../src/raft/index.ts";
import type { Deadline } from "../../src/replica/index.ts";
import {
  type AdminRequest,
  type AppliedListeners,
  type Identity,
  type JoinRequest,
  type LeaseQuery,
  type NodePhase,
  type NodeService,
  type PrefixUsage,
  ReplicaError,
  type ReplicaErrorCode,
  type ReplicaService,
  type ReplicaStatus,
  type SnapshotSource,
} from "../../src/replica/index.ts";
import { MemoryEngine } from "../mvcc/memory-engine.ts";

export const clusterId: string = "0123456789abcdef0123456789abcdef";
const ORIGIN = 7;
const term = toTerm(1);

export class MemoryReplica implements ReplicaService {
  readonly reader: EngineReader;
  readonly store: StateMachine;
  /** While this error is set, every proposal, read and admin request is rejected with it. */
  rejection: ReplicaError | null = null;
  ready = true;
  unappliedEntries = 0;
  hasLeader = true;
  isRecovering = false;
  staleness: number | null = 0;
  /** The number of read barriers that were requested. */
  barriers = 0;
  proposals = 0;
  /** Proposals and read barriers wait for this promise, so that a test can delay them. */
  gate: Promise<void> = Promise.resolve();
  /** The number of proposals that the test is currently delaying with the `gate` promise. */
  waiting = 0;
  /** Whether watches are notified of small writes from an overlay, as on a real node. */
  usesOverlay = true;
  readonly #overlay: Overlay;
  readonly #applied: AppliedListeners;
  #configuration: Configuration;

  constructor(engine: Engine, member: Member, applied: AppliedListeners) {
    this.#applied = applied;
    this.store = StateMachine.open(engine);
    this.reader = new EngineReader(engine);
    this.#overlay = new Overlay(this.store.summary, {
      getCached: (keys) => engine.getCached(keys),
      filter: { mayHave: () => true },
      origin: ORIGIN,
      keysMax: 64,
      cacheBytes: 0,
    });
    this.#configuration = { members: [member] };
    // Unlike a real cluster's, this store starts at revision 0, so that write N has revision N.
    this.#append("noop", new Uint8Array(0));
    this.#append("configuration", encodeConfiguration(this.#configuration));
  }

  reject(code: ReplicaErrorCode): void {
    this.rejection = new ReplicaError(code, `the test rejects with ${code}`);
  }

  async propose(command: Command, deadline?: Deadline): Promise<CommandResult> {
    if (deadline?.hasPassed) throw new ReplicaError("DEADLINE_EXCEEDED", "the write has expired");
    this.waiting += 1;
    await this.gate;
    this.waiting -= 1;
    if (this.rejection !== null) throw this.rejection;
    this.proposals += 1;
    const header = { origin: ORIGIN, sequence: this.proposals, timestampMs: Date.now() };
    const [applied] = this.#append("command", encodeCommand(header, command)).proposalResults;
    if (applied === undefined) throw new Error("the state machine returned no result");
    return applied.result;
  }

  async readBarrier(_deadline?: Deadline): Promise<LogIndex> {
    this.barriers += 1;
    await this.gate;
    if (this.rejection !== null) throw this.rejection;
    this.staleness = 0;
    return this.store.summary.appliedIndex;
  }

  /** Responds to a lease query. Time doesn't pass in this fake, so leases never expire. */
  async lease({ lease }: LeaseQuery, _deadline?: Deadline): Promise<number> {
    if (this.rejection !== null) throw this.rejection;
    return this.reader.lease(lease)?.ttlMs ?? 0;
  }

  touchHistory(): void {}

  stopRolledBack(reason: string): void {
    this.rejection = new ReplicaError("ROLLED_BACK", reason);
  }

  lineage(): ReturnType<ReplicaService["lineage"]> {
    const { appliedIndex: index, appliedTerm: term } = this.store.summary;
    return { index, term, epochs: [] };
  }

  countUsage(prefixes: readonly Uint8Array[]): void {
    this.store.countUsage(prefixes);
    while (this.store.usage?.isReading) this.store.readUsage();
  }

  get usage(): readonly PrefixUsage[] {
    const stats = this.store.usage?.stats ?? [];
    return Array.from({ length: stats.length / USAGE_STATS }, (_, at) => ({
      keys: stats[at * USAGE_STATS] ?? 0,
      bytes: stats[at * USAGE_STATS + 1] ?? 0,
    }));
  }

  isImporting(): boolean {
    return this.status().state.settings.import?.isActive === true;
  }

  stalenessMs(): number | null {
    return this.staleness;
  }

  async admin(request: AdminRequest, _deadline?: Deadline): Promise<LogIndex> {
    if (this.rejection !== null) throw this.rejection;
    if (request.type === "transferLeadership") return this.store.summary.appliedIndex;
    this.#configuration = this.#changed(request.change);
    this.#append("configuration", encodeConfiguration(this.#configuration));
    return this.store.summary.appliedIndex;
  }

  position(): ReplicaStatus {
    return this.status();
  }

  status(): ReplicaStatus {
    return {
      raft: this.#raftStatus(),
      state: this.store.summary,
      counters: {
        leaderChanges: 1,
        proposalsAccepted: this.proposals,
        proposalsFailed: 0,
        proposalsPending: 0,
        readsPending: 0,
        entriesApplied: this.store.summary.appliedIndex,
        inboxItems: 0,
        inboxBytes: 0,
        snapshotsSent: 0,
        snapshotsFailed: 0,
        snapshotsInstalled: 0,
        hashChecksUndecided: 0,
        leases: { granted: 0, expired: 0, revoked: 0, renewed: 0 },
      },
      ready: this.ready,
      notReadyReason: this.ready ? "" : "no linearizable read has succeeded yet",
      isRecovering: this.isRecovering,
      logStalledMs: 0,
      rolledBack: this.rejection?.code === "ROLLED_BACK",
      corrupt: false,
      removed: false,
      pendingChanges: [],
      keyNeeds: [],
      unreadable: null,
    };
  }

  storageStats(): { readonly logBytes: number; readonly stateBytes: number } {
    return { logBytes: 1000, stateBytes: 2000 };
  }

  #append(type: EntryType, data: Uint8Array): ReturnType<StateMachine["apply"]> {
    const index = toLogIndex(this.store.summary.appliedIndex + 1);
    const entry: Entry = { index, term, type, data };
    this.#overlay.markWritten(this.#overlay.summary);
    this.#overlay.reset(this.store.summary);
    const changes = this.usesOverlay ? this.#overlay.apply([entry])?.changes : undefined;
    const applied = this.store.apply([entry], ORIGIN);
    // Compacted history is deleted at once, unless a test calls `store.retainHistory`.
    while (this.store.isCompactionPending) this.store.removeCompacted();
    for (const listener of this.#applied) listener(applied.summary.revision, changes);
    return applied;
  }

  #changed(change: MembershipChange): Configuration {
    const { members } = this.#configuration;
    if (change.type === "addLearner") {
      const id = toNodeId(this.store.summary.appliedIndex + 1);
      const { type: _, ...described } = change;
      return { members: [...members, { id, ...described, role: "learner" }] };
    }
    const one = (member: Member): Member[] => {
      if (member.id !== change.nodeId) return [member];
      switch (change.type) {
        case "promote":
          return [{ ...member, role: "voter" }];
        case "demote":
          return [{ ...member, role: "learner" }];
        case "remove":
          return [];
        case "updateAddresses": {
          const { peerAddress, clientAddress } = change;
          return [{ ...member, peerAddress, clientAddress }];
        }
      }
    };
    return { members: members.flatMap(one) };
  }

  #raftStatus(): RaftStatus {
    const index = this.store.summary.appliedIndex;
    const [self] = this.#configuration.members;
    if (self === undefined) throw new Error("the test removed the only member");
    return {
      id: self.id,
      role: "leader",
      term,
      votedFor: self.id,
      leader: this.hasLeader ? self.id : null,
      commitIndex: index,
      lastIndex: toLogIndex(index + this.unappliedEntries),
      lastTerm: toTerm(1),
      persistedIndex: index,
      firstIndex: toLogIndex(1),
      configuration: this.#configuration,
      configurationIndex: this.store.configurationIndex,
      transferTarget: null,
      progress: this.#configuration.members.slice(1).map(({ id }) => ({
        id,
        matchIndex: index,
        nextIndex: toLogIndex(index + 1),
        state: "replicate" as const,
        recentActive: true,
      })),
    };
  }
}

const self: Member = {
  id: toNodeId(1),
  incarnation: toIncarnation("1".repeat(32)),
  name: "node-1",
  peerAddress: "127.0.0.1:5101",
  clientAddress: "http://127.0.0.1:5001",
  role: "voter",
};

/** The ID of the empty data directory that the fake node reports after `makeBlank`. */
export const blankIncarnation: Incarnation = toIncarnation("b".repeat(32));

export class MemoryNode implements NodeService {
  readonly name = "node-1";
  readonly applied: AppliedListeners = new Set();
  readonly memory: MemoryReplica;
  phaseNow: NodePhase = "serving";
  identityNow: Identity | null = {
    clusterId: toClusterId(clusterId),
    nodeId: self.id,
    incarnation: self.incarnation,
    name: self.name,
  };
  openSnapshots = 0;
  /** Snapshots are aborted after this many chunks. */
  snapshotChunksMax: number = Number.POSITIVE_INFINITY;

  constructor(engine: Engine = new MemoryEngine()) {
    this.memory = new MemoryReplica(engine, self, this.applied);
  }

  phase(): NodePhase {
    return this.phaseNow;
  }
  identity(): Identity | null {
    return this.identityNow;
  }
  incarnation(): Incarnation {
    return this.identityNow?.incarnation ?? blankIncarnation;
  }
  replica(): ReplicaService | null {
    const hasNone = ["blank", "starting", "incompatible"].includes(this.phaseNow);
    return hasNone ? null : this.memory;
  }
  dataError(): string | null {
    return this.phaseNow === "incompatible" ? "log entry 7 needs feature version 2" : null;
  }
  alarms(): readonly never[] {
    return [];
  }
  makeBlank(): void {
    this.phaseNow = "blank";
    this.identityNow = null;
  }
  async bootstrap(): Promise<Identity> {
    return this.#become(toClusterId(clusterId), self.id);
  }
  async join({ clusterId: joined, nodeId, members }: JoinRequest): Promise<Identity> {
    const admitted = members.find(({ id }) => id === nodeId)?.incarnation;
    if (this.identityNow === null && admitted !== blankIncarnation) {
      throw new ReplicaError("STALE_ADMISSION", `incarnation ${admitted} was admitted`);
    }
    return this.#become(joined, nodeId);
  }
  async drain(): Promise<void> {
    this.phaseNow = "draining";
  }
  async openSnapshot(): Promise<SnapshotSource> {
    const source = this.memory.store.exportBackup();
    this.openSnapshots += 1;
    let chunks = 0;
    return {
      metadata: source.metadata,
      revision: source.revision,
      next: (done, onAborted) => {
        chunks += 1;
        setImmediate().then(
          () => (chunks > this.snapshotChunksMax ? onAborted() : done(source.next())),
          (error: unknown) => assert.fail(String(error)),
        );
      },
      close: () => {
        this.openSnapshots -= 1;
        source.close();
      },
    };
  }

  #become(joined: ClusterId, nodeId: NodeId): Identity {
    if (this.identityNow !== null) {
      throw new ReplicaError("ALREADY_BOOTSTRAPPED", `this node is ${this.identityNow.name}`);
    }
    const identity = {
      clusterId: joined,
      nodeId,
      incarnation: blankIncarnation,
      name: self.name,
    };
    this.identityNow = identity;
    this.phaseNow = "serving";
    return identity;
  }
}
