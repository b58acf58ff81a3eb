/**
 * The store of a simulated world. It has one agreed membership, and a leader while a majority of
 * voters is up. Learners catch up and are promoted by the leader. The disks belong to the claims.
 */
import type { Alarm, ClusterStatus, Epoch } from "@kvcluster/protocol";

export interface Disk {
  clusterId: string;
  nodeId: number;
  matchIndex: number;
  isCorrupt: boolean;
  /** The cluster membership that the node last learned of. */
  members: readonly SimMember[];
  isRemoved: boolean;
  /** The alarm that makes the node reject writes, if any. */
  alarm?: Alarm["code"] | null;
}

export interface SimMember {
  readonly id: number;
  readonly name: string;
  readonly role: "voter" | "learner";
}

/** A running node process, with its disk. */
export interface Live {
  readonly pod: string;
  readonly disk: Disk | null;
}

const CATCH_UP_ENTRIES = 400;
const PROMOTION_TICKS = 2;

export function quorumOf(voters: number): number {
  return Math.floor(voters / 2) + 1;
}

export class SimStore {
  clusterId: string | null = null;
  members: readonly SimMember[] = [];
  leader: number | null = null;
  term = 0;
  commitIndex = 0;
  bootstraps = 0;
  /** The times at which the operator removed a voter to replace it. */
  readonly replacements: number[] = [];
  /** The expected number of voters, including those that were removed and await replacement. */
  #size = 0;
  #epochs: readonly Epoch[] = [];
  readonly #caughtUpTicks = new Map<number, number>();
  readonly #name: string;
  readonly #idPrefix: string;

  constructor(name: string, idPrefix = "") {
    this.#name = name;
    this.#idPrefix = idPrefix;
  }

  /** The cluster ID that the next bootstrap or restore gives the store. */
  get nextId(): string {
    return this.#idPrefix.padEnd(31, "c") + (this.bootstraps + 1);
  }

  bootstrap(pod: string): Disk {
    this.clusterId = this.nextId;
    this.bootstraps += 1;
    this.commitIndex += 1;
    this.members = [{ id: this.commitIndex, name: pod, role: "voter" }];
    const disk = this.newDisk(this.commitIndex);
    this.lead(disk.nodeId);
    return disk;
  }

  newDisk(nodeId: number): Disk {
    const { members, clusterId } = this;
    const disk = { nodeId, matchIndex: 0, isCorrupt: false, isRemoved: false };
    return { ...disk, clusterId: clusterId ?? "", members };
  }

  /** Creates a one-member cluster from a disk's log, without making it the current store yet. */
  salvage(source: Disk, suffix: string): Disk {
    const nodeId = this.commitIndex + 1;
    const members = [{ id: nodeId, name: `${this.#name}-0`, role: "voter" } as const];
    return {
      ...source,
      clusterId: `salvaged-${this.#idPrefix}${suffix}`,
      nodeId,
      members,
      isRemoved: false,
    };
  }

  /** Switches the simulated store to the new cluster that a recovery wrote to this disk. */
  continueFrom({ clusterId, members, nodeId }: Disk): void {
    Object.assign(this, { clusterId, members, leader: null, commitIndex: nodeId });
    this.#size = 1;
  }

  addLearner(name: string): number {
    this.commitIndex += 1;
    this.members = [...this.members, { id: this.commitIndex, name, role: "learner" }];
    return this.commitIndex;
  }

  /**
   * Removes a member.
   * @param isReplacement its node will rejoin as a new member
   */
  remove(id: number, isReplacement = false): void {
    this.commitIndex += 1;
    this.members = this.members.filter((member) => member.id !== id);
    if (!isReplacement) this.#size = this.voters().length;
    if (this.leader === id) this.leader = null;
  }

  voters(): readonly SimMember[] {
    return this.members.filter(({ role }) => role === "voter");
  }

  /** Lowers the expected number of voters to `replicas`, as after a scale-down. */
  limitSize(replicas: number): void {
    this.#size = Math.min(this.#size, replicas);
  }

  /**
   * Returns how many other voters must stay up when one restarts or is removed: a majority.
   * @param replicas `spec.replicas`, which caps the cluster size unless there are more voters
   */
  othersNeeded(replicas: number): number {
    const size = Math.max(Math.min(this.#size, replicas), this.voters().length);
    return size < 3 ? size - 1 : quorumOf(size);
  }

  isUp(id: number, live: readonly Live[]): boolean {
    return live.some(({ disk }) => disk?.nodeId === id && !disk.isCorrupt);
  }

  hasQuorum(members: readonly SimMember[], live: readonly Live[]): boolean {
    const voters = members.filter(({ role }) => role === "voter");
    const up = voters.filter(({ id }) => this.isUp(id, live)).length;
    return voters.length > 0 && up >= quorumOf(voters.length);
  }

  /**
   * Advances the store one tick.
   * @param writes entries that clients write if it has a leader
   */
  tick(live: readonly Live[], writes: number): void {
    if (this.clusterId === null) return;
    this.#elect(live);
    if (this.leader === null) return;
    this.commitIndex += writes;
    for (const { disk } of live) if (disk !== null) this.#replicate(disk);
    this.#promote(live);
  }

  #elect(live: readonly Live[]): void {
    if (!this.hasQuorum(this.members, live)) {
      this.leader = null;
      return;
    }
    if (this.leader !== null && this.isUp(this.leader, live)) return;
    const able = this.voters()
      .map(({ id }) => live.find(({ disk }) => disk?.nodeId === id && !disk.isCorrupt)?.disk)
      .filter((disk) => disk !== undefined && disk !== null);
    const best = able.sort((a, b) => b.matchIndex - a.matchIndex)[0];
    this.lead(best?.nodeId ?? null);
  }

  lead(id: number | null): void {
    this.term += 1;
    this.leader = id;
    this.commitIndex += 1;
    const { term, commitIndex: firstIndex } = this;
    this.#epochs = [...this.#epochs, { term, id: term, firstIndex, startedAtMs: term }];
  }

  #replicate(disk: Disk): void {
    if (disk.clusterId !== this.clusterId || disk.isCorrupt || disk.isRemoved) return;
    const member = this.members.find(({ id }) => id === disk.nodeId);
    // A node that was down while it was removed never learns of its removal.
    const knewItself = disk.members.some(({ id }) => id === disk.nodeId);
    if (member === undefined) {
      disk.isRemoved = knewItself && disk.nodeId % 2 === 0;
      return;
    }
    disk.members = this.members;
    const isLeader = disk.nodeId === this.leader;
    const next = isLeader ? this.commitIndex : disk.matchIndex + CATCH_UP_ENTRIES;
    disk.matchIndex = Math.min(this.commitIndex, next);
  }

  #promote(live: readonly Live[]): void {
    for (const { id, role } of this.members) {
      const disk = live.find((one) => one.disk?.nodeId === id)?.disk ?? null;
      const isClose = disk !== null && this.commitIndex - disk.matchIndex <= 100;
      const ticks = role === "learner" && isClose ? (this.#caughtUpTicks.get(id) ?? 0) + 1 : 0;
      this.#caughtUpTicks.set(id, ticks);
      if (ticks < PROMOTION_TICKS) continue;
      const next = this.members.map((m) => (m.id === id ? { ...m, role: "voter" as const } : m));
      if (!this.hasQuorum(next, live)) continue;
      this.commitIndex += 1;
      const before = this.members;
      this.members = next;
      // Tell the other nodes of the learner's promotion, so that it survives a leader loss.
      for (const { disk: other } of live) {
        if (other?.members === before) other.members = next;
      }
      this.#size = Math.max(this.#size, this.voters().length);
      return;
    }
  }

  /** Simulates `GET /v1/cluster` on the node with the given disk. */
  statusOf(pod: string, disk: Disk, live: readonly Live[]): ClusterStatus {
    const isLeader = this.leader === disk.nodeId;
    const leader = this.members.find(({ id }) => id === this.leader);
    const isReported = this.leader !== null && disk.members.some(({ id }) => id === disk.nodeId);
    const own = disk.members.find(({ id }) => id === disk.nodeId);
    const members = isLeader ? this.members : disk.members;
    const index = isLeader ? this.commitIndex : disk.matchIndex;
    const epochs = this.#epochs.filter(({ firstIndex }) => firstIndex <= index);
    const lineage = { index, term: epochs.at(-1)?.term ?? 0, epochs };
    return {
      clusterId: disk.clusterId,
      node: {
        id: disk.nodeId,
        name: pod,
        role: isLeader ? "leader" : own?.role === "learner" ? "learner" : "follower",
        term: this.term,
        appliedIndex: disk.matchIndex,
        commitIndex: index,
        lastTerm: lineage.term,
        lastIndex: index,
        revision: index,
        lineage,
      },
      leader: isReported && leader !== undefined ? { id: leader.id, name: leader.name } : null,
      members: members.map((member) => ({
        ...member,
        incarnation: member.id.toString(16).padStart(32, "0"),
        peerAddress: `${member.name}.${this.#name}-peers.test.svc:5100`,
        clientAddress: `http://${member.name}.${this.#name}-peers.test.svc:5000`,
        ...(isLeader ? this.#progressOf(member.id, live) : {}),
      })),
    };
  }

  #progressOf(id: number, live: readonly Live[]): { matchIndex: number; healthy: boolean } {
    if (id === this.leader) return { matchIndex: this.commitIndex, healthy: true };
    const disk = live.find((one) => one.disk?.nodeId === id)?.disk ?? null;
    return { matchIndex: disk?.matchIndex ?? 0, healthy: this.isUp(id, live) };
  }
}
