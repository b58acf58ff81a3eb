/** Real nodes whose history branches: outdated disks, a replaced primary, a canceled switch. */
import assert from "node:assert/strict";
import { cpSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { RestorePlan } from "@kvcluster/protocol";
import type { TestNode } from "../harness/node.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import { ShardedStore } from "../harness/sharded-store.test-kit.ts";
import { lose, rebuild, recover } from "../sharding/recovery.test-kit.ts";
import {
  archived,
  contentsOf,
  runTool,
  Site,
  scenario,
  statusWhen,
  type TestArchive,
} from "./archive.test-kit.ts";

const DEMOTED = { code: "DEMOTED" };

/** Starts a node without waiting for readiness, so that the next write arrives very early. */
async function startListening(node: TestNode): Promise<void> {
  node.start();
  await eventually("it listens", () => fetch(`${node.clientAddress}/livez`));
}

/**
 * Copies the nodes' disks.
 * @returns a function that rolls the nodes back to those copies
 */
async function snapshotDisks(
  archive: TestArchive,
  nodes: readonly TestNode[],
): Promise<() => Promise<void>> {
  const copyOf = (node: TestNode): string => join(archive.directory, `disk-${nodes.indexOf(node)}`);
  const whileStopped = async (change: (node: TestNode) => void): Promise<void> => {
    await Promise.all(nodes.map((node) => node.kill()));
    for (const node of nodes) change(node);
    for (const node of nodes) await startListening(node);
  };
  await whileStopped((node) => cpSync(node.dataDir, copyOf(node), { recursive: true }));
  return () =>
    whileStopped((node) => {
      rmSync(node.dataDir, { recursive: true });
      cpSync(copyOf(node), node.dataDir, { recursive: true });
    });
}

scenario(
  "after a disk rollback, a node stops until it's recovered, or is read-only if it was replaced",
  async (archive) => {
    const site = await archive.start({
      settings: { backup: { name: "shop", namespace: "team-a" } },
    });
    await site.save("old");
    const rollBack = await snapshotDisks(archive, [site.node]);
    const lost = await site.save("order");
    await rollBack();
    const hasStopped = async () => (await site.cluster.responses(site.node)).phase === "rolledBack";
    await eventually("it stops", hasStopped);
    await site.node.terminate();
    const stopped = join(archive.directory, "stopped");
    renameSync(site.node.dataDir, stopped);
    await runTool("restore-snapshot", "--salvage", stopped, "--config", site.node.configFile);
    await site.restart();
    const next = await site.save("new");
    assert.ok(next > lost, "a revision was used twice");
    await assert.rejects(site.client.get("old", { revision: lost }), {
      code: "REVISION_COMPACTED",
    });
    assert.deepEqual(await archive.dump(lost), { old: "", order: "" });
    assert.deepEqual(await archive.dump(), { old: "", order: "", new: "" });
    const [first, second] = await archive.list();
    assert.partialDeepStrictEqual(second, {
      ...{ timeline: (await site.client.admin.backupStatus()).timeline, origin: "recovery" },
      ...{ name: "shop", namespace: "team-a", parent: first?.timeline, parentRevision: lost },
    });

    await site.node.kill();
    await archive.run("plan", "--promote", "forced");
    await startListening(site.node);
    await assert.rejects(site.client.put("late", ""), DEMOTED);
    await assert.rejects(site.client.admin.promoteCluster({ force: true }), /has taken over/);
    await assert.rejects(archive.run("plan", "--allow-empty"), /TIMELINE_REPLACED/);
    await rollBack();
    await assert.rejects(site.client.put("late", ""), DEMOTED);
    await archive.restore(site);
    await assert.rejects(site.client.put("late", ""), DEMOTED);
    await site.client.admin.promoteCluster();
    assert.ok((await site.client.put("copy", "")).revision > next);
  },
);

scenario(
  "a primary that a standby replaced stays read-only, even if its disk is rolled back to before a key rotation",
  async (archive) => {
    const site = await archive.start();
    const rollBack = await snapshotDisks(archive, [site.node]);
    const ring = readFileSync(site.node.keyRing);
    await site.save("old");
    await site.rotate("key-2");
    await site.save("new");
    await archive.run("plan", "--promote", "forced");
    writeFileSync(site.node.keyRing, ring);
    await rollBack();
    await assert.rejects(site.client.put("late", ""), DEMOTED);
    await site.until("it says why", ({ problems }) => problems[0]?.code === "TIMELINE_DEMOTED");
    await site.client.admin.promoteCluster({ force: true });
    await site.save("forced");
  },
);

scenario(
  "if one shard's disk is rolled back, the shard stops, and the backup archive keeps its lost writes",
  async (archive) => {
    const store = new ShardedStore(2, { nodes: 1, settings: await archive.settings() });
    archive.clusters.push(...store.shards);
    await store.shard(0).form();
    const site = new Site(store.shard(0));
    const unsharded = await site.save("b/old");
    await store.shard(1).form();
    await store.configure();
    await store.move("b/", 1);
    await site.save("b/old");
    assert.deepEqual(await archive.dump(unsharded), { "b/old": "" });
    const rollBack = await snapshotDisks(archive, store.shard(1).nodes);
    await eventually("shard 1 is back", () => site.client.get("b/old"));
    const lost = await site.save("b/order");
    // This read tells shard 0 how far shard 1 has applied.
    await site.client.get("b/order");
    await rollBack();
    const isRolledBack = async () => (await site.client.admin.shards()).shards[1]?.rolledBack;
    await eventually("shard 1 reports it", async () => (await isRolledBack()) === true);
    await site.client.put("a/new", "");
    assert.deepEqual(await archive.dump(lost), { "b/old": "", "b/order": "" });
    assert.equal((await archive.list()).length, 1);
  },
);

for (const remedy of ["rebuilt from the archive", "abandoned"] as const) {
  scenario(`a shard that was rolled back to before it joined can be ${remedy}`, async (archive) => {
    const store = new ShardedStore(2, { nodes: 1, settings: await archive.settings() });
    archive.clusters.push(...store.shards);
    await store.form();
    const rollBack = await snapshotDisks(archive, store.shard(1).nodes);
    await eventually("shard 1 is back", () => store.via(1).cluster());
    await store.configure();
    await store.move("", 0);
    await store.move("b/", 1);
    const site = new Site(store.shard(0));
    await site.save("a/kept");
    await site.save("b/order");
    await rollBack();
    // The operator relies on these two reports.
    await eventually("shard 0 reports it", async () => {
      return (await site.client.admin.shards()).shards[1]?.rolledBack === true;
    });
    await eventually("its leader is detached", async () => {
      const { role, detached } = await store.via(1).readiness();
      return role === "leader" && detached === true;
    });
    const lostId = await lose(store, 1);
    const isAbandoned = remedy === "abandoned";
    const source = isAbandoned
      ? ["--abandon", lostId]
      : ["--replace", lostId, "--archive", archive.url];
    await rebuild(store, 1, source);
    await recover(store);
    await site.save("b/next");
    const kept = { "a/kept": "", "b/next": "", ...(isAbandoned ? {} : { "b/order": "" }) };
    assert.deepEqual(await contentsOf(store.via(1)), kept);
  });
}

scenario(
  "a store that was demoted to read-only accepts writes again only after the archive records its promotion",
  async (archive) => {
    const { client } = await archive.start();
    await client.admin.demoteCluster();
    await archived(client, 1, Date.now());
    renameSync(archive.root, `${archive.root}-unreachable`);
    writeFileSync(archive.root, "");
    await assert.rejects(client.admin.promoteCluster({ timeoutMs: 2000 }), /ENOTDIR|EEXIST/);
    await assert.rejects(client.put("order", ""), DEMOTED);
    const { url } = archive;
    archive.url += "-unreachable";
    const { promotion } = await archive.run<RestorePlan>("plan", "--promote", "planned");
    assert.equal(promotion?.lostMsMax, 0);
    archive.url = url;
    rmSync(archive.root);
    renameSync(`${archive.root}-unreachable`, archive.root);
    await statusWhen(client, "it's fenced", ({ shards }) => shards[0]?.demotion === "replaced");
    assert.deepEqual(await contentsOf(client), {});
  },
);

scenario("two clusters that write to one archive report each other", async (archive) => {
  const real = await archive.start();
  await archive.start({ settings: { backup: { name: "drill" } } });
  await statusWhen(real.client, "it warns", (one) => one.otherTimelines[0]?.name === "drill");
});
