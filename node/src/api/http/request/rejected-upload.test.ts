import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { promisify } from "node:util";
import { HOST, listen } from "../../../../testing/api/http/wire.ts";

const UPLOAD_BYTES = 8_000_000;

for (const [what, expected] of [
  ["too large", 413],
  ["without a token", 401],
] as const) {
  test(`a client that reads only after finishing its upload still gets the error: ${what}`, async () => {
    await using on = await listen("--limits.valueBytesMax=10");
    await using wire = await on.open();
    wire.socket.pause();
    const token = expected === 401 ? [] : [on.auth];
    wire.send("PUT /v1/kv/a HTTP/1.1", HOST, ...token, `Content-Length: ${UPLOAD_BYTES}`);
    if (!wire.socket.write(Buffer.alloc(UPLOAD_BYTES))) await once(wire.socket, "drain");
    wire.socket.resume();
    await wire.untilClosed();
    assert.deepEqual(wire.statuses, [expected]);
  });
}

test("a request that is pipelined after a rejected upload isn't executed", async () => {
  await using on = await listen("--limits.valueBytesMax=10");
  await using wire = await on.open();
  wire.send("PUT /v1/kv/a HTTP/1.1", HOST, on.auth, "Content-Length: 100000");
  await wire.until(1);
  wire.socket.write(Buffer.alloc(100_000));
  wire.send("PUT /v1/kv/a HTTP/1.1", HOST, on.auth, "Content-Length: 0");
  await wire.untilClosed();
  assert.deepEqual(wire.statuses, [413]);
  assert.equal(on.api.node.memory.proposals, 0);
});

test("a rejected upload that never ends is disconnected", async () => {
  await using on = await listen();
  await using wire = await on.open();
  // Simulate a client that keeps its side open after the server has closed its own.
  wire.socket.allowHalfOpen = true;
  wire.send("PUT /v1/kv/a HTTP/1.1", HOST, "Content-Length: 100000");
  await wire.until(1);
  assert.deepEqual(wire.statuses, [401]);
  const { server } = on.api.server.app;
  // Shorten the timeout only now, so that the headers can't be late on a busy machine.
  server.headersTimeout = 100;
  server.requestTimeout = 100;
  const countConnections = promisify(server.getConnections.bind(server));
  while ((await countConnections()) > 0) await setImmediate();
});
