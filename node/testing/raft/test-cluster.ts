/**
 * A deterministic in-memory cluster of real Raft cores. Its links can be cut, held, reordered and
 * duplicated, and its disk writes can be held. Every step is checked against the invariants and
 * reported to `trace`. Nothing happens unless the test asks for it.
 */
import {
  ClusterInvariants,
  createRaft,
  type Effects,
  type Input,
  type Member,
  type Message,
  type Raft,
  type RaftOptions,
  type RaftStatus,
  toIncarnation,
  toLogIndex,
  toNodeId,
  toTerm,
} from "../../src/raft/index.ts";
import { type StartLog, TestDisk, type TestSnapshot } from "./test-disk.ts";
import { formatEntries, formatMessage } from "./test-format.ts";

export const defaultOptions: RaftOptions = {
  electionTimeoutTicks: 10,
  heartbeatTicks: 1,
  appendBytesMax: 1024 * 1024,
  appendsAheadMax: 64,
  inflightMessagesMax: 64,
  inflightBytesMax: 4 * 1024 * 1024,
  uncommittedBytesMax: 16 * 1024 * 1024,
  cacheBytesMax: 16 * 1024 * 1024,
  promotionGapMax: 10,
  promotionTicks: 0,
  pendingReadsMax: 1000,
  readRoundsMax: 1,
};

interface SnapshotPacket {
  readonly type: "snapshot";
  readonly from: number;
  readonly to: number;
  readonly term: number;
  readonly snapshot: TestSnapshot;
  /** Set once the receiver's Raft core has accepted the snapshot, but before it's installed. */
  readonly isAccepted?: true;
}

/** A packet on a simulated link: a Raft message or a snapshot stream. */
export type Packet = { readonly type: "message"; readonly message: Message } | SnapshotPacket;

export interface TestNode {
  readonly id: number;
  raft: Raft | null;
  /** The node's Raft status after its last step. */
  status: RaftStatus | null;
  disk: TestDisk;
  /** The node's next randomized election timeout, as a fraction of the way from T to 2T. */
  random: number;
  holdsWrites: boolean;
  holdsApplies: boolean;
  /** If true, log reads finish a step late, and a snapshot installs on its second delivery. */
  holdsReads: boolean;
  /** The inputs queued for this node's Raft core, which its next step processes first. */
  inbox: Input[];
}

/** The result that a real replica would have returned to its client. */
export interface Outcome {
  readonly id: number;
  readonly node: number;
  readonly text: string;
}

export function testMember(id: number, role: Member["role"] = "voter"): Member {
  return {
    id: toNodeId(id),
    incarnation: toIncarnation(id.toString(16).padStart(32, "0")),
    name: `n${id}`,
    peerAddress: `n${id}:5100`,
    clientAddress: `http://n${id}:5000`,
    role,
  };
}

export class TestCluster {
  options: RaftOptions = defaultOptions;
  allowsFollowerCommit = false;
  readonly nodes: Map<number, TestNode> = new Map();
  packets: Packet[] = [];
  /** The links (`a->b`) that drop packets, and the links that hold packets back. */
  readonly cut: Set<string> = new Set();
  readonly held: Set<string> = new Set();
  /** Every message that was sent, lost ones included. */
  readonly sent: Message[] = [];
  readonly outcomes: Outcome[] = [];
  /** The total number of steps that all Raft cores took. */
  steps = 0;
  readonly #invariants = new ClusterInvariants();
  readonly trace: (line: string) => void;
  #requests = 0;

  constructor(trace: (line: string) => void = () => {}) {
    this.trace = trace;
  }

  /** Adds members 1 to `voters + learners`, with logs that begin with that configuration. */
  addNodes(voters: number, learners: number = 0): void {
    const count = voters + learners;
    const members = Array.from({ length: count }, (_, at) =>
      testMember(at + 1, at < voters ? "voter" : "learner"),
    );
    for (const { id } of members) {
      // Start the log above the highest member ID, as new members' IDs are their log indexes.
      this.addNode(id, { members, compacted: count, entryTerms: [] });
    }
  }

  /** Adds a member that starts with the given log. */
  addNode(id: number, log: StartLog): void {
    this.addDisk(id, TestDisk.with(log));
  }

  /** Adds a member that starts from the given disk. */
  addDisk(id: number, disk: TestDisk): void {
    this.nodes.set(id, {
      id,
      raft: null,
      status: null,
      disk,
      random: 0,
      holdsWrites: false,
      holdsApplies: false,
      holdsReads: false,
      inbox: [],
    });
    this.start(id);
  }

  node(id: number): TestNode {
    const node = this.nodes.get(id);
    if (node === undefined) throw new Error(`there is no node ${id}`);
    return node;
  }

  raft(id: number): Raft {
    const { raft } = this.node(id);
    if (raft === null) throw new Error(`node ${id} is down`);
    return raft;
  }

  status(id: number): RaftStatus {
    const { status } = this.node(id);
    if (status === null) throw new Error(`node ${id} is down`);
    return status;
  }

  /** (Re)starts a member from its disk. */
  start(id: number): void {
    const node = this.node(id);
    node.raft = createRaft(this.options, node.disk.restore(id), () => node.random);
    node.status = this.#invariants.observe(node.raft);
    if (this.allowsFollowerCommit) node.inbox.push({ type: "allowFollowerCommit" });
  }

  /** Crashes a member, which loses everything that isn't durable. */
  crash(id: number): void {
    const node = this.node(id);
    node.raft = null;
    node.status = null;
    node.inbox = [];
    node.disk.crash();
    this.#invariants.forget(toNodeId(id));
    const streams = this.packets.filter((one) => one.type === "snapshot" && one.to === id);
    for (const stream of streams) this.drop(this.packets.indexOf(stream));
  }

  /** Returns a new request number, which identifies the request's outcome. */
  nextRequest(): number {
    this.#requests += 1;
    return this.#requests;
  }

  /** Runs one step of a member's Raft core, and carries out its immediate effects. */
  step(id: number, inputs: readonly Input[]): Effects {
    const node = this.node(id);
    const before = this.status(id);
    const raft = this.raft(id);
    const effects = raft.step([...node.inbox.splice(0), ...inputs]);
    this.steps += 1;
    node.status = this.#invariants.observe(raft);
    this.#traceRole(before, node.status);
    this.#record(id, effects);
    const { write } = effects;
    if (write !== null) {
      const vote = write.hardState;
      const hard = vote === null ? "" : ` term=${vote.currentTerm} vote=${vote.votedFor ?? "none"}`;
      const log = write.entries.length === 0 ? "" : ` ${formatEntries(write.entries)}`;
      this.trace(`  ${id} writes${hard}${log}`);
    }
    for (const message of effects.messages) this.send(message);
    const { messagesAfterWrite: messages } = effects;
    if (write !== null || messages.length > 0) node.disk.issued.push({ write, messages });
    this.#serveReads(id, effects);
    if (before.commitIndex < effects.commitIndex) {
      this.trace(`  ${id} commits up to ${effects.commitIndex}`);
    }
    if (!node.holdsApplies) this.apply(id);
    return effects;
  }

  /** Puts a message on its link. */
  send(message: Message): void {
    this.sent.push(message);
    const isLost = this.cut.has(`${message.from}->${message.to}`);
    this.trace(`  ${formatMessage(message)}${isLost ? " (lost)" : ""}`);
    if (!isLost) this.packets.push({ type: "message", message });
  }

  /** Completes a member's oldest pending disk write. */
  persist(id: number): void {
    const node = this.node(id);
    const issued = node.disk.complete();
    if (issued === undefined) throw new Error(`node ${id} has no write under way`);
    const last = issued.write?.entries.at(-1);
    if (issued.write !== null) {
      this.trace(`${id} persisted${last === undefined ? "" : ` ${last.index}/${last.term}`}`);
    }
    for (const message of issued.messages) this.send(message);
    if (last === undefined) {
      if (!node.holdsApplies) this.apply(id);
      return;
    }
    this.step(id, [{ type: "persisted", index: last.index, term: last.term }]);
  }

  /** Applies a member's entries that are committed and durable. */
  apply(id: number): void {
    const node = this.node(id);
    const { commitIndex } = this.status(id);
    const from = node.disk.applied.metadata.index;
    const to = Math.min(commitIndex, node.disk.lastIndex);
    // Don't apply a log entry that a pending disk write will overwrite, as it wasn't committed.
    const isReplaced = node.disk.issued.some(
      ({ write }) => (write?.entries[0]?.index ?? to + 1) <= to,
    );
    if (from >= to || isReplaced) return;
    for (let index = from + 1; index <= to; index += 1) {
      this.#invariants.applied(toNodeId(id), node.disk.apply(index));
    }
    this.trace(`  ${id} applies up to ${to}`);
    this.step(id, [{ type: "applied", index: toLogIndex(to) }]);
  }

  /** Removes the packet at position `at` from the network and delivers it. */
  deliver(at: number): void {
    const [packet] = this.packets.splice(at, 1);
    if (packet === undefined) throw new Error(`there is no packet ${at}`);
    if (packet.type === "snapshot") {
      this.#deliverSnapshot(packet);
      return;
    }
    const { message } = packet;
    const raft = this.nodes.get(message.to)?.raft ?? null;
    const link = `${message.from}->${message.to}`;
    if (raft === null) {
      this.trace(`${link} ${message.type} has no receiver`);
      return;
    }
    this.trace(`${message.to} receives ${message.type} from ${message.from}`);
    this.step(message.to, [{ type: "message", message }]);
  }

  /** Drops the packet at position `at` in the simulated network's queue. */
  drop(at: number): void {
    const [packet] = this.packets.splice(at, 1);
    if (packet?.type === "snapshot") {
      this.trace(`${packet.from}->${packet.to} snapshot lost`);
      this.#reportSnapshot(packet, false);
    } else if (packet !== undefined) {
      const { from, to, type } = packet.message;
      this.trace(`${from}->${to} ${type} lost`);
    }
  }

  linkOf(packet: Packet): string {
    const { from, to } = packet.type === "message" ? packet.message : packet;
    return `${from}->${to}`;
  }

  /** Runs the cluster until it's idle, except for writes and packets that the test holds back. */
  stabilize(): void {
    for (let rounds = 0; ; rounds += 1) {
      if (rounds > 10_000) throw new Error("the cluster does not come to rest");
      const writer = this.#nextWriter();
      if (writer !== null) {
        this.persist(writer.id);
        continue;
      }
      const isFree = this.held.size === 0 && this.packets.length > 0;
      const at = isFree
        ? 0
        : this.packets.findIndex((packet) => !this.held.has(this.linkOf(packet)));
      if (at < 0) return;
      this.deliver(at);
    }
  }

  #nextWriter(): TestNode | null {
    for (const node of this.nodes.values()) {
      if (!node.holdsWrites && node.raft !== null && node.disk.issued.length > 0) return node;
    }
    return null;
  }

  #deliverSnapshot(packet: SnapshotPacket): void {
    const { from, to, snapshot } = packet;
    const target = this.nodes.get(to);
    if (target === undefined || target.raft === null) {
      this.trace(`${from}->${to} snapshot has no receiver`);
      this.#reportSnapshot(packet, false);
    } else if (packet.isAccepted === true) {
      this.#install(target, packet);
    } else {
      const message: Message = {
        type: "installSnapshot",
        from: toNodeId(from),
        to: toNodeId(to),
        term: toTerm(packet.term),
        snapshot: snapshot.metadata,
      };
      this.sent.push(message);
      this.trace(`${to} receives ${formatMessage(message)}`);
      this.step(to, [{ type: "message", message }]);
      const { term, commitIndex } = this.status(to);
      const isWanted = term === packet.term && commitIndex < snapshot.metadata.index;
      if (!isWanted) this.#reportSnapshot(packet, false);
      else if (target.holdsReads) this.packets.push({ ...packet, isAccepted: true });
      else this.#install(target, packet);
    }
  }

  #install({ id, disk, inbox }: TestNode, packet: SnapshotPacket): void {
    const { metadata } = packet.snapshot;
    while (disk.issued.length > 0) this.persist(id);
    const isWanted = this.status(id).commitIndex < metadata.index;
    if (isWanted) {
      disk.install(packet.snapshot);
      this.trace(`${id} installed the snapshot up to ${metadata.index}`);
      // Report the installed snapshot before any queued input, which may refer to its entries.
      inbox.unshift({ type: "snapshotInstalled", snapshot: metadata });
      this.step(id, []);
    }
    this.#reportSnapshot(packet, isWanted);
  }

  #reportSnapshot(packet: SnapshotPacket, delivered: boolean): void {
    const { from, to, snapshot } = packet;
    if ((this.nodes.get(from)?.raft ?? null) === null) return;
    const { index } = snapshot.metadata;
    this.trace(`${from} learns: snapshot for ${to} ${delivered ? "delivered" : "not delivered"}`);
    this.step(from, [{ type: "snapshotSent", to: toNodeId(to), index, delivered }]);
  }

  #serveReads(id: number, effects: Effects): void {
    const node = this.node(id);
    for (const to of effects.snapshotsToSend) {
      const { term } = this.status(id);
      const snapshot = node.disk.applied;
      this.trace(`  ${id}->${to} snapshot up to ${snapshot.metadata.index}`);
      const packet: Packet = { type: "snapshot", from: id, to, term, snapshot };
      this.packets.push(packet);
      if (this.cut.has(`${id}->${to}`)) this.drop(this.packets.indexOf(packet));
    }
    for (const { to, from, toIndex, bytesMax } of effects.entriesToRead) {
      this.trace(`  ${id} reads entries ${from} to ${toIndex} from its disk for ${to}`);
      const entries = node.disk.read(from, toIndex, bytesMax);
      node.inbox.push({ type: "entriesRead", to, entries });
      if (!node.holdsReads) this.step(id, []);
    }
  }

  #record(id: number, effects: Effects): void {
    for (const { id: request, index, term } of effects.accepted) {
      this.#outcome(request, id, `accepted at ${index}/${term}`);
    }
    for (const { id: request, reason, detail } of effects.rejected) {
      this.#outcome(request, id, `rejected ${reason}: ${detail}`);
    }
    for (const { id: request, index } of effects.reads) {
      this.#outcome(request, id, `may read at ${index}`);
    }
    for (const request of effects.transferred) this.#outcome(request, id, "transferred");
  }

  #outcome(request: number, node: number, text: string): void {
    this.outcomes.push({ id: request, node, text });
    this.trace(`  request ${request} at ${node}: ${text}`);
  }

  #traceRole(before: RaftStatus, after: RaftStatus): void {
    const isSame = before.role === after.role && before.term === after.term;
    if (!isSame) this.trace(`  ${after.id} is ${after.role} in term ${after.term}`);
  }
}
