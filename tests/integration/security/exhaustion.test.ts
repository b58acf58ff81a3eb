/**
 * Tests clients that tie up connections: they send slowly, send nothing, never read, or are very
 * many. Each must be disconnected within a configured limit, while other clients are served.
 */

import assert from "node:assert/strict";
import { before, test } from "node:test";
import { setTimeout as wait } from "node:timers/promises";
import { isLong } from "../../budget.test-kit.ts";
import { exchangeRaw, RawConnection, statusesOf } from "./raw-connection.test-kit.ts";
import { DEADLINE, fetchOnce, quick, startTarget, type Target } from "./target.test-kit.ts";

let target: Target;
before(async () => {
  target = await startTarget();
});

function head(): string {
  return `Host: x\r\nAuthorization: Bearer ${target.token()}\r\n`;
}

/** The wait for a disconnect. It exceeds all of the node's timeouts, even on a busy machine. */
const CUT_WITHIN_MS = 15_000;

async function isCut(
  what: string,
  connection: RawConnection,
  withinMs: number = CUT_WITHIN_MS,
): Promise<string> {
  const late = new AbortController();
  const response = await Promise.race([
    connection.closed(),
    wait(withinMs, null, { signal: late.signal }).catch(() => null),
  ]);
  late.abort();
  return response ?? assert.fail(`${what}: still open after ${withinMs} ms`);
}

/** Writes a byte every so often until the other side has closed. */
async function drip(connection: RawConnection, text: string): Promise<void> {
  const closed = connection.closed();
  for (const byte of text) {
    connection.write(byte);
    const isOver = await Promise.race([closed.then(() => true), wait(50).then(() => false)]);
    if (isOver) return;
  }
}

test(
  "slow headers, slow bodies and silent clients get a 408 and are disconnected",
  DEADLINE,
  async (t) => {
    const { headersMs } = quick.timeouts;
    const attacks: Readonly<Record<string, readonly [start: string, drip: string]>> = {
      silence: ["", ""],
      "half a request line": ["GET /v1/k", ""],
      "a header a second": [`GET /v1/kv/a HTTP/1.1\r\n${head()}`, "X: 1\r\n".repeat(100)],
      "a body that does not end": [
        `PUT /v1/kv/a HTTP/1.1\r\n${head()}Content-Length: 500\r\n\r\n`,
        "x".repeat(400),
      ],
      "chunks that do not end": [
        `PUT /v1/kv/a HTTP/1.1\r\n${head()}Transfer-Encoding: chunked\r\n\r\n`,
        "1\r\nx\r\n".repeat(100),
      ],
    };
    const running = target.endpoints.flatMap(({ name, url }) =>
      Object.entries(attacks).map(async ([attack, [start, rest]]) => {
        // Start timing before connecting, so a busy machine can't make the timeout look early.
        const begin = performance.now();
        const connection = await RawConnection.open(t, url);
        connection.write(start);
        await drip(connection, rest);
        const response = await isCut(`${name}, ${attack}`, connection);
        assert.deepEqual(statusesOf(response), [408], `${name}, ${attack}: ${response}`);
        assert.ok(performance.now() - begin > headersMs / 2, `${name}, ${attack}: cut too early`);
      }),
    );
    await Promise.all(running);
    assert.equal((await target.send("/v1/kv/a")).status, 404, "half a write was stored");
    await target.isUnharmed();
  },
);

if (isLong) {
  // Use a long timeout, as this test starts its own node and may wait 50 s for a disconnect.
  test("clients that never read their responses are disconnected", {
    timeout: 180_000,
  }, async (t) => {
    const timeouts = {
      headersMs: 800,
      bodyMs: 2_000,
      keepAliveMs: 500,
      requestDefaultMs: 3_000,
      requestMaxMs: 3_000,
    };
    const own = await startTarget({ timeouts, limits: { memoryBudgetBytes: 32_000_000 } });
    const value = "v".repeat(1_000_000);
    assert.equal((await own.send("/v1/kv/big", { method: "PUT", body: value })).status, 201);
    const token = own.token();
    const get = `GET /v1/kv/big HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer ${token}\r\n\r\n`;
    // The client never reads, so it must write to notice the close. It writes rarely, because a
    // write can count as activity and keep the server from timing the connection out.
    const pokeEveryMs = 2.5 * (timeouts.requestMaxMs + timeouts.bodyMs);
    const running = own.endpoints.flatMap(({ name, url }) =>
      Array.from({ length: 5 }, async () => {
        const deaf = await RawConnection.open(t, url);
        deaf.socket.pause();
        deaf.write(get.repeat(50));
        const poke = setInterval(() => deaf.write("\r\n"), pokeEveryMs);
        await isCut(name, deaf, 4 * pokeEveryMs).finally(() => clearInterval(poke));
      }),
    );
    await Promise.all(running);
    await own.isUnharmed();
  });
}

test(
  "a thousand silent connections are closed and don't slow down other clients",
  DEADLINE,
  async (t) => {
    const { clientAddress } = target.node;
    const silent = await Promise.all(
      Array.from({ length: 1_000 }, () => RawConnection.open(t, clientAddress)),
    );
    await target.isUnharmed();
    await Promise.all(silent.map((connection) => isCut("silent", connection)));
  },
);

test(
  "silent connections above the limit evict each other, and a real client can still connect",
  DEADLINE,
  async (t) => {
    // No connection may time out before the client has connected.
    const timeouts = { ...quick.timeouts, headersMs: 5_000, bodyMs: 5_000 };
    const own = await startTarget({ ...quick, timeouts, limits: { connectionsMax: 20 } });
    const crowd = await Promise.all(
      Array.from({ length: 40 }, () => RawConnection.open(t, own.node.clientAddress)),
    );
    const last = await RawConnection.open(t, own.node.clientAddress);
    last.write("GET /livez HTTP/1.1\r\nHost: x\r\n\r\n");
    assert.deepEqual(statusesOf(await last.gets(/"ok":true/)), [200]);
    await Promise.all(crowd.map((connection) => isCut("crowd", connection)));
    await own.isUnharmed();
  },
);

test("idle connections on the metrics port don't block health probes", DEADLINE, async (t) => {
  const { metricsAddress } = target.node;
  const held = await Promise.all(
    Array.from({ length: 200 }, () => RawConnection.open(t, metricsAddress)),
  );
  for (const path of ["/livez", "/readyz", "/metrics"]) {
    const response = await fetchOnce(`${metricsAddress}${path}`, {
      headers: { connection: "close" },
    });
    assert.equal(response.status, 200, path);
    await response.arrayBuffer();
  }
  const slow = await RawConnection.open(t, metricsAddress);
  slow.write("GET /livez HTTP/1.1\r\n");
  await Promise.all([...held, slow].map((connection) => isCut("metrics port", connection)));
});

test(
  "unfinished uploads share one memory budget, which is released afterwards",
  DEADLINE,
  async (t) => {
    const own = await startTarget({
      timeouts: { headersMs: 800, bodyMs: 5_000 },
      limits: { memoryBudgetBytes: 32_000_000 },
    });
    const length = `Content-Length: 1000000\r\n`;
    const upload = `PUT /v1/kv/a HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer ${own.token()}\r\n`;
    const uploads = await Promise.all(
      Array.from({ length: 30 }, async () => {
        const connection = await RawConnection.open(t, own.node.clientAddress);
        connection.write(`${upload}${length}\r\n${"x".repeat(990_000)}`);
        return connection;
      }),
    );
    const responses = uploads.map((connection) => isCut("upload", connection));
    await Promise.any(responses);
    await own.isUnharmed();
    const statuses = (await Promise.all(responses)).flatMap(statusesOf);
    const slow = statuses.filter((status) => status === 408).length;
    assert.ok(slow >= 1 && slow <= 8, `${slow} uploads of 1 MB were held in memory`);
    assert.equal(statuses.filter((status) => status === 503).length, uploads.length - slow);
    const large = await own.send("/v1/kv/a", { method: "PUT", body: "x".repeat(1_000_000) });
    assert.equal(large.status, 201, "the budget was not released");
  },
);

test("an unauthorized upload is rejected before its body is sent", DEADLINE, async (t) => {
  const length = "Content-Length: 4000000000000\r\n";
  for (const { name, url } of target.endpoints) {
    const rejection = await RawConnection.open(t, url);
    rejection.write(`PUT /v1/kv/a HTTP/1.1\r\nHost: x\r\n${length}\r\nxxxx`);
    assert.deepEqual(statusesOf(await isCut(name, rejection)), [401], name);
    const expecting = await RawConnection.open(t, target.node.clientAddress);
    expecting.write(`PUT /v1/kv/a HTTP/1.1\r\nHost: x\r\nExpect: 100-continue\r\n${length}\r\n`);
    assert.deepEqual(statusesOf(await isCut(name, expecting)).slice(-1), [401], name);
  }
  const large = `PUT /v1/kv/a HTTP/1.1\r\n${head()}${length}\r\nxxxx`;
  assert.deepEqual(statusesOf(await exchangeRaw(t, target.node.clientAddress, large)), [413]);
});
