import assert from "node:assert/strict";
import { IncomingMessage, ServerResponse } from "node:http";
import { Socket } from "node:net";
import { Readable } from "node:stream";
import { test } from "node:test";
import { QUEUED_MS_MAX } from "@kvcluster/protocol";
import { Client } from "undici";
import { respondOk, startBackend } from "../../../client/testing/http/backend.ts";
import { Attempt, type AttemptEnd } from "./attempt.ts";
import { type RequestBody, takeBody } from "./body.ts";

/** Dispatches a streamed write. `ended` resolves if the attempt ends without a response. */
function dispatchWrite(connection: Client, url: string, source: RequestBody) {
  const { promise: ended, resolve } = Promise.withResolvers<AttemptEnd>();
  const owner = {
    response: new ServerResponse(new IncomingMessage(new Socket())),
    problemBytesMax: 0,
    attemptEnded: (_attempt: Attempt, end: AttemptEnd) => resolve(end),
    connectionEnds: () => {},
    responseEnded: () => {},
  };
  const body = source.open();
  assert.ok(body instanceof Readable);
  const picked = { url, health: "ready", settle: () => {} } as const;
  const attempt = new Attempt(picked, owner, { kind: "write", body });
  connection.dispatch({ path: "/dropped", method: "PUT", body }, attempt);
  return { attempt, body, ended };
}

test("a forwarded request that is abandoned while it waits for a busy connection doesn't close that connection", async (t) => {
  const node = await startBackend("a");
  const sockets = new Set<unknown>();
  const stall = Promise.withResolvers<void>();
  node.behaviour = (request, ...rest) => {
    sockets.add(request.socket);
    void stall.promise.then(() => respondOk(request, ...rest));
  };
  const connection = new Client(node.url);
  t.after(() => connection.destroy());
  const get = async (path: string) =>
    (await connection.request({ path, method: "GET" })).body.text();
  const stalled = get("/stalled");
  await node.gotRequests(1);

  const request = new IncomingMessage(new Socket());
  request.headers = { "transfer-encoding": "chunked" };
  const source = await new Promise<RequestBody>((resolve) => takeBody(request, 0, resolve));
  const expired = dispatchWrite(connection, node.url, source);
  const now = performance.now.bind(performance);
  t.mock.method(performance, "now", () => now() + 2 * QUEUED_MS_MAX);
  const canceled = dispatchWrite(connection, node.url, source);
  canceled.attempt.cancel(new Error("the node is unreachable"));
  assert.ok(canceled.body.destroyed, "it must not read what the next attempt sends");
  stall.resolve();
  await Promise.all([stalled, get("/queued")]);

  for (const { body, ended } of [expired, canceled]) {
    const end = await ended;
    assert.deepEqual([end.type === "failed" && end.sent, body.destroyed], [false, true]);
  }
  assert.deepEqual(node.received, ["GET /stalled", "GET /queued"]);
  assert.equal(sockets.size, 1);
  assert.ok(source.canSend(), "the write can be retried on another node");
});
