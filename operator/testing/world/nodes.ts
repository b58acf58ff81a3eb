/**
 * The KVCluster nodes of a simulated world: what they report, and what they do when the operator
 * calls them. Calls that would harm the store throw a `Violation`.
 */
import assert from "node:assert/strict";
import type { KVCluster } from "../../src/model/index.ts";
import type { NodeView, ObservedPod } from "../../src/model/observed.ts";
import type { StoreAction } from "../../src/model/plan/action.ts";
import type { SimKubernetes } from "./kubernetes.ts";
import { isBad, type SimPod } from "./kubernetes.ts";
import type { Random } from "./random.ts";
import { checkMove, checkReplacement, checkScaleDown, isToMove, Violation } from "./rules.ts";
import type { SimStore } from "./store.ts";
import { type Disk, quorumOf } from "./store.ts";
import type { SimUsers } from "./users.ts";
import type { SimClaim } from "./volumes.ts";

const CAUGHT_UP = 100;
const DRAIN_MS = 30_000;
const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

export type ShardsReport = Pick<Extract<NodeView, { type: "responded" }>, "shards" | "isDetached">;

/** The parts of `World` that the nodes use. */
interface World {
  readonly cluster: KVCluster;
  readonly kubernetes: SimKubernetes;
  readonly store: SimStore;
  readonly users: SimUsers;
  readonly random: Random;
  readonly now: number;
  readonly clockErrorMs: number;
  restartsByUs: number;
  countKeys(): number;
  /** Returns the shard information that a node adds to its response in a sharded store. */
  reportShards(pod: SimPod): ShardsReport;
}

export class SimNodes {
  /** If true, the nodes reject the operator's token, so it sees only their readiness. */
  rejectsOperator = false;
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
  }

  diskOf(pod: SimPod): Disk | null {
    return this.#world.kubernetes.claimAt(pod.ordinal)?.disk ?? null;
  }

  /** Simulates a node's readiness probe: whether it serves linearizable reads. */
  isServing(pod: SimPod): boolean {
    const disk = this.diskOf(pod);
    const { store } = this.#world;
    if (disk === null || disk.isCorrupt || disk.clusterId !== store.clusterId) return false;
    if (isBad(pod, "keyless") || isBad(pod, "isolated")) return false;
    const isMember = store.members.some(({ id }) => id === disk.nodeId);
    return isMember && store.leader !== null && store.commitIndex - disk.matchIndex <= CAUGHT_UP;
  }

  /**
   * Queries the nodes.
   * @param unreachable the probability that a response is lost
   */
  queryNodes(pods: readonly ObservedPod[], unreachable: number): readonly NodeView[] {
    return pods
      .filter(({ ip }) => ip !== null)
      .map(({ name, uid }): NodeView => {
        const pod = this.#world.kubernetes.pods.find((one) => one.uid === uid);
        const isUp = pod?.isUp === true && this.#world.kubernetes.isNodeUp(pod.nodeName);
        if (!isUp || isBad(pod, "hidden") || this.#world.random.chance(unreachable)) {
          return { pod: name, type: "unreachable", why: "timeout" };
        }
        const view = this.#respond(pod);
        return this.rejectsOperator && view.type === "responded" ? { ...view, status: null } : view;
      });
  }

  #respond(pod: SimPod): NodeView {
    const disk = this.diskOf(pod);
    const base = { pod: pod.name, type: "responded", version: pod.image, reasons: [] } as const;
    const silent = { isReady: false, status: null };
    if (isBad(pod, "keyless")) return { ...base, ...silent, phase: "starting" };
    if (disk === null) return { ...base, ...silent, phase: "blank" };
    if (disk.isCorrupt) return { ...base, ...silent, phase: "corrupt" };
    const stored = {
      clusterId: disk.clusterId,
      keys: this.#world.countKeys(),
      revision: disk.matchIndex,
    };
    if (disk.isRemoved) return { ...base, ...silent, stored, phase: "removed" };
    const known = this.#world.store.statusOf(pod.name, disk, this.#world.kubernetes.live());
    const status = isBad(pod, "isolated") ? { ...known, leader: null } : known;
    const isBeingDeleted = pod.deletingUntil !== null || this.#world.now < pod.drainingUntil;
    const isReady = !isBeingDeleted && this.isServing(pod);
    const alarms =
      disk.alarm == null ? {} : { alarms: [{ code: disk.alarm, message: disk.alarm }] };
    const phase = isBeingDeleted ? "draining" : "serving";
    const shards = isReady ? this.#world.reportShards(pod) : {};
    const isLeader = status.node.role === "leader";
    const { stored: accounts, roles } = this.#world.users;
    const users = isLeader ? { users: [...accounts.values()], roles: [...roles.values()] } : {};
    return { ...base, ...alarms, ...shards, ...users, stored, phase, isReady, status };
  }

  /**
   * Checks that restarting a pod doesn't take a second voter down: all others must be up, caught up
   * and not terminating. If clients can't use the pod anyway, a majority is enough.
   */
  checkRestart(pod: SimPod): void {
    const live = this.#world.kubernetes.live();
    const disk = this.diskOf(pod);
    const voter = this.#world.store.voters().find(({ id }) => id === disk?.nodeId);
    if (voter === undefined || disk === null || !this.#world.store.isUp(voter.id, live)) return;
    if (!this.isServing(pod) && !pod.isUp) return;
    // Don't flag the restart of an unready pod while there's no quorum, as it may restore one.
    if (!this.#world.store.hasQuorum(this.#world.store.members, live) && !pod.isReady) return;
    this.#world.restartsByUs += 1;
    const others = this.#world.store.voters().length - 1;
    const { replicas } = this.#world.cluster.spec;
    const needed = Math.max(this.#world.store.othersNeeded(replicas), Math.min(replicas, 3) - 1);
    // Fail if a restart leaves too few other voters, unless the operator can't reach this pod.
    if (others < needed && !isBad(pod, "hidden")) {
      throw new Violation(`${pod.name} is restarted, and only ${others} other voters exist`);
    }
    const away = this.#world.store.voters().filter((other) => {
      const podOfOther = this.#world.kubernetes.pods.find(({ name }) => name === other.name);
      const isFine =
        podOfOther?.deletingUntil === null &&
        this.#world.store.isUp(other.id, live) &&
        this.isServing(podOfOther);
      return other.id !== voter.id && !isFine;
    });
    const isUsable = pod.isReady && this.isServing(pod) && !isBad(pod, "hidden");
    const keepsQuorum = others - away.length >= quorumOf(others + 1);
    if (away.length === 0 || (!isUsable && keepsQuorum)) return;
    throw new Violation(`${pod.name} is restarted while ${away[0]?.name} is away`);
  }

  execute(action: StoreAction): void {
    const { store, kubernetes } = this.#world;
    switch (action.type) {
      case "bootstrap":
        this.#bootstrap(action.pod);
        break;
      case "addMember":
        this.#addMember(action.pod);
        break;
      case "removeMember":
        this.#removeMember(action);
        break;
      case "transferLeadership": {
        const target = store.voters().find(({ name }) => name === action.to);
        assert.ok(target && store.isUp(target.id, kubernetes.live()), "the target is away");
        store.lead(target.id);
        break;
      }
      case "drainNode":
        this.#drainNode(action.pod);
        break;
      case "updateUsers":
        assert.ok(store.leader !== null, "no leader");
        for (const change of action.changes) this.#world.users.change(change, action.managedBy);
        break;
      case "updateAddresses":
        throw new Violation("no address is wrong");
    }
  }

  #drainNode(name: string): void {
    const pod = this.#world.kubernetes.pods.find((one) => one.name === name);
    assert.ok(pod?.isUp && this.#world.kubernetes.isNodeUp(pod.nodeName), "the node is away");
    pod.drainingUntil = this.#world.now + DRAIN_MS;
  }

  #checkClaim({ isDeleting, ordinal }: SimClaim): void {
    if (isDeleting) throw new Violation(`member ${ordinal} is to stand on a claim that is going`);
  }

  #bootstrap(name: string): void {
    if (this.#world.store.bootstraps > 0) throw new Violation("the store is bootstrapped twice");
    const pod = this.#world.kubernetes.pods.find((one) => one.name === name);
    const claim = pod && this.#world.kubernetes.claimAt(pod.ordinal);
    assert.ok(pod?.isUp && claim && claim.disk === null, "the node is not blank");
    this.#checkClaim(claim);
    claim.disk = this.#world.store.bootstrap(name);
  }

  #addMember(name: string): void {
    const { store, kubernetes } = this.#world;
    const pod = kubernetes.pods.find((one) => one.name === name);
    const claim = pod && kubernetes.claimAt(pod.ordinal);
    assert.ok(store.leader !== null, "no leader");
    assert.ok(
      store.members.every((member) => member.name !== name),
      "a namesake",
    );
    assert.ok(pod?.isUp && claim && claim.disk === null, "the node is not blank");
    this.#checkClaim(claim);
    const id = store.addLearner(name);
    // Sometimes fail after adding the learner, so that its node never joins.
    if (this.#world.random.chance(0.1)) throw new Error("the join was lost");
    claim.disk = store.newDisk(id);
  }

  #removeMember({
    nodeId: id,
    isReplacement,
    why,
  }: Extract<StoreAction, { type: "removeMember" }>): void {
    const { store, kubernetes } = this.#world;
    const member = store.members.find((one) => one.id === id);
    assert.ok(member, "no such member");
    const rest = store.members.filter((one) => one.id !== id);
    if (!store.hasQuorum(rest, kubernetes.live())) {
      throw new Violation(`without ${member.name} (${id}) no majority of the rest is up`);
    }
    if (store.leader === id) throw new Violation(`the leader ${member.name} is removed`);
    const pod = kubernetes.pods.find(({ name }) => name === member.name);
    const { spec } = this.#world.cluster;
    const isMisplaced = isToMove(this.#world, member, spec);
    if (isReplacement && isMisplaced && why.startsWith("moving"))
      checkMove(this.#world, member, spec);
    else if (isReplacement)
      checkReplacement(this.#world, member, this.#world.cluster.spec.replicas);
    else checkScaleDown(this.#world, member);
    // A removed member must have left the Service first, unless the operator's clock is wrong.
    const isInService = pod?.isInService === true && this.#world.clockErrorMs === 0;
    if (isInService && this.isServing(pod)) {
      throw new Violation(`${member.name} is removed while the Service sends clients to it`);
    }
    store.remove(id, isReplacement);
    if (!isReplacement || isMisplaced) return;
    store.replacements.push(this.#world.now);
    // Check the daily limit over 22 hours, as the operator's clock may be an hour off either way.
    const recent = store.replacements.filter(
      (at) => this.#world.now - at < DAY_MS - 2 * HOUR_MS,
    ).length;
    const limit = this.#world.cluster.spec.repair.replacementsPerDayMax;
    if (recent > limit) throw new Violation(`${recent} replacements within a day`);
  }
}
