/** Shards of which no data directory is left. Each test continues where the last one ended. */
import assert from "node:assert/strict";
import { createReadStream } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { after, before, test } from "node:test";
import type { ArchivedChanges, RangeLoss } from "@kvcluster/protocol";
import { kv as runKv } from "../../../cli/testing/cli.ts";
import { scanBackup } from "../../../node/src/backup/restore/backup-reader.ts";
import { archived, TestArchive, wipe } from "../archive/archive.test-kit.ts";
import { DEADLINE } from "../harness/cluster.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import { ShardedStore } from "../harness/sharded-store.test-kit.ts";
import { contentsOf, lose, nodeOf, rebuild, recover } from "./recovery.test-kit.ts";

const archive = new TestArchive();
const store = new ShardedStore(3, { nodes: 1, settings: await archive.settings() });
const file = join(archive.directory, "store.kvsnap");
const expected: Record<string, string> = {};

before(() =>
  store.check(async () => {
    await store.start();
    await store.move("", 0);
    for (const shard of [1, 2]) await store.move(`${shard}/`, shard);
  }),
);
after(async () => {
  await store.destroy();
  await archive.destroy();
});

/** Defines a test that begins with a key on each shard, and must end with the expected keys. */
function scenario(title: string, run: () => Promise<void>): void {
  test(title, DEADLINE, () =>
    store.check(async () => {
      for (const shard of [0, 1, 2]) await put(`${shard}/key`, title);
      await run();
      assert.deepEqual(await contentsOf(store), expected);
      for (const via of store.shards.keys()) assert.ok((await store.via(via).readiness()).ready);
    }),
  );
}

async function put(key: string, value: string): Promise<number> {
  expected[key] = value;
  return (await store.via(0).put(key, value)).revision;
}

function forget(prefix: string): void {
  for (const key of Object.keys(expected)) if (key.startsWith(prefix)) delete expected[key];
}

function lossOf(directory: string, lost: RangeLoss["lost"]): RangeLoss {
  return { start: { key: `${directory}/` }, end: { key: `${directory}0` }, lost };
}

async function abandon(shard: number): Promise<readonly RangeLoss[]> {
  await rebuild(store, shard, ["--abandon", await lose(store, shard)]);
  forget(`${shard}/`);
  return (await recover(store)).losses;
}

async function backUp(): Promise<void> {
  await writeFile(file, (await store.via(0).snapshot()).body);
}

async function awaitArchive(): Promise<void> {
  await archived(store.client(), await put("0/archived", ""), Date.now());
}

/** Starts a batch over shards 1 and 2 that only shard 1 prepares, because shard 2 hangs. */
async function prepareOnShard1(): Promise<{ readonly ended: Promise<unknown> }> {
  const lastIndex = async () => (await store.via(1).cluster()).node.lastIndex;
  const { revision } = await store.via(1).status();
  await eventually("shard 1's log has reached the store's revision", async () => {
    return ((await store.via(1).admin.shards()).shards[1]?.revision ?? 0) >= revision;
  });
  const before = await lastIndex();
  nodeOf(store, 2).pause();
  const puts = ["1/half", "2/half"].map((key) => ({ type: "put", key, value: "" }) as const);
  const ended = assert.rejects(store.via(0).batch(puts));
  await eventually("the part is prepared", async () => (await lastIndex()) > before, {
    everyMs: 0,
  });
  return { ended };
}

scenario(
  "kv shards recover names an abandoned shard's ranges and needs a confirmation, while the others keep serving",
  async () => {
    const lease = await store.via(0).lease({ ttlMs: 3_600_000 });
    for (const key of ["1/leased", "2/leased"])
      await store.via(0).put(key, "", { lease: lease.id });
    const last = await put("2/key", "lost");
    await rebuild(store, 2, ["--abandon", await lose(store, 2)]);
    await put("1/key", "meanwhile");
    await assert.rejects(recover(store, 2), /send the request to another shard/);
    const env = {
      KV_ENDPOINTS: nodeOf(store, 1).clientAddress,
      KV_TOKEN: await store.shard(0).adminToken(),
      KV_TIMEOUT_MS: "60000",
    };
    const words = ["shards", "recover", `2=${nodeOf(store, 2).clientAddress}`];
    assert.match((await runKv(words, { env })).err, /"2\/" to "20"\n.*confirm with --yes/s);
    await assert.rejects(store.via(0).get("2/key"), { code: "SHARD_UNAVAILABLE" });
    const { out, err } = await runKv([...words, "--yes"], { env });
    assert.equal(out, 'replaced shard 2\n"2/" to "20" has lost all its keys\n', err);
    forget("2/");
    assert.deepEqual((await recover(store)).losses, [lossOf("2", "allKeys")]);
    assert.deepEqual(await store.via(0).admin.locate("2/key"), { shard: 2 });
    assert.ok((await put("2/next", "")) > last);
    await lease.revoke();
  },
);

scenario("the archive follows the store after a shard was abandoned", async () => {
  await awaitArchive();
  assert.deepEqual(await archive.dump(), expected);
});

scenario(
  "the archive shows a write over two shards as one change, and exports one moment",
  async () => {
    const keys = ["0/both", "1/both"];
    const { revision } = await store
      .via(0)
      .batch(keys.map((key) => ({ type: "put", key, value: "" })));
    for (const key of keys) expected[key] = "";
    await awaitArchive();
    const { changes } = await archive.run<ArchivedChanges>("changes", "--limit", 2);
    assert.partialDeepStrictEqual(changes[0], { revision, puts: 2 });
    const exported = join(archive.directory, "exported.kvsnap");
    await archive.run("export", "--file", exported);
    assert.ok((await scanBackup(createReadStream(exported), () => undefined)).pointInTime);
  },
);

for (const shard of [1, 0]) {
  scenario(`shard ${shard} alone is rebuilt from the archive`, async () => {
    await awaitArchive();
    await rebuild(store, shard, ["--replace", await lose(store, shard)]);
    const { losses } = await recover(store, 2);
    assert.deepEqual(new Set(losses.map(({ lost }) => lost)), new Set(["recentWrites"]));
    await contentsOf(store);
    await awaitArchive();
    assert.deepEqual(await archive.dump(), expected);
  });
}

scenario("a shard is rebuilt from a backup that is older than its latest moves", async () => {
  await store.move("out/", 1);
  await put("out/key", "old");
  await backUp();
  await store.move("out/", 0);
  await store.move("in/", 1);
  await put("out/key", "new");
  for (const key of ["1/key", "in/key"]) await store.via(0).put(key, "lost");
  const clusterId = await lose(store, 1);
  await assert.rejects(rebuild(store, 1, [file, "--replace", "0".repeat(32)]), /has no data of/);
  await rebuild(store, 1, [file, "--replace", clusterId]);
  const { losses } = await recover(store);
  assert.deepEqual(losses, [lossOf("1", "recentWrites"), lossOf("in", "allKeys")]);
  await contentsOf(store);
  await store.move("in/", 0);
});

scenario("a transaction that was waiting for an abandoned shard has no effect", async () => {
  const { ended } = await prepareOnShard1();
  const { clusterId = "" } = (await store.via(1).admin.shards()).shards[2] ?? {};
  await wipe(nodeOf(store, 2));
  await rebuild(store, 2, ["--abandon", clusterId]);
  await ended;
  await recover(store);
  forget("2/");
  assert.deepEqual(await contentsOf(store), expected);
  await put("1/half", "unlocked");
});

scenario(
  "shard 0 can't be abandoned, and rebuilding it from a backup unlocks the keys of a prepared transaction",
  async () => {
    await backUp();
    await put("1/key", "after the backup");
    const { ended } = await prepareOnShard1();
    const clusterId = await lose(store, 0);
    nodeOf(store, 2).resume();
    await ended;
    await assert.rejects(rebuild(store, 0, ["--abandon", clusterId]), /shard 0 can't be abandoned/);
    await rebuild(store, 0, [file, "--replace", clusterId]);
    await recover(store, 1);
    assert.deepEqual(await contentsOf(store), expected);
    for (const key of ["1/half", "2/half"]) await put(key, "unlocked again");
  },
);

for (const [role, lost] of Object.entries({ source: 1, target: 2 })) {
  scenario(`the ${role} of a running move is abandoned, and the losses are exact`, async () => {
    await store.move("large/", 1);
    for (let at = 0; at < 20; at += 1) await put(`large/${at}`, role.padEnd(200_000));
    await store.via(0).admin.moveRange({ prefix: "large/", shard: 2 });
    await eventually("the copy has begun", async () => {
      const { move, settled } = await store.via(0).admin.shards();
      return settled || (move?.copiedBytes ?? 0) > 0;
    });
    const losses = await abandon(lost);
    const contents = await contentsOf(store);
    for (const key of Object.keys(expected)) {
      const loss = losses.find(({ start, end }) => `${start.key}` <= key && key < `${end?.key}`);
      if (loss?.lost === "allKeys" || (loss?.lost === "someKeys" && !(key in contents)))
        delete expected[key];
    }
    assert.deepEqual(contents, expected);
    assert.partialDeepStrictEqual(await store.settled(), { move: null, requested: null });
    await store.move("large/", 0);
  });
}

scenario(
  "an abandoned shard's replacement gains members before it joins, and can be removed",
  async () => {
    const shard = store.shard(2);
    await rebuild(store, 2, ["--abandon", await lose(store, 2)]);
    await shard.admit(await shard.addProcess());
    await shard.isComplete();
    await recover(store);
    forget("2/");
    await contentsOf(store);
    assert.equal((await store.configure(2)).shards.length, 2);
    for (const removed of store.shards.splice(2)) await removed.destroy();
  },
);
