/** Tests which node gets the writes while leaders freeze and recover. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { type Backend, startBackend, until } from "../testing/http/backend.ts";
import { KVStoreClient } from "./client.ts";

const putResponse: Backend["behaviour"] = (_request, response) => {
  response.end('{"revision":7,"created":false}');
};

test("a node that is about to stop gets no more writes", async () => {
  const [a, b] = [await startBackend("a"), await startBackend("b")];
  a.role = "leader";
  a.behaviour = putResponse;
  b.behaviour = putResponse;
  const limits = { timeoutMs: 60_000, leaderRefreshMs: 600_000 };
  await using client = new KVStoreClient({ endpoints: [a.url, b.url], limits });
  await until("writes go to the leader", async () => {
    await client.set("k", "v");
    return client.endpoints()[0]?.isLeader === true;
  });
  a.readiness = "unready";
  a.behaviour = (...exchange) => {
    exchange[1].setHeader("connection", "close");
    putResponse(...exchange);
  };
  await until("the client notices", async () => {
    await client.set("k", "v");
    return client.endpoints()[0]?.health === "unready";
  });
  const before = a.received.length;
  for (let i = 0; i < 10; i += 1) await client.set("k", "v");
  assert.equal(a.received.length, before);
});

test("a leader that freezes gets no more writes, until it responds again", async () => {
  const [a, b] = [await startBackend("a"), await startBackend("b")];
  a.role = "leader";
  for (const node of [a, b]) {
    node.behaviour = putResponse;
    // The follower hasn't noticed: it still names the leader that is frozen.
    node.leader = { name: "a", clientAddress: a.url };
  }
  const limits = { timeoutMs: 60_000, leaderRefreshMs: 1_000 };
  await using client = new KVStoreClient({ endpoints: [a.url, b.url], limits });
  const isLeaderUsed = async (): Promise<boolean> => {
    const before = a.received.length;
    for (let i = 0; i < 10; i += 1) await client.set("k", "v");
    return a.received.length === before + 10;
  };
  await until("writes go to the leader", isLeaderUsed);

  a.readiness = "silent";
  a.behaviour = () => {};
  const caller = new AbortController();
  const stuck = assert.rejects(client.set("k", "v", { signal: caller.signal }));
  await until("the client notices", () => client.endpoints()[0]?.health === "unreachable");
  const before = a.received.length;
  for (let i = 0; i < 10; i += 1) await client.set("k", "v");
  assert.equal(a.received.length, before);

  a.readiness = "ready";
  a.behaviour = putResponse;
  await until("writes go to the leader again", isLeaderUsed);
  caller.abort();
  await stuck;
});
