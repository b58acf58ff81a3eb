/** Tests quotas with the real state machine, while writes overlap or end without a result. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { makeApi, until } from "../../../testing/api/http/api.ts";
import { farDeadline } from "../../../testing/replica/deadline.ts";
import { codeOf, ReplicaError } from "../../replica/index.ts";

const condition = { type: "none" } as const;

function put(key: string, length = 1) {
  return { type: "put", key: Buffer.from(key), value: Buffer.alloc(length) } as const;
}

function remove(key: string) {
  return { type: "delete", key: Buffer.from(key) } as const;
}

async function open(quota: { readonly keys?: number; readonly bytes?: number }) {
  const api = await makeApi();
  const { service } = api.setup;
  const { memory } = api.node;
  service.quotas.follow([{ prefix: "q/", ...quota }]);
  const context = { identity: service.gate.authenticate(api.bearer()), deadline: farDeadline() };
  return {
    ...{ service, memory, context, [Symbol.asyncDispose]: () => api[Symbol.asyncDispose]() },
    set: (key: string, length = 1) =>
      service.keys.write(context, { ...put(key, length), condition }),
    used: () => service.quotas.inForce[0]?.used,
    /** Runs writes so that all pass the quota check before any is applied. Returns outcomes. */
    async race(...writes: readonly (() => Promise<unknown>)[]): Promise<readonly string[]> {
      const admitted = Promise.withResolvers<void>();
      const propose = memory.propose.bind(memory);
      let proposals = 0;
      memory.propose = async (command, deadline) => {
        proposals += 1;
        await admitted.promise;
        return await propose(command, deadline);
      };
      const outcomes = [];
      for (const write of writes) {
        outcomes.push(write().then(() => "OK", codeOf));
        await until(() => proposals === outcomes.length);
      }
      admitted.resolve();
      return await Promise.all(outcomes);
    },
  };
}

test("if two batches need the quota that the same delete frees, one is rejected", async () => {
  await using store = await open({ keys: 1 });
  await store.set("q/old");
  const rename = (key: string) => () =>
    store.service.keys.write(
      { ...store.context, idempotency: { key, parameters: "[]", body: Buffer.alloc(0) } },
      { type: "batch", operations: [remove("q/old"), put(key)] },
    );
  assert.deepEqual(await store.race(rename("q/a"), rename("q/b")), ["OK", "QUOTA_EXCEEDED"]);
  assert.equal(store.used()?.keys, 1);
});

test("if two transactions need the quota that the same range delete frees, one is rejected", async () => {
  await using store = await open({ keys: 1 });
  await store.set("q/old/1");
  const range = { start: Buffer.from("q/old/"), end: Buffer.from("q/old0") };
  const rename = (key: string) => () => {
    const success = [
      { type: "delete", range, returnsPrevious: false },
      { ...put(key), returnsPrevious: false },
    ] as const;
    const request = { comparisons: [], success, failure: [] };
    return store.service.transactions.run(store.context, request, async () => null);
  };
  assert.deepEqual(await store.race(rename("q/a"), rename("q/b")), ["OK", "QUOTA_EXCEEDED"]);
  assert.equal(store.used()?.keys, 1);
});

test("a put that was checked as an overwrite fails if a concurrent write shrinks the key and uses the freed quota", async () => {
  await using store = await open({ bytes: 1500 });
  await store.set("q/a", 1000);
  const operations = [put("q/a", 1), put("q/b", 800)];
  const move = () => store.service.keys.write(store.context, { type: "batch", operations });
  assert.deepEqual(await store.race(move, () => store.set("q/a", 1000)), ["OK", "QUOTA_EXCEEDED"]);
});

test("concurrent overwrites and a delete all succeed when the quota is full", async () => {
  await using store = await open({ keys: 1 });
  await store.set("q/a");
  const drop = () => store.service.keys.write(store.context, { ...remove("q/a"), condition });
  const overwrite = () => store.set("q/a", 9);
  assert.deepEqual(await store.race(overwrite, overwrite, drop, overwrite), Array(4).fill("OK"));
});

test("a timed-out write keeps its quota reservation until it can no longer commit", async (t) => {
  for (const commits of [true, false]) {
    await using store = await open({ keys: 1 });
    const propose = store.memory.propose.bind(store.memory);
    const { mock } = t.mock.method(store.memory, "propose");
    mock.mockImplementationOnce(async (late) => {
      mock.mockImplementationOnce(async (next, deadline) => {
        if (commits) await propose(late, deadline);
        return await propose(next, deadline);
      }, 1);
      throw new ReplicaError("OUTCOME_UNKNOWN", "the deadline has passed");
    });
    await assert.rejects(store.set("q/a"), { code: "OUTCOME_UNKNOWN" });
    assert.equal(
      await store.set("q/b").then(() => "OK", codeOf),
      commits ? "QUOTA_EXCEEDED" : "OK",
    );
    assert.equal(store.used()?.keys, 1);
  }
});
