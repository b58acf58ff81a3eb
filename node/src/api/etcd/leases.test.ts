/** Tests etcd's Lease service while other clients write concurrently. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  LeaseGrantRequest,
  LeaseGrantResponse,
  LeaseKeepAliveRequest,
  LeaseKeepAliveResponse,
  LeaseLeasesRequest,
  LeaseLeasesResponse,
  LeaseRevokeRequest,
  LeaseRevokeResponse,
  PutRequest,
  PutResponse,
} from "@kvcluster/protocol/etcd";
import { makeEtcd, type TestEtcd } from "../../../testing/api/grpc/etcd.ts";
import { putOf } from "../../../testing/api/grpc/requests.ts";
import { until } from "../../../testing/api/http/api.ts";
import { ISSUER } from "../../../testing/auth/auth.ts";
import { inBatches } from "./leases.ts";

test("inBatches groups a stream's items in order into batches of limited size, and rethrows the stream's error", async () => {
  let produced = 0;
  async function* source(): AsyncGenerator<number> {
    for (; produced < 10; produced += 1) yield produced;
    throw new Error("broken");
  }
  const batches: (readonly number[])[] = [];
  await assert.rejects(async () => {
    for await (const batch of inBatches(source(), 4)) {
      batches.push(batch);
      await new Promise(setImmediate);
      assert.ok(produced <= batches.flat().length + 4, "it reads one batch ahead at most");
    }
  }, /broken/);
  assert.deepEqual(batches, [
    [0, 1, 2, 3],
    [4, 5, 6, 7],
    [8, 9],
  ]);
});

const ID = 7n;

function grant(etcd: TestEtcd) {
  return etcd.ask(
    etcd.call("etcdserverpb.Lease/LeaseGrant", [LeaseGrantRequest, LeaseGrantResponse]),
    {
      TTL: 60n,
      ID,
    },
  );
}

/**
 * Writes a key with a lease.
 * @returns the revision of the write
 */
async function put(etcd: TestEtcd, key: string, lease: bigint): Promise<bigint> {
  const call = etcd.call("etcdserverpb.KV/Put", [PutRequest, PutResponse]);
  const { header } = await etcd.ask(call, putOf(key, "", { lease }));
  return header?.revision ?? 0n;
}

test("the response for a revoked lease has the revision that deleted its keys", async (t) => {
  await using etcd = await makeEtcd();
  await grant(etcd);
  const revision = await put(etcd, "a", ID);
  const { leases } = etcd.service;
  const revoke = leases.revoke.bind(leases);
  t.mock.method(leases, "revoke", async (...call: Parameters<typeof revoke>) => {
    const result = await revoke(...call);
    await put(etcd, "b", 0n);
    return result;
  });
  const revocation = [LeaseRevokeRequest, LeaseRevokeResponse] as const;
  const { header } = await etcd.ask(etcd.call("etcdserverpb.Lease/LeaseRevoke", revocation), {
    ID,
  });
  assert.equal(header?.revision, revision + 1n);
});

test("a lease renewal's response has a revision at which the lease existed", async (t) => {
  await using etcd = await makeEtcd();
  await grant(etcd);
  const revision = await put(etcd, "a", ID);
  const { memory } = etcd.node;
  const renew = memory.lease.bind(memory);
  t.mock.method(memory, "lease", async (...call: Parameters<typeof renew>) => {
    const remainingMs = await renew(...call);
    await memory.propose({ type: "revokeLease", lease: ID });
    return remainingMs;
  });
  const renewal = [LeaseKeepAliveRequest, LeaseKeepAliveResponse] as const;
  const { header, TTL } = await etcd.ask(etcd.call("etcdserverpb.Lease/LeaseKeepAlive", renewal), {
    ID,
  });
  assert.deepEqual([TTL, header?.revision], [60n, revision]);
});

test("lease renewals on one stream are batched, and get their responses in order", async () => {
  await using etcd = await makeEtcd();
  await grant(etcd);
  const renewal = [LeaseKeepAliveRequest, LeaseKeepAliveResponse] as const;
  const stream = etcd.call("etcdserverpb.Lease/LeaseKeepAlive", renewal);
  const ids = Array.from({ length: 1000 }, (_, n) => BigInt(1 + (n % 10)));
  for (const id of ids) stream.send({ ID: id });
  for (const id of ids) {
    const response = await stream.next();
    assert.deepEqual([response?.ID, response?.TTL], [id, id === ID ? 60n : 0n]);
  }
  assert.equal(await stream.end().next(), null);
  const { barriers } = etcd.node.memory;
  assert.ok(barriers < 100, `${barriers} rounds`);
});

test("listing leases terminates even if a page ends with the highest possible ID", async () => {
  await using etcd = await makeEtcd();
  const lease = { type: "grantLease", ttlMs: 60_000, owner: "", leasesMax: 1000 } as const;
  for (let id = 2n ** 64n - 1000n; id < 2n ** 64n; id += 1n) {
    await etcd.node.memory.propose({ ...lease, lease: id });
  }
  const list = etcd.call("etcdserverpb.Lease/LeaseLeases", [
    LeaseLeasesRequest,
    LeaseLeasesResponse,
  ]);
  assert.equal((await etcd.ask(list, {})).leases.length, 1000);
});

test("renewals whose responses aren't read count against the memory budget", async () => {
  await using etcd = await makeEtcd("--timeouts.shutdownGraceMs=0");
  const codecs = [LeaseKeepAliveRequest, LeaseKeepAliveResponse] as const;
  const client = etcd.connect();
  const renewals = client.call("etcdserverpb.Lease/LeaseKeepAlive", codecs);
  for (let count = 0; count < 10_000; count += 1) renewals.send({ ID: 1n });
  const { responses } = etcd.service.memory;
  await until(() => responses.bytes > 100_000);
  client.disconnect();
  await until(() => responses.bytes === 0);
});

test("renewals continue while their client has used up its memory for responses", async () => {
  await using etcd = await makeEtcd("--timeouts.shutdownGraceMs=0");
  const codecs = [LeaseKeepAliveRequest, LeaseKeepAliveResponse] as const;
  const renewals = etcd.call("etcdserverpb.Lease/LeaseKeepAlive", codecs);
  const client = { issuer: ISSUER, subject: "test" };
  for (const bytes of [20_000, 1]) while (etcd.service.memory.responses.tryReserve(client, bytes));
  for (let count = 0; count < 200; count += 1) renewals.send({ ID: 1n });
  for (let count = 0; count < 200; count += 1) assert.equal((await renewals.next())?.ID, 1n);
});

test("a list of leases counts against the memory budget while it's being built", async (t) => {
  await using etcd = await makeEtcd("--timeouts.shutdownGraceMs=0");
  const heldBytes: number[] = [];
  const page = Array.from({ length: 1000 }, (_, at) => ({ id: BigInt(at + 1) }));
  t.mock.method(etcd.service.leases, "list", async () =>
    heldBytes.push(etcd.service.memory.responses.bytes) < 3 ? page : [],
  );
  const codecs = [LeaseLeasesRequest, LeaseLeasesResponse] as const;
  await etcd.ask(etcd.call("etcdserverpb.Lease/LeaseLeases", codecs), {});
  assert.deepEqual(heldBytes, [0, 80_000, 160_000]);
  await until(() => etcd.service.memory.responses.bytes === 0);
});
