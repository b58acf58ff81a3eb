import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryShards } from "../../../testing/shards/memory-shards.ts";
import { firstShardState, NO_MAP, type ShardState, type Tenure } from "../../kv/index.ts";
import { ShardClient } from "../rpc/shard-client.ts";
import { removalFloor } from "./topology.ts";

/**
 * Returns a shard state with this map version.
 * @param clusters one letter for each shard
 */
function stateWith(version: number, clusters: string, floor: number): ShardState {
  const shards = [...clusters].map(
    (clusterId) => ({ clusterId, members: [], phase: "active" }) as const,
  );
  return { ...firstShardState(0, { ...NO_MAP, version, shards }), floor };
}

test("a replica that missed a shard's removal serves watch events only from the revision of that removal on", () => {
  assert.equal(removalFloor([stateWith(1, "abc", 0), stateWith(2, "ab", 80)]), 80);
});

test("a router detects a replica that missed a shard's removal, even if a new shard has reused the shard's number", () => {
  const states = [stateWith(1, "abc", 0), stateWith(3, "abd", 80), stateWith(4, "abd", 0)];
  assert.equal(removalFloor(states), 80);
});

test("a replica that missed only the addition of a shard can still serve past revisions", () => {
  assert.equal(removalFloor([stateWith(1, "ab", 0), stateWith(2, "abc", 80)]), 0);
});

test("after a handover, new watches don't need a source that died before it released the range", (t) => {
  const range = { start: "m", end: "n", restsUntilMs: 0 };
  const { options, shards } = new MemoryShards().at(0);
  const owning = (number: number, tenure: Tenure) => {
    const state = { ...firstShardState(number, NO_MAP), owned: [tenure] };
    const shard = new ShardClient(options, { number, clusterId: "", local: null, onState() {} });
    shard.position = { ...shard.position, index: 1, state };
    t.mock.getter(shard, "isDown", () => number === 1);
    return shard;
  };
  const { topology } = shards;
  topology.shards = [
    owning(0, { ...range, since: 50, source: 1 }),
    owning(1, { ...range, end: "z", since: 5, source: 0 }),
  ];
  assert.equal(topology.holders(range, 60), 0b01);
  assert.equal(topology.holders(range, 40), 0b11);
  assert.equal(topology.holders({ start: "m", end: "o" }, 60), 0b11);
});
