import assert from "node:assert/strict";
import { test } from "node:test";
import { makeCluster } from "../../../../testing/model/plan.ts";
import { observe } from "../../../../testing/model/scene.ts";
import { factsOf } from "../facts/facts.ts";
import { spreadLeader } from "./leaders.ts";

const parent = makeCluster({}, {
  conditions: [{ type: "Progressing", reason: "AsSpecified" }],
  sharding: { shards: [{ leaderNode: "shared" }] },
} as never);

test("leadership isn't spread to a member that would hand it back, because it misses a shard", () => {
  const observed = observe({ podChanges: { 0: { nodeName: "shared" } } });
  const nodes = observed.nodes.map((node, at) => ({ ...node, missesShards: at === 1 }));
  const actions = spreadLeader(factsOf({ ...observed, nodes }), parent);
  assert.partialDeepStrictEqual(actions, [{ to: "demo-2" }]);
});

test("leadership is spread only within the leader's zone", () => {
  const podChanges = { 0: { nodeName: "shared", zone: "a" }, 1: { zone: "b" }, 2: { zone: "a" } };
  const actions = spreadLeader(factsOf(observe({ podChanges })), parent);
  assert.partialDeepStrictEqual(actions, [{ to: "demo-2" }]);
});
