/** Tests that a node with little memory can list and delete a whole large prefix in one call. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  RangeRequest_SortOrder as Order,
  type RangeRequest,
  RangeRequest_SortTarget as Target,
} from "@kvcluster/protocol/etcd";
import { bytes, deleteOf, putOf, rangeOf } from "../../../node/testing/api/grpc/requests.ts";
import { onCluster } from "../harness/cluster.test-kit.ts";
import { environmentWith, peakMiB } from "../harness/memory-limit.test-kit.ts";
import { GrpcClient } from "./grpc-client.test-kit.ts";

const KEYS = 250_000;
const KEYS_PER_TRANSACTION = 125;
const MEMORY_MIB = 512;
const VALUE = "v".repeat(256);

function keyAt(n: number): string {
  return `/files/directory/${String(n).padStart(16, "0")}`;
}

function all(more: Partial<RangeRequest> = {}): RangeRequest {
  return rangeOf("/files/", { rangeEnd: bytes("/files0"), ...more });
}

async function fill(client: GrpcClient): Promise<void> {
  for (let first = 0; first < KEYS; first += KEYS_PER_TRANSACTION) {
    const success = Array.from({ length: KEYS_PER_TRANSACTION }, (_, n) => ({
      request: { $case: "requestPut", value: putOf(keyAt(first + n), VALUE) } as const,
    }));
    await client.call("Txn", { compare: [], success, failure: [] });
  }
}

test(
  "nodes with 512 MiB list 250,000 keys in one Range, and delete them in one revision",
  { timeout: 900_000 },
  onCluster(
    async (cluster, t) => {
      const node = await cluster.leader();
      using client = new GrpcClient(`http://${node.etcdAddress}`, {
        token: await cluster.adminToken(),
      });
      const step = async <T>(name: string, running: Promise<T>): Promise<T> => {
        const startedMs = performance.now();
        const result = await running;
        const ms = Math.round(performance.now() - startedMs);
        t.diagnostic(`${name}: ${ms} ms, peak ${Math.round(peakMiB(node))} MiB`);
        return result;
      };
      await step("fill", fill(client));
      const { kvs, header } = await step("list", client.call("Range", all()));
      assert.equal(kvs.length, KEYS);
      assert.ok(kvs.every(({ key }, n) => Buffer.from(key).toString() === keyAt(n)));

      const value = all({ limit: 1n, sortTarget: Target.MOD, sortOrder: Order.DESCEND });
      const success = [{ request: { $case: "requestRange", value } }] as const;
      const sorting = client.call("Txn", { compare: [], success, failure: [] });
      const newest = (await step("newest key", sorting)).responses[0]?.response;
      assert.ok(newest?.$case === "responseRange");
      assert.equal(newest.value.kvs[0]?.modRevision, header?.revision);

      const revision = header?.revision ?? 0n;
      const done = await step("delete", client.call("DeleteRange", deleteOf("/files/", "/files0")));
      assert.deepEqual([done.deleted, done.header?.revision], [BigInt(KEYS), revision + 1n]);
      assert.equal((await client.call("Range", all())).count, 0n);
      const before = client.call("Range", all({ revision, countOnly: true }));
      assert.equal((await step("count in the past", before)).count, BigInt(KEYS));
      assert.ok(peakMiB(node) < MEMORY_MIB, `the peak was ${peakMiB(node)} MiB`);
    },
    { servesEtcd: true, environment: environmentWith(MEMORY_MIB) },
  ),
);
