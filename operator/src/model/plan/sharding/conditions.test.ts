import assert from "node:assert/strict";
import { test } from "node:test";
import { makeCluster } from "../../../../testing/model/plan.ts";
import { findShardProblems, findShardProgress, findStoreAvailable } from "./conditions.ts";
import type { ShardingFacts } from "./facts.ts";

test("until the shard map is known, no condition advises deleting volume claims, which might hold a shard's data", () => {
  const objects = { cluster: null, children: [], pods: [], claims: [] };
  const conflict = "delete pvc/data-demo-s1-0 to add this shard";
  const shard = { ...objects, number: 1, name: "demo-s1", state: "Starting", conflict } as const;
  const sharding: ShardingFacts = {
    wanted: 2,
    reported: null,
    map: null,
    shards: [shard],
    unrestored: [],
    restore: {},
    transient: [],
    orphans: [],
  };
  const reports = JSON.stringify([
    findShardProgress(sharding, 3),
    findShardProblems(makeCluster(), sharding),
  ]);
  assert.match(reports, /confirm the shard map/);
  assert.doesNotMatch(reports, /delete/);
});

test("the Available condition says that no shard serves writes only while shard 0 lacks a leader", () => {
  const objects = { cluster: null, children: [], pods: [], claims: [], conflict: null };
  const shards = [{ ...objects, number: 1, name: "demo-s1", state: "Active" } as const];
  const sharding: ShardingFacts = {
    wanted: 2,
    reported: null,
    map: null,
    shards,
    unrestored: [],
    restore: {},
    transient: [],
    orphans: [],
  };
  const messageFor = (reason: "QuorumLost" | "NoEndpoints"): string =>
    findStoreAvailable(sharding, { status: "False", reason, message: "down" }).message;
  assert.match(messageFor("QuorumLost"), /^shard 0: down; without shard 0, no shard serves writes/);
  assert.doesNotMatch(messageFor("NoEndpoints"), /no shard serves/);
});
