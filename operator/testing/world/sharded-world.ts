/**
 * A sharded store: one `World` for each possible shard, and the shard map. It executes what the
 * parent does to the other shards, and checks the rules that span shards.
 */
import { isDeepStrictEqual } from "node:util";
import { at } from "../../src/kube/client/decode-json.ts";
import {
  type Action,
  childKey,
  type KubeObject,
  type KVClusterSpec,
  restoreTimeOf,
  shardName,
  sharedChildren,
} from "../../src/model/index.ts";
import { SHARD_LABEL } from "../../src/model/names.ts";
import { hasHibernateAnnotation } from "../../src/model/plan/facts/effective-spec.ts";
import { SimKubeError } from "./error.ts";
import type { SimPod } from "./kubernetes.ts";
import type { ShardsReport } from "./nodes.ts";
import { Violation } from "./rules.ts";
import { SimShardMap } from "./shard-map.ts";
import { SimStore } from "./store.ts";
import { type Sharding, World } from "./world.ts";

export class ShardedWorld implements Sharding {
  readonly parent: World;
  readonly shards: readonly [World, World, World];
  readonly map: SimShardMap;
  /** Shards whose Kubernetes objects the operator began to delete after they left the map. */
  readonly #dismantled = new Set<World>();

  constructor(seed: number) {
    const parent = new World(seed);
    const child = (number: number): World => new World(seed, shardName("demo", number), parent);
    this.parent = parent;
    this.shards = [parent, child(1), child(2)];
    this.map = new SimShardMap(parent);
    for (const shard of this.shards) shard.sharding = this;
  }

  tick(): void {
    this.map.tick();
    for (const shard of this.shards) {
      if (shard.store.bootstraps > 1) throw new Violation(`${shard.name} is restored twice`);
    }
    for (const shard of this.#dismantled) {
      if (this.map.names(shard)) throw new Violation(`${shard.name} joins while it is deleted`);
      if (shard.kubernetes.claims.some(({ disk, isSuperseded }) => disk && !isSuperseded)) continue;
      // Give the deleted shard a new cluster ID, in case a shard with its number is added later.
      shard.store = new SimStore(shard.name, `${shard.name}-${shard.kubernetes.newUid()}`);
      shard.mayLoseData = false;
      this.#dismantled.delete(shard);
    }
  }

  relativesOf(shard: World): ReturnType<Sharding["relativesOf"]> {
    const children = new Map(shard.children);
    if (shard === this.parent) {
      const owner = shard.findCluster();
      const shards = this.shards.slice(1).map((one, index) => ({
        number: index + 1,
        cluster: one.findCluster(),
        children: [...one.children.values()],
        pods: one.kubernetes.observedPods(),
        claims: one.kubernetes.observedClaims(owner, owner && restoreTimeOf(owner)),
      }));
      return { children, shards };
    }
    for (const key of shard.findCluster() === null ? [] : sharedChildren(shard.cluster)) {
      const object = this.parent.children.get(key);
      if (object !== undefined) children.set(key, object);
    }
    const parent = this.parent.findCluster();
    return parent === null ? { children } : { children, parent };
  }

  isDetached(shard: World): boolean {
    return this.map.isDetached(shard);
  }

  hasKeys({ store }: World): boolean {
    return this.map.withKeys.has(store.clusterId);
  }

  report(shard: World, pod: SimPod): ShardsReport {
    // Another shard's response matters only if it reports a rollback.
    const { clusterId } = shard.store;
    const isAware = clusterId === this.map.rolledBackId && !this.isDetached(shard);
    const matters = shard === this.parent || isAware;
    const isAsked = matters && shard.nodes.diskOf(pod)?.nodeId === shard.store.leader;
    const isSetUp = shard !== this.parent || shard.shardedRevisions.has(pod.revision);
    return {
      isDetached: this.isDetached(shard),
      ...(isAsked ? { shards: this.map.respond(isSetUp) } : {}),
    };
  }

  execute(actor: World, action: Action): boolean {
    const target = this.#targetOf(action) ?? actor;
    if (action.type === "configureShards") this.map.request(action.request);
    else if (action.type === "recoverShards") this.map.recover(action.shards);
    else if (action.type === "writeShard") writeShard(target, action.object, action.uid);
    else if (target !== actor && this.#stopsOrphan(target, action)) target.execute(asOwn(action));
    else if (target !== actor) this.#remove(target, action);
    else {
      this.#checkOwn(actor, action);
      return false;
    }
    return true;
  }

  #targetOf(action: Action): World | undefined {
    const name =
      at(action, "object", "metadata", "name") ?? at(action, "pod") ?? at(action, "claim");
    return this.shards.findLast((shard) => String(name).includes(shard.name));
  }

  #checkOwn(shard: World, action: Action): void {
    if (this.map.current.shards.length <= 1 || !this.map.names(shard)) return;
    if (action.type === "bootstrap") throw new Violation(`${shard.name} starts empty again`);
    if (action.type !== "apply" || action.object.kind !== "StatefulSet") return;
    if (at(action.object, "spec", "template", "metadata", "labels", SHARD_LABEL)) return;
    throw new Violation(`${shard.name} loses the setting sharding.shard`);
  }

  /** Whether an action only stops the pods of a deleted parent's shard, for a hibernation. */
  #stopsOrphan(shard: World, action: Action): boolean {
    const { cluster } = this.parent;
    const { uid = cluster.metadata.uid } = shard.findCluster()?.spec.shardOf ?? {};
    const isHibernated = cluster.spec.replicas === 0 || hasHibernateAnnotation(cluster);
    const isStop = action.type === "deletePod" || at(action, "object", "kind") === "StatefulSet";
    return isHibernated && isStop && uid !== cluster.metadata.uid;
  }

  #remove(shard: World, action: Action): void {
    if (this.map.names(shard)) throw new Violation(`${action.type}: the map names ${shard.name}`);
    const { kubernetes } = shard;
    const kind = at(action, "object", "kind");
    const uid = at(action, "uid") ?? at(action, "object", "metadata", "uid");
    if (kind === "KVCluster") {
      if (shard.findCluster()?.metadata.uid === uid) shard.deleteResource();
      return;
    }
    const { whenScaled } = this.parent.cluster.spec.storage.retention;
    if (kind === "PersistentVolumeClaim" && whenScaled === "Retain") {
      throw new Violation(`a claim of ${shard.name} isn't retained`);
    }
    const claim = [...kubernetes.claims, ...kubernetes.inactiveClaims].find((c) => c.uid === uid);
    const pod = kubernetes.pods.find((one) => one.uid === uid);
    const child = [...shard.children.values()].find(({ metadata }) => metadata.uid === uid);
    if (claim !== undefined || child?.kind === "StatefulSet") this.#dismantle(shard);
    if (child !== undefined) shard.execute({ type: "deleteChild", object: child, why: "removed" });
    else if (pod !== undefined) kubernetes[at(action, "force") ? "removePod" : "deletePod"](pod);
    else if (action.type === "supersedeClaim") shard.recovery.execute(action);
    else if (claim !== undefined) claim.isDeleting = true;
  }

  #dismantle(shard: World): void {
    shard.mayLoseData = true;
    this.#dismantled.add(shard);
  }

  /** Simulates a user deleting all objects and volumes of a shard that isn't in the shard map. */
  discard(shard: World): void {
    const { kubernetes } = shard;
    this.#dismantle(shard);
    shard.deleteResource();
    for (const child of shard.children.values()) shard.deleteChild(childKey(child));
    for (const pod of kubernetes.pods) kubernetes.deletePod(pod);
    for (const claim of [...kubernetes.claims, ...kubernetes.inactiveClaims])
      claim.isDeleting = true;
  }
}

function asOwn(action: Action): Action {
  return action.type === "deleteShardObject" ? { ...action, type: "deleteChild" } : action;
}

function writeShard(shard: World, object: KubeObject, uid: string | null): void {
  const rejection = shard.forbid(object);
  if (rejection !== null) throw new SimKubeError("forbidden", rejection);
  const live = shard.findCluster();
  if ((live?.metadata.uid ?? null) !== uid) throw new SimKubeError("conflict", "another object");
  const spec = object["spec"] as KVClusterSpec;
  if (live?.status?.clusterId && !isDeepStrictEqual(live.spec.bootstrap, spec.bootstrap)) {
    throw new SimKubeError("invalid", "spec.bootstrap is immutable");
  }
  if (live === null) shard.create(spec, object.metadata);
  else shard.replaceSpec(spec, object.metadata);
}
