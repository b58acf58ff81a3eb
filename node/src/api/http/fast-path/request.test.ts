import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { type Duplex, duplexPair } from "node:stream";
import { buffer } from "node:stream/consumers";
import { test } from "node:test";
import { draw, isLong } from "../../../../../tests/budget.test-kit.ts";
import {
  KNOWN_HEADERS_MAX,
  KNOWN_HEADERS_MS,
  KnownHeaders,
  PLAIN_HEAD_BYTES_MAX,
  type PlainRequest,
  readPlainRequest,
} from "./request.ts";

const GET = "GET /v1/kv/a?x=1 HTTP/1.1\r\nHost: x\r\nAccept: */*\r\n\r\n";
const PUT =
  "PUT /v1/kv/a HTTP/1.1\r\nHost: x\r\nContent-Length: 2\r\nConnection: keep-alive\r\n\r\nab";

const json = "Content-Type: application/json\r\nContent-Length: 2";
const post = `POST /v1/txn HTTP/1.1\r\nHost: x\r\n${json}\r\n\r\n{}`;

const known = new KnownHeaders();

function read(text: string): PlainRequest | null {
  return readPlainRequest(Buffer.from(text, "latin1"), PLAIN_HEAD_BYTES_MAX, known);
}

/** A parsed request, in a form that lets the fast path be compared with node:http. */
interface Seen {
  readonly method: string | undefined;
  readonly url: string | undefined;
  readonly headers: object;
  readonly body: string;
  readonly keepsAlive: boolean;
}

const seen: Seen[] = [];
const reference = createServer(async (request, response) => {
  const { method, url, headers } = request;
  const one = { method, url, headers, body: "", keepsAlive: response.shouldKeepAlive };
  seen.push(one);
  one.body = (await buffer(request)).toString("latin1");
  response.end();
});

/** A final request that marks where the bytes under test end. */
const LAST = "GET /last HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n";

/** Returns the requests that node:http parses from a text, using a final marker request. */
async function readByNode(text: string): Promise<readonly Seen[]> {
  seen.length = 0;
  const [client, server]: readonly [Duplex, Duplex] = duplexPair();
  reference.emit("connection", server);
  client.resume().write(Buffer.from(text + LAST, "latin1"));
  await Promise.race([once(client, "end"), once(client, "close")]);
  assert.equal(seen.pop()?.url, "/last", JSON.stringify(text));
  return [...seen];
}

/** Fails if node:http would parse a request differently than the fast path does. */
async function compare(text: string): Promise<boolean> {
  const request = read(text);
  if (request === null) return false;
  const { method, url, headers } = request;
  const body = Buffer.from(request.body).toString("latin1");
  const expected = [{ method, url, headers, body, keepsAlive: true }];
  assert.deepEqual(await readByNode(text), expected, JSON.stringify(text));
  return true;
}

test("gets, puts, transactions and batches of ordinary clients take the fast path", async () => {
  for (const text of [
    GET,
    PUT,
    post,
    post.replace("txn", "txn?timeout=5"),
    post.replace("txn", "batch"),
    PUT.replace("keep-alive", "Keep-Alive").replace("2", "0").replace("ab", ""),
    PUT.replace("Host", "Content-Type: text/plain;charset=UTF-8\r\nhost"),
    GET.replace("/a", "/%00%FF/'(b)*+,;=:@~"),
  ]) {
    assert.ok(await compare(text), text);
  }
});

test("the fast HTTP parser declines unusual requests, so that node:http handles them", () => {
  const header = (line: string): string => PUT.replace("Host: x", `Host: x\r\n${line}`);
  const others: readonly string[] = [
    "",
    "\r\n\r\n",
    `\r\n${GET}`,
    GET + GET,
    PUT + GET,
    `${PUT}c`,
    PUT.slice(0, -1),
    GET.replace("GET", "HEAD"),
    GET.replace("GET", "get"),
    GET.replace("/v1/kv/a", "/v1/kv"),
    GET.replace("/v1/kv/a", "/v1/txn"),
    PUT.replace("/v1/kv/a", "/v1/txn"),
    post.replace("/v1/txn", "/v1/kv/a"),
    post.replace("txn", "txn/"),
    post.replace("txn", "txns"),
    post.replace("txn", "leases"),
    post.replace("Content-Length: 2\r\n", ""),
    GET.replace("/v1/kv/a", "http://x/v1/kv/a"),
    GET.replace("/a", "/a#b"),
    GET.replace("1.1", "1.0"),
    GET.replace("Host: x\r\n", ""),
    GET.replace("Accept", "Content-Length: 0\r\nAccept"),
    PUT.replace("Content-Length: 2\r\n", ""),
    PUT.replace(": 2", ": 02"),
    PUT.replace(": 2", ": +2"),
    PUT.replace(": 2", ": 2, 2"),
    PUT.replace("keep-alive", "close"),
    PUT.replace("keep-alive", "keep-alive, close"),
    PUT.replaceAll("\r\n", "\n"),
    header("Host: y"),
    header("Content-Length: 2"),
    header("Transfer-Encoding: chunked"),
    header("Transfer-Encoding: identity"),
    header("Expect: 100-continue"),
    header("Upgrade: h2c"),
    header("Proxy-Connection: close"),
    header("Content-Type: text"),
    header("X-A: b\r\n c"),
    header("X-A: b\rX-B: c"),
    header("X-A: b\nX-B: c"),
    header("X-A : b"),
    header("X-A:b"),
    header("X-A: "),
    header("X-A: b "),
    header("X-A: \xe9"),
    header("X-A: \0"),
    header("__proto__: b"),
    header("constructor: b"),
    header(": b"),
    header(`X-A: ${"b".repeat(PLAIN_HEAD_BYTES_MAX)}`),
  ];
  for (const text of others) assert.equal(read(text), null, JSON.stringify(text));
});

test("no one-byte change makes the fast path parse a request differently than node:http", async () => {
  let plain = 0;
  for (const text of [GET, PUT, post]) {
    for (const at of draw([...Array(text.length + 1).keys()], 5)) {
      const [before, after] = [text.slice(0, at), text.slice(at + 1)];
      if (await compare(before + after)) plain += 1;
      for (let code = 0; code < 256; code += 1) {
        const byte = String.fromCharCode(code);
        // Skip most letters and digits, since a few represent them all.
        if (/[b-ln-y3-9]/i.test(byte)) continue;
        if (await compare(before + byte + after)) plain += 1;
        if (await compare(before + byte + text.slice(at))) plain += 1;
      }
    }
  }
  assert.ok(plain > (isLong ? 1_000 : 200), `only ${plain} of them were plain`);
});

test("parsed headers are cached only briefly, and only up to a limit", (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const headers = new KnownHeaders();
  const readNumber = (n: number): unknown => headers.read(`Host: ${n}\r\n\r\n`);
  const first = Array.from({ length: KNOWN_HEADERS_MAX + 1 }, (_, n) => readNumber(n));
  assert.equal(readNumber(KNOWN_HEADERS_MAX - 1), first[KNOWN_HEADERS_MAX - 1]);
  assert.notEqual(readNumber(KNOWN_HEADERS_MAX), first[KNOWN_HEADERS_MAX]);
  t.mock.timers.tick(KNOWN_HEADERS_MS);
  const again = readNumber(0);
  assert.notEqual(again, first[0]);
  t.mock.timers.tick(KNOWN_HEADERS_MS);
  assert.notEqual(readNumber(0), again);
});

test("cached headers don't let a request with an unsupported body or method take the fast path", () => {
  const headers = new KnownHeaders();
  const isPlain = (text: string): boolean =>
    readPlainRequest(Buffer.from(text, "latin1"), PLAIN_HEAD_BYTES_MAX, headers) !== null;
  const texts = [PUT, PUT.slice(0, -1), `${PUT}c`, PUT.replace("PUT", "GET")];
  assert.deepEqual(texts.map(isPlain), [true, false, false, false]);
});
