import assert from "node:assert/strict";
import { PassThrough } from "node:stream";
import { test } from "node:test";
import { makeApi } from "../../../../testing/api/http/api.ts";
import { type BodyLimits, readBody } from "./body.ts";

interface Outcome {
  readonly error: Error | null;
  readonly body: Uint8Array | undefined;
  readonly reserved: readonly number[];
}

async function read(chunks: readonly string[], limits: Partial<BodyLimits>): Promise<Outcome> {
  const source = new PassThrough();
  const reserved: number[] = [];
  const outcome = new Promise<Outcome>((resolve) => {
    const all: BodyLimits = {
      bytesMax: 100,
      lengthHint: null,
      reserve: (bytes) => reserved.push(bytes),
      tooLong: () => new Error("too long"),
      ...limits,
    };
    readBody(source, all, (error, body) => resolve({ error, body, reserved }));
  });
  for (const chunk of chunks) source.write(chunk);
  source.end();
  return outcome;
}

test("a body takes the memory of its length, however many chunks it has", async () => {
  const whole = await read(["x".repeat(60)], { lengthHint: 60 });
  assert.deepEqual(whole.reserved, [60]);
  const drip = await read(Array.from("0123456789"), { lengthHint: 10 });
  assert.equal(Buffer.from(drip.body ?? []).toString(), "0123456789");
  assert.deepEqual(drip.reserved, [1, 1, 2, 4, 2]);
});

test("reading a body fails at its size limit, or when there's no memory for it", async () => {
  assert.equal((await read(["x".repeat(100), "x"], {})).error?.message, "too long");
  const reserve = (): void => {
    throw new Error("no memory");
  };
  const rejected = await read(["x", "y"], { reserve });
  assert.equal(rejected.error?.message, "no memory");
  assert.equal(rejected.body, undefined);
});

test("a request body counts against the memory budget until its response is sent", async () => {
  await using api = await makeApi();
  const { promise, resolve } = Promise.withResolvers<void>();
  api.node.memory.gate = promise;
  const response = api.send({ method: "PUT", url: "/v1/kv/a", payload: "x".repeat(1_000) });
  while (api.server.uploadBytes === 0) await new Promise((next) => setImmediate(next));
  assert.equal(api.server.uploadBytes, 1_000);
  resolve();
  assert.equal((await response).statusCode, 201);
  assert.equal(api.server.uploadBytes, 0);
});
