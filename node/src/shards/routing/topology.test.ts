import assert from "node:assert/strict";
import { test } from "node:test";
import { firstShardState, type ShardState } from "../../kv/index.ts";
import { NO_MAP, removalFloor } from "./topology.ts";

/** Returns a shard state with this map version. @param clusters one letter for each shard */
function stateWith(version: number, clusters: string, floor: number): ShardState {
  const shards = [...clusters].map(
    (clusterId) => ({ clusterId, members: [], phase: "active" }) as const,
  );
  return { ...firstShardState(0, { ...NO_MAP, version, shards }), floor };
}

test("a replica that missed a shard's removal can't serve the events before the removal", () => {
  assert.equal(removalFloor([stateWith(1, "abc", 0), stateWith(2, "ab", 80)]), 80);
});

test("a replica that missed a shard's removal is detected even if the number was reused", () => {
  const states = [stateWith(1, "abc", 0), stateWith(3, "abd", 80), stateWith(4, "abd", 0)];
  assert.equal(removalFloor(states), 80);
});

test("a replica that only missed the addition of a shard still serves its history", () => {
  assert.equal(removalFloor([stateWith(1, "ab", 0), stateWith(2, "abc", 80)]), 0);
});
