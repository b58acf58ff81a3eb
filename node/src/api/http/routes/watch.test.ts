import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:net";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { useLoopClock } from "../../../../../tests/loop-clock.test-kit.ts";
import { makeApi } from "../../../../testing/api/http/api.ts";

const KEYS = 20;
const VALUE = "v".repeat(100_000);
/** Largest expected piece: one value in base64, plus what is buffered before a write. */
const PIECE_BYTES_MAX = 250_000;

test("a watch sends the previous values of a range delete in pieces, not all at once", async () => {
  await using api = await makeApi();
  for (let n = 0; n < KEYS; n += 1) {
    const put = await api.send({ method: "PUT", url: `/v1/kv/a/${n}`, payload: VALUE });
    assert.equal(put.statusCode, 201);
  }
  const deleted = await api.send({ method: "DELETE", url: "/v1/kv?prefix=a/" });
  assert.equal(deleted.statusCode, 200, deleted.payload);
  const address = new URL(
    `http://${(await api.server.listen("127.0.0.1:0")).replace(/^.*\//, "")}`,
  );
  const socket = connect(Number(address.port), address.hostname).setEncoding("latin1");
  const from = `prefix=a/&previous=true&revision=${KEYS + 1}`;
  const head = `GET /v1/watch?${from} HTTP/1.1\r\nHost: x\r\nAuthorization: ${api.bearer()}`;
  socket.write(`${head}\r\n\r\n`);
  let received = "";
  socket.on("data", (text: string) => {
    received += text;
  });
  while (!/event: changes.*\]\}\n\n/s.test(received.slice(0, 2_000) + received.slice(-2_000))) {
    await once(socket, "data");
  }
  socket.destroy();
  const sizes = [...received.matchAll(/\r\n([0-9a-f]+)\r\n/g)].map(([, size]) =>
    Number.parseInt(size ?? "", 16),
  );
  assert.ok(Math.max(...sizes) < PIECE_BYTES_MAX, `pieces of ${sizes} bytes`);
  const event = received.slice(received.indexOf("event: changes"));
  const data = event.replace(/\r\n[0-9a-f]+\r\n/g, "").replace(/^.*?data: /s, "");
  const { changes } = JSON.parse(data.slice(0, data.indexOf("\n")));
  assert.equal(changes.length, KEYS);
});

test("small watch events are sent in one chunk, and a read error doesn't lose the events before it", async () => {
  await using api = await makeApi();
  for (let n = 1; n <= 5; n += 1) {
    await api.send({ method: "PUT", url: `/v1/kv/a/${n}`, payload: "x" });
  }
  const { reader } = api.node.memory;
  const getAt = reader.getAt.bind(reader);
  reader.getAt = (key, revision) => {
    if (revision === 5) throw new Error("the disk is broken");
    return getAt(key, revision);
  };
  const address = await api.server.listen("127.0.0.1:0");
  const options = { headers: { authorization: api.bearer() } };
  const response = await fetch(`http://${address}/v1/watch?prefix=a/&revision=1`, options);
  assert.ok(response.body !== null);
  const pieces = await Array.fromAsync(response.body.pipeThrough(new TextDecoderStream()));
  const together = pieces.filter((piece) => piece.includes("event: changes"));
  assert.equal(together.length, 1, pieces.join("---"));
  assert.equal(together[0]?.match(/^event: changes$/gm)?.length, 4);
  assert.match(pieces.at(-1) ?? "", /event: error\ndata: .*"INTERNAL"/);
});

test("a change that isn't in memory is read once for all who watch it", async (t) => {
  await using api = await makeApi();
  api.node.memory.usesOverlay = false;
  const address = await api.server.listen("127.0.0.1:0");
  const reads = t.mock.method(api.node.memory.reader, "getAt").mock;
  const options = { headers: { authorization: api.bearer() } };
  const streams = await Promise.all(
    Array.from({ length: 5 }, async () => {
      const response = await fetch(`http://${address}/v1/watch?prefix=a/`, options);
      assert.ok(response.body !== null);
      const stream = response.body.pipeThrough(new TextDecoderStream()).getReader();
      assert.match((await stream.read()).value ?? "", /event: progress/);
      return stream;
    }),
  );
  await api.send({ method: "PUT", url: "/v1/kv/a/1", payload: "x" });
  for (const stream of streams) {
    assert.match((await stream.read()).value ?? "", /event: changes/);
    await stream.cancel();
  }
  assert.equal(reads.callCount(), 1);
});

test("the previous values of a watched range delete don't stay in memory", async (t) => {
  await using api = await makeApi();
  const keys = 800;
  const value = Buffer.alloc(5_900).toString("base64");
  for (let from = 0; from < keys; from += 100) {
    const operations = Array.from({ length: 100 }, (_, n) => {
      return { type: "put", key: `a/${from + n}`, value };
    });
    const put = await api.send({ method: "POST", url: "/v1/batch", payload: { operations } });
    assert.equal(put.statusCode, 200, put.payload);
  }
  const deleted = await api.send({ method: "DELETE", url: "/v1/kv?prefix=a/" });
  const address = await api.server.listen("127.0.0.1:0");
  const reads = t.mock.method(api.node.memory.reader, "getAt").mock;
  const options = { headers: { authorization: api.bearer() } };
  const from = `prefix=a/&previous=true&revision=${deleted.json().revision}`;
  const readAll = async (): Promise<void> => {
    const response = await fetch(`http://${address}/v1/watch?${from}`, options);
    assert.ok(response.body !== null);
    let event = "";
    for await (const piece of response.body.pipeThrough(new TextDecoderStream())) {
      event = event.slice(-4) + piece;
      if (event.endsWith("}]}\n\n")) return;
    }
  };
  await readAll();
  assert.equal(reads.callCount(), keys);
  await readAll();
  assert.ok(reads.callCount() > keys, "all texts were kept");
});

test("a node that shuts down ends all watches with an error, without waiting", async () => {
  useLoopClock();
  await using api = await makeApi("--timeouts.shutdownGraceMs=60000");
  const address = await api.server.listen("127.0.0.1:0");
  const options = { headers: { authorization: api.bearer() } };
  const responses = await Promise.all(
    [1, 2, 3].map(() => fetch(`http://${address}/v1/watch?prefix=`, options)),
  );
  const texts = Promise.all(responses.map((response) => response.text()));
  const begunMs = performance.now();
  await api.server.close();
  assert.ok(performance.now() - begunMs < 30_000, "closed within the grace period");
  for (const text of await texts) assert.match(text, /event: error\ndata: .*SHUTTING_DOWN/);
});

test("large changes that clients don't read stay within the memory budget", async () => {
  const bytesMax = 4 * 2 ** 20;
  await using api = await makeApi(`--limits.memoryBudgetBytes=${4 * bytesMax}`);
  const address = await api.server.listen("127.0.0.1:0");
  const { hostname, port } = new URL(`http://${address}`);
  const head = `GET /v1/watch?prefix= HTTP/1.1\r\nHost: x\r\nAuthorization: ${api.bearer()}`;
  const sockets = await Promise.all(
    Array.from({ length: 20 }, async () => {
      const socket = connect(Number(port), hostname);
      socket.write(`${head}\r\n\r\n`);
      await once(socket, "readable");
      return socket;
    }),
  );
  const { watchBuffers } = api.setup.service;
  const value = Buffer.alloc(2 ** 20);
  // Repeat, because at first the kernel's buffers absorb the unread events.
  for (let puts = 0; watchBuffers.bytes < bytesMax / 2; puts += 1) {
    assert.ok(puts < 100, "the system has taken everything");
    await api.send({ method: "PUT", url: "/v1/kv/a", payload: value });
    assert.ok(watchBuffers.bytes <= bytesMax, `${watchBuffers.bytes} bytes`);
  }
  for (const socket of sockets) socket.destroy();
  while (watchBuffers.bytes > 0) await setImmediate();
});
