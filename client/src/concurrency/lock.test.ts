/** Tests which requests taking a lock needs, because each extra one slows every handover. */
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { type Backend, startBackend } from "../../testing/http/backend.ts";
import { KVStoreClient } from "../client.ts";

const OWN_REVISION = 10;
const OWN_KEY = "job/7";
const OWN_WATCH = "/v1/watch?key=job%2F7&only=delete&revision=11";

/**
 * Starts a fake node with clients that wait for a lock. Each gives up as soon as it's watched.
 * @param others the revisions at which those clients joined the lock's queue
 */
async function startQueue(...others: readonly number[]): Promise<Backend> {
  const node = await startBackend("a");
  const waiterAt = (revision: number) => ({ key: `job/${revision}`, createRevision: revision });
  let latest = OWN_REVISION;
  node.behaviour = ({ method, url = "" }, response) => {
    if (method === "POST") return void response.end(JSON.stringify({ id: "7", ttlMs: 60_000 }));
    if (method === "PUT") {
      return void response.end(JSON.stringify({ revision: OWN_REVISION, created: true }));
    }
    if (method === "DELETE") {
      return void response.end(JSON.stringify({ revision: latest, deleted: 1 }));
    }
    if (!url.startsWith("/v1/watch")) {
      const waiters = [...others.map(waiterAt), { key: OWN_KEY, createRevision: OWN_REVISION }];
      const items = waiters.map((waiter) => ({ ...waiter, modRevision: 1, version: 1 }));
      return void response.end(JSON.stringify({ revision: latest, items }));
    }
    if (url === OWN_WATCH) return;
    const watched = others.at(-1) ?? 0;
    others = others.slice(0, -1);
    latest += 1;
    const change = { type: "delete", key: waiterAt(watched).key };
    const data = JSON.stringify({ revision: latest, changes: [change] });
    response.writeHead(200, { "content-type": "text/event-stream" });
    response.write(`id: ${latest}\nevent: changes\ndata: ${data}\n\n`);
  };
  return node;
}

async function takeLock(node: Backend): Promise<readonly string[]> {
  const client = new KVStoreClient({ endpoints: node.url, auth: { token: "t" } });
  after(() => client.close());
  const lock = await client.lock("job", { ttlMs: 60_000 });
  assert.equal(lock.token, OWN_REVISION);
  const received = node.received.filter(
    (line) => line.startsWith("GET") && !line.endsWith(OWN_WATCH),
  );
  await lock.release();
  return received.map((line) => line.replace(/&limit=.*$/, ""));
}

test("the only waiter gets a released lock without another request", async () => {
  assert.deepEqual(await takeLock(await startQueue(3)), [
    "GET /v1/kv?prefix=job%2F",
    "GET /v1/watch?prefix=job%2F&only=delete&revision=11",
  ]);
});

test("a client waiting for a lock relists the queue at the revision at which its predecessor's key was deleted", async () => {
  assert.deepEqual(await takeLock(await startQueue(3, 5)), [
    "GET /v1/kv?prefix=job%2F",
    "GET /v1/watch?key=job%2F5&only=delete&revision=11",
    "GET /v1/kv?prefix=job%2F&revision=11",
    "GET /v1/watch?prefix=job%2F&only=delete&revision=12",
  ]);
});
