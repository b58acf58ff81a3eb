/** Tests that a request's deadline and cancellation reach the shard that serves it. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { MemoryShards } from "../../../testing/shards/memory-shards.ts";
import { Cancellation, Deadline, sleep, tolerate } from "../../replica/index.ts";

/** Sends a call that hangs at shard 1, and returns its deadlines at both ends. */
async function callShard(t: TestContext, store: MemoryShards, onSent?: () => void) {
  const cancellation = new Cancellation();
  const sent = new Deadline(store.runtime, 5000, { cancellation });
  const arrived = Promise.withResolvers<Deadline>();
  t.mock.method(
    store.at(1).port,
    "getLeases",
    (_: unknown, deadline: Deadline) => new Promise(() => arrived.resolve(deadline)),
  );
  void store.at(0).shards.topology.shards[1]?.call("getLeases", [], sent).catch(tolerate);
  onSent?.();
  return { cancellation, sent, served: await store.run(arrived.promise) };
}

test("a call's time in transit counts against its deadline", async (t) => {
  const store = await MemoryShards.start();
  const { monotonicMs } = store.runtime;
  const pause = () => t.mock.method(store.runtime, "monotonicMs", () => monotonicMs() + 4000);
  const { sent, served } = await callShard(t, store, pause);
  assert.equal(served.endsAtMs, sent.endsAtMs);
});

for (const featureVersion of [1, 2]) {
  test(`a cancellation is ${featureVersion === 1 ? "not " : ""}sent at feature version ${featureVersion}`, async (t) => {
    const store = await MemoryShards.start();
    const { replica } = store.at(0);
    t.mock.method(replica, "position", () => {
      const { raft, state } = replica.status();
      return { raft, state: { ...state, settings: { ...state.settings, featureVersion } } };
    });
    const { cancellation, served } = await callShard(t, store);
    cancellation.cancel();
    await store.run(sleep(store.runtime, 100));
    assert.equal(served.isCanceled, featureVersion === 2);
  });
}
