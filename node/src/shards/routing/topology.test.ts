import assert from "node:assert/strict";
import { test } from "node:test";
import { firstShardState, type ShardState } from "../../kv/index.ts";
import { NO_MAP, removalFloor } from "./topology.ts";

/** @param clusters one letter for each shard */
function stateWith(version: number, clusters: string, floor: number): ShardState {
  const shards = [...clusters].map(
    (clusterId) => ({ clusterId, members: [], phase: "active" }) as const,
  );
  return { ...firstShardState(0, { ...NO_MAP, version, shards }), floor };
}

test("a replica that hasn't heard of a removal can't serve the events before it", () => {
  assert.equal(removalFloor([stateWith(1, "abc", 0), stateWith(2, "ab", 80)]), 80);
});

test("nor can it if another cluster has the removed shard's number by now", () => {
  const states = [stateWith(1, "abc", 0), stateWith(3, "abd", 80), stateWith(4, "abd", 0)];
  assert.equal(removalFloor(states), 80);
});

test("a replica that only hasn't heard of an addition still serves its history", () => {
  assert.equal(removalFloor([stateWith(1, "ab", 0), stateWith(2, "abc", 80)]), 0);
});
