import assert from "node:assert/strict";
import { test } from "node:test";
import type { Grant } from "@kvcluster/protocol";
import {
  CompactionRequest,
  CompactionResponse,
  HashKVRequest,
  HashKVResponse,
} from "@kvcluster/protocol/etcd";
import { makeEtcd, put, type TestEtcd } from "../../../testing/api/grpc/etcd.ts";

function hashAt(etcd: TestEtcd, revision: bigint, grants?: readonly Grant[]) {
  const codecs = [HashKVRequest, HashKVResponse] as const;
  return etcd.ask(etcd.call("etcdserverpb.Maintenance/HashKV", codecs, grants), { revision });
}

test("the hash of a revision survives later writes and a compaction", async () => {
  await using etcd = await makeEtcd();
  await put(etcd, "a", "1");
  const revision = await put(etcd, "a", "2");
  const { hash, hashRevision, compactRevision } = await hashAt(etcd, 0n);
  assert.deepEqual([hashRevision, compactRevision], [revision, -1n]);
  const latest = await put(etcd, "a", "2");
  const compact = etcd.call("etcdserverpb.KV/Compact", [CompactionRequest, CompactionResponse]);
  await etcd.ask(compact, { revision, physical: true });
  const { header, ...later } = await hashAt(etcd, revision);
  assert.deepEqual(later, { hash, hashRevision, compactRevision: revision });
  assert.equal(header?.revision, latest);
  assert.notEqual((await hashAt(etcd, latest)).hash, hash);
  await assert.rejects(hashAt(etcd, revision - 1n), /11: .* has been compacted/);
  await assert.rejects(hashAt(etcd, latest + 1n), /11: .* is a future revision/);
});

test("a revision's hash covers the values on all pages, regardless of their encryption", async () => {
  const hashWith = async (value: string): Promise<number> => {
    await using etcd = await makeEtcd();
    await put(etcd, "a", "1".repeat(1_500_000));
    return (await hashAt(etcd, await put(etcd, "b", value))).hash;
  };
  const hash = await hashWith("1");
  assert.equal(await hashWith("1"), hash);
  assert.notEqual(await hashWith("2"), hash);
});

test("the hash call requires admin and read permission for every key", async () => {
  await using etcd = await makeEtcd();
  for (const verb of ["admin", "read"] as const) {
    await assert.rejects(hashAt(etcd, 0n, [{ prefix: "", verbs: [verb] }]), /permission denied/);
  }
});
