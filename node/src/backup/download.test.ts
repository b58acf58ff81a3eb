import assert from "node:assert/strict";
import { createServer, type RequestListener } from "node:http";
import { test } from "node:test";
import { DownloadError, type DownloadOptions, download } from "./download.ts";

const FILE = Buffer.alloc(300_000, "0123456789");
const OPTIONS: DownloadOptions = { authorization: null, bytesMax: FILE.length, firstPauseMs: 1 };

async function withServer(
  response: RequestListener,
  body: (address: string) => Promise<void>,
): Promise<void> {
  const server = createServer(response);
  await new Promise<void>((listening) => server.listen(0, "127.0.0.1", listening));
  const address = server.address();
  assert.ok(typeof address === "object" && address !== null);
  try {
    await body(`http://127.0.0.1:${address.port}/a.kvsnap?signature=secret`);
  } finally {
    server.closeAllConnections();
    server.close();
  }
}

async function read(address: string, options: Partial<DownloadOptions> = {}): Promise<Buffer> {
  const chunks: Uint8Array[] = [];
  for await (const chunk of download(address, { ...OPTIONS, ...options })) chunks.push(chunk);
  return Buffer.concat(chunks);
}

test("an interrupted download continues where it stopped, with and without ranges", async () => {
  for (const knowsRanges of [true, false]) {
    const ranges: (string | undefined)[] = [];
    const response: RequestListener = ({ headers }, response) => {
      ranges.push(headers.range);
      const start = knowsRanges ? Number(/\d+/.exec(headers.range ?? "0")) : 0;
      response.writeHead(start === 0 ? 200 : 206, { "content-length": FILE.length - start });
      if (ranges.length > 2) response.end(FILE.subarray(start));
      else response.write(FILE.subarray(start, 100_000 * ranges.length), () => response.destroy());
    };
    await withServer(response, async (address) => {
      assert.ok((await read(address)).equals(FILE));
      assert.equal(ranges.length, 3);
      assert.match(String(ranges[2]), /^bytes=[1-9]\d+-$/);
    });
  }
});

test("the header goes along; a rejection is final and shows no signature", async () => {
  const seen: (string | undefined)[] = [];
  const response: RequestListener = ({ headers }, response) => {
    seen.push(headers.authorization);
    response.writeHead(403).end("no");
  };
  await withServer(response, async (address) => {
    await assert.rejects(read(address, { authorization: "Bearer abc" }), (error) => {
      assert.ok(error instanceof DownloadError);
      assert.match(error.message, /a\.kvsnap returned status 403$/);
      return true;
    });
  });
  assert.deepEqual(seen, ["Bearer abc"]);
});

test("a file that doesn't fit is rejected, whether its length is known or not", async () => {
  for (const headers of [{ "content-length": FILE.length }, {}]) {
    const response: RequestListener = (_, response) => {
      response.writeHead(200, headers).end(FILE);
    };
    await withServer(response, async (address) => {
      const rejected = read(address, { bytesMax: FILE.length - 1 });
      await assert.rejects(rejected, /is larger than the 299999 bytes available on the volume/);
    });
  }
});

test("a server that keeps failing is asked a limited number of times", async () => {
  let requests = 0;
  const response: RequestListener = (_, response) => {
    requests += 1;
    response.writeHead(503).end();
  };
  await withServer(response, async (address) => {
    await assert.rejects(read(address), /can't be downloaded: .* returned status 503/);
  });
  assert.equal(requests, 6);
});
