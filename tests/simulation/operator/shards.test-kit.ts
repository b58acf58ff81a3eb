/** Simulates the whole operator with a sharded store, and what users do to that store. */
import assert from "node:assert/strict";
import {
  type Condition,
  conditionOf,
  type KVClusterSpec,
} from "../../../operator/src/model/index.ts";
import { ShardedWorld } from "../../../operator/testing/world/sharded-world.ts";
import type { World } from "../../../operator/testing/world/world.ts";
import { OperatorProcess, type ProcessOptions, randomKill } from "./operator-process.test-kit.ts";
import type { RunOptions } from "./scenario.test-kit.ts";
import { loseVolume } from "./scenarios.test-kit.ts";

const ROUNDS_MAX = 600;
const QUIET_ROUNDS = 3;

export function sharded(shards: number): Pick<KVClusterSpec, "sharding"> {
  return { sharding: { shards, prefixes: ["users/"], balance: true, retainSeconds: 10 } };
}

export function unshard(parent: World): void {
  const { sharding: _, ...spec } = parent.cluster.spec;
  parent.log.push("user removes spec.sharding");
  parent.replaceSpec(spec);
}

/** Returns a condition of a KVCluster as `STATUS REASON: MESSAGE`. */
export function condition(world: World, type: Condition["type"]): string {
  const found = conditionOf(world.findCluster()?.status, type);
  return `${found?.status} ${found?.reason}: ${found?.message}`;
}

/** Destroys all of a shard's volumes but the first, and requests a quorum recovery. */
export function loseQuorum(shard: World): void {
  shard.log.push(`${shard.name} loses its quorum`);
  shard.mayLoseData = true;
  for (const { ordinal } of shard.kubernetes.claims) if (ordinal > 0) loseVolume(ordinal)(shard);
  shard.recovery.request(`recovery-${shard.now}`);
}

export class ShardedStage {
  readonly world: ShardedWorld;
  readonly parent: World;
  /** Whether the operator is killed at random, and reconciles some KVClusters late. */
  isErratic = false;
  /** Runs after each pass that has ended without a failure. */
  onReconciled: (shard: World) => void = () => {};
  readonly #options: ProcessOptions;
  readonly #processes = new Map<World, OperatorProcess>();

  constructor(
    { seed = 1, ...options }: Omit<RunOptions, "worldSeed" | "kill"> = {},
    world: ShardedWorld = new ShardedWorld(seed),
  ) {
    this.world = world;
    this.parent = this.world.parent;
    this.#options = { ...options, random: this.parent.random };
  }

  /** Creates the parent KVCluster from a backup with the given number of shards. */
  restore(shards: number, spec: Partial<KVClusterSpec>): void {
    const ring = { name: "demo-keyring", keys: ["key-ring.json"], isOwned: false, error: null };
    this.parent.secrets.set(ring.name, { ...ring, uid: "uid-ring" });
    const restore = {
      persistentVolumeClaim: { claimName: "backups", path: "a" },
      timeoutSeconds: 600,
    };
    this.world.map.restore(shards);
    this.parent.create({ ...spec, bootstrap: { restore } });
  }

  /**
   * Reconciles one KVCluster once.
   * @returns the number of writes
   */
  async pass(shard: World): Promise<number> {
    const kill = this.isErratic ? randomKill(shard.random) : null;
    const running = kill === null ? this.#processes.get(shard) : undefined;
    const process = running ?? new OperatorProcess(shard, { ...this.#options, kill });
    this.#processes.set(shard, process);
    const before = process.writes.length;
    const result = await process.pass();
    if (result === "killed") this.#processes.delete(shard);
    assert.deepEqual(shard.violations.map(String), []);
    if (result !== "killed" && result.type === "reconciled" && result.failures.length === 0)
      this.onReconciled(shard);
    return process.writes.length - before;
  }

  /**
   * Reconciles each KVCluster once, and advances time.
   * @returns the number of writes
   */
  async round(): Promise<number> {
    let writes = 0;
    for (const shard of this.world.shards) {
      if (!this.isErratic || shard.random.chance(0.8)) writes += await this.pass(shard);
    }
    this.parent.tick();
    return writes;
  }

  /** Advances time, and reconciles every KVCluster each half minute. */
  async wait(minutes: number): Promise<void> {
    for (let round = 0; round < 2 * minutes; round += 1) {
      await this.round();
      for (let tick = 0; tick < 5; tick += 1) this.parent.tick();
    }
  }

  async until(isDone: (writes: number) => boolean): Promise<void> {
    for (let round = 0; round < ROUNDS_MAX; round += 1) if (isDone(await this.round())) return;
    assert.fail(`it does not settle:\n${this.describe()}`);
  }

  /** Runs until the store reports Ready and nothing is written, and checks that it really is. */
  async settle(afterRound: () => void = () => {}): Promise<void> {
    let quiet = 0;
    await this.until((writes) => {
      afterRound();
      quiet = writes === 0 && condition(this.parent, "Ready").startsWith("True") ? quiet + 1 : 0;
      return quiet >= QUIET_ROUNDS + (this.#options.lateBy ?? 0);
    });
    const { sharding, replicas, image = "kv:1", storage } = this.parent.cluster.spec;
    const { map, shards } = this.world;
    for (const [number, shard] of shards.entries()) {
      const isWanted = number < (sharding?.shards ?? 1);
      const { pods, claims } = shard.kubernetes;
      assert.equal(map.names(shard), isWanted, `the map and ${shard.name}`);
      assert.equal(shard.findCluster() !== null, isWanted, `KVCluster ${shard.name}`);
      assert.deepEqual(
        pods.map((pod) => `${pod.image.replace("mirror.corp/", "")} ${pod.isReady}`),
        Array(isWanted ? replicas : 0).fill(`${image} true`),
      );
      for (const { name, isOwned } of claims.filter(({ isSuperseded }) => !isSuperseded)) {
        assert.ok(isWanted, `${name} is left over`);
        assert.equal(isOwned, storage.retention.whenDeleted === "Delete", name);
      }
    }
  }

  describe(): string {
    const types = ["Available", "Progressing", "Degraded"] as const;
    const conditions = this.world.shards
      .filter((shard) => shard.findCluster() !== null)
      .flatMap((shard) => types.map((type) => `${shard.name} ${type} ${condition(shard, type)}`));
    return [...conditions, JSON.stringify(this.parent.findCluster()?.status?.sharding)].join("\n");
  }
}

export async function installed(
  spec: Partial<KVClusterSpec>,
  options: RunOptions = {},
): Promise<ShardedStage> {
  const stage = new ShardedStage(options);
  stage.parent.create(spec);
  await stage.settle();
  return stage;
}
