/** Known attacks on HTTP/2 servers, and the limits that stop them. h2spec checks the protocol. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import {
  frames,
  framesOf,
  RawClient,
  requestBlock,
} from "../../../../testing/api/grpc/http2/client.ts";
import { QUEUE_MS_MAX, Scheduler } from "../../../service/limits/scheduler.ts";
import {
  EXTRA_STREAMS_MAX,
  HANDLERS_MAX,
  PROMPT_FRAMES,
  STREAMS_MAX,
  WASTED_FRAMES_MAX,
} from "./connection.ts";
import { FRAME_MS, FrameQueue, WAITING_ANONYMOUS_MAX } from "./frame-queue.ts";
import { errorCodes, frameTypes, payloadBytesMax, preface, settingIds } from "./frames.ts";
import { encodeHeaders } from "./hpack.ts";
import { FRAMES_PER_BLOCK_MAX } from "./request-headers.ts";
import { CONTROL_BYTES_MAX, Response } from "./sender.ts";
import { STREAM_WINDOW_BYTES } from "./stream.ts";

const trailers = encodeHeaders({ "grpc-status": "0" });
const WASTEFUL = "11 too many frames led to no response";
const fullFrame = Buffer.alloc(payloadBytesMax);

/** Frames for `count` new streams, after the first `used`. */
function onStreams(count: number, make: (id: number) => Buffer[], used = 0): Buffer {
  return Buffer.concat(Array.from({ length: count }, (_, at) => make(2 * (used + at) + 1)).flat());
}

function times(count: number, frame: Buffer): Buffer {
  return onStreams(count, () => [frame]);
}

function dataBytesOf(client: RawClient): number {
  return client.ofType(frameTypes.data).reduce((sum, { payload }) => sum + payload.length, 0);
}

test("rapid resets end the connection", async () => {
  const client = await RawClient.connect();
  await client.send(onStreams(50_000, (id) => [frames.request(id), frames.reset(id)]));
  assert.equal(client.goAway, WASTEFUL);
  assert.ok(client.streams.length <= HANDLERS_MAX);
  assert.equal(client.closedStreams, client.streams.length);
});

test("resets that a client provokes count like its own", async () => {
  const client = await RawClient.connect();
  const overflow = (id: number) => [frames.request(id), frames.window(id, 2 ** 31 - 1)];
  await client.send(onStreams(50_000, overflow));
  assert.equal(client.goAway, WASTEFUL);
});

test("slow resets can't pile up handlers that are still at work", async () => {
  const client = await RawClient.connect();
  for (let used = 0; used < HANDLERS_MAX; used += 100) {
    await client.send(onStreams(100, (id) => [frames.request(id), frames.reset(id)], used));
    await client.wait(1);
  }
  await client.send(frames.request(2 * HANDLERS_MAX + 1));
  assert.deepEqual(client.resetCodes, [errorCodes.refusedStream]);
  client.streams[0]?.end(trailers);
  await client.send(frames.request(2 * HANDLERS_MAX + 3));
  assert.equal(client.streams.length, HANDLERS_MAX + 1);
});

test("a client can cancel all its streams at once, and has no more than the maximum", async () => {
  const client = await RawClient.connect();
  await client.send(onStreams(STREAMS_MAX + 1, (id) => [frames.request(id)]));
  assert.deepEqual(client.resetCodes, [errorCodes.refusedStream]);
  await client.send(onStreams(STREAMS_MAX, (id) => [frames.reset(id)]));
  assert.deepEqual([client.goAway, client.closedStreams], [null, STREAMS_MAX]);
});

test("long-lived streams raise the limit, but only for an authenticated client", async () => {
  const ignore = (): void => undefined;
  for (const isAuthenticated of [false, true]) {
    const client = await RawClient.connect({
      handle: (stream) => {
        stream.idleMsMax = Number.POSITIVE_INFINITY;
        return { received: ignore, ended: ignore, drained: ignore, closed: ignore };
      },
    });
    client.connection.isAuthenticated = isAuthenticated;
    const limit = STREAMS_MAX + (isAuthenticated ? EXTRA_STREAMS_MAX : 0);
    await client.send(onStreams(limit + 1, (id) => [frames.request(id)]));
    assert.deepEqual(client.resetCodes, [errorCodes.refusedStream]);
    const announced = client.ofType(frameTypes.settings).at(-1)?.payload.readUInt32BE(2);
    assert.equal(announced ?? STREAMS_MAX, limit);
    await client.send(onStreams(limit, (id) => [frames.reset(id)]));
    assert.equal(client.goAway, null);
  }
});

for (const [name, frame] of Object.entries({
  pings: frames.ping(),
  settings: frames.setting(settingIds.enablePush, 0),
  priorities: framesOf(frameTypes.priority)(1, Buffer.alloc(5)),
  "empty data": frames.data(1),
  "unknown frames": framesOf(0xfe)(0),
})) {
  test(`a flood of ${name} ends the connection`, async () => {
    const client = await RawClient.connect();
    await client.send(frames.request(1), times(WASTED_FRAMES_MAX - 1, frame));
    assert.equal(client.goAway, null);
    await client.send(frame);
    assert.deepEqual([client.goAway, client.state], [WASTEFUL, "ended"]);
  });
}

// etcd's client does this in KeepAliveOnce.
test("a ping and a reset after each response are no flood", async () => {
  const client = await RawClient.connect();
  for (let id = 1; id < 4 * WASTED_FRAMES_MAX; id += 2) {
    await client.send(frames.request(id));
    client.streams.at(-1)?.write(Buffer.from("a"));
    await client.send();
    await client.send(frames.ping(), frames.reset(id));
    client.streams.at(-1)?.end(trailers);
  }
  assert.equal(client.goAway, null);
});

test("a client that causes control frames and doesn't read them is cut off", async () => {
  const client = await RawClient.connect();
  client.isReading = false;
  const pingsMax = CONTROL_BYTES_MAX / frames.ping().length;
  for (let sent = 0; sent <= pingsMax + 200; sent += 100) {
    await client.send(times(100, frames.ping()));
    await client.wait(1);
  }
  assert.equal(client.state, "ended");
  assert.ok(client.received.length <= pingsMax + 102);
});

test("a header block has a limit in frames, in bytes and after decompression", async () => {
  const begin = framesOf(frameTypes.headers)(1, requestBlock);
  const more = framesOf(frameTypes.continuation);
  const kept = Buffer.concat([
    Buffer.from([0x3f, 0xe1, 0x1f, 0x40, 1, 0x61, 126]),
    Buffer.alloc(126),
  ]);
  for (const attack of [
    [begin, times(FRAMES_PER_BLOCK_MAX, more(1))],
    [begin, more(1, fullFrame)],
    [frames.request(1, Buffer.concat([kept, Buffer.alloc(200, 0x80 | 62)]))],
  ]) {
    const client = await RawClient.connect();
    await client.send(...attack);
    assert.match(client.goAway ?? "", /^11 .* 16384 bytes \(limits.headerBytesMax\)/);
  }
});

test("floods on many connections leave time to heartbeats and to quiet clients", async () => {
  const frameQueue = new FrameQueue(new Scheduler().frames);
  const clients: RawClient[] = [];
  for (let i = 0; i < WAITING_ANONYMOUS_MAX + 4; i += 1) {
    clients.push(await RawClient.connect({ frameQueue }));
  }
  const [quiet, ...floods] = clients;
  Object.assign(floods.at(-1)?.connection ?? {}, { isAuthenticated: true });
  const flood = onStreams(STREAMS_MAX, (id) => [frames.request(id)]);
  for (const { connection } of floods) connection.receive(flood);
  quiet?.connection.receive(frames.request(1));
  const opened = (): number => floods.reduce((sum, { streams }) => sum + streams.length, 0);
  assert.ok(opened() <= QUEUE_MS_MAX / FRAME_MS + floods.length * PROMPT_FRAMES);
  assert.equal(quiet?.streams.length, 1);
  assert.match(floods.at(-2)?.goAway ?? "", /^11 too many connections/);
  assert.deepEqual([floods.at(-1)?.goAway, floods.at(-1)?.isPaused], [null, true]);
  for (const { connection } of floods.slice(3)) connection.closed();
  while (floods[2]?.isPaused) await turn();
  assert.equal(floods[2]?.streams.length, STREAMS_MAX);
});

test("changing the windows of many streams counts as many frames", async () => {
  const client = await RawClient.connect();
  await client.send(onStreams(STREAMS_MAX, (id) => [frames.request(id)]));
  await client.send(onStreams(50, (id) => [frames.setting(settingIds.initialWindowSize, id)]));
  assert.equal(client.goAway, WASTEFUL);
});

test("a stream keeps only the headers that its handler reads", async () => {
  const client = await RawClient.connect({ headerNames: new Set(["token"]) });
  const more = encodeHeaders({ other: "a", token: "b" }).subarray(1);
  await client.send(frames.request(1, Buffer.concat([requestBlock, more])));
  assert.deepEqual([...(client.streams[0]?.headers.values() ?? [])], ["POST", "http", "/", "b"]);
});

test("the last bytes of a long response don't keep all of it in memory", () => {
  const [response, message, sent] = [
    new Response(1, 0),
    Buffer.alloc(100_000),
    Buffer.alloc(100_000),
  ];
  response.append(message);
  response.moveTo(sent, 0, 99_999);
  message.fill(1);
  response.moveTo(sent, 0, 1);
  assert.equal(sent[0], 0);
});

test("a client can send no more than the handler has asked for", async () => {
  const client = await RawClient.connect();
  const window = times(STREAM_WINDOW_BYTES / payloadBytesMax, frames.data(1, fullFrame));
  await client.send(frames.request(1), window);
  client.streams[0]?.requestMore();
  await client.send(window);
  assert.deepEqual(client.resetCodes, []);
  await client.send(frames.data(1, Buffer.alloc(1)));
  assert.deepEqual(client.resetCodes, [errorCodes.flowControl]);
});

test("a response waits with its stream for both windows and for the socket", async () => {
  const client = await RawClient.connect();
  await client.send(frames.request(1));
  client.streams[0]?.write(Buffer.alloc(1_000_000));
  await client.send(frames.window(1, 10));
  assert.equal(dataBytesOf(client), 65_535);
  await client.send(frames.window(0, 2_000_000));
  assert.equal(dataBytesOf(client), 65_545);
  client.isReading = false;
  await client.send(frames.window(1, 2_000_000));
  assert.ok(dataBytesOf(client) < 200_000 && client.streams[0]?.isFull);
  client.isReading = true;
  client.connection.drained();
  await client.send();
  assert.deepEqual([dataBytesOf(client), client.streams[0]?.isFull], [1_000_000, false]);
});

test("a short response doesn't wait for the end of a long one", async () => {
  const client = await RawClient.connect();
  await client.send(frames.request(1), frames.request(3), frames.window(1, 2_000_000));
  client.streams[0]?.write(Buffer.alloc(1_000_000));
  await client.send();
  client.streams[1]?.write(Buffer.alloc(10));
  client.received.length = 0;
  await client.send(frames.window(0, 2 * payloadBytesMax));
  assert.ok(client.received.some(({ streamId }) => streamId === 3));
});

test("a stream without progress is reset, unless its handler allows that", async () => {
  const client = await RawClient.connect({ stalledMs: 3000 });
  await client.send(frames.request(1), frames.request(3), frames.request(5));
  Object.assign(client.streams[2] ?? {}, { idleMsMax: Number.POSITIVE_INFINITY });
  await client.wait(3);
  await client.send(frames.data(1), frames.data(3, Buffer.alloc(1)));
  await client.wait(1);
  assert.deepEqual([client.closedStreams, client.resetCodes], [1, [errorCodes.internal]]);
  await client.wait(1000);
  assert.deepEqual([client.closedStreams, client.goAway], [2, null]);
});

test("pings don't keep a connection open, and neither does half a preface", async () => {
  const idle = await RawClient.connect({ keepAliveMs: 3000 });
  for (let i = 0; i < 4; i += 1) {
    await idle.send(frames.ping());
    await idle.wait(1);
  }
  const silent = new RawClient({ prefaceMs: 1000 });
  await silent.send(preface.subarray(0, 10));
  await silent.wait(2);
  for (const client of [idle, silent]) {
    assert.deepEqual([client.goAway, client.state], ["0 ", "ended"]);
    await client.wait(31);
    assert.equal(client.state, "destroyed");
  }
});

test("a draining connection ignores new requests and finishes the others", async () => {
  const client = await RawClient.connect();
  await client.send(frames.request(1), frames.end(1));
  client.connection.drain();
  await client.send(onStreams(3000, (id) => [frames.request(id), frames.end(id, fullFrame)], 1));
  assert.deepEqual([client.streams.length, client.state, client.goAway], [1, "open", "0 "]);
  assert.equal(client.ofType(frameTypes.goAway)[0]?.payload.readUInt32BE(0), 1);
  client.streams[0]?.end(trailers);
  await client.send();
  assert.deepEqual([client.ofType(frameTypes.headers).length, client.state], [1, "ended"]);
});
