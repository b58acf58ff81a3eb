/** Tests disk damage: a node serves no damaged data, and it recovers from a torn log tail. */

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import {
  closeSync,
  fstatSync,
  openSync,
  readdirSync,
  readSync,
  writeFileSync,
  writeSync,
} from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { isLong } from "../../budget.test-kit.ts";
import {
  DEADLINE,
  onCluster,
  shareCluster,
  type TestCluster,
} from "../harness/cluster.test-kit.ts";
import { startLoad, verify } from "../harness/load.test-kit.ts";
import { TestNode } from "../harness/node.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import type { Workload } from "../linearizability/workload.test-kit.ts";

const onShared = shareCluster();

const SECTOR_BYTES = 512;
const STOPPED_IN_ORDER = { code: 0, signal: null };
const DATA_DIR_REJECTED = { code: 3, signal: null };

function filesOf(directory: string, suffix: string): readonly string[] {
  return readdirSync(directory, { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(suffix))
    .sort()
    .map((name) => join(directory, name));
}

/**
 * Flips bits in a file, at the given fraction of its nonzero part. It avoids zeros, which may be
 * meaningless padding of a sector.
 */
function damage(path: string, fraction: number): void {
  const file = openSync(path, "r+");
  const bytes = Buffer.alloc(fstatSync(file).size);
  readSync(file, bytes, 0, bytes.length, 0);
  const from = Math.floor(usedBytes(bytes) * fraction);
  const at = from + bytes.subarray(from).findIndex((byte) => byte !== 0);
  writeSync(
    file,
    Uint8Array.from(bytes.subarray(at, at + 8), (byte) => byte ^ 0x5a),
    0,
    8,
    at,
  );
  closeSync(file);
}

function usedBytes(bytes: Buffer): number {
  let end = bytes.length;
  while (end > 0 && bytes[end - 1] === 0) end -= 1;
  return end;
}

/**
 * Keeps reading a node's keys until it reports corruption.
 * @returns how many reads succeeded
 */
async function readUntilCorrupt(cluster: TestCluster, node: TestNode): Promise<number> {
  let responded = 0;
  await eventually(`${node.name} is corrupt`, async () => {
    const { phase } = await cluster.at(node).readiness({ timeoutMs: 1_000 });
    if (phase === "corrupt") return true;
    const options = { prefix: "load/", consistency: "stale" } as const;
    for await (const entry of cluster.at(node).list(options)) assert.ok(entry.value.length > 0);
    responded += 1;
    return false;
  });
  return responded;
}

/**
 * Returns a stopped follower with a few hundred writes on its disk. No key is written twice, so
 * most of the disk holds current values that a list reads, not history.
 */
async function stopFollower(cluster: TestCluster): Promise<readonly [TestNode, Workload]> {
  const load = await startLoad(cluster, { mix: "inserts", valueBytes: 500 });
  await load.progresses(200);
  const [node] = cluster.others(await cluster.leader());
  assert.ok(node !== undefined);
  await node.terminate();
  await load.progresses();
  return [node, load];
}

/** Checks that a node reports corruption but keeps running, so the operator can learn why. */
async function isCorrupt(cluster: TestCluster, node: TestNode, path: string): Promise<void> {
  await eventually(`${node.name} is corrupt`, async () => {
    const { phase, ready, reasons } = await cluster.at(node).readiness({ timeoutMs: 1_000 });
    return phase === "corrupt" && !ready && reasons.join().includes(path);
  });
  await assert.rejects(cluster.at(node).get("k"), { code: "CORRUPT" });
  await assert.rejects(cluster.at(node).set("k", "v"), { code: "CORRUPT" });
  assert.deepEqual(await node.terminate(), STOPPED_IN_ORDER, node.logTail());
}

test(
  "a node with a damaged record in the middle of its log serves nothing and names the file",
  DEADLINE,
  onCluster(async (cluster, t) => {
    const [node, load] = await stopFollower(cluster);
    const [segment] = filesOf(node.dataDir, ".log").filter((path) => path.includes("/log/"));
    assert.ok(segment !== undefined);
    damage(segment, 0.5);
    node.start();
    await isCorrupt(cluster, node, segment);
    t.diagnostic(await verify(cluster, load));
  }),
);

if (isLong) {
  test(
    "a damaged table file is detected and named, and none of its data is served",
    DEADLINE,
    onCluster(async (cluster, t) => {
      const [node, load] = await stopFollower(cluster);
      // Restart the node, so that RocksDB flushes its write-ahead log into a table file.
      await cluster.start(node);
      await node.terminate();
      const tables = filesOf(node.dataDir, ".sst");
      assert.ok(tables.length > 0, "no table file");
      for (const table of tables) damage(table, 0.3);
      node.start();
      const responded = await readUntilCorrupt(cluster, node);
      assert.equal(responded, 0, "a damaged table was read as if it were whole");
      await isCorrupt(cluster, node, ".sst");
      t.diagnostic(await verify(cluster, load));
    }),
  );
}

/**
 * Simulates a write torn by power loss: a later sector of a frame reached the disk, but its header
 * didn't. That frame was never acknowledged.
 */
function tearWrite(segment: string): void {
  const file = openSync(segment, "r+");
  const bytes = Buffer.alloc(fstatSync(file).size);
  readSync(file, bytes, 0, bytes.length, 0);
  const sector = (Math.ceil(usedBytes(bytes) / SECTOR_BYTES) + 1) * SECTOR_BYTES;
  assert.ok(sector + SECTOR_BYTES < bytes.length, "there is space in the file");
  writeSync(file, randomBytes(SECTOR_BYTES), 0, SECTOR_BYTES, sector);
  closeSync(file);
}

test(
  "a torn last record of the log is truncated, and the node keeps working",
  DEADLINE,
  onShared(async (cluster, t) => {
    const load = await startLoad(cluster, { valueBytes: 500 });
    await load.progresses(200);
    const [node] = cluster.others(await cluster.leader());
    assert.ok(node !== undefined);
    await node.kill();
    await load.progresses();
    tearWrite(filesOf(join(node.dataDir, "member/log"), ".log").at(-1) ?? "");
    await cluster.start(node);
    const notice = node
      .log()
      .split("\n")
      .find((line) => /torn|cut/.test(line));
    assert.ok(notice !== undefined, `nothing is notified of it:\n${node.logTail()}`);
    t.diagnostic(`reported: ${JSON.parse(notice).msg}`);
    await load.progresses();
    t.diagnostic(await verify(cluster, load));
  }),
);

test(
  "a second process on a data directory is rejected",
  DEADLINE,
  onShared(async (cluster, t) => {
    const [first] = cluster.nodes;
    assert.ok(first !== undefined);
    const second = await TestNode.make({
      name: first.name,
      directory: join(cluster.directory, "second"),
      secrets: cluster.secrets,
      peerTls: await cluster.peers.issue(first.name),
      settings: {},
      dataDir: first.dataDir,
    });
    second.start();
    assert.deepEqual(await second.ends(), DATA_DIR_REJECTED, second.logTail());
    assert.ok(second.log().includes(`process ${first.pid}`), second.logTail());
    const load = await startLoad(cluster);
    await load.progresses();
    t.diagnostic(await verify(cluster, load));
  }),
);

test(
  "a node with a damaged identity.json serves nothing, and its error names that file",
  DEADLINE,
  onShared(async (cluster) => {
    const [node] = cluster.others(await cluster.leader());
    assert.ok(node !== undefined);
    await node.terminate();
    const identity = join(node.dataDir, "member/identity.json");
    writeFileSync(identity, "{");
    node.start();
    await isCorrupt(cluster, node, identity);
  }),
);
