/** Tests that all steps of a request share one deadline, and which steps get a new one. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { makeApi } from "../../testing/api/http/api.ts";
import { Cancellation, Deadline } from "../replica/index.ts";
import { realRuntime } from "../runtime/index.ts";
import { RANGE_WRITES_MAX } from "./kv/proposer.ts";
import { LONG_READ_BYTES } from "./replica/client-port.ts";
import { LocalReplica } from "./replica/local-replica.ts";

const TIMEOUT_MS = 60_000;
const LATE = { code: "DEADLINE_EXCEEDED" };
const key = Buffer.from("k/0");
const range = { start: Buffer.from("k/"), end: Buffer.from("k0") };
const put = { type: "put", key, value: key, condition: { type: "none" } } as const;

/** Starts a node with lease 7. `pause` uses up the time of all requests so far. */
async function open(t: TestContext) {
  const api = await makeApi("--limits.pageItemsMax=2", "--limits.pageItemsDefault=2");
  t.after(() => api[Symbol.asyncDispose]());
  const { service } = api.setup;
  let nowMs = 0;
  const clock = { ...realRuntime, monotonicMs: () => nowMs };
  const cancellation = new Cancellation();
  const identity = service.gate.authenticate(api.bearer());
  const next = () => ({ identity, deadline: new Deadline(clock, TIMEOUT_MS, { cancellation }) });
  const pause = (): void => {
    nowMs += TIMEOUT_MS;
  };
  await service.leases.grant(next(), 7n, TIMEOUT_MS);
  return { service, node: api.node, memory: api.node.memory, next, pause, cancellation };
}

test("a write whose time has run out while its lease was checked isn't proposed", async (t) => {
  const { service, memory, next, pause } = await open(t);
  t.mock.method(memory, "readBarrier", async () => pause());
  await assert.rejects(service.keys.write(next(), { ...put, lease: 7n }), LATE);
  const comparisons = [
    { range: { start: key, end: null }, target: "modRevision", operator: "=", operand: 0 },
  ] as const;
  const success = [{ type: "put", key, value: key, lease: 7n, returnsPrevious: false }] as const;
  await assert.rejects(
    service.transactions.run(next(), { comparisons, success, failure: [] }, async () => null),
    LATE,
  );
  await assert.rejects(service.leases.revoke(next(), 7n), LATE);
  assert.equal(memory.proposals, 1);
});

for (const cause of ["has timed out", "has lost its client"]) {
  test(`a put with a TTL that ${cause} still revokes its lease`, async (t) => {
    const { service, node, memory, next, pause, cancellation } = await open(t);
    node.applied.add(cause === "has timed out" ? pause : () => cancellation.cancel());
    await assert.rejects(service.keys.putWithTtl(next(), put, TIMEOUT_MS), LATE);
    await nextTurn();
    assert.partialDeepStrictEqual(memory.store.summary, { leases: 1, keys: 0 });
  });
}

test("a lock call that has waited beyond its timeout can claim its key, or remove it", async (t) => {
  const { service, memory, next, pause, cancellation } = await open(t);
  for (const lease of [8n, 9n]) await service.leases.grant(next(), lease, TIMEOUT_MS);
  const lock = (lease: bigint) => service.locks.acquire(next, { name: key, lease, value: null });
  await lock(7n);
  const repeated = [lock(8n), lock(8n)];
  const failed = assert.rejects(lock(9n), LATE);
  while (service.watches.count < 3) await nextTurn();
  pause();
  await service.leases.revoke(next(), 7n);
  await Promise.all(repeated);
  cancellation.cancel();
  await failed;
  assert.equal(memory.store.summary.keys, 1);
});

async function openWithKeys(t: TestContext) {
  const store = await open(t);
  const value = Buffer.alloc(LONG_READ_BYTES);
  for (let at = 0; at < 6; at += 1)
    await store.service.keys.write(store.next(), { ...put, key: Buffer.from(`k/${at}`), value });
  return store;
}

test("each page of a long read gets the whole timeout", async (t) => {
  const { service, next, pause } = await openWithKeys(t);
  const { mock } = t.mock.method(LocalReplica.prototype, "scan");
  const query = { range, limit: null, keysOnly: false };
  const selection = await service.keys.select(next(), query, { revision: null, stale: null });
  await Array.fromAsync(selection.read(pause));
  const timeouts = mock.calls.map((call) => (call.arguments[1]?.endsAtMs ?? 0) / TIMEOUT_MS);
  assert.deepEqual(timeouts, [1, 2, 3]);
});

test("a transaction stops scanning when its client has left", async (t) => {
  const { service, memory, next, cancellation } = await openWithKeys(t);
  const { mock } = t.mock.method(memory.reader, "scan");
  const success = [{ type: "range", range, limit: null, keysOnly: true }] as const;
  const request = { comparisons: [], success, failure: [] };
  const running = service.transactions.runLazily(next(), request, async ({ results: [one] }) => {
    if (one?.type === "range") await Array.fromAsync(one.keys.read(() => cancellation.cancel()));
  });
  await assert.rejects(running, LATE);
  assert.equal(mock.callCount(), 1);
});

test("a client can't skip the delay after RANGE_TOO_LARGE by leaving", async (t) => {
  const { service, memory, next, cancellation } = await open(t);
  let nowMs = 0;
  const after = t.mock.fn((_ms: number, task: () => void) => realRuntime.after(0, task));
  const deadline = new Deadline({ after, monotonicMs: () => nowMs }, TIMEOUT_MS, { cancellation });
  t.mock.method(memory, "propose", async () => {
    nowMs += 100;
    cancellation.cancel();
    return { type: "failed", code: "RANGE_TOO_LARGE", revision: 1, current: 0 };
  });
  const write = { type: "deleteRange", ...range, keysMax: 1, bytesMax: 1 } as const;
  const deleting = service.keys.write({ ...next(), deadline }, write);
  await assert.rejects(deleting, { code: "RANGE_TOO_LARGE" });
  assert.equal(after.mock.calls[0]?.arguments[0], RANGE_WRITES_MAX * 100);
});
