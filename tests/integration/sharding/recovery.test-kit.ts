/** Helpers that destroy and recover single-node shards, from older copies of their data. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { cpSync, existsSync, renameSync, rmSync } from "node:fs";
import { promisify } from "node:util";
import type { ShardsResponse } from "@kvcluster/protocol";
import { programOf } from "../../program.test-kit.ts";
import type { TestNode } from "../harness/node.test-kit.ts";
import { eventually, WAIT_MS } from "../harness/polling.test-kit.ts";
import type { ShardedStore } from "../harness/sharded-store.test-kit.ts";

export function nodeOf(store: ShardedStore, shard: number): TestNode {
  return store.shard(shard).nodes[0] ?? assert.fail(`no shard ${shard}`);
}

/** Copies a shard's data directory, so that the shard can later be rebuilt from outdated data. */
export async function leaveSurvivor(store: ShardedStore, shard: number): Promise<void> {
  const node = nodeOf(store, shard);
  await node.kill();
  cpSync(node.dataDir, `${node.dataDir}-survivor`, { recursive: true });
  node.start();
  await contentsOf(store);
}

/** Replaces a shard's node with one that is rebuilt from its data, at the same name and address. */
export async function salvage(store: ShardedStore, shard: number): Promise<void> {
  const node = nodeOf(store, shard);
  const survivor = `${node.dataDir}-survivor`;
  await node.destroy();
  if (existsSync(survivor)) rmSync(node.dataDir, { recursive: true, force: true });
  else renameSync(node.dataDir, survivor);
  await rebuild(store, shard, ["--salvage", survivor]);
  rmSync(survivor, { recursive: true });
}

/**
 * Deletes all data of a shard.
 * @returns the ID of its cluster
 */
export async function lose(store: ShardedStore, shard: number): Promise<string> {
  const { clusterId } = await store.addressOf(shard);
  const node = nodeOf(store, shard);
  await node.destroy();
  rmSync(node.dataDir, { recursive: true, force: true });
  return clusterId;
}

/** Builds a lost shard's replacement with these arguments of the backup tool, and starts it. */
export async function rebuild(
  store: ShardedStore,
  shard: number,
  source: readonly string[],
): Promise<void> {
  const node = nodeOf(store, shard);
  const tool = programOf("node/src/bin/backup-tool.ts");
  const words = [tool, "restore-snapshot", ...source, "--config", node.configFile];
  await promisify(execFile)(process.execPath, words, { env: {} });
  await store.shard(shard).start(node);
}

/** Requests shard recovery once, and asserts that the response lists the new clusters. */
export async function recover(store: ShardedStore, via = 0): Promise<ShardsResponse> {
  const shards = await Promise.all(store.shards.map((_, shard) => store.addressOf(shard)));
  const status = await store.via(via).admin.recoverShards({ shards }, { timeoutMs: WAIT_MS });
  assert.partialDeepStrictEqual(status.shards, shards);
  return status;
}

/** Waits until every node lists all keys, and checks that they agree. */
export async function contentsOf(store: ShardedStore): Promise<Record<string, string>> {
  const list = async (via: number): Promise<Record<string, string>> => {
    const contents: Record<string, string> = {};
    for await (const entry of store.via(via).list({})) contents[entry.keyText()] = entry.text();
    return contents;
  };
  const [first = {}, ...others] = await Promise.all(
    store.shards.map((_, via) => eventually(`shard ${via} serves all keys`, () => list(via))),
  );
  for (const other of others) assert.deepEqual(other, first);
  return first;
}
