import assert from "node:assert/strict";
import { test } from "node:test";
import { bytes } from "../../testing/mvcc/state.ts";
import { DEADLINE_MS, kindOf, MemoryShards } from "../../testing/shards/memory-shards.ts";
import { owns, prefixInterval } from "../kv/index.ts";
import { sleep } from "../replica/index.ts";
import { readPlan } from "./recovery.ts";
import { stateOf } from "./routing/topology.ts";
import { ShardClient } from "./rpc/shard-client.ts";

test("a recovery isn't planned from a shard that has yet to adopt a range that was handed over", async () => {
  const store = await MemoryShards.start();
  const { options, shards } = store.at(0);
  const { topology } = shards;
  const adoption = Promise.withResolvers<void>();
  store.at(1).onProposal = (command) => kindOf(command) === "adopt" && adoption.promise;
  await store.run(shards.admin.move(bytes("a"), 1, store.deadline()));
  await store.run(store.until(() => !owns(stateOf(topology.home), prefixInterval("a"))));
  // Shard 2 stands for a cluster that was salvaged from it, and so has another ID.
  const clusterId = "f".repeat(32);
  await store.run(store.restart(2, store.at(2).commands, clusterId));
  const salvaged = new ShardClient(options, { number: 2, clusterId, local: null, onState() {} });
  salvaged.connect({ members: [{ name: "s2", peerAddress: "s2" }] });
  const read = () => readPlan(topology.shards.with(2, salvaged), topology.deadline(DEADLINE_MS));
  const outdated = read();
  await store.run(sleep(store.runtime, 100));
  adoption.resolve();
  assert.equal(await store.run(outdated), null);
  const reset = (await store.run(read()))?.steps.find(({ shard }) => shard === 1)?.step;
  assert.ok(reset?.type === "reset");
  assert.deepEqual(reset.ranges, ["1/", "a"].map(prefixInterval));
});
