/** Tests which revision a request reports if its keys move to another shard while it runs. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { outcomeOf } from "../../../testing/mvcc/sharded-store.ts";
import { put } from "../../../testing/mvcc/state.ts";
import { MemoryShards } from "../../../testing/shards/memory-shards.ts";
import { deadlineIn } from "../../runtime/index.ts";
import { Reads } from "./reads.ts";
import { RoutedReplica } from "./routed-replica.ts";
import type { Router } from "./spanning-write.ts";
import type { Topology } from "./topology.ts";

const KEY = Uint8Array.of(1);

/** Creates a routed request over two fake shards, whose barriers close revisions 400 and 500. */
function makeRequest() {
  const readAt: number[] = [];
  const shardAt = (closed: number) => {
    const position = { revision: 1, compactRevision: 0 };
    const sync = async (): Promise<void> => {
      position.revision = closed;
    };
    const reach = async (revision: number) => readAt.push(revision);
    const call = async () => [{ type: "absent", revision: 1 }];
    return { position, sync, reach, call };
  };
  const shards = [shardAt(400), shardAt(500)] as const;
  const topology = {
    layout: 0,
    revision: 500,
    routeAll: () => [{ shard: shards[topology.layout] }],
    holders: () => 1 << topology.layout,
    membersOf: () => [shards[topology.layout]],
  };
  const options = { driver: () => ({ status: () => ({ state: { settings: {} } }) }) };
  const router = { topology, options, reads: new Reads(topology as unknown as Topology) };
  const request = { ranges: [{ start: KEY, end: null }], access: "read", writer: null } as const;
  const move = (): void => {
    topology.layout = 1;
  };
  return { replica: new RoutedReplica(router as unknown as Router, request), move, readAt };
}

test("if a key moves during a read barrier, the read waits for the new owner's revision", async () => {
  const { replica, move, readAt } = makeRequest();
  const barrier = replica.readBarrier(deadlineIn(1000));
  move();
  await barrier;
  assert.equal(
    (await replica.getAt({ key: KEY, revision: null, window: "visible" }, deadlineIn(1000)))
      .revision,
    500,
  );
  assert.deepEqual(readAt, [500]);
});

test("a request reports the store's revision, even if its keys move to a shard that is behind", async () => {
  const { replica, move } = makeRequest();
  await replica.catchUp({ revision: 7, stale: null }, deadlineIn(1000));
  move();
  assert.equal((await replica.summary(deadlineIn(1000))).revision, 500);
});

test("a compaction fails at a revision that is compacted, even if a shard has missed that", async () => {
  const store = await MemoryShards.start();
  const { revision } = await store.run(store.write(put("a", "v")));
  const compact = () => store.run(store.write({ type: "compact", revision })).then(outcomeOf);
  store.at(1).replica.reject("OVERLOADED");
  assert.equal(await compact(), "compacted");
  store.at(1).replica.rejection = null;
  assert.equal(await compact(), "REVISION_COMPACTED");
});
