import assert from "node:assert/strict";
import { test } from "node:test";
import { defaults } from "../../../../testing/model/plan.ts";
import { CLUSTER_ID, observe } from "../../../../testing/model/scene.ts";
import { ShardedWorld } from "../../../../testing/world/sharded-world.ts";
import type { KVClusterSpec } from "../../api/types.ts";
import { factsOf } from "../facts/facts.ts";
import { planMap } from "./map.ts";

/** Returns the operator's request to a store whose shard map has the hint `cli/`, if it sends one. */
function requestFor(changes: Partial<NonNullable<KVClusterSpec["sharding"]>>): object | null {
  const sharding = { shards: 1, balance: true, retainSeconds: 600, ...changes };
  const observed = observe({ spec: { sharding } });
  const { parent, map } = new ShardedWorld(1);
  parent.store.clusterId = CLUSTER_ID;
  const shards = { ...map.respond(true), confirmed: true, balance: true, prefixes: ["cli/"] };
  const nodes = observed.nodes.map((node) => ({ ...node, shards }));
  const facts = factsOf({ ...observed, nodes });
  assert.ok(facts.sharding?.map);
  const action = planMap({
    facts,
    sharding: facts.sharding,
    image: defaults.image,
    isSettled: true,
  });
  return action?.type === "configureShards" ? action.request : null;
}

test("a spec without prefixes keeps the hints that were set through the API", () => {
  assert.equal(requestFor({}), null);
  assert.deepEqual(requestFor({ balance: false }), {
    shards: [],
    balance: false,
    retainMs: 600_000,
  });
});

test("the prefixes of a spec replace the store's hints, and an empty list removes them", () => {
  const rest = { shards: [], balance: true, retainMs: 600_000 };
  assert.equal(requestFor({ prefixes: ["cli/"] }), null);
  assert.deepEqual(requestFor({ prefixes: ["b/", "a/"] }), { ...rest, prefixes: ["a/", "b/"] });
  assert.deepEqual(requestFor({ prefixes: [] }), { ...rest, prefixes: [] });
});
