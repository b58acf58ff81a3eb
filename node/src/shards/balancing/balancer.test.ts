import assert from "node:assert/strict";
import { test } from "node:test";
import { seededRandom } from "../../../../tests/seeded-random.test-kit.ts";
import {
  ALL_KEYS,
  byStart,
  covers,
  hasKey,
  prefixInterval,
  type ShardEntry,
  type Tenure,
} from "../../kv/index.ts";
import { subtract } from "../../kv/shard/intervals.ts";
import {
  type BalanceFacts,
  drain,
  evict,
  fill,
  findHotspots,
  MOVE_BYTES_MAX,
  type Proposal,
  rebalance,
} from "./balancer.ts";
import { Chunks } from "./census.ts";
import { loadIn, type Survey, sizeIn } from "./survey.ts";

const MIB = 1024 * 1024;
const SETTLED = { since: 0, source: 0, restsUntilMs: 0 };

/** A model of a sharded store with constant load, whose partitions all start on shard 0. */
class World {
  readonly owned: (readonly Tenure[])[];
  readonly partitions: readonly { key: string; bytes: number; perSecond: number }[];
  draining = -1;
  dedicated: BalanceFacts["map"]["dedicated"] = [];
  filling: number[] = [];
  freeBytes = 2 ** 40;

  constructor(shards: number, partitions: readonly (readonly [mebibytes: number, load: number])[]) {
    this.owned = Array.from({ length: shards }, (_, at) =>
      at === 0 ? [{ ...ALL_KEYS, ...SETTLED }] : [],
    );
    this.partitions = partitions.map(([size, perSecond], at) => ({
      key: `${100_000 + at}/`,
      bytes: Math.ceil(size * MIB),
      perSecond,
    }));
  }

  survey(shard: number): Survey {
    const owned = this.owned[shard] ?? [];
    const chunks = new Chunks([""]);
    const load = owned.flatMap((tenure) => {
      const inside = this.partitions.filter(({ key }) => hasKey(tenure, key));
      chunks.begin(tenure);
      for (const { key, bytes } of inside) chunks.add(key, bytes);
      return inside.map(({ key, perSecond }) => ({ ...prefixInterval(key), perSecond }));
    });
    return { shard, owned, chunks: chunks.list, isCurrent: true, load, freeBytes: this.freeBytes };
  }

  get facts(): BalanceFacts {
    const phaseOf = (at: number): ShardEntry["phase"] => {
      if (at === this.draining) return "draining";
      return this.filling.includes(at) ? "filling" : "active";
    };
    const shards = this.owned.map((_, at) => ({ clusterId: "", members: [], phase: phaseOf(at) }));
    const map = { shards, prefixes: [""], goal: null, dedicated: this.dedicated };
    return { map, surveys: shards.map((_, at) => this.survey(at)), nowMs: 1 };
  }

  get mebibytes(): readonly number[] {
    return this.facts.surveys.map((one) => Math.round(sizeIn(one, ALL_KEYS).bytes / MIB));
  }

  /** Applies the proposed moves until no more are proposed, and returns them. */
  settle(choose: (facts: BalanceFacts) => Proposal | null): readonly Proposal[] {
    const moves: Proposal[] = [];
    for (let move = choose(this.facts); move !== null; move = choose(this.facts)) {
      const { start, end, from, to } = move;
      assert.ok(moves.push(move) < 100, "it oscillates");
      for (const bound of [start, end]) assert.ok(!/\/./.test(bound), "it cuts a partition");
      assert.ok(from !== to && covers(this.owned[from] ?? [], move));
      this.owned[from] = subtract(this.owned[from] ?? [], move);
      this.owned[to] = [...(this.owned[to] ?? []), { start, end, ...SETTLED }].sort(byStart);
    }
    return moves;
  }

  fillAll(): void {
    this.filling = this.owned.flatMap(({ length }, at) => (length === 0 ? at : []));
    for (const shard of this.filling.toReversed()) {
      this.settle((facts) => fill(facts, this.survey(shard)));
      this.filling.pop();
    }
  }
}

function uniform(count: number, mebibytes: number, load: number) {
  return Array.from({ length: count }, () => [mebibytes, load] as const);
}

test("balancing converges, even if data size and request load call for opposite moves", () => {
  for (let seed = 1; seed <= 60; seed += 1) {
    const random = seededRandom(seed);
    const skewed = (max: number): number => max * random() ** (1 + (seed % 8));
    const world = new World(
      2 + (seed % 4),
      Array.from({ length: 1 + seed }, () => [skewed(150), skewed(2000)] as const),
    );
    for (const { size } of world.settle(rebalance)) assert.ok(size.bytes <= MOVE_BYTES_MAX);
  }
});

test("balancing brings every shard's data size within the tolerance", () => {
  const world = new World(3, uniform(150, 10, 0));
  world.settle(rebalance);
  assert.ok(Math.max(...world.mebibytes) <= 1.3 * 500, `${world.mebibytes}`);
});

test("balancing brings every shard's request load within the tolerance", () => {
  const world = new World(3, uniform(90, 0.1, 100));
  world.settle(rebalance);
  for (const one of world.facts.surveys) assert.ok(loadIn(one, ALL_KEYS) <= 1.3 * 3000);
});

test("the balancer moves nothing if the store is small, the range has just moved, or the target's disk is full", () => {
  assert.equal(rebalance(new World(2, uniform(10, 1, 10)).facts), null);
  const resting = new World(2, uniform(10, 100, 0));
  resting.owned[0] = [{ ...ALL_KEYS, ...SETTLED, restsUntilMs: 2 }];
  assert.equal(rebalance(resting.facts), null);
  const full = new World(2, uniform(10, 100, 0));
  full.freeBytes = 200 * MIB;
  assert.equal(rebalance(full.facts), null);
});

test("a key that is too busy to be balanced by moving it is reported as a hotspot", () => {
  const world = new World(3, [...uniform(5, 1, 1), [900, 1], [1, 9000]]);
  world.settle(rebalance);
  assert.deepEqual(
    findHotspots(world.facts).map(({ key }) => key),
    ["100006/"],
  );
});

test("a shard reports a very large partition in pieces, so that the balancer can split it", () => {
  const chunks = new Chunks([""]);
  chunks.begin(ALL_KEYS);
  for (let number = 100; number < 300; number += 1) chunks.add(`a/${number}`, MIB);
  assert.ok(covers(chunks.list, ALL_KEYS));
  assert.deepEqual(
    chunks.list.map(({ bytes }) => bytes / MIB),
    [64, 64, 64, 8],
  );
});

test("the balancer gives each new shard an equal share of the data as one key range, and empties a draining shard", () => {
  const world = new World(3, uniform(30, 1, 0));
  world.fillAll();
  assert.deepEqual(world.mebibytes, [10, 10, 10]);
  assert.equal(world.owned.flat().length, 3);
  world.draining = 2;
  world.settle(drain);
  assert.deepEqual(world.owned[2], []);
});

test("an empty store is split among its shards alphabetically", () => {
  const world = new World(3, []);
  world.fillAll();
  assert.deepEqual(
    world.owned.map((owned) => owned[0]?.start),
    ["", "j", "r"],
  );
});

test("a shard reports the sizes of many small partitions in a few groups, but reports a large partition separately", () => {
  const { chunks } = new World(1, [
    ...uniform(9000, 0.01, 0),
    [50, 0],
    ...uniform(9000, 0.01, 0),
  ]).survey(0);
  assert.ok(chunks.length < 1100 && covers(chunks, ALL_KEYS));
  assert.equal(sizeIn({ chunks }, ALL_KEYS).keys, 18_001);
  assert.equal(chunks.find(({ onlyIn }) => onlyIn === "109000/")?.bytes, 50 * MIB);
});

test("when an empty store grows from two to four shards, every shard gets a key range", () => {
  const world = new World(2, []);
  world.fillAll();
  world.owned.push([], []);
  world.fillAll();
  assert.deepEqual(
    world.owned.map((owned) => owned[0]?.start),
    ["", "h", "n", "u"],
  );
});

test("the balancer quickly finds that no move is allowed, without stalling shard 0's leader", () => {
  const world = new World(8, [...uniform(3000, 4, 1), ...uniform(5000, 1, 10)]);
  for (const shard of world.owned.keys())
    world.owned[shard] = [{ start: `${100 + shard}`, end: `${101 + shard}`, ...SETTLED }];
  const { facts } = world;
  const before = process.threadCpuUsage();
  assert.equal(rebalance(facts), null);
  assert.ok(process.threadCpuUsage(before).user < 1_000_000);
});

test("a dedicated shard loses its other keys, and then neither gives nor gets any", () => {
  for (const size of [1, 5000]) {
    const world = new World(3, [...uniform(10, 100, 10), [size, size], ...uniform(10, 100, 10)]);
    [world.owned[0], world.owned[1]] = [[], [{ ...ALL_KEYS, ...SETTLED }]];
    world.dedicated = [{ shard: 1, prefix: "100010/" }];
    const own = { ...prefixInterval("100010/"), ...SETTLED };
    for (let move = evict(world.facts); move !== null; move = evict(world.facts)) {
      world.owned[1] = subtract(world.owned[1] ?? [], move);
      world.owned[move.to] = [...(world.owned[move.to] ?? []), { ...move, ...SETTLED }];
    }
    assert.deepEqual(world.owned[1], [own]);
    for (const shard of [0, 1, 2]) {
      const moves = [fill(world.facts, world.survey(shard)), rebalance(world.facts)];
      assert.ok(moves.every((move) => move?.from !== 1 && move?.to !== 1));
    }
  }
});
