import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { test } from "node:test";
import { readDirectly } from "./read-directly.ts";

test("a socket that is read directly delivers its bytes in order, and none while it's paused", async () => {
  await using server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const sent = randomBytes(4_000_000);
  connect((server.address() as AddressInfo).port, "127.0.0.1").end(sent);
  const [socket] = (await once(server, "connection")) as [Socket];
  const chunks: Buffer[] = [];
  let events = 0;
  socket.on("data", () => {
    events += 1;
  });
  readDirectly(socket, (chunk) => {
    assert.ok(!socket.isPaused());
    if (chunks.push(chunk) % 5 > 0) return;
    socket.pause();
    setImmediate(() => socket.resume());
  });
  await once(socket, "close");
  assert.ok(Buffer.concat(chunks).equals(sent));
  assert.ok(events > 0 && events < chunks.length, `${events} events for ${chunks.length} chunks`);
});
