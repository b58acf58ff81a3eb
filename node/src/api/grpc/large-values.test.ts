import assert from "node:assert/strict";
import { test } from "node:test";
import { PutRequest, PutResponse, RangeRequest, RangeResponse } from "@kvcluster/protocol/etcd";
import { makeEtcd } from "../../../testing/api/grpc/etcd.ts";
import { putOf, rangeOf } from "../../../testing/api/grpc/requests.ts";

const MIB = 1_048_576;

test("a value can have 1.5 MiB by default, even on a node with the least memory", async () => {
  await using etcd = await makeEtcd(`--memoryBytes=${256 * MIB}`);
  const put = (length: number) => {
    const call = etcd.call("etcdserverpb.KV/Put", [PutRequest, PutResponse]);
    return etcd.ask(call, putOf("a", "v".repeat(length)));
  };
  await put(1.5 * MIB);
  const range = etcd.call("etcdserverpb.KV/Range", [RangeRequest, RangeResponse]);
  const { kvs } = await etcd.ask(range, rangeOf("a", { rangeEnd: Buffer.of(0) }));
  assert.equal(kvs[0]?.value.length, 1.5 * MIB);
  await assert.rejects(put(1.5 * MIB + 1), /^Error: 3: etcdserver: request is too large$/);
});
