/**
 * A request that arrives whole is served without a stream. Two servers get the same random requests,
 * resets and window changes, but one gets padded DATA frames, which always take the general path.
 */
import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import { connect, type Socket } from "node:net";
import { test } from "node:test";
import { PutRequest, RangeRequest } from "@kvcluster/protocol/etcd";
import { isLong } from "../../../../tests/budget.test-kit.ts";
import { seededRandom } from "../../../../tests/seeded-random.test-kit.ts";
import { frame, makeServer } from "../../../testing/api/grpc/etcd.ts";
import { frames, framesOf } from "../../../testing/api/grpc/http2/client.ts";
import { bytes, putOf, rangeOf } from "../../../testing/api/grpc/requests.ts";
import { makeApi } from "../../../testing/api/http/api.ts";
import { drawFrom } from "../../../testing/kv/random-command.ts";
import {
  DEFAULT_WINDOW_BYTES,
  type Frame,
  FrameReader,
  frameFlags,
  frameTypes,
  preface,
  settingIds,
} from "./http2/frames.ts";
import { encodeHeaders } from "./http2/index.ts";
import { UnaryRequest } from "./http2/unary-request.ts";

const ROUNDS = isLong ? 20_000 : 400;
const draw = drawFrom(seededRandom(1));

/** A server with one raw HTTP/2 connection, which checks flow control. */
async function open(isPadded: boolean) {
  const api = await makeApi("--timeouts.shutdownGraceMs=0");
  const server = makeServer(api);
  const [host = "", port] = (await server.listen("127.0.0.1", 0)).split(":");
  const socket: Socket = connect(Number(port), host).setNoDelay(true);
  const [reader, events, received] = [new FrameReader(), new EventEmitter(), [] as Frame[]];
  socket.on("data", (chunk: Buffer) => {
    reader.push(chunk);
    for (let one = reader.next(); one !== null; one = reader.next()) {
      const { type, flags, streamId, payload } = one;
      if (type === frameTypes.ping) events.emit("pong");
      if (streamId === 0) continue;
      received.push(one);
      if (type === frameTypes.reset || flags & frameFlags.endStream) events.emit("end");
      if (type === frameTypes.data) socket.write(frames.window(0, payload.length));
    }
  });
  socket.write(Buffer.concat([preface, framesOf(frameTypes.settings)(0)]));
  const tokens = [api.bearer(), api.bearer([{ prefix: "other/", verbs: ["read"] }]), "Bearer x"];
  const lastData = (id: number, body: Buffer): Buffer =>
    isPadded
      ? framesOf(frameTypes.data, frameFlags.endStream | frameFlags.padded)(
          id,
          Buffer.concat([Buffer.of(0), body]),
        )
      : frames.end(id, body);
  return {
    api,
    received,
    events,
    request: (id: number, { path, token, body }: Request): Buffer => {
      const pseudo = { ":method": "POST", ":scheme": "http", ":path": `/etcdserverpb.KV/${path}` };
      const named = { "content-type": "application/grpc", authorization: tokens[token] ?? "" };
      const headers = frames.request(id, encodeHeaders({ ...pseudo, ...named }));
      return Buffer.concat([headers, lastData(id, body)]);
    },
    /** Resolves when the server has processed the frames. */
    send: async (...pieces: readonly Buffer[]): Promise<void> => {
      socket.write(Buffer.concat([...pieces, frames.ping()]));
      await once(events, "pong");
    },
    [Symbol.asyncDispose]: async () => {
      socket.destroy();
      await server.close();
      await api[Symbol.asyncDispose]();
    },
  };
}

interface Request {
  readonly path: string;
  readonly token: number;
  readonly body: Buffer;
}

function drawRequest(): Request {
  const key = `k${draw(20)}`;
  const value = "v".repeat([draw(15_000), 8100 + draw(100)][draw(6)] ?? draw(200));
  const range = rangeOf(key, draw(5) === 0 ? { rangeEnd: bytes("l") } : {});
  const [path, message] =
    draw(3) === 0
      ? ["Put", PutRequest.encode(putOf(key, value))]
      : ["Range", RangeRequest.encode(range)];
  const whole = frame(message);
  const damaged = [whole.subarray(0, draw(whole.length)), frame(Buffer.of(0x0a, 0x7f))];
  const token = [1, 2][draw(30)] ?? 0;
  return { path: draw(50) === 0 ? "None" : path, token, body: damaged[draw(40)] ?? whole };
}

/** Returns a stream's header blocks, its body, and how it was reset. */
function responseOf(received: readonly Frame[], id: number) {
  const of = (kind: number): Buffer[] =>
    received.flatMap((one) => (one.streamId === id && one.type === kind ? one.payload : []));
  const body = Buffer.concat(of(frameTypes.data));
  return { blocks: of(frameTypes.headers), body, resets: of(frameTypes.reset) };
}

test("a unary call has the same outcome with and without a stream, and frees its memory", async (t) => {
  await using whole = await open(false);
  await using general = await open(true);
  const respond = t.mock.method(UnaryRequest.prototype, "respond").mock;
  for (let round = 0; round < ROUNDS; round += 1) {
    const [id, request, event] = [2 * round + 1, drawRequest(), draw(12)];
    const windowBytes = draw(4) === 0 ? draw(300) : DEFAULT_WINDOW_BYTES;
    const narrow = frames.setting(settingIds.initialWindowSize, windowBytes);
    const [isReset, isWidened] = [event < 2, event === 4];
    const disturbance = [frames.reset(id), frames.data(id, Buffer.of(1)), narrow][event];
    const outcomes = [];
    for (const { api, received, events, send, request: encode } of [whole, general]) {
      const hold = Promise.withResolvers<void>();
      const ended = once(events, "end");
      api.node.memory.gate = hold.promise;
      const first = event === 2 ? frames.setting(settingIds.initialWindowSize, 2 ** 20) : narrow;
      await send(first, encode(id, request));
      if (disturbance !== undefined) await send(disturbance);
      if (isWidened) await send(frames.window(id, 1));
      hold.resolve();
      await send();
      assert.ok(responseOf(received, id).body.length <= windowBytes + Number(isWidened));
      if (responseOf(received, id).blocks.length < 2) await send(frames.window(id, 2 ** 20));
      if (event > 0) await ended;
      outcomes.push(responseOf(received.splice(0), id));
      events.removeAllListeners();
    }
    if (!isReset) assert.deepEqual(outcomes[0], outcomes[1], `round ${round}`);
  }
  assert.ok(respond.calls.filter(({ result }) => result).length > ROUNDS / 4);
  for (const { api, send } of [whole, general]) {
    await send();
    const used = api.setup.service.memory.usage().filter((usage) => usage.bytes > 0);
    assert.deepEqual([used, api.logged.filter((line) => line.includes('"level":50'))], [[], []]);
  }
});
