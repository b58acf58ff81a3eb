/** Tests how a cache recovers when its watch has missed changes that were compacted. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { after, test } from "node:test";
import {
  type Backend,
  type Behaviour,
  reject,
  startBackend,
  until,
} from "../../testing/http/backend.ts";
import { KVStoreClient } from "../client.ts";
import type { RevisionChanges } from "../watch.ts";

type Item = readonly [key: string, revision: number, createRevision?: number];

function itemOf([key, modRevision, createRevision = modRevision]: Item): object {
  return {
    key,
    value: "",
    modRevision,
    createRevision,
    version: 1,
  };
}

function list(revision: number, ...items: readonly Item[]): Behaviour {
  return (_request, response) =>
    void response.end(JSON.stringify({ revision, items: items.map(itemOf) }));
}

/** Returns a fake watch response that sends these changes and then stays open. */
function watch(
  ...changes: readonly { readonly type: "put" | "delete"; readonly item: Item }[]
): Behaviour {
  return (_request, response) => {
    response.writeHead(200, { "content-type": "text/event-stream" }).flushHeaders();
    for (const { type, item } of changes) {
      const [, revision] = item;
      const data = JSON.stringify({ revision, changes: [{ type, ...itemOf(item) }] });
      response.write(`id: ${revision}\nevent: changes\ndata: ${data}\n\n`);
    }
  };
}

const compacted = reject("REVISION_COMPACTED", { status: 410, retryable: false });

/** Starts a fake node that handles each request with the next of the given handlers. */
async function startWith(...behaviours: readonly Behaviour[]): Promise<Backend> {
  const node = await startBackend("a");
  const next = behaviours.values();
  node.behaviour = (...exchange) => next.next().value?.(...exchange);
  return node;
}

function connect(node: Backend): KVStoreClient {
  // Use long timeouts, because a retry would consume the response scripted for the next request.
  const limits = { readAttemptTimeoutMs: 60_000, timeoutMs: 60_000 };
  const client = new KVStoreClient({ endpoints: node.url, auth: { token: "t" }, limits });
  after(() => client.close());
  return client;
}

function describe({ revision, changes }: RevisionChanges): string {
  const texts = changes.map(({ type, key, created, previous }) => {
    const before = previous === null ? "" : ` after ${previous.modRevision}`;
    return `${created ? "new " : ""}${type} ${Buffer.from(key)}${before}`;
  });
  return `${revision}: ${texts.join(", ")}`;
}

test("a cache that has missed changes lists again and emits the differences", async () => {
  const delivered: string[] = [];
  const { promise: isOver, resolve } = Promise.withResolvers<void>();
  const onChange = (changes: RevisionChanges): void => {
    delivered.push(describe(changes));
    if (changes.revision === 30) resolve();
  };
  const node = await startWith(
    list(10, ["kept", 1], ["changed", 2], ["deleted", 3], ["recreated", 4]),
    compacted,
    list(20, ["kept", 1], ["changed", 15, 2], ["recreated", 16], ["new", 17]),
    watch({ type: "delete", item: ["kept", 30] }),
  );
  const cache = await connect(node).cache({ onChange });
  await isOver;
  assert.deepEqual(delivered, [
    "10: new put kept, new put changed, new put deleted, new put recreated",
    "20: delete deleted after 3, put changed after 2, new put recreated after 4, new put new",
    "30: delete kept after 1",
  ]);
  assert.equal(cache.revision, 30);
  assert.equal(cache.get("kept"), null);
  assert.deepEqual(
    cache.entries().map((entry) => `${entry.keyText()} ${entry.modRevision}`),
    ["changed 15", "recreated 16", "new 17"],
  );
  assert.deepEqual(
    node.received.filter((line) => line.includes("watch")),
    ["GET /v1/watch?prefix=&revision=11", "GET /v1/watch?prefix=&revision=21"],
  );
  await cache.close();
});

test("a cache that can't be kept up to date throws instead of returning stale data", async () => {
  const forbidden = reject("FORBIDDEN", { status: 403, retryable: false });
  const cache = await connect(await startWith(list(10, ["a", 1]), forbidden)).cache();
  if (!cache.signal.aborted) await once(cache.signal, "abort");
  assert.throws(() => cache.get("a"), { code: "FORBIDDEN" });
  assert.throws(() => cache.entries(), { code: "FORBIDDEN" });
});

test("a cache stops when it's closed or its listener throws", async () => {
  const client = connect(await startWith(list(10, ["a", 1]), watch()));
  const cache = await client.cache();
  assert.equal(cache.get("a")?.modRevision, 1);
  await cache.close();
  assert.throws(() => cache.get("a"), { code: "CLOSED" });
  const change = { type: "put", item: ["a", 11] } as const;
  const other = connect(await startWith(list(10), watch(change)));
  const broken = await other.cache({
    onChange: () => {
      throw new Error("a bug in the listener");
    },
  });
  if (!broken.signal.aborted) await once(broken.signal, "abort");
  assert.throws(() => broken.get("a"), /a bug in the listener/);
});

test("a client's key cache reloads its keys when the server's cluster ID changes", async () => {
  const node = await startBackend("a");
  let cluster = "old";
  node.behaviour = ({ url = "" }, response) => {
    const isWatch = url.startsWith("/v1/watch");
    if (isWatch) cluster = "new";
    response.setHeader("x-kv-cluster-id", cluster);
    if (isWatch)
      return void response.writeHead(200, { "content-type": "text/event-stream" }).flushHeaders();
    const item = { key: "k", value: btoa(cluster), modRevision: 2, createRevision: 2, version: 1 };
    response.end(JSON.stringify({ revision: 2, items: [item] }));
  };
  await using client = new KVStoreClient({ endpoints: node.url, auth: { token: "t" } });
  await using cache = await client.cache();
  await until("the cache has the new value", () => cache.get("k")?.text() === "new");
});
