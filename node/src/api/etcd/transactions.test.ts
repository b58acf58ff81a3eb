/** What each operation of a transaction sees and returns. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  LeaseGrantRequest,
  LeaseGrantResponse,
  type PutRequest,
  type RangeRequest,
  TxnRequest,
  TxnResponse,
} from "@kvcluster/protocol/etcd";
import { makeEtcd, type TestEtcd } from "../../../testing/api/grpc/etcd.ts";
import { bytes, changedAt, deleteOf, putOf, rangeOf } from "../../../testing/api/grpc/requests.ts";

function put(key: string, value: string, more: Partial<PutRequest> = {}) {
  return { request: { $case: "requestPut", value: putOf(key, value, more) } } as const;
}

function read(key: string, more: Partial<RangeRequest> = {}) {
  return { request: { $case: "requestRange", value: rangeOf(key, more) } } as const;
}

function remove(key: string) {
  return { request: { $case: "requestDeleteRange", value: deleteOf(key) } } as const;
}

function transact(etcd: TestEtcd, parts: Partial<TxnRequest>): Promise<TxnResponse> {
  return etcd.ask(etcd.call("etcdserverpb.KV/Txn", [TxnRequest, TxnResponse]), {
    compare: [],
    success: [],
    failure: [],
    ...parts,
  });
}

/** Returns the keys from `a` on, each with its value and lease. */
async function readAll(etcd: TestEtcd): Promise<readonly string[]> {
  const { responses } = await transact(etcd, { success: [read("a", { rangeEnd: bytes("\0") })] });
  const [found] = responses.map(({ response }) => response);
  assert.ok(found?.$case === "responseRange");
  return found.value.kvs.map(
    ({ key, value, lease }) => `${Buffer.from(key)}=${Buffer.from(value)}, lease ${lease}`,
  );
}

test("a transaction's operations report the old revision before its first write, and the new revision from then on", async () => {
  await using etcd = await makeEtcd();
  const { header: first } = await transact(etcd, { success: [put("a", "1")] });
  const old = first?.revision ?? 0n;
  const inner = { compare: [], success: [read("a"), put("a", "2"), read("a")], failure: [] };
  const nested = { request: { $case: "requestTxn", value: inner } } as const;
  const success = [read("a"), remove("none"), nested, remove("none"), read("a")];
  const { header, responses } = await transact(etcd, { success });
  assert.equal(header?.revision, old + 1n);
  const revisionsOf = (responses: TxnResponse["responses"]) =>
    responses.map(({ response }) => (response?.value.header?.revision ?? 0n) - old);
  // As in etcd, the header of a nested transaction is empty.
  assert.deepEqual(revisionsOf(responses), [0n, 0n, -old, 1n, 1n]);
  const within = responses[2]?.response;
  assert.ok(within?.$case === "responseTxn");
  assert.deepEqual(revisionsOf(within.value.responses), [0n, 1n, 1n]);
});

test("a put in a transaction keeps the value or the lease of a key that exists", async () => {
  await using etcd = await makeEtcd();
  const grant = etcd.call("etcdserverpb.Lease/LeaseGrant", [LeaseGrantRequest, LeaseGrantResponse]);
  await etcd.ask(grant, { TTL: 60n, ID: 7n });
  const lease = { lease: 7n };
  await transact(etcd, { success: [put("a", "1", lease), put("b", "1", lease)] });
  const kept = [put("a", "", { ignoreValue: true }), put("b", "2", { ignoreLease: true })];
  await transact(etcd, { success: kept });
  const before = ["a=1, lease 0", "b=2, lease 7"];
  assert.deepEqual(await readAll(etcd), before);
  for (const more of [{ ignoreValue: true }, { ignoreLease: true }]) {
    await assert.rejects(
      transact(etcd, { success: [put("a", "3"), put("c", "", more)] }),
      /^Error: 3: etcdserver: key not found$/,
    );
  }
  assert.deepEqual(await readAll(etcd), before);
});

test("a put with ignoreValue keeps the latest value, even if that value was written while the put was in progress", async () => {
  await using etcd = await makeEtcd();
  const { memory } = etcd.node;
  const large = "x".repeat(5000);
  const propose = memory.propose.bind(memory);
  memory.propose = async (...proposal) => {
    memory.propose = propose;
    await transact(etcd, { success: [put("a", large)] });
    return await propose(...proposal);
  };
  await transact(etcd, { success: [put("a", "", { ignoreValue: true })] });
  assert.deepEqual(await readAll(etcd), [`a=${large}, lease 0`]);
  assert.equal(memory.proposals, 2);
});

test("a transaction needs only the leases of the branch that is executed", async () => {
  await using etcd = await makeEtcd();
  await transact(etcd, { success: [put("a", "1")] });
  const success = [put("a", "2", { lease: 9n })];
  const other = await transact(etcd, { compare: [changedAt("a", 0n)], success });
  assert.equal(other.succeeded, false);
  await assert.rejects(
    transact(etcd, { success }),
    /^Error: 5: etcdserver: requested lease not found$/,
  );
});

test("a transaction can read a past revision, and one that reads a future revision fails without writing", async () => {
  await using etcd = await makeEtcd();
  const revision = (await transact(etcd, { success: [put("a", "1")] })).header?.revision ?? 0n;
  await transact(etcd, { success: [put("a", "2")] });
  const success = [put("a", "3"), read("a", { revision }), read("a")];
  const values = (await transact(etcd, { success })).responses.flatMap(({ response }) =>
    response?.$case === "responseRange" ? response.value.kvs.map(({ value }) => value) : [],
  );
  assert.equal(Buffer.concat(values).toString(), "13");
  const future = [put("a", "4"), read("a", { revision: revision + 3n })];
  await assert.rejects(transact(etcd, { success: future }), /future revision/);
  await transact(etcd, { failure: future });
  assert.deepEqual(await readAll(etcd), ["a=3, lease 0"]);
});

test("transactions nest as deeply as in etcd", async () => {
  await using etcd = await makeEtcd();
  const nest = (levels: number): TxnRequest => ({
    compare: [changedAt("a", 0n)],
    success: [
      levels === 1 ? put("a", "1") : { request: { $case: "requestTxn", value: nest(levels - 1) } },
    ],
    failure: [read("a")],
  });
  await assert.rejects(transact(etcd, nest(130)), /too many operations/);
  await transact(etcd, nest(128));
  assert.deepEqual(await readAll(etcd), ["a=1, lease 0"]);
});

test("without a leader, a transaction succeeds only if all of its operations are serializable reads", async () => {
  await using etcd = await makeEtcd();
  const { memory } = etcd.node;
  memory.reject("DEADLINE_EXCEEDED");
  const nothing = { rangeEnd: bytes("0") };
  for (const more of [{}, nothing]) {
    await transact(etcd, { success: [read("a", { ...more, serializable: true })] });
    await assert.rejects(transact(etcd, { success: [read("a", more)] }), /timed out/);
  }
  const mixed = { success: [read("a", { serializable: true })], failure: [read("a")] };
  await assert.rejects(transact(etcd, mixed), /timed out/);
  await assert.rejects(transact(etcd, {}), /timed out/);
});
