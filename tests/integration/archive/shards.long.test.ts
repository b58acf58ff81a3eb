/** Tests backups and restores of three shards while a range keeps moving between them. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { findStoreBackupProblems } from "@kvcluster/client/health";
import type { ArchivedChange, RestorePlan } from "@kvcluster/protocol";
import { programOf } from "../../program.test-kit.ts";
import { eventually, WAIT_MS } from "../harness/polling.test-kit.ts";
import { ShardedStore } from "../harness/sharded-store.test-kit.ts";
import {
  archived,
  type Contents,
  contentsOf,
  loseAll,
  moment,
  scenario,
  type TestArchive,
  wipe,
} from "./archive.test-kit.ts";

interface Write {
  readonly key: string;
  readonly value: string;
  readonly revision: number;
  readonly time: string;
  /** The phase that the key range move between shards was in right after this write. */
  readonly phase: string;
}

async function createStore(archive: TestArchive): Promise<ShardedStore> {
  const store = new ShardedStore(3, { nodes: 1, settings: await archive.settings() });
  archive.clusters.push(...store.shards);
  return store;
}

async function startStore(archive: TestArchive): Promise<ShardedStore> {
  const store = await createStore(archive);
  await store.start();
  await store.move("b/", 1);
  await store.move("c/", 2);
  await archived(store.client(), (await store.client().put("a/start", "")).revision, Date.now());
  return store;
}

async function writeDuringMoves(store: ShardedStore, targets: readonly number[]) {
  const client = store.client({ timeoutMs: WAIT_MS });
  const writes: Write[] = [];
  const write = async (directory = "m", value = ""): Promise<boolean> => {
    const key = `${directory}/${writes.length}`;
    const { revision } = await client.put(key, value);
    const [time, { move, settled }] = [await moment(), await store.via(0).admin.shards()];
    writes.push({ key, value, revision, time, phase: move?.phase ?? "" });
    return settled;
  };
  for (let count = 0; count < 8; count += 1) await write("m", "x".repeat(200_000));
  for (const shard of targets) {
    await store.via(0).admin.moveRange({ prefix: "m/", shard });
    await eventually("the move ends", () => write("ambmcm"[writes.length % 6]), { everyMs: 0 });
  }
  for (const directory of "abc") await write(directory);
  await archived(client, Math.max(...writes.map(({ revision }) => revision)), Date.now());
  return writes;
}

function contentsAfter(writes: readonly Write[]): Contents {
  return { "a/start": "", ...Object.fromEntries(writes.map(({ key, value }) => [key, value])) };
}

function membersOf({ nodes }: ShardedStore): readonly string[] {
  return ["--shards", nodes.map(({ name, peerAddress }) => `${name}=${peerAddress}`).join()];
}

async function startsWith(store: ShardedStore, expected: Contents): Promise<void> {
  for (const node of store.nodes) node.start();
  assert.deepEqual(await eventually("it serves", () => contentsOf(store.via(0))), expected);
}

scenario(
  "three shards are restored to one consistent revision, even one at which keys were moving between shards",
  async (archive) => {
    const store = await startStore(archive);
    const writes = await writeDuringMoves(store, [1, 2, 0]);
    for (const node of store.nodes) await wipe(node);
    const at = (revision: number) =>
      contentsAfter(writes.filter((one) => one.revision <= revision));
    assert.deepEqual(await archive.dump(), contentsAfter(writes));
    assert.partialDeepStrictEqual(await archive.run("test"), {
      shards: 3,
      keys: writes.length + 1,
    });
    const { changes } = await archive.run<{ changes: ArchivedChange[] }>(
      "changes",
      "--limit",
      9999,
    );
    assert.deepEqual(
      changes.slice(1).map(({ revision, puts, deletes }) => [revision, puts, deletes]),
      writes.map(({ revision }) => [revision, 1, 0]),
    );
    const onePerPhase = [...new Map(writes.map((one) => [one.phase, one])).values()];
    for (const write of onePerPhase) {
      assert.deepEqual(await archive.dump(write.revision), at(write.revision));
      const earlier = writes.filter(({ time }) => time <= write.time);
      assert.deepEqual(await archive.dump(write.time), contentsAfter(earlier));
    }
    const { revision } =
      writes.findLast(({ phase }) => phase === "copying") ?? writes[9] ?? assert.fail();
    const file = join(archive.directory, "store.kvsnap");
    await archive.run("export", "--file", file, "--to", revision);
    await assert.rejects(archive.run("export", "--file", file), /EEXIST/);
    const plan = JSON.stringify(await archive.run("plan", "--to", revision));
    const restore = (configFile = "") =>
      archive.run("restore", "--plan", plan, ...membersOf(store), "--config", configFile);
    const tool = [
      programOf("node/src/bin/backup-tool.ts"),
      "restore-snapshot",
      file,
      ...membersOf(store),
    ];
    tool.push("--restore-time", await moment());
    for (const { configFile } of store.nodes)
      await promisify(execFile)(process.execPath, [...tool, "--config", configFile], { env: {} });
    await startsWith(store, at(revision));

    await loseAll(...store.nodes);
    for (const { configFile } of store.nodes) await restore(configFile);
    await startsWith(store, at(revision));
    await store.settled();
    await store.move("m/", 1);
    const { timeline } = await archived(
      store.client(),
      (await store.client().put("m/new", "")).revision,
    );
    const expected = { ...at(revision), "m/new": "" };
    assert.deepEqual(await archive.dump("latest", "--timeline", timeline), expected);
    // A restore plan can't be used twice, because both restored stores would get the same IDs.
    await loseAll(...store.nodes);
    await assert.rejects(restore(store.nodes[1]?.configFile), /PLAN_REQUIRED.*already/);
  },
);

scenario(
  "a three-shard standby takes over from a primary that is demoted while a key range moves between shards",
  async (archive) => {
    const [store, next] = [await startStore(archive), await createStore(archive)];
    for (const shard of next.shards) await shard.addProcess();
    await loseAll(...next.nodes);
    const standbys = next.nodes.map((node) => archive.follow(node, ...membersOf(next)));
    const writes = await writeDuringMoves(store, [1]);
    for (const standby of standbys) await standby.reaches(writes.at(-1)?.revision ?? 0);
    await store.via(0).admin.moveRange({ prefix: "m/", shard: 2 });
    await store.via(0).put("c/last", "");
    await store.via(1).admin.demoteCluster();
    for (const key of ["a/", "b/", "c/", "m/"])
      await assert.rejects(store.via(2).put(key, ""), { code: "DEMOTED" });
    const plan = await archive.run<RestorePlan>("plan", "--promote", "planned");
    assert.deepEqual(plan.promotion, { lostMsMax: 0, fenceError: "" });
    await Promise.all(standbys.map((standby) => standby.promote(plan)));
    await startsWith(next, { ...contentsAfter(writes), "c/last": "" });
    for (const key of ["a/", "b/", "c/", "m/"]) await next.client().put(key, "");
  },
);

scenario(
  "while an idle shard is down, the status has the store's point, and a standby takes over with the later writes",
  async (archive) => {
    const [store, next] = [await startStore(archive), await createStore(archive)];
    for (const shard of next.shards) await shard.addProcess();
    await loseAll(...next.nodes, ...store.nodes.slice(2));
    const standbys = next.nodes.map((node) => archive.follow(node, ...membersOf(next)));
    await store.via(0).put("a/late", "");
    const { revision } = await store.via(0).put("b/late", "");
    await eventually("the status names the shard that holds the store back", async () => {
      const status = await store.via(1).admin.backupStatus();
      const [finding] = findStoreBackupProblems(status, Date.now());
      return (
        status.shards.every((one) => one.isUnreachable || one.archivedRevision >= revision) &&
        /only up to revision.*Shard 2/.test(`${finding?.message} ${finding?.impact}`)
      );
    });
    const expected = { "a/start": "", "a/late": "", "b/late": "" };
    assert.deepEqual(await archive.dump(), expected);
    assert.deepEqual(await archive.dump(revision), expected);
    assert.partialDeepStrictEqual(await archive.run("test"), { keys: 3 });
    const follow = () => archive.run<RestorePlan>("plan", "--follow", "--standby", "s");
    assert.equal((await follow()).promotion, undefined);
    await archive.run("plan", "--promote", "forced", "--standby", "s");
    // After its fence, a standby gets the promotion even if it only asks to follow.
    const plan = await follow();
    assert.equal(plan.promotion?.fenceError, "");
    await Promise.all(standbys.map((standby) => standby.promote(plan)));
    await startsWith(next, expected);
  },
);
