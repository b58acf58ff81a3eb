import assert from "node:assert/strict";
import { test } from "node:test";
import { DEADLINE_MS, MemoryShards } from "../../../testing/shards/memory-shards.ts";
import { ReplicaError } from "../../replica/index.ts";

test("if a shard's current revision can't be read from disk, a read fails but an applied write still succeeds", async () => {
  const store = await MemoryShards.start();
  const { replica, shards } = store.at(0);
  replica.reader.position = () => {
    throw new ReplicaError("CORRUPT", "a damaged row");
  };
  const { own } = shards.topology;
  const deadline = shards.topology.deadline(DEADLINE_MS);
  assert.equal((await store.run(own.step({ type: "advance" }, deadline))).type, "settings");
  await assert.rejects(own.call("countLeases", null, deadline), { code: "CORRUPT" });
});
