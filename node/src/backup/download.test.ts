import assert from "node:assert/strict";
import { createServer, type RequestListener } from "node:http";
import { buffer } from "node:stream/consumers";
import { test } from "node:test";
import { listenOn } from "../../../tests/listen.test-kit.ts";
import { DownloadError, type DownloadOptions, download } from "./download.ts";

const FILE = Buffer.alloc(300_000, "0123456789");
const OPTIONS: DownloadOptions = { authorization: null, bytesMax: FILE.length, firstPauseMs: 1 };

async function withServer(
  listener: RequestListener,
  body: (address: string) => Promise<void>,
): Promise<void> {
  const server = createServer(listener);
  const port = await listenOn(server);
  try {
    await body(`http://127.0.0.1:${port}/a.kvsnap?signature=secret`);
  } finally {
    server.closeAllConnections();
    server.close();
  }
}

async function read(address: string, options: Partial<DownloadOptions> = {}): Promise<Buffer> {
  return buffer(download(address, { ...OPTIONS, ...options }));
}

test("an interrupted download is resumed, whether or not the server supports HTTP Range requests", async () => {
  for (const knowsRanges of [true, false]) {
    const ranges: (string | undefined)[] = [];
    const listener: RequestListener = ({ headers }, response) => {
      ranges.push(headers.range);
      const start = knowsRanges ? Number(/\d+/.exec(headers.range ?? "0")) : 0;
      response.writeHead(start === 0 ? 200 : 206, { "content-length": FILE.length - start });
      if (ranges.length > 2) response.end(FILE.subarray(start));
      else response.write(FILE.subarray(start, 100_000 * ranges.length), () => response.destroy());
    };
    await withServer(listener, async (address) => {
      assert.ok((await read(address)).equals(FILE));
      assert.equal(ranges.length, 3);
      assert.match(String(ranges[2]), /^bytes=[1-9]\d+-$/);
    });
  }
});

test("a download sends its auth header; a 403 is final and hides the URL's signature", async () => {
  const seen: (string | undefined)[] = [];
  const listener: RequestListener = ({ headers }, response) => {
    seen.push(headers.authorization);
    response.writeHead(403).end("no");
  };
  await withServer(listener, async (address) => {
    await assert.rejects(read(address, { authorization: "Bearer abc" }), (error) => {
      assert.ok(error instanceof DownloadError);
      assert.match(error.message, /a\.kvsnap returned status 403$/);
      return true;
    });
  });
  assert.deepEqual(seen, ["Bearer abc"]);
});

test("a download that is too large is rejected, whether its length is known or not", async () => {
  for (const headers of [{ "content-length": FILE.length }, {}]) {
    const listener: RequestListener = (_, response) => {
      response.writeHead(200, headers).end(FILE);
    };
    await withServer(listener, async (address) => {
      const rejected = read(address, { bytesMax: FILE.length - 1 });
      await assert.rejects(rejected, /is larger than the 299999 bytes available on the volume/);
    });
  }
});

test("a download from a failing server is retried a limited number of times", async () => {
  let requests = 0;
  const listener: RequestListener = (_, response) => {
    requests += 1;
    response.writeHead(503).end();
  };
  await withServer(listener, async (address) => {
    await assert.rejects(read(address), /can't be downloaded: .* returned status 503/);
  });
  assert.equal(requests, 6);
});
