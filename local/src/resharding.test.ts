import assert from "node:assert/strict";
import { test } from "node:test";
import type { KVStoreClient } from "@kvcluster/client";
import type { ShardingRequest } from "@kvcluster/protocol";
import { Resharding } from "./resharding.ts";
import { defaultWaitLimits } from "./waiting.ts";

function statusOf(version: number, ...phases: readonly string[]) {
  const shards = phases.map((phase, number) => ({ number, phase, available: true }));
  return { version, shards, prefixes: ["users/"], ranges: [], move: null };
}

/** Creates a `Resharding` with a fake client that returns `responses` in order. */
function withResponses(responses: object[]) {
  const declared: ShardingRequest[] = [];
  const shards = async () => responses.shift() ?? assert.fail("one request too many");
  const configureShards = (body: ShardingRequest) => {
    declared.push(body);
    return shards();
  };
  const client = { admin: { shards, configureShards }, status: shards } as unknown as KVStoreClient;
  const { signal } = new AbortController();
  const options = { client, limits: defaultWaitLimits, print: () => undefined, signal };
  return { declared, resharding: new Resharding(options) };
}

const SHARDED = statusOf(5, "active", "active");
const DRAINING = statusOf(6, "active", "draining");
const ADDRESS = { clusterId: "1".repeat(32), members: [] };

test("waiting for shards to be drained doesn't end early on a stale status from before the store was sharded", async () => {
  const responses = [SHARDED, DRAINING, statusOf(0, "active"), statusOf(9, "active")];
  const { resharding } = withResponses(responses);
  await resharding.declare([]);
  await resharding.finish(1);
  assert.deepEqual(responses, []);
});

test("a store that was demoted to read-only keeps its shard count at startup, even if more are requested", async () => {
  const { resharding } = withResponses([{ alarms: [{ code: "DEMOTED" }] }, { alarms: [] }]);
  assert.equal(await resharding.limit(3, 2), 2);
  assert.equal(await resharding.limit(3, 2), 3);
  assert.equal(await resharding.limit(1, 2), 1);
});

test("changing the number of shards doesn't set or replace the store's hints", async () => {
  const { resharding, declared } = withResponses([statusOf(9, "active"), SHARDED]);
  await resharding.declare([ADDRESS]);
  assert.deepEqual(declared[0]?.shards, [ADDRESS]);
  assert.equal(declared[0]?.prefixes, undefined);
});

test("a shard that is behind the store's revision is awaited, and is rolled back only if it says so", async () => {
  const home = { number: 0, revision: 9 };
  const report = (confirmed: boolean, shard: object) => ({
    confirmed,
    shards: [home, { number: 1, revision: 5, ...shard }],
  });
  const undecided = [report(false, { revision: 9 }), report(true, {})];
  const find = (last: object) =>
    withResponses([...undecided, report(true, last)]).resharding.findRolledBack();
  assert.deepEqual(await Promise.all([find({ rolledBack: true }), find({ revision: 9 })]), [
    [1],
    [],
  ]);
});

test("a rolled-back shard 0 is found, although it can't confirm the shard map", async () => {
  const status = { confirmed: false, shards: [{ number: 0, rolledBack: true }, { number: 1 }] };
  assert.deepEqual(await withResponses([status]).resharding.findRolledBack(), [0]);
});

test("shard 0 is awaited while another shard is ahead of it", async () => {
  const report = (home: object) => ({
    confirmed: true,
    shards: [
      { number: 0, revision: 5, ...home },
      { number: 1, revision: 9 },
    ],
  });
  const { resharding } = withResponses([report({}), report({ rolledBack: true })]);
  assert.deepEqual(await resharding.findRolledBack(), [0]);
});
