/** Tests that a request's deadline and cancellation reach the shard that serves it. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { deleteRange, spanOf } from "../../../testing/shards/commands.ts";
import { MemoryShards } from "../../../testing/shards/memory-shards.ts";
import type { Command } from "../../kv/index.ts";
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
  test(`a cancellation is ${featureVersion === 1 ? "not " : ""}sent to a member with feature version ${featureVersion}`, async (t) => {
    const store = await MemoryShards.start();
    // A shard that was created during an upgrade has a higher version than the rest of its store.
    const { replica } = store.at(0);
    t.mock.method(replica, "position", () => {
      const { raft, state } = replica.status();
      return { raft, state: { ...state, settings: { ...state.settings, featureVersion: 2 } } };
    });
    const link = store.at(0).shards.topology.shards[1]?.links[0] ?? assert.fail();
    const report = {
      ...link.report,
      announcement: { ...link.report?.announcement, featureVersion },
    };
    Object.defineProperty(link, "report", { get: () => report, set: () => undefined });
    const { cancellation, served } = await callShard(t, store);
    cancellation.cancel();
    await store.run(sleep(store.runtime, 100));
    assert.equal(served.isCanceled, featureVersion === 2);
  });
}

test("a write to several shards stays in flight while a leader has its part, even without a client", async (t) => {
  const store = await MemoryShards.start();
  const { port } = store.at(1);
  const propose = port.propose.bind(port);
  const cancellation = new Cancellation();
  const events: string[] = [];
  t.mock.method(port, "propose", async (command: Command, deadline: Deadline) => {
    const result = await propose(command, deadline);
    if (cancellation.isCanceled || !JSON.stringify(command).includes('"prepare"')) return result;
    cancellation.cancel();
    await sleep(store.runtime, 300);
    events.push("prepared");
    return result;
  });
  const request = { ranges: [spanOf("0/..10")], access: "write", writer: null } as const;
  const deadline = new Deadline(store.runtime, 5000, { cancellation });
  const writing = store.at(0).shards.port(request).propose(deleteRange("0/", "10"), deadline);
  await store.run(writing.catch(tolerate).then(() => events.push("ended")));
  assert.deepEqual(events, ["prepared", "ended"]);
});
