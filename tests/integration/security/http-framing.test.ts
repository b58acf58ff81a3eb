/**
 * Tests HTTP request smuggling against a node and its load balancer. Input with ambiguous request
 * boundaries must be rejected, or be read as one request by both. The request that is hidden in it
 * must never run.
 */
import assert from "node:assert/strict";
import { before, test } from "node:test";
import { exchangeRaw, RawConnection, statusesOf } from "./raw-connection.test-kit.ts";
import { DEADLINE, startTarget, type Target } from "./target.test-kit.ts";

/** Builds a smuggling attack from the common headers and the request to be hidden. */
type Attack = (head: string, hidden: string) => string;

const PUT = "PUT /v1/kv/a HTTP/1.1\r\n";
const CLOSE = "Connection: close\r\n";
const CHUNKED = "Transfer-Encoding: chunked\r\n";

/** Ambiguous framing. The node and the load balancer must reject it and close the connection. */
const rejected: Readonly<Record<string, Attack>> = {
  "length and chunks": (head, hidden) =>
    `${PUT}${head}Content-Length: 5\r\n${CHUNKED}\r\n0\r\n\r\n${hidden}`,
  "chunks and length": (head, hidden) =>
    `${PUT}${head}${CHUNKED}Content-Length: 4\r\n\r\n1\r\na\r\n0\r\n\r\n${hidden}`,
  "space before a colon": (head, hidden) =>
    `${PUT}${head}Transfer-Encoding : chunked\r\n\r\n0\r\n\r\n${hidden}`,
  "a coding that looks like chunked": (head, hidden) =>
    `${PUT}${head}Transfer-Encoding: xchunked\r\n\r\n0\r\n\r\n${hidden}`,
  "a coding inside of chunks": (head) =>
    `${PUT}${head}${CLOSE}Transfer-Encoding: gzip, chunked\r\n\r\n1\r\na\r\n0\r\n\r\n`,
  "identity before chunks": (head) =>
    `${PUT}${head}${CLOSE}Transfer-Encoding: identity, chunked\r\n\r\n1\r\na\r\n0\r\n\r\n`,
  "chunked is not the last": (head, hidden) =>
    `${PUT}${head}${CHUNKED}Transfer-Encoding: identity\r\n\r\n0\r\n\r\n${hidden}`,
  "chunked twice": (head, hidden) =>
    `${PUT}${head}Transfer-Encoding: chunked, chunked\r\n\r\n0\r\n\r\n${hidden}`,
  "two lengths": (head, hidden) =>
    `${PUT}${head}Content-Length: 0\r\nContent-Length: ${hidden.length}\r\n\r\n${hidden}`,
  "a list of lengths": (head) => `${PUT}${head}Content-Length: 1, 1\r\n\r\na`,
  "a signed length": (head) => `${PUT}${head}Content-Length: +1\r\n\r\na`,
  "a negative length": (head) => `${PUT}${head}Content-Length: -1\r\n\r\na`,
  "a hexadecimal length": (head) => `${PUT}${head}Content-Length: 0x1\r\n\r\na`,
  "a length of 2^64": (head) => `${PUT}${head}Content-Length: 18446744073709551616\r\n\r\na`,
  "a length beyond 2^53": (head) => `${PUT}${head}Content-Length: 9007199254740993\r\n\r\na`,
  "a chunk of 2^64 bytes": (head) => `${PUT}${head}${CHUNKED}\r\n10000000000000000\r\na`,
  "a negative chunk": (head) => `${PUT}${head}${CHUNKED}\r\n-1\r\na`,
  "chunks with bare line feeds": (head, hidden) => `${PUT}${head}${CHUNKED}\r\n0\n\n${hidden}`,
  "endless chunk extensions": (head) =>
    `${PUT}${head}${CHUNKED}\r\n1;${"x".repeat(20_000)}\r\na\r\n0\r\n\r\n`,
  "a folded header": (head, hidden) => `${PUT}${head}X-A: b\r\n Content-Length: 9\r\n\r\n${hidden}`,
  "bare line feeds": (head) => `${PUT}${head}\r\n`.replaceAll("\r\n", "\n"),
  "a carriage return in a header": (head) => `${PUT}${head}X-A: b\rX-B: c\r\n\r\n`,
  "NUL in a header": (head) => `${PUT}${head}X-A: b\0c\r\n\r\n`,
  "a space in a header's name": (head) => `${PUT}${head}X A: b\r\n\r\n`,
  "a header without a name": (head) => `${PUT}${head}: b\r\n\r\n`,
  "a space in the target": (head) => `GET /v1/kv/a b HTTP/1.1\r\n${head}\r\n`,
  "bytes beyond ASCII in the target": (head) => `GET /v1/kv/\xff\xfe HTTP/1.1\r\n${head}\r\n`,
  "another major version": (head) => `GET /v1/kv/a HTTP/9.9\r\n${head}\r\n`,
  "the preface of HTTP/2": () => "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
  "no host": (head) => `GET /v1/kv/a HTTP/1.1\r\n${head.replace(/Host.*\r\n/, "")}\r\n`,
  "headers above the limit": (head) => `${PUT}${head}X: ${"a".repeat(60_000)}\r\n\r\n`,
  "more headers than are counted": (head) => `${PUT}${head}${"a:\r\n".repeat(3_000)}\r\n`,
};

/** Unambiguous framing: a single request whose body looks like a second request. */
const contained: Readonly<Record<string, Attack>> = {
  "a body of a GET": (head, hidden) =>
    `GET /v1/kv/a HTTP/1.1\r\n${head}${CLOSE}Content-Length: ${hidden.length}\r\n\r\n${hidden}`,
  "a body of a HEAD": (head, hidden) =>
    `HEAD /v1/kv/a HTTP/1.1\r\n${head}${CLOSE}Content-Length: ${hidden.length}\r\n\r\n${hidden}`,
  "a length that Connection calls its own": (head, hidden) =>
    `${PUT}${head}Connection: close, content-length\r\n` +
    `Content-Length: ${hidden.length}\r\n\r\n${hidden}`,
  "trailers that want to be headers": (head) =>
    `${PUT}${head}${CLOSE}${CHUNKED}\r\n1\r\na\r\n0\r\n` +
    'Authorization: Bearer x\r\nIf-Match: "999"\r\n\r\n',
};

let target: Target;
before(async () => {
  target = await startTarget();
});

test(
  "ambiguous HTTP framing is rejected, and the smuggled request never runs",
  DEADLINE,
  async (t) => {
    const head = `Host: x\r\nAuthorization: Bearer ${target.token()}\r\n`;
    const hidden = `PUT /v1/kv/smuggled HTTP/1.1\r\n${head}Content-Length: 1\r\n\r\nx`;
    assert.equal((await target.send("/v1/kv/a", { method: "PUT", body: "before" })).status, 201);
    for (const { name, url } of target.endpoints) {
      for (const [attack, make] of Object.entries(rejected)) {
        const response = await exchangeRaw(t, url, make(head, hidden));
        const statuses = statusesOf(response);
        assert.equal(statuses.length, 1, `${name}, ${attack}: ${response}`);
        assert.ok(
          [400, 413, 415, 431].includes(statuses[0] ?? 0),
          `${name}, ${attack}: ${response}`,
        );
      }
      assert.equal(await (await target.send("/v1/kv/a")).text(), "before", `${name} wrote`);
    }
    for (const { name, url } of target.endpoints) {
      for (const [attack, make] of Object.entries(contained)) {
        const statuses = statusesOf(await exchangeRaw(t, url, make(head, hidden)));
        assert.deepEqual(statuses, [200], `${name}, ${attack}`);
      }
    }
    assert.equal((await target.send("/v1/kv/smuggled")).status, 404, "the hidden request ran");
    await target.isUnharmed();
  },
);

test(
  "Upgrade, CONNECT and HTTP/0.9 requests can't be used to smuggle a request",
  DEADLINE,
  async (t) => {
    const head = `Host: x\r\nAuthorization: Bearer ${target.token()}\r\n`;
    const hidden = `PUT /v1/kv/smuggled HTTP/1.1\r\n${head}Content-Length: 1\r\n\r\nx`;
    for (const { url } of target.endpoints) {
      const tunnel = await exchangeRaw(t, url, `CONNECT 127.0.0.1:1 HTTP/1.1\r\n${head}\r\n`);
      assert.equal(tunnel, "", "closed without a word");
      const old = await exchangeRaw(t, url, "GET /v1/kv/a\r\n\r\n");
      assert.deepEqual(statusesOf(old), [401]);
      for (const protocol of ["websocket", "h2c"]) {
        const upgrade = await RawConnection.open(t, url);
        const wish = `Connection: Upgrade\r\nUpgrade: ${protocol}\r\n`;
        upgrade.write(`GET /v1/kv/none HTTP/1.1\r\n${head}${wish}\r\n${hidden}`);
        assert.deepEqual(
          statusesOf(await upgrade.gets(/KEY_NOT_FOUND/)),
          [404],
          "as if not wished",
        );
      }
    }
    assert.equal((await target.send("/v1/kv/smuggled")).status, 404);
  },
);

test(
  "garbage after a write closes the connection without another response",
  DEADLINE,
  async (t) => {
    const head = `Host: x\r\nAuthorization: Bearer ${target.token()}\r\n`;
    for (const { name, url } of target.endpoints) {
      const write = `PUT /v1/kv/${name} HTTP/1.1\r\n${head}Content-Length: 1\r\n\r\nx`;
      const response = await exchangeRaw(t, url, `${write}GARBAGE\r\n\r\n`);
      // Expects no error response: a client would think that its write failed, although it didn't.
      assert.deepEqual(
        statusesOf(response).filter((status) => status >= 400),
        [],
        `${name}: ${response}`,
      );
    }
    await target.isUnharmed();
  },
);

test("if a request has two tokens, the first one is used, as in proxies", DEADLINE, async (t) => {
  const good = `Authorization: Bearer ${target.token()}\r\n`;
  const bad = "Authorization: Bearer a.b.c\r\n";
  for (const { url } of target.endpoints) {
    const first = `GET /v1/kv/none HTTP/1.1\r\nHost: x\r\n${CLOSE}${bad}${good}\r\n`;
    assert.deepEqual(statusesOf(await exchangeRaw(t, url, first)), [401]);
    const second = `GET /v1/kv/none HTTP/1.1\r\nHost: x\r\n${CLOSE}${good}${bad}\r\n`;
    assert.deepEqual(statusesOf(await exchangeRaw(t, url, second)), [404]);
    const named = "Connection: close, authorization\r\n";
    const dropped = `GET /v1/kv/none HTTP/1.1\r\nHost: x\r\n${good}${named}\r\n`;
    const status = statusesOf(await exchangeRaw(t, url, dropped));
    assert.ok(status[0] === 401 || status[0] === 404, "at worst, the caller's own token is lost");
  }
});
