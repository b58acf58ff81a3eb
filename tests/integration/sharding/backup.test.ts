/** Backup, restore and quorum recovery of a sharded store. Each test builds on the last. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { cpSync, existsSync, rmSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { after, before, test } from "node:test";
import { promisify } from "node:util";
import { scanBackup } from "../../../node/src/backup/restore/backup-reader.ts";
import { programOf } from "../../program.test-kit.ts";
import { DEADLINE } from "../harness/cluster.test-kit.ts";
import { eventually, WAIT_MS } from "../harness/polling.test-kit.ts";
import { ShardedStore } from "../harness/sharded-store.test-kit.ts";

const store = new ShardedStore(2, { nodes: 1 });
const file = join(store.shard(0).directory, "store.kvsnap");
const LARGE = "x".repeat(300_000);
/** Three key directories: one on shard 0, one on shard 1, and one that is being moved. */
const DIRECTORIES = ["a", "b", "m"];
let lease = "";
/** The keys that the backup file contains. */
let saved: readonly string[] = [];

before(() =>
  store.check(async () => {
    await store.start();
    await store.move("b/", 1);
    await store.via(0).put("m/large", LARGE);
    lease = await grant(3_600_000);
    for (const name of DIRECTORIES) await store.via(0).put(`${name}/leased`, "", { lease });
  }),
);
after(() => store.destroy());

function scenario(title: string, run: () => Promise<void>): void {
  test(title, DEADLINE, () => store.check(run));
}

async function http(path: string, init: RequestInit): Promise<Response> {
  const authorization = `Bearer ${await store.shard(0).adminToken()}`;
  const headers = { authorization, ...init.headers };
  const response = await fetch(`${store.nodes[0]?.clientAddress}${path}`, { ...init, headers });
  return response.ok ? response : assert.fail(await response.text());
}

/** Grants a lease that is never renewed, and returns its ID. */
async function grant(ttlMs: number): Promise<string> {
  const headers = { "content-type": "application/json" };
  const body = JSON.stringify({ ttlMs });
  return Object(await (await http("/v1/leases", { method: "POST", headers, body })).json()).id;
}

async function tool(...words: readonly string[]): Promise<Record<string, unknown>> {
  const program = programOf("node/src/bin/backup-tool.ts");
  return JSON.parse(
    (await promisify(execFile)(process.execPath, [program, ...words], { env: {} })).stdout,
  );
}

async function backUp(via: number): Promise<{ bytes: Buffer; keys: readonly string[] }> {
  const bytes = await buffer((await store.via(via).snapshot({ timeoutMs: WAIT_MS })).body);
  const keys: string[] = [];
  await scanBackup(Readable.from([bytes]), (key) => keys.push(Buffer.from(key).toString()));
  return { bytes, keys: keys.sort() };
}

async function listKeys(via = 0): Promise<readonly string[]> {
  return Array.fromAsync(store.via(via).list({}), (entry) => entry.keyText());
}

async function wipe(): Promise<void> {
  for (const node of store.nodes) {
    await node.destroy();
    rmSync(node.dataDir, { recursive: true, force: true });
  }
}

async function restore(shards: number): Promise<void> {
  await wipe();
  const nodes = store.nodes.slice(0, shards);
  const members = nodes.map(({ name, peerAddress }) => `${name}=${peerAddress}`).join(",");
  // Pass one more shard than the backup has, as the operator does if the spec has more.
  const flags = [
    "--shards",
    `${members},spare=spare:1`,
    "--restore-time",
    new Date().toISOString(),
  ];
  const results = await Promise.all(
    nodes.map(({ configFile }) => tool("restore-snapshot", file, ...flags, "--config", configFile)),
  );
  assert.equal(new Set(results.map(({ revision }) => revision)).size, 1);
  for (const node of nodes) node.start();
  for (const via of nodes.keys()) await eventually("all shards serve", () => listKeys(via));
}

scenario(
  "a backup taken while ranges move between shards never has a write without all earlier writes",
  async () => {
    let written = 0;
    let moves = 0;
    let isRunning = true;
    const write = async (): Promise<void> => {
      for (; isRunning; written += 1)
        await store.via(0).put(`${DIRECTORIES[written % 3]}/${written}`, "");
    };
    const move = async (): Promise<void> => {
      for (; isRunning; moves += 1) await store.move("m/", (moves + 1) % 2);
    };
    const check = async (via: number): ReturnType<typeof backUp> => {
      for (let round = 1; ; round += 1) {
        const acknowledged = written;
        const backup = await backUp(via);
        const numbers = backup.keys.map((key) => Number(key.slice(2))).filter(Number.isInteger);
        assert.deepEqual(
          numbers.toSorted((a, b) => a - b),
          [...numbers.keys()],
        );
        assert.ok(numbers.length >= acknowledged);
        if (round >= 15 && moves >= 4 && written >= 50) return backup;
      }
    };
    const checks = Promise.all([check(0), check(1)]).finally(() => {
      isRunning = false;
    });
    const [[, last]] = await Promise.all([checks, write(), move()]);
    await writeFile(file, last.bytes);
    saved = last.keys;
    const verified = await tool("verify", file, "--key-ring", store.shard(0).secrets.keyRing);
    const expected = { keys: saved.length, shards: 2, pointInTime: true };
    assert.partialDeepStrictEqual(verified, { ...expected, decryptedValues: saved.length });
  },
);

scenario("while one shard is down, a backup fails, even if it allows stale data", async () => {
  await store.nodes[1]?.kill();
  for (const consistency of ["linearizable", "stale"] as const) {
    const unavailable = { code: "SHARD_UNAVAILABLE", message: /shard 1/ };
    await assert.rejects(store.via(0).snapshot({ consistency }), unavailable);
  }
});

scenario(
  "a restored sharded store has new cluster IDs, holds each key once, and can move ranges",
  async () => {
    const ids = async () => (await store.via(0).admin.shards()).shards.map((one) => one.clusterId);
    const old = await ids();
    await wipe();
    const asOneCluster = tool(
      "restore-snapshot",
      file,
      "--config",
      store.nodes[0]?.configFile ?? "",
    );
    await assert.rejects(asOneCluster, /has 2 shards, and can't be restored into one cluster/);
    const [{ name, peerAddress, configFile } = assert.fail()] = store.nodes;
    const tooFew = [
      "--shards",
      `${name}=${peerAddress}`,
      "--restore-time",
      new Date().toISOString(),
    ];
    await assert.rejects(
      tool("restore-snapshot", file, ...tooFew, "--config", configFile),
      /names 1/,
    );
    await restore(2);
    assert.equal(new Set([...old, ...(await ids())]).size, 4);
    for (const shard of [1, 0, 1]) {
      assert.deepEqual(await listKeys(shard), saved);
      await store.move("m/", shard);
      assert.equal((await store.via(0).get("m/large"))?.text(), LARGE);
    }
    await http(`/v1/leases/${lease}`, { method: "DELETE" });
    saved = saved.filter((key) => !key.endsWith("/leased"));
    assert.deepEqual(await listKeys(), saved);
  },
);

scenario(
  "a backup from stopped nodes' disks needs shard 0, and takes a range found on two shards from only one",
  async () => {
    const [home = assert.fail(), other = assert.fail()] = store.nodes;
    await http("/v1/kv/b/expiring?ttl=5000", { method: "PUT" });
    const outdated = `${other.dataDir}-outdated`;
    await other.kill();
    cpSync(other.dataDir, outdated, { recursive: true });
    other.start();
    await eventually("all shards serve", () => listKeys());
    await store.move("m/", 0);
    await store.via(0).delete("m/large");
    saved = saved.filter((key) => key !== "m/large");
    await home.kill();
    rmSync(file);
    await assert.rejects(tool("salvage", outdated, file), /shard 0 can't be abandoned/);
    assert.ok(!existsSync(file));
    assert.deepEqual((await tool("salvage", home.dataDir, file))["abandonedShards"], [1]);
    const { pointInTime, incompleteRanges } = await tool("salvage", outdated, home.dataDir, file);
    assert.deepEqual([pointInTime, incompleteRanges], [false, []]);
    await restore(2);
    await eventually("the lease expires", async () => !(await store.via(0).get("b/expiring")));
    // Moving the range must not revive a deleted key from the shard's outdated copy.
    await store.move("m/", 1);
    assert.deepEqual(await listKeys(), saved);
  },
);

scenario(
  "a store that has shrunk back to one shard is backed up and restored like an unsharded store",
  async () => {
    await store.configure(1);
    await assert.rejects(backUp(1), { code: "NOT_BOOTSTRAPPED" });
    await writeFile(file, (await backUp(0)).bytes);
    await restore(1);
    assert.deepEqual(await listKeys(), saved);
    const { shards } = await store.via(0).admin.shards();
    assert.partialDeepStrictEqual(shards, [await store.addressOf(0)]);
  },
);
