/** Ranges that don't fit in a node's memory budget. The differential test checks the semantics. */

import assert from "node:assert/strict";
import { test } from "node:test";
import {
  DeleteRangeRequest,
  DeleteRangeResponse,
  type KeyValue,
  RangeRequest_SortOrder as Order,
  RangeRequest,
  RangeResponse,
  RangeRequest_SortTarget as Target,
  TxnRequest,
  TxnResponse,
} from "@kvcluster/protocol/etcd";
import { Empty, ImportRequest } from "@kvcluster/protocol/etcd-import";
import { seededRandom } from "../../../../tests/seeded-random.test-kit.ts";
import { makeEtcd, type TestEtcd } from "../../../testing/api/grpc/etcd.ts";
import { bytes, deleteOf, putOf, rangeOf } from "../../../testing/api/grpc/requests.ts";
import { until } from "../../../testing/api/http/api.ts";
import { drawFrom } from "../../../testing/kv/random-command.ts";

const BUDGET_BYTES = 4 * 1024 * 1024;
const keys = Array.from({ length: 200 }, (_, n) => `k/${String(n).padStart(3, "0")}`);

/** Returns a key's test value. Values vary in size, sort unlike their keys, and total 3 MB. */
function valueAt(key: string): string {
  const rank = (Number(key.slice(2)) * 37) % keys.length;
  return String(rank).padStart(3, "0") + "v".repeat((rank % 7) * 5000);
}

function transact(etcd: TestEtcd, success: TxnRequest["success"]): Promise<TxnResponse> {
  const call = etcd.call("etcdserverpb.KV/Txn", [TxnRequest, TxnResponse]);
  return etcd.ask(call, { compare: [], success, failure: [] });
}

function put(key: string, value = valueAt(key)) {
  return { request: { $case: "requestPut", value: putOf(key, value) } } as const;
}

function all(more: Partial<RangeRequest> = {}): RangeRequest {
  return rangeOf("k/", { rangeEnd: bytes("k0"), ...more });
}

function list(etcd: TestEtcd, more?: Partial<RangeRequest>): Promise<RangeResponse> {
  return etcd.ask(etcd.call("etcdserverpb.KV/Range", [RangeRequest, RangeResponse]), all(more));
}

async function filled(): Promise<TestEtcd> {
  const flags = [`--limits.memoryBudgetBytes=${BUDGET_BYTES}`, "--limits.pageItemsMax=10"];
  const etcd = await makeEtcd(...flags);
  for (let at = 0; at < keys.length; at += 20) {
    await transact(
      etcd,
      keys.slice(at, at + 20).map((key) => put(key)),
    );
  }
  return etcd;
}

/** Returns the keys, after checking their values. */
function keysOf(kvs: readonly KeyValue[]): readonly string[] {
  return kvs.map(({ key, value }) => {
    const name = Buffer.from(key).toString();
    assert.ok(Buffer.from(value).toString() === valueAt(name), `the value of ${name}`);
    return name;
  });
}

test("a range response larger than the memory budget has one revision despite concurrent writes", async (t) => {
  await using etcd = await filled();
  const { reader } = etcd.node.memory;
  const scan = reader.scan.bind(reader);
  let [pages, heldBytesMax] = [0, 0];
  t.mock.method(reader, "scan", async (request: Parameters<typeof scan>[0]) => {
    heldBytesMax = Math.max(heldBytesMax, etcd.service.memory.responses.bytes);
    const page = await scan(request);
    pages += 1;
    await transact(etcd, [put("k/199", "x".repeat(pages)), put(`k/x${pages}`, "")]);
    return page;
  });
  const { kvs, count, more } = await list(etcd);
  assert.deepEqual([keysOf(kvs), count, more], [keys, 200n, false]);
  assert.ok(heldBytesMax > 0 && heldBytesMax <= BUDGET_BYTES / 8, `${heldBytesMax} bytes`);
  await until(() => etcd.service.memory.responses.bytes === 0);
});

test("a sort larger than the memory budget returns every key once, in order", async () => {
  await using etcd = await filled();
  const descending = await list(etcd, { sortOrder: Order.DESCEND });
  assert.deepEqual(keysOf(descending.kvs), keys.toReversed());
  const byValue = keys.toSorted((one, other) => (valueAt(one) < valueAt(other) ? -1 : 1));
  const { kvs, more, count } = await list(etcd, { sortTarget: Target.VALUE, limit: 70n });
  assert.deepEqual([keysOf(kvs), more, count], [byValue.slice(0, 70), true, 200n]);
  assert.equal(etcd.service.memory.transactions.bytes, 0);
});

test("transactions and deletes can return ranges larger than the memory budget", async () => {
  await using etcd = await filled();
  const read = { request: { $case: "requestRange", value: all() } } as const;
  const { responses } = await transact(etcd, [read, put("k/200"), read]);
  const lists = responses.flatMap(({ response }) =>
    response?.$case === "responseRange" ? [keysOf(response.value.kvs)] : [],
  );
  assert.deepEqual(lists, [keys, [...keys, "k/200"]]);
  const call = etcd.call("etcdserverpb.KV/DeleteRange", [DeleteRangeRequest, DeleteRangeResponse]);
  const { deleted, prevKvs } = await etcd.ask(call, deleteOf("k/", "k0", true));
  assert.deepEqual([deleted, keysOf(prevKvs)], [201n, lists[1]]);
});

test("counting the remaining keys for several pages of one list scans each key at most twice in total", async (t) => {
  await using etcd = await filled();
  const scans = t.mock.method(etcd.node.memory.reader, "scan").mock;
  const countFrom = async (at: number): Promise<number> =>
    Number((await list(etcd, { key: bytes(keys[at] ?? ""), limit: 5n, keysOnly: true })).count);
  for (let at = 0; at < keys.length; at += 15) assert.equal(await countFrom(at), keys.length - at);
  const pages = await Promise.all(scans.calls.map(({ result }) => result));
  const counted = pages.reduce((sum, page) => sum + (page?.type === "page" ? page.count : 0), 0);
  assert.ok(counted <= 2 * keys.length, `${counted} keys were counted`);
  assert.equal(await countFrom(7), keys.length - 7, "another client is further behind");
});

test("a key count taken during an import isn't reused after more keys are imported at the same revision", async () => {
  await using etcd = await makeEtcd();
  let sequence = 0n;
  const apply = (step: ImportRequest["step"]) => {
    sequence += 1n;
    const call = etcd.call("kvclusterpb.Import/Apply", [ImportRequest, Empty]);
    return etcd.ask(call, { run: "run", sequence, step });
  };
  const record = { value: bytes(""), createRevision: 5n, modRevision: 5n, version: 1n, lease: 0n };
  const kvs = keys.map((key) => ({ ...record, key: bytes(key) }));
  await apply({ $case: "begin", value: "etcd" });
  await apply({ $case: "rebase", value: 9n });
  await apply({ $case: "load", value: { kvs: kvs.slice(0, 50) } });
  assert.equal((await list(etcd, { countOnly: true })).count, 50n);
  await apply({ $case: "load", value: { kvs: kvs.slice(50) } });
  await apply({ $case: "finish", value: {} });
  assert.equal((await list(etcd, { countOnly: true })).count, 200n);
});

test("a long count doesn't block other ranges", async (t) => {
  await using etcd = await filled();
  const { reader } = etcd.node.memory;
  const scan = reader.scan.bind(reader);
  let other: RangeResponse | undefined;
  t.mock.method(reader, "scan", async (request: Parameters<typeof scan>[0]) => {
    if (request.countMax > 0) {
      assert.equal(etcd.service.memory.pages.inUse, 0);
      other = await list(etcd, { sortTarget: Target.CREATE, limit: 1n });
    }
    return await scan(request);
  });
  assert.equal((await list(etcd, { countOnly: true })).count, 200n);
  assert.equal(other?.kvs.length, 1);
});

/** Starts a node whose keys have no values, but take most of the memory of one sort. */
async function withSmallKeys(): Promise<TestEtcd> {
  const flags = [`--limits.memoryBudgetBytes=${2 * BUDGET_BYTES}`, "--limits.pageItemsMax=600"];
  const etcd = await makeEtcd(...flags, "--timeouts.requestDefaultMs=30000");
  for (let part = 0; part < 12; part += 1) {
    const puts = keys.slice(100).map((key) => put(`${key}/${part}`, ""));
    await transact(etcd, puts);
  }
  return etcd;
}

test("concurrent sorts queue for memory instead of reading their ranges many times", async (t) => {
  await using etcd = await withSmallKeys();
  const scans = t.mock.method(etcd.node.memory.reader, "scan").mock;
  const sorts = Array.from({ length: 30 }, () => list(etcd, { sortTarget: Target.CREATE }));
  for (const { kvs } of await Promise.all(sorts)) assert.equal(kvs.length, 1200);
  const passes = scans.callCount() / 2 / sorts.length;
  assert.ok(passes <= 4, `${passes} passes for each sort`);
});

test("a sorted range request fails with a retryable error if other requests have used up the memory that it needs", async () => {
  await using etcd = await withSmallKeys();
  const { transactions } = etcd.service.memory;
  transactions.overdraw(null, BUDGET_BYTES);
  // Pose as many clients, to use up the memory that is reserved for light users.
  for (const subject of keys) transactions.overdraw({ issuer: "", subject }, 1024);
  await assert.rejects(list(etcd, { sortTarget: Target.CREATE }), /too many requests/);
});

test("a committed delete waits for memory to return the previous values, instead of failing", async (t) => {
  await using etcd = await filled();
  const { responses } = etcd.service.memory;
  const other = { issuer: "", subject: "other" };
  responses.overdraw(other, BUDGET_BYTES);
  const scans = t.mock.method(etcd.node.memory.reader, "scan").mock;
  const call = etcd.call("etcdserverpb.KV/DeleteRange", [DeleteRangeRequest, DeleteRangeResponse]);
  const [{ prevKvs }] = await Promise.all([
    etcd.ask(call, deleteOf("k/", "k/010", true)),
    until(() => scans.callCount() > 2).then(() => responses.release(other, BUDGET_BYTES)),
  ]);
  assert.deepEqual(keysOf(prevKvs), keys.slice(0, 10));
});

test("counts stay exact while keys are created and deleted, and a later list doesn't count its range again", async (t) => {
  await using etcd = await makeEtcd();
  const draw = drawFrom(seededRandom(1));
  const drawKey = (): string => `k${draw(60)}`;
  const states = [new Set<string>()];
  const scans = t.mock.method(etcd.node.memory.reader, "scan").mock;
  for (let round = 0; round < 400; round += 1) {
    const [key, keys] = [drawKey(), new Set(states.at(-1))];
    const condition = { type: "none" } as const;
    const change = keys.delete(key) && draw(2) === 0 ? { type: "delete" as const } : null;
    if (change === null) keys.add(key);
    const put = { type: "put" as const, value: new Uint8Array(0) };
    await etcd.node.memory.propose({ ...(change ?? put), key: bytes(key), condition });
    const revision = Math.max(1, states.push(keys) - 1 - draw(2) * draw(5));
    const [start, end] = [drawKey(), ["k4", "\0"][draw(2)] ?? ""];
    const page = { limit: BigInt(1 + draw(6)), keysOnly: true, countOnly: draw(5) === 0 };
    const request = { key: bytes(start), rangeEnd: bytes(end), revision: BigInt(revision) };
    const { count } = await list(etcd, { ...request, ...page });
    const expected = [...(states[revision] ?? [])].filter(
      (one) => one >= start && (end === "\0" || one < end),
    );
    assert.equal(Number(count), expected.length, `round ${round}`);
  }
  const results = await Promise.all(scans.calls.slice(-100).map(({ result }) => result));
  const counted = results.reduce((sum, page) => sum + (page?.type === "page" ? page.count : 0), 0);
  assert.ok(counted < 100, `the last 100 scans counted ${counted} keys`);
});
