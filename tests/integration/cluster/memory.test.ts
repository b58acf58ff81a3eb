/**
 * Sends every command and query at its largest size, many at a time, from slow readers, to nodes
 * with 512 MiB of memory. Each request must be served or rejected. A peak above 512 MiB fails the
 * test, because the kernel would have killed the node. The test reads the peak from the kernel,
 * which misses nothing and needs no control group.
 */
import assert from "node:assert/strict";
import { Agent, type IncomingMessage, request as send } from "node:http";
import { test } from "node:test";
import { defaultLimits, encodeKeyPath, headers } from "@kvcluster/protocol";
import { isLong } from "../../budget.test-kit.ts";
import { onCluster, type TestCluster } from "../harness/cluster.test-kit.ts";
import { environmentWith, MIB, peakMiB } from "../harness/memory-limit.test-kit.ts";
import { metric } from "../harness/metric.test-kit.ts";
import type { TestNode } from "../harness/node.test-kit.ts";

/** The memory limits to test. At 1 GiB, a node lets its heap grow more between collections. */
const MEMORIES_MIB = [512, 1024];
const SMALLEST_MIB = 256;
const KEYS = 96;
const VALUE = Buffer.alloc(defaultLimits.valueBytesMax, "v");
/** The acceptable statuses. 404: the key's put was rejected. 504: the cluster was too busy. */
const EXPECTED = new Set([200, 201, 404, 503, 504]);
/** With this limit, a follower that misses 64 MiB of writes needs a snapshot. */
const settings = { log: { bytesMax: 64 * MIB } };

interface Call {
  readonly method: "GET" | "PUT" | "POST" | "DELETE";
  readonly path: string;
  readonly body?: Uint8Array | string;
}

/** A response whose headers have arrived. Its body stays unread until `read` is called. */
interface PendingResponse {
  readonly status: number;
  read(): Promise<void>;
}

class Caller {
  readonly #agent = new Agent({ keepAlive: true });
  readonly #token: string;

  constructor(cluster: TestCluster) {
    const grants = [{ prefix: "", verbs: ["read", "write", "admin"] }] as const;
    this.#token = cluster.token("tests", grants);
  }

  call(node: TestNode, { method, path, body }: Call): Promise<PendingResponse> {
    return new Promise((resolve, reject) => {
      const fields = {
        authorization: `Bearer ${this.#token}`,
        [headers.timeoutMs]: "10000",
        ...(typeof body === "string" ? { "content-type": "application/json" } : {}),
      };
      const url = `${node.clientAddress}${path}`;
      const request = send(url, { method, headers: fields, agent: this.#agent });
      request.once("error", reject);
      request.once("response", (response: IncomingMessage) => {
        const read = (): Promise<void> =>
          new Promise((done) => {
            if (response.closed) done();
            else response.once("close", done).resume();
          });
        resolve({ status: response.statusCode ?? 0, read });
      });
      request.end(body);
    });
  }

  /** Sends all calls at once, and reads no body until every response has begun or failed. */
  async burst(node: TestNode, calls: readonly Call[]): Promise<ReadonlyMap<number, number>> {
    const counts = new Map<number, number>();
    const responses = await Promise.all(calls.map((call) => this.call(node, call)));
    for (const { status } of responses) counts.set(status, (counts.get(status) ?? 0) + 1);
    await Promise.all(responses.map(({ read }) => read()));
    return counts;
  }

  close(): void {
    this.#agent.destroy();
  }
}

function snapshotsInstalled(node: TestNode): Promise<number> {
  return metric(node, "kvcluster_snapshots_installed_total");
}

function repeat<T>(count: number, make: (n: number) => T): readonly T[] {
  return Array.from({ length: count }, (_, n) => make(n));
}

function keyPath(n: number): string {
  return `/v1/kv/${encodeKeyPath(Buffer.from(`large/${n}`))}`;
}

function put(n: number): Call {
  return { method: "PUT", path: keyPath(n), body: VALUE };
}

function get(query: string) {
  return (n: number): Call => ({ method: "GET", path: keyPath(n) + query });
}

function list(query: string) {
  return (): Call => ({ method: "GET", path: `/v1/kv?${query}` });
}

function deleteRange(range: string): Call {
  return { method: "DELETE", path: `/v1/kv?${range}` };
}

function backup(): Call {
  return { method: "GET", path: "/v1/maintenance/snapshot" };
}

function batch(operations: readonly object[]): Call {
  return {
    method: "POST",
    path: "/v1/batch",
    body: JSON.stringify({ operations }),
  };
}

/** Builds a batch of three values that fills the largest allowed body. */
function longestBatch(n: number): Call {
  const value = VALUE.subarray(0, MIB - 1024).toString("base64");
  return batch([0, 1, 2].map((at) => ({ type: "put", key: `batch/${n}/${at}`, value })));
}

/** Builds a batch of small values. Eighty of these reach the key limit of a range delete. */
function smallValues(n: number): Call {
  const value = VALUE.subarray(0, 1_000).toString("base64");
  return batch(repeat(125, (at) => ({ type: "put", key: `small/${n}/${at}`, value })));
}

/** Sends calls at once and checks their responses and every node's memory. */
type Check = (what: string, on: TestNode, calls: readonly Call[]) => Promise<void>;

async function writeLargest(check: Check, leader: TestNode, follower: TestNode): Promise<void> {
  await check("puts", leader, repeat(KEYS, put));
  await check("forwarded puts", follower, repeat(KEYS, put));
  await check("batches", follower, repeat(16, longestBatch));
  await check("small values", leader, repeat(80, smallValues));
}

async function readLargest(check: Check, leader: TestNode, follower: TestNode): Promise<void> {
  await check("gets", leader, repeat(KEYS, get("")));
  await check("stale gets", follower, repeat(KEYS, get("?consistency=stale")));
  await check("gets of the past", leader, repeat(KEYS, get("?revision=20")));
  await check("pages", leader, repeat(32, list("prefix=&limit=1000&count=true")));
  await check("pages of the past", follower, repeat(16, list("prefix=&limit=1000&revision=20")));
  await check("keys", follower, repeat(32, list("prefix=small&limit=1000&keysOnly=true")));
  await check("backups", leader, repeat(4, backup));
}

/** Makes a follower miss more than the log keeps, then deletes a range and restarts all nodes. */
async function recover(cluster: TestCluster, check: Check, leader: TestNode): Promise<void> {
  const [absent] = cluster.others(leader);
  assert.ok(absent !== undefined);
  await absent.kill();
  for (let from = 0; from < KEYS; from += 16) {
    await check(
      "puts that a node misses",
      leader,
      repeat(16, (n) => put(from + n)),
    );
  }
  await cluster.start(absent);
  assert.ok((await snapshotsInstalled(absent)) >= 1, "it caught up without a snapshot");
  await check("puts after a snapshot", absent, repeat(16, put));
  await absent.kill();
  await check("range deletes", leader, [deleteRange("prefix=small/"), deleteRange("all=true")]);
  await cluster.start(absent);
  for (const node of cluster.nodes) await node.kill();
  for (const node of cluster.nodes) node.start();
  await cluster.areReady();
  await check("puts after a restart", absent, repeat(16, put));
}

async function scenario(
  cluster: TestCluster,
  memoryMiB: number,
  note: (text: string) => void,
): Promise<void> {
  const caller = new Caller(cluster);
  const leader = await cluster.leader();
  const [follower] = cluster.others(leader);
  assert.ok(follower !== undefined);
  const check: Check = async (what, on, calls) => {
    const counts = await caller.burst(on, calls);
    const peaks = cluster.runningMembers().map((node) => Math.round(peakMiB(node)));
    note(`${what}: ${JSON.stringify([...counts])}, peaks ${peaks.join(" ")} MiB`);
    cluster.assertNoUnexpectedEnd();
    for (const status of counts.keys()) assert.ok(EXPECTED.has(status), `${what}: ${status}`);
    for (const peak of peaks) assert.ok(peak < memoryMiB, `${what}: ${peak} MiB`);
  };
  try {
    await writeLargest(check, leader, follower);
    await readLargest(check, leader, follower);
    await recover(cluster, check, await cluster.leader());
  } finally {
    caller.close();
  }
}

if (isLong) {
  for (const memoryMiB of MEMORIES_MIB) {
    test(
      `nodes with ${memoryMiB} MiB serve or reject every request at its largest size`,
      { timeout: 600_000 },
      onCluster((cluster, t) => scenario(cluster, memoryMiB, (text) => t.diagnostic(text)), {
        environment: environmentWith(memoryMiB),
        settings,
      }),
    );
  }
}

/** Has many clients list all keys at once, while the keys are being overwritten. */
async function readMany(cluster: TestCluster, note: (text: string) => void): Promise<void> {
  const caller = new Caller(cluster);
  const leader = await cluster.leader();
  try {
    for (let from = 0; from < 144; from += 8) {
      await caller.burst(
        leader,
        repeat(8, (n) => smallValues(from + n)),
      );
    }
    for (let round = 0; round < 4; round += 1) {
      const readers = repeat(32, list("prefix=small&limit=1000"));
      await caller.burst(leader, [...readers, ...repeat(8, smallValues)]);
    }
    const peaks = cluster.runningMembers().map((node) => Math.round(peakMiB(node)));
    note(`peaks ${peaks.join(" ")} MiB`);
    cluster.assertNoUnexpectedEnd();
    for (const peak of peaks) assert.ok(peak < SMALLEST_MIB, `${peak} MiB`);
  } finally {
    caller.close();
  }
}

test(
  "nodes with the smallest memory limit serve 32 readers of 18,000 keys",
  { timeout: 300_000 },
  onCluster((cluster, t) => readMany(cluster, (text) => t.diagnostic(text)), {
    environment: environmentWith(SMALLEST_MIB),
  }),
);
