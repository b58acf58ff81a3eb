/** Leases of clients of etcd, where other clients write at the same time. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  LeaseGrantRequest,
  LeaseGrantResponse,
  LeaseKeepAliveRequest,
  LeaseKeepAliveResponse,
  LeaseRevokeRequest,
  LeaseRevokeResponse,
  PutRequest,
  PutResponse,
} from "@kvcluster/protocol/etcd";
import { makeEtcd, type TestEtcd } from "../../testing/grpc/etcd.ts";
import { putOf } from "../../testing/grpc/requests.ts";

const ID = 7n;
const grant = (etcd: TestEtcd) =>
  etcd.ask(etcd.call("etcdserverpb.Lease/LeaseGrant", [LeaseGrantRequest, LeaseGrantResponse]), {
    TTL: 60n,
    ID,
  });

/** @returns the revision */
async function put(etcd: TestEtcd, key: string, lease: bigint): Promise<bigint> {
  const call = etcd.call("etcdserverpb.KV/Put", [PutRequest, PutResponse]);
  const { header } = await etcd.ask(call, putOf(key, "", { lease }));
  return header?.revision ?? 0n;
}

test("a revoked lease is answered with the revision that deleted its keys", async (t) => {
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

test("a renewed lease is answered with a revision at which it existed", async (t) => {
  await using etcd = await makeEtcd();
  await grant(etcd);
  const revision = await put(etcd, "a", ID);
  const { leases } = etcd.service;
  const renew = leases.renew.bind(leases);
  t.mock.method(leases, "renew", async (...call: Parameters<typeof renew>) => {
    const remainingMs = await renew(...call);
    await leases.revoke(...call);
    return remainingMs;
  });
  const renewal = [LeaseKeepAliveRequest, LeaseKeepAliveResponse] as const;
  const { header, TTL } = await etcd.ask(etcd.call("etcdserverpb.Lease/LeaseKeepAlive", renewal), {
    ID,
  });
  assert.deepEqual([TTL, header?.revision], [60n, revision]);
});
