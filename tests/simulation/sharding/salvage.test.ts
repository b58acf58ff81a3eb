/** Salvages a store whose shards are each from any moment of a random run of transactions. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { finishTransactions } from "../../../node/src/backup/restore/salvaged-state.ts";
import { partOf, ShardedStore } from "../../../node/testing/mvcc/sharded-store.ts";
import { recordsOf } from "../archiver/restores.test-kit.ts";
import { Random } from "../random.test-kit.ts";

const SHARDS = [0, 1, 2];
const STEPS = 16;
const SEEDS = 100;

/** Transaction `id` writes the key `SHARD/id` on these shards. */
function shardsOf(id: number): readonly number[] {
  return SHARDS.filter((shard) => shard !== id % 4);
}

/** Yields after each entry that a shard applies. */
function* work(store: ShardedStore, random: Random): Generator<unknown> {
  for (let id = random.integer(0, 3); ; id += 1) {
    for (const shard of shardsOf(id).filter((one) => one > 0))
      yield store.prepare(shard, id, partOf([`${shard}/${id}`]));
    yield store.commit(id, { part: partOf(shardsOf(id).includes(0) ? [`0/${id}`] : []) });
    const shard = random.pick([1, 2]);
    yield store.deliver(shard);
    const revisions = store.home.reader.decisions(shard, 0, STEPS).map((one) => one.revision);
    const { clusterId } = store.home.state.map.shards[shard] ?? assert.fail();
    const progress = { clusterId, applied: store.shard(shard).revision };
    if (random.chance(0.5)) yield store.home.step({ type: "confirm", shard, revisions, progress });
  }
}

test("a salvage names every shard that lacks its part of a transaction, and none if nothing was lost", () => {
  for (let seed = 1; seed <= SEEDS; seed += 1) {
    const random = new Random(seed).fork("moments");
    const moments = SHARDS.map(() => random.pick([STEPS, random.integer(0, STEPS)]));
    const engines = moments.map((steps, shard) => {
      const store = new ShardedStore("1", "2");
      const run = work(store, new Random(seed));
      for (let step = 0; step < steps; step += 1) run.next();
      return store.shard(shard).engine;
    });
    const named = finishTransactions(engines);
    if (new Set(moments).size === 1) assert.deepEqual(named, [], `seed ${seed}`);
    const keys = engines.flatMap((engine) => [...recordsOf(engine).keys()]);
    for (const id of keys.map((key) => Number(key.slice(2))))
      for (const shard of shardsOf(id))
        assert.ok(keys.includes(`${shard}/${id}`) || named.includes(shard), `seed ${seed}`);
  }
});
