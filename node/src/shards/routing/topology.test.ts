import assert from "node:assert/strict";
import { test } from "node:test";
import { firstShardState, NO_MAP, type ShardState } from "../../kv/index.ts";
import { removalFloor } from "./topology.ts";

/** Returns a shard state with this map version. @param clusters one letter for each shard */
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
