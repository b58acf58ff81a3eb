/**
 * Nodes that each have a log of their own, for faults under which members disagree. Unlike in
 * `store.ts`, nothing is agreed by construction: a node knows only what is on its volume, and any
 * majority that can talk elects a leader. Entries commit at once.
 */
import assert from "node:assert/strict";
import { type ClusterStatus, type Epoch, findFork, type Lineage } from "@kvcluster/protocol";
import type { NodeView, ObservedPod, StoreAction } from "../../src/model/index.ts";
import type { SimPod } from "./kubernetes.ts";
import { SimNodes } from "./nodes.ts";
import type { MapState } from "./shard-map.ts";
import { type Disk, quorumOf, type SimMember, SimStore } from "./store.ts";
import type { World } from "./world.ts";

/** A log entry with the state after it. Histories share the entries before their fork. */
export interface Entry {
  readonly previous: Entry | null;
  readonly index: number;
  readonly epochs: readonly Epoch[];
  readonly members: readonly SimMember[];
  /** The set of keys, one bit each. Every write adds a new key. */
  readonly keys: bigint;
  readonly map?: MapState;
  /** The latest known entries of other shards, by cluster ID. */
  readonly seen?: Readonly<Record<string, Entry>>;
}

export interface LoggedDisk extends Disk {
  log: Entry;
  isRolledBack: boolean;
}

export interface Process {
  readonly pod: SimPod;
  readonly disk: LoggedDisk;
}

export interface Network {
  /** The two ends of the link that is down: pods, shards or "operator". */
  cut: readonly string[];
  /** Whether the nodes are of 0.1.0, which neither reports nor compares lineages. */
  readonly isLegacy: boolean;
}

const NO_ENTRY: Entry = { previous: null, index: 0, epochs: [], members: [], keys: 0n };

export function hasEntry(log: Entry, entry: Entry): boolean {
  let at = log;
  while (at.previous !== null && at.index > entry.index) at = at.previous;
  return at === entry;
}

export function areForked({ disk: a }: Process, { disk: b }: Process): boolean {
  return a.clusterId === b.clusterId && !hasEntry(a.log, b.log) && !hasEntry(b.log, a.log);
}

export function isLinked({ cut }: Network, one: string, other: string): boolean {
  return one === other || !cut.includes(one) || !cut.includes(other);
}

function lineageOf({ index, epochs }: Entry): Lineage {
  return { index, epochs, term: epochs.at(-1)?.term ?? 0 };
}

function lists({ disk }: Process, other: Process): boolean {
  return disk.log.members.some(
    ({ id, name }) => id === other.disk.nodeId && name === other.pod.name,
  );
}

function newDisk(clusterId: string, nodeId: number, log: Entry): LoggedDisk {
  const flags = { isCorrupt: false, isRemoved: false, isRolledBack: false };
  return { ...flags, clusterId, nodeId, log, members: [], matchIndex: log.index };
}

/** Only creates the first disks of clusters. It lists no members, so `rules.ts` doesn't apply. */
export class LoggedStore extends SimStore {
  readonly #world: World;

  constructor(world: World) {
    super(world.name);
    this.#world = world;
    // Let every check of the members pass, as a rolled-back leader would.
    this.leader = 0;
  }

  override bootstrap(): Disk {
    const disk = this.#found(NO_ENTRY);
    this.clusterId = disk.clusterId;
    return disk;
  }

  override salvage(source: Disk): Disk {
    return this.#found((source as LoggedDisk).log);
  }

  #found(state: Entry): Disk {
    const { name, kubernetes } = this.#world;
    const members = [{ id: 1, name: `${name}-0`, role: "voter" } as const];
    const log = {
      ...state,
      previous: NO_ENTRY,
      index: state.index + 1,
      epochs: [],
      members,
      seen: {},
    };
    return newDisk(`${name}-${kubernetes.newUid()}`, 1, log);
  }

  override continueFrom({ clusterId }: Disk): void {
    this.clusterId = clusterId;
  }

  override addLearner(): number {
    return 0;
  }

  override tick(): void {}
}

export class LoggedNodes extends SimNodes {
  readonly #world: World;
  readonly #network: Network;
  /** The entry that each elected process has appended last. */
  readonly #elected = new Map<SimPod, Entry>();

  constructor(world: World, network: Network) {
    super(world);
    this.#world = world;
    this.#network = network;
  }

  #processes(): readonly Process[] {
    const { kubernetes } = this.#world;
    return kubernetes.pods.flatMap((pod) => {
      const disk = this.diskOf(pod) as LoggedDisk | null;
      const isUp = pod.isUp && kubernetes.isNodeUp(pod.nodeName);
      return isUp && disk !== null && !disk.isCorrupt && !disk.isRemoved ? { pod, disk } : [];
    });
  }

  /** Returns the nodes that accept a node's entries, including itself. */
  followersOf(leader: Process): readonly Process[] {
    return this.#processes().filter(
      (one) =>
        !one.disk.isRolledBack &&
        one.disk.clusterId === leader.disk.clusterId &&
        lists(leader, one) &&
        isLinked(this.#network, leader.pod.name, one.pod.name) &&
        hasEntry(leader.disk.log, one.disk.log),
    );
  }

  #hasQuorum(leader: Process, members = leader.disk.log.members): boolean {
    const voters = members.filter(({ role }) => role === "voter").map(({ id }) => id);
    const votes = this.followersOf(leader).filter(({ disk }) => voters.includes(disk.nodeId));
    return votes.length >= quorumOf(voters.length) && votes.some(({ pod }) => pod === leader.pod);
  }

  /** Returns the leaders that have a quorum, the one of the highest term first. */
  leaders(): readonly Process[] {
    return this.#processes()
      .filter((one) => this.#elected.get(one.pod) === one.disk.log && this.#hasQuorum(one))
      .sort((a, b) => b.disk.log.epochs.length - a.disk.log.epochs.length);
  }

  serving(): readonly Process[] {
    return this.leaders().flatMap((leader) => this.followersOf(leader));
  }

  commit(leader: Process, change: Partial<Entry>): void {
    const previous = leader.disk.log;
    const log = { ...previous, ...change, previous, index: previous.index + 1 };
    for (const { disk } of this.followersOf(leader)) {
      const isRemoved = log.members.every(({ id }) => id !== disk.nodeId);
      Object.assign(disk, { log, isRemoved, matchIndex: log.index });
    }
    this.#elected.set(leader.pod, log);
  }

  #elect(candidate: Process): void {
    const { epochs, index } = candidate.disk.log;
    const { random, now: startedAtMs } = this.#world;
    const epoch = {
      term: epochs.length + 1,
      id: random.below(2 ** 31),
      firstIndex: index + 1,
      startedAtMs,
    };
    this.commit(candidate, { epochs: [...epochs, epoch] });
  }

  tick(): void {
    const all = this.#processes();
    // Lineages are exchanged late, so that the operator also meets forks that no node has noticed.
    if (!this.#network.isLegacy && this.#world.random.chance(0.3)) this.#compare(all);
    const leading = this.leaders().map(({ pod }) => pod);
    for (const pod of this.#elected.keys()) if (!leading.includes(pod)) this.#elected.delete(pod);
    for (const one of all) {
      if (this.#hasQuorum(one) && !this.followersOf(one).some(({ pod }) => this.isServing(pod)))
        this.#elect(one);
    }
    // Some leaders are stopped before their first write.
    if (!this.#network.isLegacy && this.#world.random.chance(0.2)) this.#compare(all);
    for (const leader of this.leaders()) {
      const { members } = leader.disk.log;
      const heard = this.followersOf(leader).map(({ disk }) => disk.nodeId);
      const learner = members.find(({ id, role }) => role === "learner" && heard.includes(id));
      this.commit(leader, {
        members: members.map((one) => (one === learner ? { ...one, role: "voter" } : one)),
      });
    }
  }

  #compare(all: readonly Process[]): void {
    for (const one of all) {
      const peers = all.filter(
        (other) =>
          (lists(one, other) || lists(other, one)) &&
          isLinked(this.#network, one.pod.name, other.pod.name),
      );
      const forks = peers.map(({ disk }) => findFork(lineageOf(one.disk.log), lineageOf(disk.log)));
      one.disk.isRolledBack ||= forks.some((fork) => fork?.rolledBack === "first");
    }
  }

  override isServing(pod: SimPod): boolean {
    return this.serving().some((one) => one.pod === pod);
  }

  override checkRestart(): void {}

  override queryNodes(pods: readonly ObservedPod[]): readonly NodeView[] {
    const { kubernetes } = this.#world;
    return pods
      .filter(({ ip }) => ip !== null)
      .map(({ name, uid }) => {
        const pod = kubernetes.pods.find((one) => one.uid === uid);
        return pod?.isUp &&
          kubernetes.isNodeUp(pod.nodeName) &&
          isLinked(this.#network, "operator", name)
          ? this.#respond(pod)
          : { pod: name, type: "unreachable", why: "timeout" };
      });
  }

  #respond(pod: SimPod): NodeView {
    const disk = this.diskOf(pod) as LoggedDisk | null;
    const base = {
      pod: pod.name,
      type: "responded",
      version: "1",
      reasons: [],
      isReady: false,
      status: null,
    } as const;
    if (disk === null || disk.isCorrupt) return { ...base, phase: disk ? "corrupt" : "blank" };
    const stored = {
      clusterId: disk.clusterId,
      keys: Number(disk.log.keys > 0n),
      revision: disk.log.index,
    };
    if (disk.isRemoved) return { ...base, stored, phase: "removed" };
    const status = this.#statusOf({ pod, disk });
    if (disk.isRolledBack) return { ...base, stored, status, phase: "rolledBack" };
    if (this.#world.now < pod.drainingUntil) return { ...base, stored, status, phase: "draining" };
    const isReady = status.leader !== null;
    return {
      ...base,
      ...(isReady && this.#world.reportShards(pod)),
      stored,
      status,
      isReady,
      phase: "serving",
    };
  }

  #statusOf({ pod, disk }: Process): ClusterStatus {
    const leader = this.leaders().find((one) =>
      this.followersOf(one).some((other) => other.pod === pod),
    );
    const heard = leader?.pod === pod ? this.followersOf(leader) : null;
    const lineage = lineageOf(disk.log);
    const { index, term } = lineage;
    return {
      clusterId: disk.clusterId,
      node: {
        ...{ id: disk.nodeId, name: pod.name, term, lastTerm: term },
        ...{ appliedIndex: index, commitIndex: index, lastIndex: index, revision: index },
        role: heard ? "leader" : "follower",
        ...(!this.#network.isLegacy && { lineage }),
      },
      leader: leader ? { id: leader.disk.nodeId, name: leader.pod.name } : null,
      members: disk.log.members.map((member) => {
        const host = `${member.name}.${this.#world.name}-peers.test.svc`;
        const match = heard?.find((one) => one.disk.nodeId === member.id)?.disk.log.index;
        return {
          ...{
            ...member,
            incarnation: "",
            peerAddress: `${host}:5100`,
            clientAddress: `http://${host}:5000`,
          },
          ...(heard && { healthy: match !== undefined, matchIndex: match ?? 0 }),
        };
      }),
    };
  }

  /**
   * Returns the leader that the operator's requests reach.
   * @throws if there is none
   */
  reachedLeader(): Process {
    return (
      this.leaders().find(({ pod }) => isLinked(this.#network, "operator", pod.name)) ??
      assert.fail("no leader")
    );
  }

  override execute(action: StoreAction): void {
    if (action.type === "bootstrap" || action.type === "drainNode") {
      super.execute(action);
      return;
    }
    const leader = this.reachedLeader();
    const { members, index } = leader.disk.log;
    if (action.type === "addMember") {
      const claim = this.#world.kubernetes.claims.find(({ name }) => name.endsWith(action.pod));
      assert.ok(
        claim?.disk === null && members.every(({ name }) => name !== action.pod),
        "it can't join",
      );
      this.commit(leader, {
        members: [...members, { id: index + 1, name: action.pod, role: "learner" }],
      });
      claim.disk = newDisk(leader.disk.clusterId, index + 1, NO_ENTRY);
    } else if (action.type === "removeMember") {
      const rest = members.filter(({ id }) => id !== action.nodeId);
      assert.ok(this.#hasQuorum(leader, rest), "the quorum is at risk");
      this.commit(leader, { members: rest });
    } else if (action.type === "transferLeadership") {
      const target = this.followersOf(leader).find(({ pod }) => pod.name === action.to);
      this.commit(leader, {});
      assert.ok(target !== undefined && this.#hasQuorum(target), "the transfer failed");
      this.#elect(target);
    }
  }
}
