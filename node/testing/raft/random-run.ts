/**
 * Random runs of a cluster of cores from one seed: any fault and any delay, checked for safety
 * after every step. From time to time the power fails, and whichever majority is left must make
 * progress. A failing seed replays exactly.
 */
import assert from "node:assert/strict";
import { seededRandom } from "../../../tests/seeded-random.test-kit.ts";
import {
  type Input,
  type MembershipChange,
  type Message,
  type RaftOptions,
  toLogIndex,
  toNodeId,
  toTerm,
} from "../../src/raft/index.ts";
import { afterPowerCut, largestLosses, requireProgress } from "./healthy-majority.ts";
import { defaultOptions, TestCluster, testMember } from "./test-cluster.ts";

const ACTIONS = 2_500;
/** The number of random actions between two power cuts. */
const ACTIONS_PER_POWER_CUT = 500;
const NODES_MAX = 7;
/** If more packets than this are in flight, some are dropped. */
const PACKETS_MAX = 200;

/** Statistics of the random runs. */
export interface RunStats {
  /** The number of steps that the Raft cores took. */
  readonly steps: number;
  readonly commands: number;
  readonly leaders: number;
  readonly snapshots: number;
  /** The number of membership changes that a leader accepted. */
  readonly changes: number;
  readonly reads: number;
  /** The number of surviving majorities that were checked for progress. */
  readonly majorities: number;
  /** How many liveness checks ran while a membership change was possibly uncommitted. */
  readonly majoritiesInChange: number;
  /** The most ticks that a majority needed to commit a new write after a simulated power cut. */
  readonly slowestTicks: number;
}

export const noStats: RunStats = {
  steps: 0,
  commands: 0,
  leaders: 0,
  snapshots: 0,
  changes: 0,
  reads: 0,
  majorities: 0,
  majoritiesInChange: 0,
  slowestTicks: 0,
};

export function addStats(a: RunStats, b: RunStats): RunStats {
  return {
    steps: a.steps + b.steps,
    commands: a.commands + b.commands,
    leaders: a.leaders + b.leaders,
    snapshots: a.snapshots + b.snapshots,
    changes: a.changes + b.changes,
    reads: a.reads + b.reads,
    majorities: a.majorities + b.majorities,
    majoritiesInChange: a.majoritiesInChange + b.majoritiesInChange,
    slowestTicks: Math.max(a.slowestTicks, b.slowestTicks),
  };
}

const encoder = new TextEncoder();

function hasPendingChange({ nodes }: TestCluster): boolean {
  return [...nodes.values()].some(
    ({ status }) => status !== null && status.configurationIndex > status.commitIndex,
  );
}

/** Returns the commands that the most advanced member has applied. */
function longestHistory({ nodes }: TestCluster): readonly string[] {
  return [...nodes.values()]
    .map(({ disk }) => disk.applied.commands)
    .reduce((a, b) => (b.length > a.length ? b : a));
}

class RandomRun {
  readonly #cluster: TestCluster;
  readonly #random: () => number;
  /** The speed of each member's clock in ticks per step, by ID. Some are fast, others very slow. */
  readonly #clockRates: readonly number[];
  #proposals = 0;
  #changes = 0;
  #majorities = 0;
  #majoritiesInChange = 0;
  #slowestTicks = 0;
  #stepsAfterPowerCuts = 0;

  constructor(seed: number, trace: (line: string) => void) {
    this.#random = seededRandom(seed);
    this.#cluster = new TestCluster(trace);
    this.#cluster.options = this.#drawOptions();
    this.#cluster.allowsFollowerCommit = this.#random() < 0.8;
    this.#clockRates = Array.from({ length: 5 }, () => this.#pick([1, 1, 1, 0.05, 12]));
    this.#cluster.addNodes(1 + this.#below(5), this.#below(2));
    for (const node of this.#cluster.nodes.values()) node.random = this.#random();
  }

  #drawOptions(): RaftOptions {
    return {
      ...defaultOptions,
      electionTimeoutTicks: this.#pick([3, 5, 10]),
      heartbeatTicks: this.#pick([1, 2]),
      appendBytesMax: this.#pick([1, 16, 64, 1_000_000]),
      appendsAheadMax: this.#pick([1, 2, 64]),
      inflightMessagesMax: this.#pick([1, 4, 64]),
      inflightBytesMax: this.#pick([4, 64, 1_000_000]),
      uncommittedBytesMax: this.#pick([8, 64, 1_000_000]),
      cacheBytesMax: this.#pick([0, 128, 1_000_000]),
      promotionGapMax: this.#pick([0, 3, 50]),
      promotionTicks: this.#pick([0, 3, 20]),
      pendingReadsMax: this.#pick([1, 3, 1_000]),
      readRoundsMax: this.#pick([1, 2, 32]),
    };
  }

  /** Performs random actions and faults. The cluster checks its invariants after every step. */
  disturb(actions: number): void {
    for (let n = 1; n <= actions; n += 1) {
      this.#act();
      if (n % ACTIONS_PER_POWER_CUT === 0) this.#cutPower();
    }
  }

  /** Checks progress after a power cut, on copies of the disks so that the run is unaffected. */
  #cutPower(): void {
    const restarted = afterPowerCut(this.#cluster, this.#random);
    for (const lost of largestLosses(restarted, false)) {
      this.#cluster.trace(`power cut; permanently lost: ${[...lost]}`);
      this.#requireProgress(afterPowerCut(restarted, this.#random, lost));
    }
  }

  /** Heals all faults, and then takes a minority of the nodes down without restarting the rest. */
  recover(): void {
    const cluster = this.#cluster;
    cluster.cut.clear();
    for (const node of cluster.nodes.values()) {
      node.holdsWrites = false;
      node.holdsApplies = false;
      node.holdsReads = false;
      if (node.raft === null) cluster.start(node.id);
      else cluster.step(node.id, []);
    }
    const lost = this.#pick(largestLosses(cluster, cluster.options.promotionTicks > 0));
    for (const id of lost) {
      cluster.crash(id);
      cluster.nodes.delete(id);
    }
    this.#cluster.trace(`healed; permanently lost: ${[...lost]}`);
    this.#requireProgress(cluster);
    this.#assertReadsAreFresh();
  }

  #requireProgress(cluster: TestCluster): void {
    const { steps } = cluster;
    const known = longestHistory(this.#cluster);
    if (hasPendingChange(cluster)) this.#majoritiesInChange += 1;
    const ticks = requireProgress(cluster, this.#random);
    const kept = longestHistory(cluster).slice(0, known.length);
    assert.deepEqual(kept, known, "what was applied before must stay");
    this.#majorities += 1;
    this.#slowestTicks = Math.max(this.#slowestTicks, ticks);
    if (cluster !== this.#cluster) this.#stepsAfterPowerCuts += cluster.steps - steps;
  }

  stats(): RunStats {
    const { sent, outcomes, nodes, steps } = this.#cluster;
    const applied = [...nodes.values()].map(({ disk }) => disk.applied);
    return {
      steps: steps + this.#stepsAfterPowerCuts,
      commands: Math.max(...applied.map(({ commands }) => commands.length)),
      leaders: new Set(sent.flatMap((m) => (m.type === "appendEntries" ? [m.term] : []))).size,
      snapshots: sent.filter((message) => message.type === "installSnapshot").length,
      changes: this.#changes,
      reads: outcomes.filter(({ text }) => text.startsWith("may read")).length,
      majorities: this.#majorities,
      majoritiesInChange: this.#majoritiesInChange,
      slowestTicks: this.#slowestTicks,
    };
  }

  #act(): void {
    const cluster = this.#cluster;
    const dice = this.#random();
    const id = this.#anyNode();
    const node = cluster.node(id);
    if (dice < 0.45) this.#movePacket();
    else if (dice < 0.6) this.#persistSome();
    else if (node.raft === null) {
      node.random = this.#random();
      if (this.#random() < 0.3) cluster.start(id);
    } else if (dice < 0.65) cluster.apply(id);
    else if (dice < 0.83) this.#tick(id);
    else if (dice < 0.92) this.#propose(id, this.#nextText());
    else this.#disturbNode(id);
  }

  #disturbNode(id: number): void {
    const cluster = this.#cluster;
    const dice = this.#random();
    if (dice < 0.25) this.#read(id);
    else if (dice < 0.45) this.#change(id);
    else if (dice < 0.52)
      this.#request(id, (request) => ({
        type: "transferLeadership",
        id: request,
        target: this.#random() < 0.5 ? null : toNodeId(this.#anyNode()),
      }));
    else if (dice < 0.65) this.#compact(id);
    else if (dice < 0.73) this.#crash(id);
    else if (dice < 0.8)
      cluster.step(id, [{ type: "unreachable", nodeId: toNodeId(this.#anyNode()) }]);
    else if (dice < 0.82) cluster.step(id, [{ type: "sendCommit" }]);
    else if (dice < 0.87) this.#changeSpeed(id);
    else if (dice < 0.94) cluster.cut.add(`${this.#anyNode()}->${this.#anyNode()}`);
    else cluster.cut.clear();
  }

  /** Makes a member's disk or state machine fall behind, or catch up. */
  #changeSpeed(id: number): void {
    const node = this.#cluster.node(id);
    node.holdsApplies = this.#random() < 0.5;
    node.holdsReads = this.#random() < 0.5;
  }

  /** Crashes a member. Writes that weren't acknowledged may still be durable. */
  #crash(id: number): void {
    const { disk } = this.#cluster.node(id);
    while (disk.issued.length > 0 && this.#random() < 0.5) disk.complete();
    this.#cluster.crash(id);
    if (this.#random() < 0.5) disk.loseUnsyncedState();
  }

  #tick(id: number): void {
    const node = this.#cluster.node(id);
    node.random = this.#random();
    const rate = this.#clockRates[id % this.#clockRates.length] ?? 1;
    const count = rate < 1 ? Number(this.#random() < rate) : 1 + this.#below(rate);
    const ticks: Input[] = Array.from({ length: count }, () => ({ type: "tick" }));
    this.#cluster.step(id, ticks);
  }

  #movePacket(): void {
    const { packets, sent } = this.#cluster;
    // Any message that was ever sent may be delivered again, however late.
    const late = this.#random() < 0.03 ? sent[this.#below(sent.length)] : undefined;
    if (late !== undefined) packets.push({ type: "message", message: late });
    if (packets.length === 0) return;
    // Packets usually arrive in order, but not always. A long queue drops some of them.
    const at = this.#random() < 0.7 ? 0 : this.#below(packets.length);
    const packet = packets[at];
    const dice = this.#random();
    if (dice < 0.06 || packets.length > PACKETS_MAX) this.#cluster.drop(at);
    else if (dice < 0.2 && packet?.type === "message") this.#deliverWithNext(at, packet.message);
    else this.#cluster.deliver(at);
  }

  /** Delivers a message so that the receiver handles it in one step with its next input. */
  #deliverWithNext(at: number, message: Message): void {
    const { packets, nodes } = this.#cluster;
    const receiver = nodes.get(message.to);
    if (receiver === undefined || receiver.raft === null) return;
    packets.splice(at, 1);
    receiver.inbox.push({ type: "message", message });
  }

  #persistSome(): void {
    const id = this.#anyNode();
    const { raft, disk } = this.#cluster.node(id);
    if (raft === null) return;
    for (let n = this.#below(4); n > 0 && disk.issued.length > 0; n -= 1) this.#cluster.persist(id);
  }

  #nextText(): string {
    this.#proposals += 1;
    return `${this.#proposals}`;
  }

  #propose(id: number, text: string): void {
    this.#request(id, (request) => ({ type: "propose", id: request, data: encoder.encode(text) }));
  }

  #readsAsked = new Map<number, number>();

  /** Starts a read, and records the highest index that any node had applied at that time. */
  #read(id: number): void {
    const applied = [...this.#cluster.nodes.values()].map((n) => n.disk.applied.metadata.index);
    this.#request(id, (request) => {
      this.#readsAsked.set(request, Math.max(...applied));
      return { type: "readIndex", id: request };
    });
  }

  #outcomesSeen = 0;

  /** Asserts linearizability: a read sees at least what any node had applied when it began. */
  #assertReadsAreFresh(): void {
    const { outcomes } = this.#cluster;
    for (; this.#outcomesSeen < outcomes.length; this.#outcomesSeen += 1) {
      const { id = 0, text = "" } = outcomes[this.#outcomesSeen] ?? {};
      const asked = this.#readsAsked.get(id);
      const granted = /^may read at (\d+)$/.exec(text)?.[1];
      if (asked === undefined || granted === undefined) continue;
      assert.ok(Number(granted) >= asked, `read ${id} at ${granted}, ${asked} was applied before`);
    }
  }

  #change(id: number): void {
    const cluster = this.#cluster;
    const subject = toNodeId(this.#anyNode());
    const kinds = ["addLearner", "promote", "demote", "remove"] as const;
    const type = kinds[this.#below(kinds.length)] ?? "remove";
    if (type === "addLearner" && cluster.nodes.size >= NODES_MAX) return;
    const name = `m${cluster.nextRequest()}`;
    const { incarnation } = testMember(cluster.nextRequest());
    const change: MembershipChange =
      type === "addLearner"
        ? { type, name, incarnation, peerAddress: "p:1", clientAddress: "c" }
        : { type, nodeId: subject };
    const request = cluster.nextRequest();
    const { accepted } = cluster.step(id, [{ type: "changeMembership", id: request, change }]);
    this.#changes += accepted.length;
    const index = accepted[0]?.index;
    if (type !== "addLearner" || index === undefined || cluster.nodes.has(index)) return;
    cluster.addNode(index, { members: [], compacted: 0, entryTerms: [] });
  }

  #compact(id: number): void {
    const { disk } = this.#cluster.node(id);
    const { index } = disk.applied.metadata;
    if (index <= disk.compacted.index || disk.issued.length > 0) return;
    disk.compact(index);
    const term = toTerm(disk.compacted.term);
    this.#cluster.step(id, [{ type: "compacted", index: toLogIndex(index), term }]);
  }

  #request(id: number, make: (request: number) => Input): void {
    this.#cluster.step(id, [make(this.#cluster.nextRequest())]);
  }

  #anyNode(): number {
    const ids = [...this.#cluster.nodes.keys()];
    return ids[this.#below(ids.length)] ?? 1;
  }

  #below(count: number): number {
    return Math.floor(this.#random() * count);
  }

  #pick<T>(items: readonly T[]): T {
    const item = items[this.#below(items.length)];
    if (item === undefined) throw new RangeError("nothing to pick from");
    return item;
  }
}

/**
 * Executes one random run.
 * @throws on any safety violation or lack of progress
 */
export function runRandomly(seed: number, trace: (line: string) => void = () => {}): RunStats {
  const run = new RandomRun(seed, trace);
  run.disturb(ACTIONS);
  run.recover();
  return run.stats();
}
