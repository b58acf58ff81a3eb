/** Checks liveness: any healthy, connected majority of the voters elects a leader and commits. */
import assert from "node:assert/strict";
import {
  type Configuration,
  decodeConfiguration,
  type Entry,
  type Member,
} from "../../src/raft/index.ts";
import { TestCluster } from "./test-cluster.ts";
import { formatStatus } from "./test-format.ts";

/** A healthy majority must make progress within this many ticks. */
const PROGRESS_TICKS_MAX = 400;
const PROPOSAL_TICKS = 20;

const encoder = new TextEncoder();

/** A set of nodes as a bit mask, indexed by their position in the cluster. */
type NodeSet = number;

function sizeOf(set: NodeSet): number {
  let size = 0;
  for (let rest = set; rest !== 0; rest &= rest - 1) size += 1;
  return size;
}

interface PossibleConfiguration {
  readonly voters: NodeSet;
  readonly learners: NodeSet;
  /** The node whose log has this unapplied membership change, or null if it's already applied. */
  readonly holder: NodeSet | null;
}

/**
 * Returns the largest sets of nodes whose loss leaves a majority. During a membership change, the
 * survivors must be a majority of both the old and the new voters, because they can't know if it
 * was committed. A change is ignored if every node that has it in its log is either lost or a
 * non-leader that the change removes from the voters.
 * @param mayPromoteLost whether a surviving leader may promote learners right after their loss
 */
export function largestLosses(
  cluster: TestCluster,
  mayPromoteLost: boolean,
): readonly ReadonlySet<number>[] {
  const ids = [...cluster.nodes.keys()];
  const configurations = possibleConfigurations(cluster);
  const isSurvivable = (lost: NodeSet): boolean =>
    configurations.every(({ voters, learners, holder }) => {
      if (holder !== null && (holder & ~lost) === 0) return true;
      const promoted = mayPromoteLost ? learners & lost : 0;
      return sizeOf(voters & ~lost) * 2 > sizeOf(voters | promoted);
    });
  const losses: ReadonlySet<number>[] = [];
  for (let lost = 0; lost < 2 ** ids.length; lost += 1) {
    const mayLoseMore = ids.some((_, at) => !(lost & (1 << at)) && isSurvivable(lost | (1 << at)));
    if (mayLoseMore || !isSurvivable(lost)) continue;
    losses.push(new Set(ids.filter((_, at) => lost & (1 << at))));
  }
  return losses;
}

/** Returns the newest configuration that any node applied, and those that may follow it. */
function possibleConfigurations(cluster: TestCluster): readonly PossibleConfiguration[] {
  const ids = [...cluster.nodes.keys()];
  const bitsOf = (members: readonly Member[]): NodeSet =>
    members.reduce((bits, { id }) => bits | (1 << ids.indexOf(id)), 0);
  const [newest] = [...cluster.nodes.values()]
    .map(({ disk }) => disk.applied.metadata)
    .sort((a, b) => b.index - a.index);
  const found: PossibleConfiguration[] = [];
  const add = ({ members }: Configuration, holder: number | null): void => {
    const voters = bitsOf(members.filter(({ role }) => role === "voter"));
    const learners = bitsOf(members) & ~voters;
    const bit = holder === null ? null : 1 << ids.indexOf(holder);
    const isLeader = holder !== null && cluster.node(holder).status?.role === "leader";
    if (bit === null || (voters & bit) !== 0 || isLeader) {
      found.push({ voters, learners, holder: bit });
    }
  };
  const addLater = (entry: Entry, holder: number): void => {
    // Ignore configuration entries at or before the newest applied one: they're obsolete.
    if (entry.type !== "configuration" || entry.index <= (newest?.index ?? 0)) return;
    add(decodeConfiguration(entry.data), holder);
  };
  if (newest !== undefined) add(newest.configuration, null);
  for (const { id, disk } of cluster.nodes.values()) {
    for (const entry of disk.entries) addLater(entry, id);
    for (const { write } of disk.issued) {
      for (const entry of write?.entries ?? []) addLater(entry, id);
    }
  }
  for (const packet of cluster.packets) {
    if (packet.type !== "message" || packet.message.type !== "appendEntries") continue;
    for (const entry of packet.message.entries) addLater(entry, packet.message.to);
  }
  return found;
}

/** Returns the cluster after a power cut: some pending writes are lost, and states may be older. */
export function afterPowerCut(
  cluster: TestCluster,
  random: () => number,
  lost: ReadonlySet<number> = new Set(),
): TestCluster {
  const restarted = new TestCluster(cluster.trace);
  restarted.options = cluster.options;
  for (const node of cluster.nodes.values()) {
    if (lost.has(node.id)) continue;
    const disk = node.disk.copy();
    while (disk.issued.length > 0 && random() < 0.5) disk.complete();
    disk.crash();
    if (random() < 0.5) disk.loseUnsyncedState();
    restarted.addDisk(node.id, disk);
  }
  return restarted;
}

/**
 * Asserts that every surviving member applies a new write.
 * @returns the number of ticks that this took
 */
export function requireProgress(cluster: TestCluster, random: () => number): number {
  const goal = `goal ${cluster.nextRequest()}`;
  const data = encoder.encode(goal);
  const hasApplied = (id: number): boolean =>
    cluster.node(id).disk.applied.commands.at(-1) === goal;
  let proposalTick = 0;
  for (let ticks = 1; ticks <= PROGRESS_TICKS_MAX; ticks += 1) {
    for (const node of cluster.nodes.values()) {
      node.random = random();
      cluster.step(node.id, [{ type: "tick" }]);
    }
    cluster.stabilize();
    const leader = leaderOf(cluster);
    if (leader === null) continue;
    const { members } = cluster.status(leader).configuration;
    if (members.every(({ id }) => !cluster.nodes.has(id) || hasApplied(id))) return ticks;
    if (hasApplied(leader) || ticks < proposalTick) continue;
    proposalTick = ticks + PROPOSAL_TICKS;
    cluster.step(leader, [{ type: "propose", id: cluster.nextRequest(), data }]);
  }
  const statuses = [...cluster.nodes.keys()].map((id) => formatStatus(cluster.status(id)));
  assert.fail(`no progress in ${PROGRESS_TICKS_MAX} ticks:\n${statuses.join("\n")}`);
}

/** Returns the ID of the leader with the highest term, or null. */
function leaderOf(cluster: TestCluster): number | null {
  let leader: number | null = null;
  let term = 0;
  for (const { id, status } of cluster.nodes.values()) {
    if (status?.role !== "leader" || status.term <= term) continue;
    leader = id;
    term = status.term;
  }
  return leader;
}
