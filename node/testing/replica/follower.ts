/** A follower whose storage, network and clock a test controls step by step. */
import assert from "node:assert/strict";
import type { CommandResult } from "../../src/kv/index.ts";
import {
  type Entry,
  type Message,
  type SnapshotMetadata,
  toIncarnation,
} from "../../src/raft/index.ts";
import type { ReplicaOptions } from "../../src/replica/options.ts";
import type {
  IncomingSnapshot,
  Recovered,
  Runtime,
  SnapshotSink,
  Storage,
  Transport,
  TransportHandlers,
} from "../../src/replica/ports.ts";
import { Replica } from "../../src/replica/replica.ts";
import { at, node, noKeys, summaryAt, term } from "./replica.ts";

const LEADER = node(2);
const members = [1, 2, 3].map((id) => ({
  id: node(id),
  incarnation: toIncarnation(id.toString(16).padStart(32, "0")),
  name: `n${id}`,
  peerAddress: `n${id}:5100`,
  clientAddress: `http://n${id}:5000`,
  role: "voter" as const,
}));

const options: ReplicaOptions = {
  raft: {
    electionTimeoutTicks: 10,
    heartbeatTicks: 1,
    appendBytesMax: 1024,
    appendsAheadMax: 2,
    inflightMessagesMax: 4,
    inflightBytesMax: 1024,
    uncommittedBytesMax: 1024,
    cacheBytesMax: 1024,
    promotionGapMax: 10,
    promotionTicks: 0,
    pendingReadsMax: 10,
    readRoundsMax: 1,
  },
  tickMs: 20,
  origin: 7,
  inboxItemsMax: 100,
  inboxBytesMax: 10_000,
  proposalsMax: 10,
  proposalBytesMax: 1000,
  readsMax: 10,
  adminRequestsMax: 4,
  logEntriesKept: 100,
  logEntriesKeptMax: 100,
  logTrimEntries: 100,
  snapshotsSentMax: 1,
  healthCheckMs: 1000,
  healthTimeoutMs: 3000,
  hashCheckMs: 0,
  diskStallMs: 1000,
  historyKeptRevisions: 0,
  historyKeptMs: 0,
  historyCheckMs: 1000,
  historyGraceMs: 0,
  requestMaxMs: 1000,
  oldKeyRetentionMs: 1000,
};

type LeaderFields =
  | Omit<Extract<Message, { type: "heartbeat" }>, "from" | "to" | "term">
  | Omit<Extract<Message, { type: "readIndexResponse" }>, "from" | "to" | "term">;

const SNAPSHOT: SnapshotMetadata = {
  index: at(10),
  term: term(1),
  configuration: { members },
  configurationIndex: at(3),
};

/** A follower whose log ends at index 5, with storage and a network that the test controls. */
export class Follower {
  readonly events: string[] = [];
  readonly sent: Message[] = [];
  /** The sequence numbers of the proposals in each message that was forwarded to the leader. */
  readonly forwarded: number[][] = [];
  /** The current time of the follower's monotonic clock. */
  nowMs = 0;
  handlers: TransportHandlers | null = null;
  /** Storage completes applies only when `respondToApplies` is called. */
  hasSlowApplies = false;
  /** Notifies the replica that storage has finished switching to the snapshot. */
  endInstall: () => void = () => {};
  #tick: () => void = () => {};
  #deferred: (() => void)[] = [];
  readonly #written: (() => void)[] = [];
  #applies: (() => void)[] = [];
  /** The log index of the last snapshot that the test follower installed, or 0. */
  #stateIndex = 0;
  readonly #replica: Replica;

  constructor() {
    this.#replica = new Replica({
      options,
      recovered: this.#recovered(),
      storage: this.#storage(),
      transport: this.#transport(),
      runtime: this.#runtime(),
      observer: {
        onConfiguration: () => {},
        onRemoved: () => {},
        onDiverged: () => {},
        onApplied: () => undefined,
        onHashesDiffer: () => {},
        onPendingChanges: () => {},
      },
      keys: noKeys,
      takesExpiry: () => true,
      takesValues: () => true,
    });
    this.#replica.start();
    const clock = { type: "leaderClock", term: term(1), leaderMs: 0 } as const;
    this.handlers?.onMessage(LEADER, clock);
  }

  propose(): Promise<CommandResult> {
    const key = Uint8Array.of(1);
    return this.#replica.propose(
      { type: "delete", key, condition: { type: "none" } },
      this.#replica.deadline(60_000),
    );
  }

  readBarrier(): Promise<number> {
    return this.#replica.readBarrier(this.#replica.deadline(60_000));
  }

  stalenessMs(): number | null {
    return this.#replica.stalenessMs();
  }

  tick(): void {
    this.#tick();
  }

  /** Runs all pending tasks, without making any write durable. */
  run(): void {
    while (this.#deferred.length > 0) {
      const tasks = this.#deferred;
      this.#deferred = [];
      for (const task of tasks) task();
    }
  }

  /** Runs all pending tasks and makes all writes durable. */
  settle(): void {
    while (this.#deferred.length > 0 || this.#written.length > 0) {
      const tasks = [...this.#deferred, ...this.#written.splice(0)];
      this.#deferred = [];
      for (const task of tasks) task();
    }
  }

  respondToApplies(): void {
    const responses = this.#applies;
    this.#applies = [];
    for (const respond of responses) respond();
  }

  append(from: number, to: number): void {
    const entries = Array.from({ length: to - from + 1 }, (_, n): Entry => {
      return { index: at(from + n), term: term(1), type: "noop", data: new Uint8Array(0) };
    });
    const message = {
      type: "appendEntries",
      from: LEADER,
      to: node(1),
      term: term(1),
      prevLogIndex: at(from - 1),
      prevLogTerm: term(1),
      entries,
      leaderCommit: at(5),
    } as const;
    this.handlers?.onMessage(LEADER, { type: "raft", message });
  }

  /** Delivers a heartbeat from the leader with the given commit index. */
  heartbeat(commitIndex: number): void {
    const message = { type: "heartbeat", leaderCommit: at(commitIndex), readSequence: 0 } as const;
    this.#hear(message);
  }

  /** Delivers the leader's response to the most recent read barrier request. */
  grantRead(readIndex: number): void {
    const asked = this.sent.findLast((message) => message.type === "readIndexRequest");
    assert.ok(asked !== undefined, "no barrier was asked for");
    this.#hear({ type: "readIndexResponse", batch: asked.batch, readIndex: at(readIndex) });
  }

  #hear(fields: LeaderFields): void {
    const message = { from: LEADER, to: node(1), term: term(1), ...fields };
    this.handlers?.onMessage(LEADER, { type: "raft", message });
  }

  offerSnapshot(): void {
    const incoming: IncomingSnapshot = {
      from: LEADER,
      term: term(1),
      metadata: SNAPSHOT,
      read: (onChunk) => onChunk(null, () => {}),
      reject: () => this.events.push("reject"),
      accept: () => this.events.push("accept"),
    };
    this.handlers?.onSnapshot(incoming);
  }

  #recovered(): Recovered {
    return {
      identity: {
        clusterId: "00" as never,
        nodeId: node(1),
        incarnation: toIncarnation("0".repeat(32)),
        name: "n1",
      },
      restore: {
        id: node(1),
        hardState: { currentTerm: term(1), votedFor: null },
        compactedIndex: at(3),
        compactedTerm: term(1),
        termRuns: [{ index: at(4), term: term(1) }],
        lastIndex: at(5),
        appliedIndex: at(3),
        configuration: { members },
        configurationIndex: at(3),
        configurationEntries: [],
      },
      summary: summaryAt(3),
      divergence: null,
      lineage: { epochs: [], rollback: null },
    };
  }

  #storage(): Storage {
    const sink: SnapshotSink = {
      write: (_, done) => done(true),
      install: (done) => {
        this.events.push("switch");
        this.#stateIndex = SNAPSHOT.index;
        this.endInstall = () => done({ summary: summaryAt(10) });
      },
      abort: () => this.events.push("abort"),
    };
    return {
      reader: null as never,
      append: ({ entries }, done) => {
        this.events.push(`write ${entries.map(({ index }) => index).join(" ")}`);
        this.#written.push(done);
      },
      apply: (index, done) => {
        const summary = summaryAt(Math.max(index, this.#stateIndex));
        const responses = this.hasSlowApplies ? this.#applies : this.#deferred;
        responses.push(() => done({ summary, proposalResults: [], leases: [], divergence: null }));
      },
      readEntries: () => assert.fail("unexpected read"),
      saveLineage: () => undefined,
      retainHistory: () => undefined,
      hashAt: () => assert.fail("no hash is asked for"),
      compactLog: () => assert.fail("nothing is trimmed"),
      openSnapshot: () => assert.fail("nothing is sent"),
      beginInstall: (_, done) => done(sink),
      stats: () => ({ logBytes: 0, stateBytes: 0 }),
      excess: () => ({ logIndex: 0, catchUpIndex: 0, historyRevision: 0, removedRevision: 0 }),
    };
  }

  #transport(): Transport {
    return {
      start: (handlers) => {
        this.handlers = handlers;
      },
      setPeers: () => {},
      send: (_, message) => {
        if (message.type === "raft") this.sent.push(message.message);
        if (message.type !== "forward") return;
        this.forwarded.push(message.proposals.map(({ sequence }) => sequence));
      },
      reaches: () => true,
      sendSnapshot: () => assert.fail("nothing is sent"),
    };
  }

  #runtime(): Runtime {
    return {
      soon: (task) => this.#deferred.push(task),
      defer: (task) => this.#deferred.push(task),
      every: (_, task) => {
        this.#tick = task;
        return () => {};
      },
      after: () => () => {},
      monotonicMs: () => this.nowMs,
      wallMs: () => 0,
      random: () => 0,
      fatal: (error) => assert.fail(error),
    };
  }
}
