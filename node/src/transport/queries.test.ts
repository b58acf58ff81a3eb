import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import {
  append,
  connectAll,
  memberAt,
  startPeer,
  type TestPeer,
  type TestPeerOptions,
  until,
} from "../../testing/transport/transport.ts";
import { toClusterId } from "../raft/index.ts";

const QUERY = Buffer.from("query");
const never = (): Promise<never> => new Promise(() => undefined);

async function startPair(
  t: TestContext,
  receiver: TestPeerOptions,
  sender: TestPeerOptions = {},
): Promise<[TestPeer, TestPeer]> {
  const [a, b] = [await startPeer(t, 1, sender), await startPeer(t, 2, receiver)];
  await connectAll(a, b);
  return [a, b];
}

test("a query gets its response, and the receiver learns who sent it", async (t) => {
  const [a, b] = await startPair(t, {
    onQuery: async ({ name, remoteAddress }, query) =>
      Buffer.from(`${Buffer.from(query)} of ${name} at ${remoteAddress}`),
  });
  // Send more queries than the limit, to show that finished ones free their slots on both sides.
  for (let at = 0; at < 20; at += 1) {
    const response = await a.transport.query(b.id, QUERY, 1_000);
    assert.equal(Buffer.from(response).toString(), "query of n1 at 127.0.0.1");
  }
  assert.deepEqual(b.received, []);
});

test("a query handler's error reaches the member that sent the query", async (t) => {
  const [a, b] = await startPair(t, { onQuery: () => Promise.reject(new Error("no such thing")) });
  await assert.rejects(a.transport.query(b.id, QUERY, 1_000), /an error: no such thing$/);
});

test("queries in progress are limited, time out, and don't delay Raft", async (t) => {
  let arrived = 0;
  const onQuery = (): Promise<never> => {
    arrived += 1;
    return never();
  };
  const [a, b] = await startPair(t, { onQuery }, { limits: { queriesPerPeerMax: 2 } });
  const pending = [1, 2].map(() =>
    assert.rejects(a.transport.query(b.id, QUERY, 500), /didn't respond within 500 ms/),
  );
  await assert.rejects(a.transport.query(b.id, QUERY, 500), /too many queries/);
  await until(() => arrived === 2, "both queries arrive");
  a.transport.send(b.id, append(1, 2, [10]));
  await until(() => b.received.length === 1, "the entry arrives");
  a.runtime.advance(500);
  await Promise.all(pending);
});

test("the receiver enforces its own limits on the number and duration of queries", async (t) => {
  let arrived = 0;
  const onQuery = (): Promise<never> => {
    arrived += 1;
    return never();
  };
  const [a, b] = await startPair(t, { onQuery, limits: { queriesPerPeerMax: 1, queryMsMax: 300 } });
  const pending = [1, 2].map(() => assert.rejects(a.transport.query(b.id, QUERY, 1_000)));
  await until(() => arrived === 2, "both queries arrive");
  await assert.rejects(a.transport.query(b.id, QUERY, 1_000), /couldn't connect/);
  assert.equal(b.transport.stats().rejected.get("tooManyQueries"), 1);
  b.runtime.advance(300);
  await Promise.all(pending);
});

test("both sides limit the sizes of queries and responses", async (t) => {
  const small = { limits: { queryBytesMax: 5, queryResponseBytesMax: 100 } };
  const onQuery = async (_: unknown, [size = 0]: Uint8Array) => new Uint8Array(size);
  const [a, b] = await startPair(t, { onQuery, ...small }, { onQuery });
  for (const [from, to] of [
    [a, b],
    [b, a],
  ] as const) {
    const query = (bytes: Uint8Array) => from.transport.query(to.id, bytes, 1_000);
    assert.equal((await query(Buffer.alloc(5, 100))).length, 100);
    await assert.rejects(query(Buffer.alloc(5, 101)), /larger than 100 bytes|frame length/);
    await assert.rejects(query(Buffer.alloc(6, 1)));
  }
});

test("a node that isn't a member of the receiver's cluster can't query it", async (t) => {
  const onQuery = () => assert.fail("the query was served");
  const stranger = await startPeer(t, 1);
  const copy = await startPeer(t, 1, { clusterId: toClusterId("f".repeat(32)) });
  const b = await startPeer(t, 2, { onQuery });
  for (const sender of [stranger, copy]) {
    sender.transport.setPeers([b.member()]);
    await assert.rejects(sender.transport.query(b.id, QUERY, 1_000), /couldn't connect/);
    b.transport.setPeers([memberAt(1, 1)]);
  }
  assert.equal(b.transport.stats().rejected.get("notMember"), 1);
});

test("closing the transport ends its queries and their timers", async (t) => {
  let hasArrived = false;
  const onQuery = (): Promise<never> => {
    hasArrived = true;
    return never();
  };
  const [a, b] = await startPair(t, { onQuery });
  const connected = assert.rejects(a.transport.query(b.id, QUERY, 1_000), /shutting down/);
  await until(() => hasArrived, "the query arrives");
  const dialling = assert.rejects(a.transport.query(b.id, QUERY, 1_000), /shutting down/);
  await a.transport.close();
  await Promise.all([connected, dialling]);
  assert.equal(a.runtime.timers, 0);
  await assert.rejects(a.transport.query(b.id, QUERY, 1_000), /shutting down/);
});
