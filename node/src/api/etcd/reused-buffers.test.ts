/** Tests that lists which reuse buffers never return another list's bytes. It needs RocksDB. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import {
  type KeyValue,
  RangeRequest,
  RangeResponse,
  RangeStreamResponse,
  TxnRequest,
  TxnResponse,
} from "@kvcluster/protocol/etcd";
import { put, serveEtcd, type TestEtcd } from "../../../testing/api/grpc/etcd.ts";
import { bytes, rangeOf } from "../../../testing/api/grpc/requests.ts";
import { makeApiWith } from "../../../testing/api/http/api.ts";
import { RocksDisk } from "../../../testing/mvcc/model-disks.ts";
import { MemoryNode } from "../../../testing/service/memory-node.ts";

/** Each prefix has several pages. All have one size, so that they compete for the same buffers. */
const PREFIXES = ["a", "b", "c"];

function keysOf(prefix: string): readonly string[] {
  return Array.from({ length: 32 }, (_, n) => `${prefix}/${100 + n}`);
}

function valueFor(key: string): string {
  return createHash("shake128", { outputLength: 15_000 }).update(key).digest("base64");
}

/** Starts a list. Its client stops reading until the returned function is called. */
type List = (call: TestEtcd["call"], range: RangeRequest) => () => Promise<readonly KeyValue[]>;

const lists: readonly List[] = [
  (call, range) => {
    const list = call("etcdserverpb.KV/Range", [RangeRequest, RangeResponse]).send(range).end();
    return async () => (await list.next())?.kvs ?? [];
  },
  (call, range) => {
    const list = call("etcdserverpb.KV/RangeStream", [RangeRequest, RangeStreamResponse]);
    list.send(range).end();
    return async () => {
      const kvs: KeyValue[] = [];
      for (let page = await list.next(); page !== null; page = await list.next())
        kvs.push(...(page.rangeResponse?.kvs ?? []));
      return kvs;
    };
  },
  (call, value) => {
    const list = call("etcdserverpb.KV/Txn", [TxnRequest, TxnResponse]);
    list.send({
      compare: [],
      success: [{ request: { $case: "requestRange", value } }],
      failure: [],
    });
    list.end();
    return async () => {
      const response = (await list.next())?.responses[0]?.response;
      return response?.$case === "responseRange" ? response.value.kvs : [];
    };
  },
];

/** Starts each kind of list for each prefix. Returns functions that read and check one each. */
function startLists(call: TestEtcd["call"]): readonly (() => Promise<void>)[] {
  return lists.flatMap((list) =>
    PREFIXES.map((prefix) => {
      const read = list(call, rangeOf(`${prefix}/`, { rangeEnd: bytes(`${prefix}0`) }));
      return async () => {
        const found = (await read()).map(({ key, value }) => {
          const name = Buffer.from(key).toString();
          return Buffer.from(valueFor(name)).equals(value) ? name : `${name} has a wrong value`;
        });
        assert.deepEqual(found, keysOf(prefix));
      };
    }),
  );
}

test("concurrent large lists return their own bytes while clients stall or leave", async (t) => {
  const disk = await RocksDisk.create();
  t.after(() => disk.remove());
  const flags = ["--timeouts.shutdownGraceMs=0", "--limits.pageItemsMax=8"];
  await using etcd = await serveEtcd(await makeApiWith(flags, null, new MemoryNode(disk.engine)));
  for (const key of PREFIXES.flatMap(keysOf)) await put(etcd, key, valueFor(key));
  const reads = t.mock.method(disk.engine, "getMany").mock;
  const [slow, leaving] = [etcd.connect(), etcd.connect()];
  using _ = { [Symbol.dispose]: slow.disconnect };
  const stalled = startLists(slow.call);
  startLists(leaving.call);
  await Promise.all(startLists(etcd.call).map((check) => check())).finally(leaving.disconnect);
  await Promise.all([...startLists(etcd.call), ...stalled].map((check) => check()));
  const targets = reads.calls.flatMap((call) => call.arguments[2]?.buffer ?? []);
  assert.ok(new Set(targets).size < targets.length, "no buffer was reused");
});
