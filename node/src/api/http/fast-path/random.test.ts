/**
 * Sends random streams of requests, some of them damaged, in random pieces. A connection that
 * starts on the fast path must respond like one that node:http has served from the beginning.
 */
import assert from "node:assert/strict";
import { once } from "node:events";
import type { Socket } from "node:net";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { isLong, seed } from "../../../../../tests/budget.test-kit.ts";
import { seededRandom } from "../../../../../tests/seeded-random.test-kit.ts";
import { until } from "../../../../testing/api/http/api.ts";
import {
  HOST,
  type Listening,
  listen,
  listenSecurely,
  type Wire,
} from "../../../../testing/api/http/wire.ts";
import { type Draw, drawFrom } from "../../../../testing/kv/random-command.ts";
import { readyEvent } from "../connections/listener.ts";

const rounds = Number(process.env["FUZZ_ROUNDS"] ?? (isLong ? 100 : 20));

/** Placeholder for the Authorization header, which differs between servers but not in length. */
const TOKEN = "\u0001";
const CLOSE = "Connection: close";
const last = `GET /livez HTTP/1.1\r\n${HOST}\r\n${CLOSE}\r\n\r\n`;
/** Maximum number of final requests sent to close a connection. A damaged body may swallow some. */
const LAST_MAX = 50;

/**
 * Matches the 400 for non-HTTP bytes after a request. Whether node:http sends it before closing
 * depends on timing: it doesn't while it may still be sending the request's response.
 */
const LATE_REJECTION = /(?<=HTTP.*)HTTP\/1\.1 400 Bad Request\r\nconnection: close\r\n.*$/s;

function codesOf({ api }: Listening): readonly string[] {
  return api.finished.filter((code) => code !== "BAD_REQUEST").sort();
}

function request(line: string, headers: readonly string[], body = ""): string {
  return `${[line, HOST, TOKEN, "X-Request-Id: test", ...headers].join("\r\n")}\r\n\r\n${body}`;
}

function put(key: string, body: string, ...headers: readonly string[]): string {
  return request(
    `PUT /v1/kv/${key} HTTP/1.1`,
    [`Content-Length: ${body.length}`, ...headers],
    body,
  );
}

function post(path: string, body: object, ...headers: readonly string[]): string {
  const text = JSON.stringify(body);
  const fields = ["Content-Type: application/json", `Content-Length: ${text.length}`, ...headers];
  return request(`POST /v1/${path} HTTP/1.1`, fields, text);
}

const putOfTxn = { type: "put", key: "a", value: "MQ==" };

/** Requests whose responses are the same in whatever order the server processes them. */
const independent: readonly string[] = [
  put("a", "1"),
  put("a", "\r\n\r\nGET /v1/kv/a HTTP/1.1\r\n\r\n"),
  put("a?timeout=0", "2"),
  request("GET /v1/kv/b HTTP/1.1", []),
  request("GET /v1/kv/b HTTP/1.1", ["Connection: keep-alive", "Accept: */*"]),
  request("GET /v1/kv/%zz HTTP/1.1", []),
  request("GET /v1/kv/none HTTP/1.1", []),
];

const others: readonly string[] = [
  post("txn", { success: [putOfTxn] }),
  post("txn", { success: [putOfTxn] }, CLOSE),
  post("txn?timeout=0", { success: [putOfTxn] }),
  post("txn", { success: [{ type: "get", key: "a" }] }),
  post("txn", { success: 1 }),
  post("batch", { operations: [putOfTxn] }),
  put("a", "3", "If-None-Match: *"),
  put("a", "4", "Idempotency-Key: once"),
  put("b", ""),
  put("b", "four"),
  request("GET /v1/kv/a HTTP/1.1", []),
  request("GET /v1/kv/a?consistency=stale HTTP/1.1", []),
  put("a", "5", CLOSE),
  put("a", "6", "Expect: 100-continue"),
  put("a", "7", "Expect: nothing"),
  put("a", "8", "Transfer-Encoding: chunked"),
  put("a", "9", "Content-Length: 2"),
  put("a", "a", "Content-Type: ?"),
  request("PUT /v1/kv/a HTTP/1.1", ["Transfer-Encoding: chunked"], "2\r\nab\r\n0\r\n\r\n"),
  request("PUT /v1/kv/a HTTP/1.1", []),
  request("PUT /v1/kv/a HTTP/1.0", ["Content-Length: 1"], "b"),
  request("GET /v1/kv/a HTTP/1.1", ["Content-Length: 1"], "c"),
  request("GET http://x/v1/kv/a HTTP/1.1", []),
  request("HEAD /v1/kv/a HTTP/1.1", []),
  request("DELETE /v1/kv/a HTTP/1.1", []),
  request("GET /v1/kv?prefix=a HTTP/1.1", []),
];

function pick(draw: Draw, list: readonly string[]): string {
  return list[draw(list.length)] ?? "";
}

/** Replaces, removes, repeats or adds a few bytes. */
function damage(draw: Draw, text: string): string {
  const at = draw(text.length);
  const added = pick(draw, ["", "\r\n", "\n", "\r", " ", "0", "\0", "\xff", ":", text.slice(at)]);
  return text.slice(0, at) + added + text.slice(at + draw(3));
}

/** Generates random HTTP requests as the chunks that a socket delivers. Some are split. */
function drawPieces(draw: Draw, isDamaged: boolean): readonly string[] {
  const requests = Array.from({ length: 1 + draw(5) }, () => {
    const text = pick(draw, isDamaged && draw(2) === 0 ? others : independent);
    return isDamaged && draw(6) === 0 ? damage(draw, text) : text;
  });
  return requests.flatMap((text) => {
    const at = draw(3) === 0 ? draw(text.length) : 0;
    return [text.slice(0, at), text.slice(at)].filter((piece) => piece !== "");
  });
}

/** Both ends of a test connection. */
class Connection {
  readonly wire: Wire;
  readonly #on: Listening;
  readonly #served: Socket;
  #sent = 0;

  private constructor(on: Listening, wire: Wire, served: Socket) {
    this.#on = on;
    this.wire = wire;
    this.#served = served;
  }

  static async open(on: Listening): Promise<Connection> {
    const { server } = on.api.server.app;
    const [wire, [served]] = await Promise.all([on.open(), once(server, readyEvent(server))]);
    return new Connection(on, wire, served);
  }

  /** Sends a piece. Resolves once the server has read it and sent all immediate responses. */
  async send(piece: string): Promise<void> {
    const { wire } = this;
    if (!wire.socket.writable) return;
    const bytes = piece.replaceAll(TOKEN, this.#on.auth);
    wire.socket.write(bytes, "latin1");
    this.#sent += bytes.length;
    await until(() => this.#served.destroyed || this.#served.bytesRead >= this.#sent);
    for (let turn = 0; turn < 20; turn += 1) await setImmediate();
  }

  /** The received responses, without the parts that differ between equivalent responses. */
  get responses(): string {
    return this.wire.received
      .replaceAll(/^Date: .*$/gm, "Date")
      .replaceAll(/^(x-request-id|x-kv-revision|content-length): .*$/gim, "$1")
      .replaceAll(/"requestId":"[^"]*"/g, "")
      .replace(LATE_REJECTION, "");
  }
}

test("random HTTP requests get the same responses from the fast parser as from node:http", () =>
  compare(listen));
test("over TLS, random HTTP requests get the same responses from the fast parser as from node:http", () =>
  compare(listenSecurely));

async function compare(listenFast: typeof listen): Promise<void> {
  const patient = ["--timeouts.requestDefaultMs=60000", "--timeouts.requestMaxMs=60000"];
  await using fast = await listenFast(...patient);
  await using slow = await listen(...patient);
  const draw = drawFrom(seededRandom(seed));
  for (let round = 0; round < rounds; round += 1) {
    const isHeld = draw(4) === 0;
    const pieces = drawPieces(draw, !isHeld);
    const what = `seed ${seed}, round ${round}: ${JSON.stringify(pieces)}`;
    const lines = await Promise.all([Connection.open(fast), Connection.open(slow)]);
    const [one, other] = lines;
    // Send a health probe, which makes node:http take this connection over from the fast parser.
    await other.send(`GET /livez HTTP/1.1\r\n${HOST}\r\n\r\n`);
    other.wire.received = "";
    slow.api.finished.length = 0;
    fast.api.finished.length = 0;
    const { promise, resolve } = Promise.withResolvers<void>();
    for (const { api } of [fast, slow]) api.node.memory.gate = isHeld ? promise : Promise.resolve();
    for (const piece of pieces) await Promise.all(lines.map((line) => line.send(piece)));
    resolve();
    await Promise.all(lines.map((line) => line.send("\r\n")));
    assert.equal(one.responses, other.responses, what);
    assert.equal(one.wire.closed, other.wire.closed, what);
    for (let sent = 0; sent < LAST_MAX && !other.wire.closed; sent += 1) {
      await Promise.all(lines.map((line) => line.send(last)));
    }
    await Promise.all(lines.map(({ wire }) => wire.untilClosed()));
    assert.equal(one.responses, other.responses, what);
    // Compare only the result codes, since node:http may finish pipelined requests in any order.
    assert.deepEqual(codesOf(fast), codesOf(slow), what);
  }
}
