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
import { realRuntime } from "../../../runtime/index.ts";
import { QUEUE_MS_MAX, Scheduler } from "../../../service/limits/scheduler.ts";
import {
  EXTRA_STREAMS_MAX,
  NOTICE_MS,
  PROMPT_ANONYMOUS_CALLS,
  STARVED_MS_MAX,
  STREAMS_MAX,
  WASTED_FRAMES_MAX,
} from "./connection.ts";
import { FRAME_MS, FrameQueue, WAITING_ANONYMOUS_MAX } from "./frame-queue.ts";
import {
  errorCodes,
  frameFlags,
  frameTypes,
  LOWER31_BITS,
  payloadBytesMax,
  preface,
  settingIds,
} from "./frames.ts";
import { HANDLERS_MAX } from "./handlers.ts";
import { encodeHeaders, FIELDS_MAX, HeaderDecoder } from "./hpack.ts";
import { FRAMES_PER_BLOCK_MAX } from "./request-headers.ts";
import { CONTROL_BYTES_MAX, Response } from "./sender.ts";
import { type ServerStream, STREAM_WINDOW_BYTES } from "./stream.ts";

const trailers = encodeHeaders({ "grpc-status": "0" });
const WASTEFUL = "11 too many frames led to no response";
const shop = { issuer: "local", subject: "shop" };
const ignore = (): void => undefined;
const listener = { received: ignore, ended: ignore, drained: ignore, closed: ignore };
const fullFrame = Buffer.alloc(payloadBytesMax);

/** Builds frames for `count` new streams, skipping the first `used` stream IDs. */
function onStreams(count: number, make: (id: number) => Buffer[], used = 0): Buffer {
  return Buffer.concat(Array.from({ length: count }, (_, at) => make(2 * (used + at) + 1)).flat());
}

function times(count: number, frame: Buffer): Buffer {
  return onStreams(count, () => [frame]);
}

function dataBytesOf(client: RawClient): number {
  return client.ofType(frameTypes.data).reduce((sum, { payload }) => sum + payload.length, 0);
}

/** Returns the last stream ID of each GOAWAY frame that the client received. */
function lastIdsOf(client: RawClient): readonly number[] {
  return client.ofType(frameTypes.goAway).map(({ payload }) => payload.readUInt32BE(0));
}

const lastHeaders = framesOf(frameTypes.headers, frameFlags.endHeaders | frameFlags.endStream);

for (const [name, make] of Object.entries({
  "canceled calls": (id: number) => [frames.request(id), frames.reset(id), frames.ping()],
  "provoked resets": (id: number) => [frames.request(id), frames.window(id, 2 ** 31 - 1)],
  "malformed requests": (id: number) => [frames.request(id, encodeHeaders({ te: "gzip" }))],
  "empty data frames": (id: number) => [frames.request(id), frames.data(1), frames.reset(id)],
})) {
  test(`too many bad calls (${name}) on an anonymous connection cause a GOAWAY, but open calls continue`, async () => {
    const client = await RawClient.connect();
    const count = WASTED_FRAMES_MAX + 1;
    await client.send(frames.request(1), onStreams(count, make, 1));
    assert.equal(client.goAway, "0 too many calls led to no response");
    // This request stands for one that the client sent before it saw the GOAWAY.
    const late = 2 * count + 3;
    await client.send(frames.request(late));
    await client.wait(NOTICE_MS / 1000);
    assert.deepEqual(lastIdsOf(client), [LOWER31_BITS, late]);
    assert.equal(client.closedStreams, client.streams.length - 2);
    await client.send(frames.reset(1), frames.reset(late));
    assert.equal(client.state, "ended");
  });

  test(`a flood of useless HTTP/2 traffic (${name}) doesn't close a connection that has authenticated calls`, async () => {
    const client = await RawClient.connect();
    await client.send(frames.request(1));
    client.streams[0]?.claim(shop);
    await client.send(onStreams(3 * HANDLERS_MAX, make, 1));
    assert.deepEqual([client.goAway, client.closedStreams], [null, client.streams.length - 1]);
    assert.ok(client.streams.length <= 2 * HANDLERS_MAX);
  });
}

test("a client that resets many streams whose handlers still run gets REFUSED_STREAM, while other clients are served", async () => {
  let context: typeof shop | null = null;
  const started: ServerStream[] = [];
  const client = await RawClient.connect({
    handle: (stream) => {
      if (!stream.claim(context)) return null;
      started.push(stream);
      return listener;
    },
  });
  const count = 3 * HANDLERS_MAX;
  await client.send(onStreams(count, (id) => [frames.request(id), frames.reset(id)]));
  assert.equal(started.length, HANDLERS_MAX);
  assert.deepEqual([...new Set(client.resetCodes)], [errorCodes.refusedStream]);
  context = shop;
  await client.send(onStreams(100, (id) => [frames.request(id)], count));
  assert.equal(started.length, HANDLERS_MAX + 100);
  context = null;
  for (const stream of started.splice(0)) stream.end(trailers);
  await client.send(onStreams(1, (id) => [frames.request(id)], count + 100));
  assert.equal(started.length, 1);
});

test("the rest of a request that the server has reset is ignored", async () => {
  const client = await RawClient.connect();
  await client.send(frames.request(1), frames.request(3));
  client.streams[0]?.claim(shop);
  client.streams[1]?.abort();
  const body = times(2 * WASTED_FRAMES_MAX, frames.data(3, Buffer.alloc(1)));
  await client.send(body, lastHeaders(3, encodeHeaders({ checksum: "1" })));
  assert.deepEqual([client.goAway, client.resetCodes], [null, [errorCodes.internal]]);
});

test("a client can cancel all its streams at once, and can't exceed the stream limit", async () => {
  const client = await RawClient.connect();
  await client.send(onStreams(STREAMS_MAX + 1, (id) => [frames.request(id)]));
  assert.deepEqual(client.resetCodes, [errorCodes.refusedStream]);
  await client.send(onStreams(STREAMS_MAX, (id) => [frames.reset(id)]));
  assert.deepEqual([client.goAway, client.closedStreams], [null, STREAMS_MAX]);
});

test("long-lived streams raise a connection's stream limit", async () => {
  const client = await RawClient.connect({
    handle: (stream) => {
      stream.idleMsMax = Number.POSITIVE_INFINITY;
      return listener;
    },
  });
  const limit = STREAMS_MAX + EXTRA_STREAMS_MAX;
  await client.send(onStreams(limit + 1, (id) => [frames.request(id)]));
  assert.deepEqual(client.resetCodes, [errorCodes.refusedStream]);
  assert.equal(client.ofType(frameTypes.settings).at(-1)?.payload.readUInt32BE(2), limit);
  await client.send(onStreams(limit, (id) => [frames.reset(id)]));
  assert.equal(client.goAway, null);
});

test("streams that wait for a slow client don't count toward the stream limit, but those that wait for the server do", async () => {
  for (const waitsFor of ["request", "reader", "node"]) {
    const client = await RawClient.connect();
    if (waitsFor === "reader") await client.send(frames.setting(settingIds.initialWindowSize, 0));
    const body = waitsFor === "request" ? frames.data : frames.end;
    await client.send(onStreams(STREAMS_MAX, (id) => [frames.request(id), body(id, trailers)]));
    await client.wait(2);
    await client.send(frames.request(2 * STREAMS_MAX + 1));
    assert.equal(client.streams.length, STREAMS_MAX + (waitsFor === "node" ? 0 : 1), waitsFor);
  }
});

for (const [name, frame] of Object.entries({
  pings: frames.ping(),
  settings: frames.setting(settingIds.enablePush, 0),
  priorities: framesOf(frameTypes.priority)(1, Buffer.alloc(5)),
  "unknown frames": framesOf(0xfe)(0),
})) {
  test(`an HTTP/2 connection is closed if the client floods it with frames of this kind: ${name}`, async () => {
    const client = await RawClient.connect();
    await client.send(frames.request(1), times(WASTED_FRAMES_MAX, frame));
    assert.equal(client.goAway, null);
    await client.send(frame);
    assert.deepEqual([client.goAway, client.state], [WASTEFUL, "ended"]);
  });
}

// etcd's client sends a ping and a reset after each response in KeepAliveOnce.
test("a client that sends a PING and a RST_STREAM after each response isn't disconnected for flooding", async () => {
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

test("a request with too many or too long headers fails without affecting others", async () => {
  const tooMany = Buffer.alloc(FIELDS_MAX + 1, 0x90);
  const kept = Buffer.from([0x3f, 0xe1, 0x1f, 0x40, 1, 0x61, 126, ...Buffer.alloc(126, "a")]);
  const long = encodeHeaders({ long: "a".repeat(60 * payloadBytesMax) });
  const first = long.subarray(0, -60 * payloadBytesMax);
  for (const request of [
    [frames.request(3, Buffer.concat([requestBlock, tooMany]))],
    [frames.request(3, Buffer.concat([kept, Buffer.alloc(120, 0x80 | 62)]))],
    [
      framesOf(frameTypes.headers)(3, first),
      times(59, framesOf(frameTypes.continuation)(3, fullFrame)),
      framesOf(frameTypes.continuation, frameFlags.endHeaders)(3, fullFrame),
    ],
  ]) {
    const client = await RawClient.connect();
    await client.send(frames.request(1), ...request, frames.end(3, fullFrame), frames.request(5));
    const [response] = client.ofType(frameTypes.headers);
    const [status] = new HeaderDecoder(4096).decode(response?.payload ?? trailers) ?? [];
    assert.deepEqual([response?.streamId, status?.value], [3, "431"]);
    await client.send(lastHeaders(5, tooMany));
    assert.deepEqual([client.goAway, client.resetCodes], [null, [errorCodes.protocol]]);
    assert.deepEqual([client.streams.length, client.closedStreams], [2, 1]);
  }
});

test("an endless header block ends the connection", async () => {
  const client = await RawClient.connect();
  const more = times(FRAMES_PER_BLOCK_MAX, framesOf(frameTypes.continuation)(1));
  await client.send(framesOf(frameTypes.headers)(1, requestBlock), more);
  assert.equal(client.goAway, "11 a header block has over 128 frames");
});

test("long header blocks use up a scheduler time slice sooner than short ones", async () => {
  const client = await RawClient.connect();
  const block = Buffer.alloc(payloadBytesMax, 0x82);
  client.connection.receive(onStreams(20, (id) => [frames.request(id, block)]));
  assert.ok(client.isPaused);
});

test("a connection whose flow control window stays exhausted gets a GOAWAY, so that the client opens a new one", async () => {
  const client = await RawClient.connect({ stalledMs: 10_000 });
  await client.send(frames.request(1), frames.request(3), frames.request(5));
  for (const stream of client.streams) stream.idleMsMax = Number.POSITIVE_INFINITY;
  client.streams[0]?.write(Buffer.alloc(1_000_000));
  await client.send();
  client.streams[1]?.write(Buffer.alloc(10));
  await client.wait(STARVED_MS_MAX / 1000);
  await client.send(frames.window(0, 1));
  await client.wait(STARVED_MS_MAX / 1000);
  assert.equal(client.goAway, null);
  await client.wait(1);
  assert.deepEqual([lastIdsOf(client), client.closedStreams], [[LOWER31_BITS], 0]);
  await client.wait(5);
  const resetIds = client.ofType(frameTypes.reset).map(({ streamId }) => streamId);
  assert.deepEqual([resetIds, client.state], [[3], "open"]);
});

test("floods on many connections don't starve heartbeats or quiet clients", async () => {
  const frameQueue = new FrameQueue(new Scheduler(realRuntime).frames);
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
  assert.ok(opened() <= QUEUE_MS_MAX / FRAME_MS + floods.length * PROMPT_ANONYMOUS_CALLS);
  assert.equal(quiet?.streams.length, 1);
  assert.match(floods.at(-2)?.goAway ?? "", /^11 too many connections/);
  assert.deepEqual([floods.at(-1)?.goAway, floods.at(-1)?.isPaused], [null, true]);
  for (const { connection } of floods.slice(3)) connection.closed();
  while (floods[2]?.isPaused) await turn();
  assert.equal(floods[2]?.streams.length, STREAMS_MAX);
});

test("a SETTINGS frame that resizes the windows of many streams counts as many frames toward the flood limit", async () => {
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

test("a client can send no more request data than the handler has asked for", async () => {
  const client = await RawClient.connect();
  const window = times(STREAM_WINDOW_BYTES / payloadBytesMax, frames.data(1, fullFrame));
  await client.send(frames.request(1), window);
  client.streams[0]?.requestMore();
  await client.send(window);
  assert.deepEqual(client.resetCodes, []);
  await client.send(frames.data(1, Buffer.alloc(1)));
  assert.deepEqual(client.resetCodes, [errorCodes.flowControl]);
});

test("a response waits for the stream's window, the connection's window and the socket", async () => {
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

test("an HTTP/2 stream that transfers no data for too long is reset, unless its handler has disabled that timeout", async () => {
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

test("neither pings nor an incomplete HTTP/2 preface keep an idle connection open", async () => {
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

test("an idle connection stays open until a drain, but only if it's authenticated", async () => {
  const [known, anonymous] = [await RawClient.connect(), await RawClient.connect()];
  for (const client of [known, anonymous]) {
    await client.send(frames.request(1), frames.end(1));
    client.streams[0]?.claim(client === known ? { issuer: "test", subject: "alice" } : null);
    client.streams[0]?.end(trailers);
    await client.send();
    assert.equal(client.connection.isBusy, false);
    await client.wait(73);
    await client.wait(3600);
  }
  assert.deepEqual([anonymous.goAway, anonymous.state], ["0 ", "destroyed"]);
  assert.deepEqual([known.goAway, known.state], [null, "open"]);
  known.connection.drain();
  await known.send();
  await known.wait(32);
  assert.deepEqual([known.goAway, known.state], ["0 ", "destroyed"]);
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

test("grpc-go's bandwidth ping is acknowledged late on a quiet connection, and at once around a large response", async () => {
  const client = await RawClient.connect();
  const estimate = framesOf(frameTypes.ping)(0, Buffer.of(2, 4, 16, 16, 9, 14, 7, 7));
  const acknowledged = (): number => client.ofType(frameTypes.ping).length;
  await client.send(frames.request(1), estimate);
  assert.equal(acknowledged(), 0);
  await client.send(frames.ping());
  assert.equal(acknowledged(), 1, "other pings don't wait");
  await client.wait(1);
  assert.equal(acknowledged(), 2);
  await client.send(estimate);
  client.streams[0]?.write(Buffer.alloc(60_000));
  await client.send();
  assert.equal(acknowledged(), 3);
  await client.send(estimate);
  assert.equal(acknowledged(), 4);
});
