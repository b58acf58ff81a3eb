/**
 * Greedy clients fill every kind of the memory budget at once, on a real node with little memory.
 * Each round fills another kind first, so that it borrows all that it can. The node must stay
 * within its budget, serve a light client meanwhile, and release everything afterwards.
 */
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { type ClientHttp2Session, type ClientHttp2Stream, connect as connect2 } from "node:http2";
import { connect, type Socket } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { defaultLimits } from "@kvcluster/protocol";
import { RangeRequest, WatchRequest } from "@kvcluster/protocol/etcd";
import { onCluster, type TestCluster } from "../harness/cluster.test-kit.ts";
import { environmentWith, MIB, mappedMiB, peakMiB } from "../harness/memory-limit.test-kit.ts";
import type { TestNode } from "../harness/node.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";

const SMALLEST_MIB = 256;
/** The memory that is left for running code and for the kernel. */
const RESERVE_MIB = 16;
const KEYS = 4;
const VALUE = Buffer.alloc(defaultLimits.valueBytesMax, "v");
/** The acceptable HTTP statuses: served, rejected, or timed out. */
const EXPECTED = new Set([200, 503, 504]);
/** Long timeouts, so that no request times out and frees its memory during the test. */
const settings = { timeouts: { bodyMs: 600_000, requestDefaultMs: 60_000, requestMaxMs: 60_000 } };

/** Don't reuse connections: this process may be too busy to notice that an idle one closed. */
const closing = { connection: "close" };

function repeat(count: number, act: (n: number) => void): void {
  for (let n = 0; n < count; n += 1) act(n);
}

/** Frames a gRPC message with its length prefix. */
function frame(message: Uint8Array): Buffer {
  const prefix = Buffer.alloc(5);
  prefix.writeUInt32BE(message.length, 1);
  return Buffer.concat([prefix, message]);
}

/** A client with one identity. It never reads the responses to `raw` and `call`. */
class Client implements Disposable {
  /** The body of the last response that was an error. */
  lastError = "";
  readonly #node: TestNode;
  readonly #token: string;
  readonly #connections: { destroy(): unknown }[] = [];

  constructor(cluster: TestCluster, node: TestNode, subject: string) {
    this.#token = cluster.token(subject);
    this.#node = node;
  }

  async fetch(path: string, { method = "GET", body }: RequestInit = {}): Promise<number> {
    const headers = {
      authorization: `Bearer ${this.#token}`,
      "content-type": "application/json",
      ...closing,
    };
    const url = `${this.#node.clientAddress}${path}`;
    const response = await fetch(url, { method, headers, body: body ?? null });
    const text = await response.text();
    if (!response.ok) this.lastError = text;
    return response.status;
  }

  head(line: string, more = ""): string {
    return `${line} HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer ${this.#token}\r\n${more}\r\n`;
  }

  raw(...parts: readonly (string | Uint8Array)[]): Socket {
    const { hostname, port } = new URL(this.#node.clientAddress);
    const socket = connect(Number(port), hostname).on("error", () => undefined);
    for (const part of parts) socket.write(part);
    this.#connections.push(socket.pause());
    return socket;
  }

  every(ms: number, act: () => void): void {
    const timer = setInterval(act, ms);
    this.#connections.push({ destroy: () => clearInterval(timer) });
  }

  session(): ClientHttp2Session {
    const session = connect2(`http://${this.#node.etcdAddress}`, { maxSessionMemory: 100 });
    this.#connections.push(session.on("error", () => undefined));
    return session;
  }

  call(session: ClientHttp2Session, path: string, token = this.#token): ClientHttp2Stream {
    const headers = { ":path": path, ":method": "POST", "content-type": "application/grpc", token };
    return session.request(headers).on("error", () => undefined);
  }

  [Symbol.dispose](): void {
    for (const connection of this.#connections.splice(0)) connection.destroy();
  }
}

const key = Buffer.from("large/0");
const rangeRequest = frame(RangeRequest.encode({ ...RangeRequest.decode(Buffer.alloc(0)), key }));

function watchRequest(): Buffer {
  // An empty field 1 decodes to a watch create request with all defaults.
  const { requestUnion: request } = WatchRequest.decode(Uint8Array.of(0x0a, 0));
  assert.ok(request?.$case === "createRequest");
  const value = { ...request.value, key, startRevision: 1n };
  return frame(WatchRequest.encode({ requestUnion: { ...request, value } }));
}

function largestConsoleFile(): string {
  const names = readdirSync(join(import.meta.dirname, "../../../console/dist/files"));
  return names.find((name) => name.startsWith("code-editor-")) ?? assert.fail("no console");
}

/** Request floods, each of which exhausts one kind of memory. `scale` is the memory / 256 MiB. */
const floods: Readonly<Record<string, (client: Client, scale: number) => void>> = {
  upload: (client, scale) => {
    const head = client.head("PUT /v1/kv/upload", `Content-Length: ${VALUE.length}\r\n`);
    repeat(8 * scale, () => client.raw(head, VALUE.subarray(1)));
  },
  response: (client, scale) => {
    const session = client.session();
    repeat(8 * scale, () => client.call(session, "/etcdserverpb.KV/Range").end(rangeRequest));
    repeat(2, () => client.raw(client.head("GET /v1/kv/large/0").repeat(8)));
  },
  watch: (client, scale) => {
    const session = client.session();
    repeat(25 * scale, () =>
      client.call(session, "/etcdserverpb.Watch/Watch").write(watchRequest()),
    );
  },
  stream: (client, scale) =>
    repeat(3 * scale, () => {
      const session = client.session();
      repeat(300, () => client.call(session, "/etcdserverpb.Watch/Watch"));
    }),
  anonymous_response: (client, scale) => {
    const request = `GET /console/files/${largestConsoleFile()} HTTP/1.1\r\nHost: x\r\n\r\n`;
    repeat(scale, () => {
      let socket = client.raw();
      // Keep sending requests to overflow the kernel's buffers, and reconnect after a rejection.
      // Send one at a time: a burst that doesn't fit ends its connection, which frees its memory.
      client.every(50, () => {
        if (socket.destroyed) socket = client.raw();
        socket.write(request);
      });
    });
  },
  anonymous_stream: (client, scale) => {
    const session = client.session();
    const unfinished = frame(Buffer.alloc(16_000)).subarray(0, -1);
    const login = (): ClientHttp2Stream =>
      client.call(session, "/etcdserverpb.Auth/Authenticate", "x".repeat(14_000));
    repeat(100 * scale, () => login().write(unfinished));
  },
};

type Usage = ReadonlyMap<string, number>;

async function scrape(node: TestNode, name: "used" | "guaranteed" | "max"): Promise<Usage> {
  const page = await (await fetch(`${node.metricsAddress}/metrics`, { headers: closing })).text();
  const pattern = new RegExp(
    `^kvcluster_memory_budget_${name}_bytes{kind="(\\w+)".* (\\S+)$`,
    "gm",
  );
  return new Map([...page.matchAll(pattern)].map(([, kind = "", bytes]) => [kind, Number(bytes)]));
}

function describe(usage: Usage): string {
  return [...usage].map(([kind, bytes]) => `${kind} ${(bytes / MIB).toFixed(1)}`).join(", ");
}

const transaction = {
  method: "POST",
  body: JSON.stringify({ success: [0, 1].map((n) => ({ type: "get", key: `large/${n}` })) }),
};

/** Uses up memory by requesting many list pages and transactions of the largest size at once. */
async function readLargest(client: Client): Promise<void> {
  for (let round = 0; round < 3; round += 1) {
    const reads = Array.from({ length: 4 }, () => [
      client.fetch("/v1/kv?prefix=large/"),
      client.fetch("/v1/txn", transaction),
    ]);
    for (const status of await Promise.all(reads.flat()))
      assert.ok(EXPECTED.has(status), `${status}`);
  }
}

/** Sends a few modest requests, which must succeed while other clients exhaust the memory. */
async function useLightly(client: Client): Promise<void> {
  const put = { method: "PUT", body: VALUE.subarray(0, 200_000) };
  const get = {
    method: "POST",
    body: JSON.stringify({ success: [{ type: "get", key: "light" }] }),
  };
  assert.ok((await client.fetch("/v1/kv/light", put)) <= 201, client.lastError);
  assert.equal(await client.fetch("/v1/kv/light"), 200, client.lastError);
  assert.equal(await client.fetch("/v1/kv?prefix=light"), 200, client.lastError);
  assert.equal(await client.fetch("/v1/txn", get), 200, client.lastError);
}

async function fillEverything(
  cluster: TestCluster,
  first: string,
  memoryMiB: number,
): Promise<Usage> {
  const node = await cluster.leader();
  const guaranteed = await scrape(node, "guaranteed");
  const max = await scrape(node, "max");
  using stack = new DisposableStack();
  // Each flood has its own clients, because one that has used up its streams can't open a watch.
  const greedy = (kind: string): readonly Client[] =>
    [1, 2, 3, 4].map((n) => stack.use(new Client(cluster, node, `${kind}-${n}`)));
  let usage: Usage = new Map();
  for (const kind of new Set([first, ...Object.keys(floods)])) {
    for (const client of greedy(kind)) floods[kind]?.(client, memoryMiB / SMALLEST_MIB);
    // Wait until the flood of requests fills 60% of the memory that it's allowed to use.
    const halfBytes = (guaranteed.get(kind) ?? assert.fail(kind)) / 2;
    const bytesMin = 0.6 * (kind === first ? (max.get(kind) ?? 0) - halfBytes : halfBytes);
    await eventually(`${kind} is full`, async () => {
      usage = await scrape(node, "used");
      assert.ok((usage.get(kind) ?? 0) >= bytesMin, describe(usage));
      return true;
    });
  }
  await Promise.all([
    ...greedy("page").map(readLargest),
    useLightly(new Client(cluster, node, "light")),
  ]);
  usage = await scrape(node, "used");
  const bytes = [...usage.values()].reduce((sum, one) => sum + one);
  assert.ok(bytes <= (memoryMiB / 4) * MIB, describe(usage));
  return usage;
}

async function scenario(
  cluster: TestCluster,
  memoryMiB: number,
  note: (text: string) => void,
): Promise<number> {
  const node = await cluster.leader();
  const writer = new Client(cluster, node, "writer");
  for (let n = 0; n < KEYS; n += 1) {
    assert.equal(await writer.fetch(`/v1/kv/large/${n}`, { method: "PUT", body: VALUE }), 201);
  }
  note(`before: peak ${Math.round(peakMiB(node))} MiB`);
  for (const first of ["stream", "upload", "response", "watch"]) {
    const usage = await fillEverything(cluster, first, memoryMiB);
    note(`${first} first: peak ${Math.round(peakMiB(node))} MiB; ${describe(usage)}`);
    cluster.assertNoUnexpectedEnd();
    await eventually("all memory is released", async () => {
      const left = await scrape(node, "used");
      assert.equal(Math.max(...left.values()), 0, describe(left));
      return true;
    });
  }
  return peakMiB(node);
}

function onNodeWith(memoryMiB: number, check: (peak: number, mapped: number) => void) {
  return onCluster(
    async (cluster, t) =>
      check(
        await scenario(cluster, memoryMiB, (text) => t.diagnostic(text)),
        mappedMiB(await cluster.leader()),
      ),
    { nodes: 1, environment: environmentWith(memoryMiB), servesEtcd: true, settings },
  );
}

test(
  "a node with 512 MiB stays within that limit when every memory budget is full",
  { timeout: 600_000 },
  onNodeWith(512, (peak) => assert.ok(peak < 512, `the peak was ${peak} MiB`)),
);

test(
  "a node with 256 MiB allocates less than that when every memory budget is full",
  { timeout: 600_000 },
  onNodeWith(SMALLEST_MIB, (peak, mapped) => {
    const what = `the peak was ${peak} MiB, of which ${mapped} were mapped files`;
    assert.ok(peak - mapped < SMALLEST_MIB - RESERVE_MIB, what);
  }),
);
