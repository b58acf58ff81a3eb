// Which endpoint a backup comes from, and that concurrent saves don't disturb each other.
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import type { ServerResponse } from "node:http";
import { join } from "node:path";
import { test } from "node:test";
import { crc32 } from "node:zlib";
import { encodeBackupEnd, headers } from "@kvcluster/protocol";
import { kv } from "../../cli/testing/cli.ts";
import { makeDirectory } from "../../tests/temporary-directory.test-kit.ts";
import { failure, open } from "../testing/client.ts";
import {
  type Backend,
  type Behaviour,
  reject,
  startBackend,
  until,
} from "../testing/http/backend.ts";

function backupOf(text: string): Buffer {
  const body = Buffer.from(text);
  return Buffer.concat([body, encodeBackupEnd({ bytes: body.length, crc: crc32(body) })]);
}

async function nodeThat(name: string, behaviour: Behaviour): Promise<Backend> {
  return Object.assign(await startBackend(name), { behaviour });
}

type Log = readonly [lastTerm: number, lastIndex: number, appliedIndex: number];

function member(name: string, log: Log, rejection?: Behaviour): Promise<Backend> {
  const [lastTerm, lastIndex, appliedIndex] = log;
  const indexes = { lastTerm, lastIndex, appliedIndex, commitIndex: appliedIndex };
  const node = { id: 1, name, role: "follower", term: 9, revision: 1, ...indexes };
  const status = JSON.stringify({ clusterId: "c".repeat(32), node, leader: null, members: [] });
  return nodeThat(name, (request, response, body) => {
    if (request.url === "/v1/cluster") response.end(status);
    else if (rejection !== undefined) rejection(request, response, body);
    else response.setHeader("x-kv-node", name).end(backupOf(name));
  });
}

async function sourceOf(nodes: readonly Backend[], consistency: "stale" | "linearizable") {
  const { node, body } = await open(nodes).snapshot({ consistency });
  await body.toArray();
  return node;
}

test("a backup skips endpoints that are down, blank, silent or without a leader", async () => {
  const down = await startBackend("down");
  const nodes = [
    down,
    await nodeThat("blank", reject("NOT_BOOTSTRAPPED")),
    await nodeThat("silent", () => undefined),
    await nodeThat("isolated", reject("NO_LEADER")),
    await member("good", [1, 1, 1]),
  ];
  await down.kill();
  for (let run = 0; run < 3; run += 1) assert.equal(await sourceOf(nodes, "linearizable"), "good");
});

test("a backup gives the first endpoint half of its time, however many endpoints there are", async () => {
  const timeouts: number[] = [];
  const respond: Behaviour = (request, response) => {
    timeouts.push(Number(request.headers[headers.timeoutMs]));
    response.end(backupOf("data"));
  };
  const nodes = await Promise.all([..."abcdefghi"].map((name) => nodeThat(name, respond)));
  await (await open(nodes).snapshot({ timeoutMs: 20_000 })).body.toArray();
  const [first = 0] = timeouts;
  assert.ok(8000 < first && first <= 10_000, `${first}`);
});

test("a backup download isn't retried on another node after a FORBIDDEN error", async () => {
  const forbidden = reject("FORBIDDEN", { status: 403, retryable: false });
  const nodes = [await nodeThat("a", forbidden), await nodeThat("b", forbidden)];
  assert.equal((await failure(open(nodes).snapshot())).code, "FORBIDDEN");
  assert.equal(nodes.flatMap(({ received }) => received).length, 1);
});

test("a backup with stale consistency is downloaded from the healthy member with the most up-to-date log", async () => {
  const nodes = [
    await nodeThat("blank", reject("NOT_BOOTSTRAPPED")),
    await member("older-term", [2, 90, 90]),
    await member("shorter", [3, 40, 40]),
    await member("restarted", [3, 50, 10]),
    await member("best", [3, 50, 50]),
    await member("corrupt", [3, 60, 60], reject("CORRUPT")),
  ];
  assert.equal(await sourceOf(nodes, "stale"), "best");
});

test("if the most up-to-date member rejects a stale-consistency backup request, the client tries no member that is behind", async () => {
  const nodes = [
    await member("behind", [3, 40, 40]),
    await member("restarted", [3, 50, 10], reject("STALENESS_EXCEEDED")),
  ];
  assert.equal((await failure(sourceOf(nodes, "stale"))).code, "STALENESS_EXCEEDED");
});

test("two concurrent saves to one file name each leave a complete backup", async () => {
  const directory = makeDirectory();
  const path = join(directory, "backup");
  const [slow, fast] = [backupOf("the slow save's data"), backupOf("fast")];
  const held = Promise.withResolvers<ServerResponse>();
  const node = await nodeThat("a", (_request, response) => {
    response.write(slow.subarray(0, 5));
    held.resolve(response);
  });
  const env = { KV_ENDPOINTS: node.url, KV_TOKEN: "t" };
  const first = kv(["snapshot", "save", path], { env });
  await until("the first save has begun", () => readdirSync(directory).length > 0);
  node.behaviour = (_request, response) => response.end(fast);
  assert.equal((await kv(["snapshot", "save", path], { env })).code, 0);
  assert.deepEqual(readFileSync(path), fast);
  (await held.promise).end(slow.subarray(5));
  assert.equal((await first).code, 0);
  assert.deepEqual([readFileSync(path), readdirSync(directory)], [slow, ["backup"]]);
});
