import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { ResponseTooLargeError } from "../errors.ts";
import { readServerEvents } from "./server-events.ts";

async function read(text: string, chunkBytes: number, into: string[] = []): Promise<string[]> {
  const bytes = Buffer.from(text);
  const chunks = Array.from({ length: Math.ceil(bytes.length / chunkBytes) }, (_, at) =>
    bytes.subarray(at * chunkBytes, (at + 1) * chunkBytes),
  );
  for await (const { name, data } of readServerEvents(Readable.from(chunks), 50)) {
    into.push(`${name}=${data}`);
  }
  return into;
}

test("events don't depend on chunk boundaries, and an incomplete one is dropped", async () => {
  const text = "event: a\ndata: é\n\n: comment\r\ndata:2\r\n\r\nevent: c\ndata: 3\n";
  for (const size of [1, 2, 7, 100]) assert.deepEqual(await read(text, size), ["a=é", "=2"]);
});

test("an oversized event ends the stream after the events before it", async () => {
  for (const size of [1, 7, 1000]) {
    const seen: string[] = [];
    const text = `data: 1\n\ndata: ${"x".repeat(51)}\n\ndata: 3\n\n`;
    await assert.rejects(read(text, size, seen), ResponseTooLargeError);
    assert.deepEqual(seen, ["=1"]);
  }
});
