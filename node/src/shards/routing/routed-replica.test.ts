/** Tests which revision a request reports if its keys move to another shard while it runs. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Reads } from "./reads.ts";
import { RoutedReplica, type Router } from "./routed-replica.ts";
import type { Topology } from "./topology.ts";

function shardAt(revision: number) {
  const done = async (): Promise<void> => undefined;
  return { position: { revision, compactRevision: 0 }, readBarrier: done, advanceTo: done };
}

/** Creates a routed request over two fake shards, which are at revisions 500 and 401. */
function makeRequest() {
  const shards = [shardAt(500), shardAt(401)] as const;
  const topology = {
    layout: 0,
    map: { prefixes: [""] },
    deadline: () => null,
    route: () => [{ shard: shards[topology.layout] }],
    holders: () => 1 << topology.layout,
    membersOf: () => [shards[topology.layout]],
  };
  const options = { driver: () => ({ status: () => ({ state: { settings: {} } }) }) };
  const router = { topology, options, reads: new Reads(topology as unknown as Topology) };
  const ranges = [{ start: Uint8Array.of(1), end: null }];
  const request = { ranges, access: "read", writer: null } as const;
  const move = (): void => {
    topology.layout = 1;
  };
  return { replica: new RoutedReplica(router as unknown as Router, request), move };
}

test("after a key moves to another shard, a new watch starts at the new shard's revision, not the old shard's", async () => {
  const { replica, move } = makeRequest();
  const barrier = replica.readBarrier(1000);
  move();
  await barrier;
  assert.equal((await replica.summary()).revision, 401);
});

test("a read of a past revision reports an up-to-date store revision even if its key range just changed shards", async () => {
  const { replica, move } = makeRequest();
  await replica.catchUp({ revision: 7, stale: null }, 1000);
  move();
  assert.equal((await replica.summary()).revision, 500);
});
