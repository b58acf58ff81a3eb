/** Writes whose outcome the client doesn't know at first, or never learns. */
import assert from "node:assert/strict";
import { rmSync, writeFileSync } from "node:fs";
import type { IncomingMessage, ServerResponse } from "node:http";
import { join } from "node:path";
import { test } from "node:test";
import { makeDirectory } from "../../tests/temporary-directory.test-kit.ts";
import { breakOff, failure, open } from "../testing/client.ts";
import { type Behaviour, reject, startBackend } from "../testing/http/backend.ts";
import type { KVStoreClient } from "./client.ts";
import { type KVClientError, UnknownOutcomeError } from "./errors.ts";

type Writes = Readonly<Record<string, (client: KVStoreClient) => Promise<unknown>>>;

const idempotentWrites: Writes = {
  set: (client) => client.set("k", "v"),
  "set under a condition": (client) => client.set("k", "v", { ifRevision: 3 }),
  compareAndSet: (client) => client.compareAndSet("k", 3, { value: "v" }),
  delete: (client) => client.delete("k"),
  deleteRange: (client) => client.deleteRange({ prefix: "k" }),
  batch: (client) => client.batch([{ type: "put", key: "k", value: "v" }]),
  txn: (client) => client.txn({ do: [{ type: "put", key: "k", value: "v" }] }),
};

const otherWrites: Writes = {
  compact: (client) => client.compact(3),
  addMember: (client) =>
    client.admin.addMember({
      incarnation: "0".repeat(32),
      featureVersionSupported: 1,
      name: "n",
      peerAddress: "h:1",
      clientAddress: "http://h:2",
    }),
  removeMember: (client) => client.admin.removeMember(3),
  transferLeader: (client) => client.admin.transferLeader(null),
  bootstrap: (client) => client.admin.bootstrap(),
};

test("a write is repeated with the same idempotency key until its outcome is known", async (t) => {
  for (const [name, write] of Object.entries(idempotentWrites)) {
    await t.test(name, async () => {
      const nodes = [await startBackend("a"), await startBackend("b")];
      const keys: unknown[] = [];
      for (const node of nodes) {
        node.behaviour = (request) => {
          keys.push(request.headers["idempotency-key"]);
          breakOff(request);
        };
      }
      const client = open(nodes, { limits: { attemptsMax: 3 } });
      for (let n = 0; n < 2; n += 1) {
        assert.ok((await failure(write(client))) instanceof UnknownOutcomeError);
      }
      assert.deepEqual([keys.length, new Set(keys).size], [6, 2]);
      assert.equal(new Set(keys.slice(0, 3)).size, 1);
    });
  }
});

test("a write isn't retried once the cluster may have forgotten its idempotency key", async () => {
  const node = await startBackend("a");
  const heldMs = 50;
  node.behaviour = (request) => void setTimeout(() => breakOff(request), heldMs);
  const client = open([node], { limits: { repeatMsMax: heldMs / 5 } });
  assert.ok((await failure(client.set("k", "v"))) instanceof UnknownOutcomeError);
  assert.equal(node.received.length, 1);
});

test("after a write's response is lost, a rejected retry means an unknown outcome, unless a condition failed", async () => {
  const node = await startBackend("a");
  const client = open([node], { limits: { attemptsMax: 3 } });
  const after = async (behaviour: Behaviour): Promise<KVClientError> => {
    node.behaviour = (request) => {
      node.behaviour = behaviour;
      breakOff(request);
    };
    return await failure(client.set("k", "v"));
  };
  const held = reject("CONDITION_FAILED", { status: 412, retryable: false });
  assert.equal((await after(held)).code, "CONDITION_FAILED");
  for (const rejection of [
    reject("NO_LEADER"),
    reject("FORBIDDEN", { status: 403, retryable: false }),
    reject("REVISION_COMPACTED", { status: 410, retryable: false }),
    // This error means that a proxy altered a retry, so the original write may have succeeded.
    reject("IDEMPOTENCY_KEY_REUSED", { status: 422, retryable: false }),
  ]) {
    assert.ok((await after(rejection)) instanceof UnknownOutcomeError);
  }
});

test("a write's outcome stays unknown if the credentials disappear after it was sent", async (t) => {
  const directory = makeDirectory(t);
  const secretFile = join(directory, "secret");
  writeFileSync(secretFile, "s".repeat(32));
  const node = await startBackend("a");
  const client = open([node], { auth: { secretFile, user: "u" } });
  node.behaviour = (request, response, body) => {
    rmSync(secretFile, { force: true });
    // The first attempt gets no response. The retry's 401 makes the client need a new token.
    const isFirst = node.received.length === 1;
    if (isFirst) breakOff(request);
    else reject("TOKEN_EXPIRED", { status: 401, retryable: false })(request, response, body);
  };
  assert.ok((await failure(client.set("k", "v"))) instanceof UnknownOutcomeError);
  assert.equal(node.received.length, 2);
});

test("a write without an idempotency key is never repeated after an unknown outcome", async (t) => {
  for (const [name, write] of Object.entries(otherWrites)) {
    await t.test(name, async () => {
      const nodes = [await startBackend("a"), await startBackend("b")];
      for (const node of nodes) node.behaviour = breakOff;
      const error = await failure(write(open(nodes)));
      assert.ok(error instanceof UnknownOutcomeError);
      assert.deepEqual([error.code, error.retryable], ["OUTCOME_UNKNOWN", false]);
      const received = nodes.flatMap((node) => node.received);
      assert.equal(received.length, 1, received.join());
    });
  }
});

test("inconclusive responses to a write cause an UnknownOutcomeError", async () => {
  const node = await startBackend("a");
  const client = open([node], { limits: { attemptsMax: 1 } });
  const html = (status: number) => (_request: IncomingMessage, response: ServerResponse) => {
    response.writeHead(status, { "content-type": "text/html" });
    response.end("<h1>a proxy's page</h1>");
  };
  for (const behaviour of [
    reject("OUTCOME_UNKNOWN", { status: 504, retryable: false, outcome: "unknown" }),
    reject("INTERNAL", { status: 500, retryable: false }),
    reject("NO_LEADER", { outcome: "unknown" }),
    html(500),
    html(502),
    html(503),
    html(504),
  ]) {
    node.behaviour = behaviour;
    const before = node.received.length;
    assert.ok((await failure(client.set("k", "v"))) instanceof UnknownOutcomeError);
    assert.equal(node.received.length - before, 1);
  }
});
