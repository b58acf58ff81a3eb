/** Day-2 operations on a sharded store. Each test builds on the ones before it. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { restoreOf, runBackupJob } from "../e2e/steps/backup.test-kit.ts";
import { mustRun } from "../harness/kube.test-kit.ts";
import { setStage } from "../harness/stage.test-kit.ts";
import { describeStatus } from "../harness/store.test-kit.ts";
import { becomes, NotYet } from "../harness/waiting.test-kit.ts";
import { LOAD_HINT, SHARDED_SPEC, ShardedStore, sharding } from "./sharded-store.test-kit.ts";

const pluginDirectory = mkdtempSync(join(tmpdir(), "kvcluster-plugin-"));
const plugin = join(pluginDirectory, "kubectl-kv");
symlinkSync(join(import.meta.dirname, "../../../cli/bin/kv.js"), plugin);
after(() => rmSync(pluginDirectory, { recursive: true }));

const options = { timeout: 900_000 };
const patience = { withinMs: 180_000 };

let store: ShardedStore;
const stage = setStage("shards", {
  prepare: async (it) => {
    store = await ShardedStore.create(it, { replicas: 1, ...sharding(1, LOAD_HINT) });
  },
});

function kv(...args: readonly string[]): Promise<string> {
  const command = [plugin, ...args, "-n", store.parent.namespace];
  return mustRun(process.execPath, command, { timeoutMs: 600_000 });
}

async function podUids(): Promise<readonly string[]> {
  return (await store.pods()).map(({ metadata }) => metadata.uid).sort();
}

test("one range delete removes the keys of all three shards", options, async () => {
  await store.reshard(3);
  assert.match(await store.kubectl("get", "kvc", "store"), /SHARDS.*\n.* 3\/3 /);
  for (const letter of "amz") await kv("put", "store", `load/${letter}/deleted`, letter);
  await store.ask("/delete");
  assert.deepEqual(await store.ask("/hashes"), {});
});

test("editing or deleting the child KVCluster of a shard restarts no pod", options, async () => {
  const before = await podUids();
  const [edited, deleted] = [stage().store("store-s1"), stage().store("store-s2")];
  const { failures } = await store.underLoad(async () => {
    await edited.change({ replicas: 0, podTemplate: { nodeSelector: { no: "where" } } });
    await deleted.delete();
    await Promise.all([edited.settles(), deleted.settles()]);
    await store.isReady();
  });
  assert.deepEqual(failures, []);
  assert.deepEqual(await podUids(), before);
  assert.doesNotMatch(JSON.stringify((await edited.resource()).spec), /where/);
});

test(
  "all shards scale up and grow their volumes under load, and each shard's leader ends up on its own machine",
  options,
  async () => {
    const { failures } = await store.underLoad(async () => {
      const tls = { certificateLifetime: "24h" };
      await store.change({ replicas: 3, storage: { size: "600Mi" }, tls });
      const areSpread = async (): Promise<true | NotYet> => {
        const nodes = (await store.parent.status()).sharding?.shards.flatMap(
          (one) => one.leaderNode ?? [],
        );
        return new Set(nodes).size === 3 || new NotYet(String(nodes));
      };
      await becomes("each leader has its own machine", areSpread, patience);
    });
    assert.deepEqual(failures, []);
    const sizes = await store.kubectl("get", "pvc", "-o=jsonpath={..requests.storage}");
    assert.deepEqual(sizes.split(" "), Array(9).fill("600Mi"));
    const places = (await store.pods()).map(
      ({ metadata, spec }) => `${metadata.labels?.["kvcluster.io/shard"]} ${spec.nodeName}`,
    );
    assert.equal(new Set(places).size, 9);
  },
);

for (const [number, name] of ["store", "store-s1"].entries()) {
  const others = number === 0 ? "reject writes" : "serve";
  test(
    `shard ${number} recovers its quorum, and the others ${others} meanwhile`,
    options,
    async () => {
      const shard = stage().store(name);
      const uids = await stage().store("store-s2").uids();
      await store.kubectl("delete", "pvc", "--wait=false", `data-${name}-0`, `data-${name}-1`);
      await store.kubectl("delete", "pod", "-l", shard.selector, "--force", "--grace-period=0");
      const remedy = new RegExp(`Available=False.*shard ${number}.*kubectl kv recover ${name} `);
      const isNamed = async (): Promise<true | NotYet> => {
        const status = describeStatus(await store.parent.status());
        return remedy.test(status) || new NotYet(status);
      };
      await becomes("the parent names the remedy", isNamed, patience);
      const putOnShard2 = (): Promise<string> => kv("put", "store", "load/y/meanwhile", name);
      await (number === 0 ? assert.rejects(putOnShard2, /shard 0/) : putOnShard2());

      await kv("recover", name, "--yes");
      await store.isReady();
      await store.assertNothingLost();
      if (number === 0) await putOnShard2();
      assert.match(await kv("get", "store", "load/y/meanwhile"), new RegExp(name));
      assert.deepEqual(await stage().store("store-s2").uids(), uids);
    },
  );
}

test(
  "a sharded store keeps its data when it's scaled to zero replicas and back",
  options,
  async () => {
    await store.change({ replicas: 0 });
    assert.deepEqual(await store.pods(), []);
    await store.change({ replicas: 3 });
    await store.assertNothingLost();
  },
);

test("a backup restores all shards", options, async () => {
  await runBackupJob(stage(), store.parent);
  await store.parent.delete();
  await store.kubectl("delete", "pvc", "-l", "kvcluster.io/store=store");
  const bootstrap = restoreOf("whole.kvsnap");
  await store.parent.create({ ...SHARDED_SPEC, ...sharding(3), replicas: 1, bootstrap });
  await store.isReady();
  await store.assertNothingLost();
});

test("three shards on volumes of 512 MiB hold 540 MiB of random values", options, async () => {
  for (let round = 0; round < 18; round += 1) await store.ask("/fill/30");
  await store.assertNothingLost();
});
