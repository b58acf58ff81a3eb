/**
 * Sends random frames, some of them damaged, to handlers that respond at random moments. The server
 * must never throw, overrun a window, mix up responses, or keep a stream after its connection.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { seed as firstSeed, isLong, minutes } from "../../../../../tests/budget.test-kit.ts";
import { seededRandom } from "../../../../../tests/seeded-random.test-kit.ts";
import { frames, framesOf, RawClient } from "../../../../testing/api/grpc/http2/client.ts";
import { DEFAULT_WINDOW_BYTES, frameFlags, frameTypes, settingIds } from "./frames.ts";
import { encodeHeaders } from "./hpack.ts";

const seconds = isLong ? 60 * minutes : 0;
const RUNS_MIN = 300;
const block = encodeHeaders({ ":status": "200" });

type Below = (limit: number) => number;

/** The test's model of one HTTP/2 stream: its flow control window, and the response so far. */
interface Expected {
  window: number;
  written: number;
  isEnded: boolean;
}

const pattern = Buffer.from(Array.from({ length: 100_000 }, (_, at) => at % 251));

/** Runs a session of valid frames. Returns the client, and what each stream's handler wrote. */
async function runSession(below: Below) {
  const client = await RawClient.connect();
  const expected: Expected[] = [];
  let connectionWindow = DEFAULT_WINDOW_BYTES;
  for (let step = 0; step < 100; step += 1) {
    const at = below(expected.length + 1);
    const [one, stream, id] = [expected[at], client.streams[at], 2 * at + 1];
    const [action, bytes] = [below(7), 1 + below(below(2) === 0 ? 50 : 70_000)];
    if (one === undefined || stream === undefined) {
      expected.push({ window: DEFAULT_WINDOW_BYTES, written: 0, isEnded: false });
      await client.send(frames.request(id));
      client.streams[at]?.respond(block);
    } else if (action < 2 && !one.isEnded) {
      stream.write(pattern.subarray(one.written % 251, (one.written % 251) + bytes));
      one.written += bytes;
    } else if (action === 2) {
      one.window += bytes;
      await client.send(frames.window(id, bytes));
    } else if (action === 3) {
      connectionWindow += bytes;
      await client.send(frames.window(0, bytes));
    } else if (action === 4) {
      client.isReading = !client.isReading;
      if (client.isReading) client.connection.drained();
    } else if (action === 5) {
      one.isEnded = true;
      stream.end(block);
    }
    assert.ok(bodyOf(client, null).length <= connectionWindow);
    assert.ok(bodyOf(client, id).length <= (one?.window ?? 0));
  }
  return { client, expected };
}

function bodyOf(client: RawClient, id: number | null): Buffer {
  return Buffer.concat(
    client
      .ofType(frameTypes.data)
      .flatMap(({ streamId, payload }) => (id === null || streamId === id ? payload : [])),
  );
}

async function checkResponses(below: Below): Promise<void> {
  const { client, expected } = await runSession(below);
  client.isReading = true;
  client.connection.drained();
  await client.send(
    frames.window(0, 2 ** 30),
    frames.setting(settingIds.initialWindowSize, 2 ** 30),
  );
  for (const [at, { written, isEnded }] of expected.entries()) {
    const id = 2 * at + 1;
    const body = bodyOf(client, id);
    assert.equal(body.length, written);
    assert.ok(body.every((byte, index) => byte === index % 251));
    const own = client.received.filter(({ streamId }) => streamId === id);
    const ends = own.flatMap(({ flags }, index) => (flags & frameFlags.endStream ? index : []));
    assert.deepEqual([own[0]?.type, ends], [frameTypes.headers, isEnded ? [own.length - 1] : []]);
  }
}

async function checkDamage(below: Below): Promise<void> {
  const client = await RawClient.connect();
  const noise = (): Buffer => Buffer.from(Array.from({ length: below(40) }, () => below(256)));
  for (let next = 1; next < 200 && client.state === "open"; next += 2) {
    const id = 1 + 2 * below((next + 1) / 2);
    const choices = [
      ...[frames.data(id, noise()), frames.end(id, noise()), frames.reset(id), frames.ping()],
      ...[frames.window(id, 1 + below(2 ** 31 - 1)), frames.setting(4, below(2 ** 20))],
    ];
    const wild = [frames.request(next + 2, noise()), framesOf(below(11), below(64))(id, noise())];
    const more = below(20) === 0 ? wild[below(2)] : choices[below(choices.length)];
    const bytes = Buffer.concat([frames.request(next), more ?? noise()]);
    if (below(20) === 0) bytes[below(bytes.length)] = below(256);
    const cut = below(bytes.length);
    client.connection.receive(bytes.subarray(0, cut));
    const stream = client.streams[below(client.streams.length)];
    const acts = [() => stream?.write(noise()), () => stream?.end(block), () => stream?.abort()];
    acts[below(5)]?.();
    if (below(100) === 0) client.connection.drain();
    await client.send(bytes.subarray(cut));
  }
  await client.wait(200);
  await client.wait(200);
  assert.deepEqual([client.state, client.closedStreams], ["destroyed", client.streams.length]);
}

for (const [name, check, runs] of [
  [
    "responses arrive whole and within the windows, in any interleaving",
    checkResponses,
    RUNS_MIN / 10,
  ],
  ["damaged frames end in an orderly way", checkDamage, RUNS_MIN],
] as const) {
  test(name, async () => {
    const endsAt = performance.now() + seconds * 500;
    for (let seed = firstSeed; seed < firstSeed + runs || performance.now() < endsAt; seed += 1) {
      const random = seededRandom(seed);
      await check((limit) => Math.floor(random() * limit)).catch((cause: unknown) => {
        throw new Error(`failed with SEED=${seed}`, { cause });
      });
    }
  });
}
