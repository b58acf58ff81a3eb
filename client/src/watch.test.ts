/** Tests watches against nodes and proxies that fail in various ways. */
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { type Backend, type Behaviour, reject, startBackend } from "../testing/http/backend.ts";
import { KVStoreClient } from "./client.ts";
import type { ClientLimits } from "./options.ts";
import type { RevisionChanges } from "./watch.ts";

function open(node: Backend, limits: Partial<ClientLimits> = {}): KVStoreClient {
  const client = new KVStoreClient({ endpoints: node.url, auth: { token: "t" }, limits });
  after(() => client.close());
  return client;
}

function eventOf(name: string, data: object): string {
  return `id: 1\nevent: ${name}\ndata: ${JSON.stringify(data)}\n\n`;
}

function progress(revision: number): string {
  return eventOf("progress", { revision, changes: [] });
}

function put(revision: number): string {
  const item = { key: "k", value: "", modRevision: revision, createRevision: 1, version: 1 };
  return eventOf("changes", { revision, changes: [{ type: "put", ...item }] });
}

/** Handles each request with the next of the given handlers, and then repeats the last one. */
function inSequence(...behaviours: readonly Behaviour[]): Behaviour {
  let next = 0;
  return (...exchange) => {
    behaviours[Math.min(next, behaviours.length - 1)]?.(...exchange);
    next += 1;
  };
}

function stream(text: string, isEnd = true): Behaviour {
  return (_request, response) => {
    response.writeHead(200, { "content-type": "text/event-stream" });
    response.write(text, () => isEnd && response.destroy());
  };
}

async function take(client: KVStoreClient, count: number): Promise<number[]> {
  const delivered: RevisionChanges[] = [];
  for await (const one of client.watch()) {
    delivered.push(one);
    if (delivered.length === count) break;
  }
  return delivered.map(({ revision }) => revision);
}

test("a watch with untilRevision ends at that revision, at a later change, or at a progress report", async () => {
  for (const [last, expected] of [
    [put(8), [7, 8]],
    [put(9), [7]],
    [progress(8), [7]],
  ] as const) {
    const node = await startBackend("a");
    node.behaviour = stream(`${progress(6)}${put(7)}${last}`, false);
    const watch = open(node).watch({ revision: 7, untilRevision: 8 });
    assert.deepEqual(await Array.fromAsync(watch, ({ revision }) => revision), expected);
  }
});

test("a watch whose connection breaks mid-event resumes after the last complete event", async () => {
  const node = await startBackend("a");
  const half = put(8).slice(0, 40);
  node.behaviour = inSequence(
    stream(`${progress(6)}${put(7)}${half}`),
    stream(`${put(8)}${put(9)}`),
  );
  assert.deepEqual(await take(open(node), 3), [7, 8, 9]);
  assert.deepEqual(node.received, ["GET /v1/watch?prefix=", "GET /v1/watch?prefix=&revision=8"]);
});

test("a watch backs off from a node that fails right after its first progress event", async () => {
  const node = await startBackend("a");
  const problem = { code: "SHUTTING_DOWN", detail: "it ends", retryable: true };
  node.behaviour = stream(`${progress(6)}${eventOf("error", problem)}`);
  const signal = AbortSignal.timeout(1_000);
  for await (const _ of open(node, { backoffBaseMs: 400 }).watch({ signal })) assert.fail();
  assert.ok(node.received.length <= 5, `${node.received.length} connections in a second`);
});

test("a watch resumes after a proxy's error page and a node's rejection", async () => {
  const node = await startBackend("a");
  const page: Behaviour = (_request, response) => {
    response.writeHead(502, { "content-type": "text/html" }).end("<h1>Bad Gateway</h1>");
  };
  node.behaviour = inSequence(page, reject("SHUTTING_DOWN"), stream(put(7)));
  assert.deepEqual(await take(open(node), 1), [7]);
});

test("a watch fails on an HTML page instead of a stream, and on an oversized event", async () => {
  const node = await startBackend("a");
  node.behaviour = (_request, response) => {
    response.writeHead(200, { "content-type": "text/html" }).end("<h1>Log in</h1>");
  };
  await assert.rejects(take(open(node), 1), { code: "BAD_RESPONSE" });
  node.behaviour = stream(put(7), false);
  await assert.rejects(take(open(node, { responseBytesMax: 50 }), 1), {
    code: "RESPONSE_TOO_LARGE",
  });
  assert.equal(node.received.length, 2);
});
