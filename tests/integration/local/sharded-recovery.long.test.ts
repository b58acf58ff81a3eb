/** Tests `make run` with `RESTORE` and `RECOVER` on a sharded store. */
import assert from "node:assert/strict";
import { cpSync, readdirSync, renameSync, rmSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { KVStoreClient } from "@kvcluster/client";
import { makeDirectory } from "../../temporary-directory.test-kit.ts";
import { archived } from "../archive/archive.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import { chooseShardedPorts, type LocalRun, run } from "./launched.test-kit.ts";

const KEYS = ["a/key", "z/key"];

async function connect(local: LocalRun): Promise<KVStoreClient> {
  await local.isUp();
  return new KVStoreClient({ endpoints: local.balancer, auth: { token: local.token } });
}

/** Writes one key on each shard. */
async function fill(client: KVStoreClient): Promise<void> {
  for (const [shard, key] of KEYS.entries()) {
    await client.admin.moveRange({ prefix: key, shard });
    await eventually("the move has ended", async () => (await client.admin.shards()).settled);
    await client.put(key, "");
  }
}

async function verifyAndStop(local: LocalRun): Promise<void> {
  await using client = await connect(local);
  const keys = await Array.fromAsync(client.list({}), (entry) => entry.keyText());
  assert.deepEqual(keys, KEYS);
  let latest = 0;
  for (const [shard, key] of KEYS.entries()) {
    assert.deepEqual(await client.admin.locate(key), { shard });
    const { revision } = await client.put(key, "");
    assert.ok(revision > latest, `${key} got revision ${revision}, after ${latest}`);
    latest = revision;
  }
  assert.equal(await local.interrupt(), 0, local.output);
}

test("a sharded store is restored, loses the quorum of one shard, and recovers", async () => {
  const [old, data] = [makeDirectory(), makeDirectory()];
  const file = join(makeDirectory(), "store.kvsnap");
  const env = { ...(await chooseShardedPorts()), KV_DATA: data, SAMPLES: "0" };
  const first = run({ ...env, KV_DATA: old, NODES: "1", SHARDS: "2" });
  await using client = await connect(first);
  await fill(client);
  await writeFile(file, (await client.snapshot()).body);
  await verifyAndStop(first);

  cpSync(join(old, "secrets"), join(data, "secrets"), { recursive: true });
  await verifyAndStop(run({ ...env, NODES: "2", RESTORE: file }));

  rmSync(join(data, "shard-1/node-1/data"), { recursive: true });
  const killed = run({ ...env, RECOVER: "1" });
  await killed.shows(/Recovering from node-., s1-node-2/);
  await killed.shows(/Recovered 2 keys/);
  killed.child.kill("SIGKILL");
  await killed.ended();
  await verifyAndStop(run({ ...env, NODES: "1" }));
  assert.equal(readdirSync(join(data, "removed")).filter((name) => /node-1/.test(name)).length, 2);
});

test("a shard that lost all its data is restored from the backup archive, without making a read-only store writable", async () => {
  const [data, bucket] = [makeDirectory(), join(makeDirectory(), "bucket")];
  const env = { ...(await chooseShardedPorts()), KV_DATA: data, SAMPLES: "0", NODES: "1" };
  const first = run({ ...env, SHARDS: "2", ARCHIVE: `file://${bucket}` });
  await using client = await connect(first);
  await fill(client);
  await client.admin.demoteCluster();
  await archived(client, (await client.status()).revision);
  assert.equal(await first.interrupt(), 0, first.output);

  rmSync(join(data, "shard-1/node-1/data"), { recursive: true });
  renameSync(bucket, `${bucket}-unmounted`);
  await writeFile(bucket, "");
  const stopped = run({ ...env, RECOVER: "1" });
  await stopped.ended();
  assert.match(stopped.output, /ARCHIVE_REQUIRED.*SKIP_ARCHIVE=1/);
  rmSync(bucket);
  renameSync(`${bucket}-unmounted`, bucket);
  const recovered = run({ ...env, RECOVER: "1" });
  await recovered.shows(/Using the archive for shard 1: no member has data/);
  await using after = await connect(recovered);
  await assert.rejects(after.put("z/new", ""), { code: "DEMOTED" });
  await after.admin.promoteCluster({ force: true });
  await verifyAndStop(recovered);
});

test("a shard whose directory is gone is abandoned only if the user names it, and the other keeps its keys", async () => {
  const data = makeDirectory();
  const env = { ...(await chooseShardedPorts()), KV_DATA: data, SAMPLES: "0", NODES: "1" };
  const first = run({ ...env, SHARDS: "2" });
  await using client = await connect(first);
  await fill(client);
  assert.equal(await first.interrupt(), 0, first.output);

  rmSync(join(data, "shard-1"), { recursive: true });
  const stopped = run({ ...env, RECOVER: "1" });
  await stopped.ended();
  assert.match(stopped.output, /keys from .* would be lost.*RECOVER=1 ABANDON_SHARDS=1 make/s);
  const recovered = run({ ...env, RECOVER: "1", ABANDON_SHARDS: "1" });
  await using after = await connect(recovered);
  assert.deepEqual(await Array.fromAsync(after.list({}), (entry) => entry.keyText()), ["a/key"]);
  await fill(after);
  await verifyAndStop(recovered);
});

/** Waits until the idle shard 0 has logged how far shard 1 has applied, as it does every second. */
async function awaitLoggedProgress(client: KVStoreClient): Promise<void> {
  const commitIndex = async () => (await client.cluster({ shard: 0 })).node.commitIndex;
  for (let round = 0; round < 3; round += 1) {
    await client.put("z/key", "new");
    const before = await commitIndex();
    await eventually("shard 0 has logged more", async () => (await commitIndex()) > before);
  }
}

for (const hasArchive of [true, false]) {
  const outcome = hasArchive ? "gets its writes back from the archive" : "accepts the loss";
  test(`a shard that was rolled back stops the start, and its recovery ${outcome}`, async () => {
    const [data, copy] = [makeDirectory(), makeDirectory()];
    const env = { ...(await chooseShardedPorts()), KV_DATA: data, SAMPLES: "0", NODES: "1" };
    const archive = hasArchive ? { ARCHIVE: `file://${join(makeDirectory(), "bucket")}` } : {};
    const first = run({ ...env, SHARDS: "2", ...archive });
    await using client = await connect(first);
    await fill(client);
    assert.equal(await first.interrupt(), 0, first.output);
    cpSync(join(data, "shard-1"), copy, { recursive: true });

    const second = run(env);
    await using writer = await connect(second);
    const { revision } = await writer.put("z/key", "new");
    if (hasArchive) await archived(writer, revision);
    await awaitLoggedProgress(writer);
    assert.equal(await second.interrupt(), 0, second.output);
    rmSync(join(data, "shard-1"), { recursive: true });
    cpSync(copy, join(data, "shard-1"), { recursive: true });

    const stopped = run(env);
    await stopped.ended();
    assert.match(stopped.output, /shard 1 has lost committed writes.*RECOVER=1 make run/s);
    const recovered = run({ ...env, RECOVER: "1" });
    await using after = await connect(recovered);
    assert.equal((await after.get("z/key"))?.text(), hasArchive ? "new" : "", recovered.output);
    await verifyAndStop(recovered);
  });
}

test("a shard 0 that was rolled back stops the start, and its recovery reuses no revision", async () => {
  const [data, copy] = [makeDirectory(), makeDirectory()];
  const env = { ...(await chooseShardedPorts()), KV_DATA: data, SAMPLES: "0", NODES: "1" };
  const first = run({ ...env, SHARDS: "2" });
  await using client = await connect(first);
  await fill(client);
  assert.equal(await first.interrupt(), 0, first.output);
  cpSync(join(data, "node-1"), copy, { recursive: true });

  const second = run(env);
  await using writer = await connect(second);
  const { revision } = await writer.put("z/key", "new");
  assert.equal(await second.interrupt(), 0, second.output);
  rmSync(join(data, "node-1"), { recursive: true });
  cpSync(copy, join(data, "node-1"), { recursive: true });

  const stopped = run(env);
  await stopped.ended();
  assert.match(stopped.output, /shard 0 has lost committed writes.*RECOVER=1 make run/s);
  const recovered = run({ ...env, RECOVER: "1" });
  await using after = await connect(recovered);
  assert.equal((await after.get("z/key"))?.text(), "new", recovered.output);
  assert.ok((await after.put("a/key", "")).revision > revision);
  await verifyAndStop(recovered);
});

for (const [choice, values] of [
  ["consistent", ["", ""]],
  ["newest", ["", "new"]],
] as const) {
  test(`a recovery that would keep half a transaction asks, and then keeps the ${choice} data`, async () => {
    const [data, bucket, copy] = [makeDirectory(), makeDirectory(), makeDirectory()];
    const env = { ...(await chooseShardedPorts()), KV_DATA: data, SAMPLES: "0", NODES: "1" };
    const first = run({ ...env, SHARDS: "2", ARCHIVE: `file://${bucket}` });
    await using client = await connect(first);
    await fill(client);
    assert.equal(await first.interrupt(), 0, first.output);
    cpSync(bucket, copy, { recursive: true });

    const second = run(env);
    await using writer = await connect(second);
    await writer.batch(KEYS.map((key) => ({ type: "put", key, value: "new" })));
    assert.equal(await second.interrupt(), 0, second.output);
    for (const lost of [bucket, join(data, "node-1")]) rmSync(lost, { recursive: true });
    cpSync(copy, bucket, { recursive: true });

    const stopped = run({ ...env, RECOVER: "1" });
    await stopped.ended();
    assert.match(stopped.output, /shard 0 may lack parts of transactions.*back to revision/s);
    const recovered = run({ ...env, RECOVER: "1", RECOVER_TO: choice });
    await using after = await connect(recovered);
    for (const [at, key] of KEYS.entries())
      assert.equal((await after.get(key))?.text(), values[at]);
    assert.equal((await after.admin.shards()).losses.length > 0, choice === "newest");
    assert.deepEqual((await after.admin.configureShards({ clearLosses: true })).losses, []);
    await verifyAndStop(recovered);
  });
}
