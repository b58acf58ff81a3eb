/**
 * Tests that this release can replay the archives of earlier ones. `UPDATE=1` adds an archive for a
 * new feature version. Never replace a released one. Their recovery keys protect nothing else.
 */
import assert from "node:assert/strict";
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join, relative } from "node:path";
import { FEATURE_VERSION } from "../../../node/src/kv/index.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import { ShardedStore } from "../harness/sharded-store.test-kit.ts";
import {
  archived,
  type Contents,
  contentsOf,
  Site,
  scenario,
  type TestArchive,
} from "./archive.test-kit.ts";

interface Golden {
  /** The contents of the archive's files in base64, by path. */
  readonly files: Record<string, string>;
  readonly unsharded: { readonly revision: number; readonly contents: Contents };
  readonly latest: Contents;
}

async function writeEachKind(site: Site, prefix: string): Promise<void> {
  const { client } = site;
  await client.put(`${prefix}large`, "x".repeat(1100));
  await client.batch([..."abcd"].map((value) => ({ type: "put", key: prefix + value, value })));
  await client.increment(`${prefix}counter`);
  await site.http("POST", "/v1/txn", {
    json: { success: [{ type: "delete", key: `${prefix}d` }] },
  });
  await client.delete(`${prefix}a`);
  await client.compact((await client.deleteRange({ prefix: `${prefix}b` })).revision);
  await site.http("PUT", `/v1/kv/${prefix}leased?ttl=3600000`, { key: prefix });
  await site.http("PUT", `/v1/kv/${prefix}expired?ttl=2000`);
  await eventually("it expires", async () => (await client.get(`${prefix}expired`)) === null);
}

async function record(archive: TestArchive): Promise<Golden> {
  const settings = await archive.settings({ backup: { intervalMs: 5000, checkpointMs: 10_000 } });
  const store = new ShardedStore(2, { nodes: 1, settings });
  archive.clusters.push(...store.shards);
  await store.shard(0).form();
  const site = new Site(store.shard(0));
  await writeEachKind(site, "full/");
  await site.fullBackup();
  await writeEachKind(site, "log/");
  await site.rotate("key-2");
  const unsharded = { revision: await site.save("last"), contents: await contentsOf(site.client) };
  await site.save("later");
  writeFileSync(site.cluster.secrets.keyRing, readFileSync(site.node.keyRing));
  await store.shard(1).form();
  await store.configure();
  await store.move("log/", 1);
  await site.save("log/moved");
  await site.client.admin.demoteCluster();
  await archived(site.client, 1, Date.now());
  const latest = await contentsOf(site.client);
  for (const node of store.nodes) await node.kill();
  const files = [archive.recoveryKey, ...archive.files("**")].map((path) => [
    relative(archive.directory, path),
    readFileSync(path, "base64"),
  ]);
  return { files: Object.fromEntries(files), unsharded, latest };
}

for (let version = 1; version <= FEATURE_VERSION; version += 1) {
  scenario(`an archive of feature version ${version} restores`, async (archive) => {
    const file = join(import.meta.dirname, `golden-${version}.json`);
    if (process.env["UPDATE"] === "1" && version === FEATURE_VERSION && !existsSync(file))
      writeFileSync(file, `${JSON.stringify(await record(archive), null, 2)}\n`);
    const { files, unsharded, latest }: Golden = JSON.parse(readFileSync(file, "utf8"));
    const site = await archive.blank({ settings: { backup: { url: "" } } });
    for (const [name, bytes] of Object.entries(files)) {
      mkdirSync(dirname(join(archive.directory, name)), { recursive: true });
      writeFileSync(join(archive.directory, name), bytes, "base64");
    }
    assert.deepEqual(await archive.dump(), latest);
    await archive.restore(site, "--to", unsharded.revision);
    assert.deepEqual(await contentsOf(site.client), unsharded.contents);
  });
}
