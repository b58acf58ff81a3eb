/** Continuous backups to a real S3 server: a lost namespace, a bad delete, and a standby. */
import assert from "node:assert/strict";
import { after, type TestContext, test } from "node:test";
import { setStage } from "../harness/stage.test-kit.ts";
import type { Store } from "../harness/store.test-kit.ts";
import { becomes, NotYet } from "../harness/waiting.test-kit.ts";
import { Bucket, isArchived, kubectlKv, putSecret, reports, WAIT } from "./bucket.test-kit.ts";
import { LOAD_HINT, SHARDED_SPEC, ShardedStore, sharding } from "./sharded-store.test-kit.ts";

const LOST_MS_MAX = 10_000;

let bucket: Bucket;
const stage = setStage("archive", {
  withOperator: false,
  prepare: async ({ operator }) => {
    // Install the operator cluster-wide, as the test deletes the namespace and its Roles.
    await operator.install([]);
    bucket = await Bucket.start();
  },
});
after(() => bucket?.s3.stop());

function manifest(shards: number, archive?: object): object {
  return {
    ...SHARDED_SPEC,
    ...(shards > 1 && { ...sharding(shards, LOAD_HINT), replicas: 1 }),
    backup: bucket.backup(`${shards}`),
    ...(archive && { bootstrap: { restore: { archive } } }),
  };
}

function newSite(namespace = stage().namespace): Promise<Store> {
  return bucket.newSite(stage(), namespace);
}

type Hashes = Readonly<Record<string, string>>;
type Write = { readonly key: string; readonly hash: string; readonly timeMs: number };

async function loseNamespace(context: TestContext, shards: number): Promise<ShardedStore> {
  await newSite();
  const lost = await ShardedStore.create(stage(), manifest(shards));
  await lost.ask("/start");
  await reports(lost.parent, "Restorable", /^True Untested/);
  await lost.rotateKey("second");
  await lost.rotateKey("third");
  await isArchived(lost, Date.now());
  // Waits for more writes, because a disaster right after an upload would lose too few.
  const { writes: before } = await lost.ask("/");
  const hasWritten = async (): Promise<true | NotYet> =>
    (await lost.ask("/")).writes > before + 300 || new NotYet("too few");
  await becomes("the load continues", hasWritten, WAIT);
  // As in a real disaster, the nodes upload nothing while they stop.
  bucket.s3.proxy.fault = "down";
  const lostAtMs = Date.now();
  const writes = await lost.ask<readonly Write[]>("/writes");
  const site = await newSite();
  bucket.s3.proxy.fault = null;

  await site.create({ ...manifest(shards) });
  await reports(site, "Degraded", /^True RestoreFailed: pod store-plan: \w*KEY/);
  assert.deepEqual(await site.pods(), []);
  // Under load, the shards' archives end at different writes.
  const acceptLoss = ["annotate", "kvc", site.name, "kvcluster.io/accept-loss=true"];
  if (shards > 1) await site.kube.kubectl(["-n", site.namespace, ...acceptLoss]);
  await bucket.giveRecoveryKey(site);
  const restored = await ShardedStore.create(stage(), manifest(shards));
  const hashes = await restored.ask<Hashes>("/hashes");
  const missing = writes.filter(({ key, hash }) => hashes[key] !== hash);
  const lostMs = lostAtMs - Math.min(lostAtMs, ...missing.map(({ timeMs }) => timeMs));
  context.diagnostic(`lost ${missing.length} of ${writes.length} writes, of the last ${lostMs} ms`);
  assert.ok(lostMs <= LOST_MS_MAX, `the writes of ${lostMs} ms are missing`);
  return restored;
}

async function undoDelete(store: ShardedStore, shards: number): Promise<ShardedStore> {
  await reports(store.parent, "Restorable", /^True/);
  await store.ask("/fill/2");
  const before = await store.ask<Hashes>("/hashes");
  const toTime = new Date().toISOString();
  await store.ask("/delete");
  const deletedAtMs = Date.now();
  assert.deepEqual(await store.ask("/hashes"), {});
  await store.ask("/fill/2");
  await isArchived(store, deletedAtMs);
  await bucket.giveRecoveryKey(await newSite());
  const restored = await ShardedStore.create(stage(), manifest(shards, { toTime }));
  assert.deepEqual(await restored.ask("/hashes"), before);
  await restored.change({ bootstrap: { restore: null } });
  return restored;
}

async function runRestoreTest(store: ShardedStore): Promise<void> {
  await reports(store.parent, "Restorable", /^True Untested/);
  await store.kubectl("create", "job", "now", "--from=cronjob/store-restore-test");
  await store.kubectl("wait", "job/now", "--for=condition=Complete", "--timeout=180s");
  await reports(store.parent, "Restorable", /^True Tested/);
}

async function breakCredentials(store: ShardedStore): Promise<void> {
  const { parent } = store;
  const { failures } = await store.underLoad(async () => {
    await putSecret(parent, "bucket", { ...bucket.s3.credentials, AWS_SECRET_ACCESS_KEY: "wrong" });
    await reports(parent, "Archiving", /^False UploadsFailing: .*SignatureDoesNotMatch/);
    assert.equal((await parent.condition("Ready"))?.status, "True");
  });
  assert.deepEqual(failures, []);
  await store.kubectl("delete", "secret", "bucket");
  await parent.killLeader();
  await putSecret(parent, "bucket", bucket.s3.credentials);
  await reports(parent, "Archiving", /^True/);
}

async function switchOver(primary: ShardedStore, shards: number, promote: string): Promise<void> {
  const standby = await newSite(`${stage().namespace}-standby`);
  await bucket.giveRecoveryKey(standby);
  await standby.create({ ...manifest(shards, { follow: true }) });
  await reports(standby, "Ready", /^True Standby/);
  await assert.rejects(standby.change({ bootstrap: { restore: null } }), /second primary/);
  await standby.create({ ...manifest(shards, { follow: true, promote: "Planned" }) });
  await reports(standby, "Progressing", /waiting for the primary's demotion/);
  const startedAtMs = Date.now();
  await primary.ask("/fill/2");
  const hashes = await primary.ask("/hashes");
  if (promote === "Planned") await kubectlKv(primary.parent, "demote");
  else await isArchived(primary, Date.now());
  const printed = await kubectlKv(standby, "promote", ...(promote === "Forced" ? ["--force"] : []));
  assert.match(printed, promote === "Forced" ? /at most \d+ s are lost/ : /No write was lost/);
  const spec = manifest(shards, { follow: true, promote });
  const promoted = await ShardedStore.create(stage(), spec, standby);
  assert.deepEqual(await promoted.ask("/hashes"), hashes);
  const { lostSecondsMax = -1 } = (await standby.status()).restore ?? {};
  assert.equal(Math.sign(lostSecondsMax), promote === "Planned" ? 0 : 1);
  assert.ok(lostSecondsMax * 1000 < Date.now() - startedAtMs);
  await promoted.ask("/fill/1");
  await reports(standby, "Restorable", /^True/);
  await reports(primary.parent, "Degraded", /^True Replaced/);
  await stage().emptyNamespace(standby.namespace);
  await primary.roll("demoted");
}

for (const [name, shards, promote] of [
  ["unsharded", 1, "Forced"],
  ["three shards", 3, "Planned"],
] as const) {
  const options = { timeout: 900_000 };
  let store: ShardedStore;
  test(
    `${name}: after a store's namespace is deleted, applying the same manifest restores it from backups`,
    options,
    async (context) => {
      store = await loseNamespace(context, shards);
    },
  );
  test(
    `${name}: a point-in-time restore brings back the keys that a range delete removed`,
    options,
    async () => {
      store = await undoDelete(store, shards);
    },
  );
  test(`${name}: the scheduled job that test-restores the store's backups succeeds`, options, () =>
    runRestoreTest(store),
  );
  if (shards === 1) {
    test(`${name}: bad S3 credentials stop the uploads, but not the store`, options, () =>
      breakCredentials(store),
    );
  }
  test(
    `${name}: a standby cluster replaces the primary when its promotion mode is set to ${promote}`,
    options,
    () => switchOver(store, shards, promote),
  );
}

test("a lost volume is restored from an archive directory and the retained key ring", {
  timeout: 600_000,
}, async () => {
  const { kube, namespace } = await newSite();
  await kube.apply({
    apiVersion: "v1",
    kind: "PersistentVolumeClaim",
    metadata: { name: "archives", namespace },
    spec: { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "512Mi" } } },
  });
  const backup = { persistentVolumeClaim: { claimName: "archives", path: "shop/store" } };
  const store = await ShardedStore.create(stage(), { replicas: 1, backup });
  await reports(store.parent, "Restorable", /^True NoKeyRecovery/);
  await store.ask("/fill/1");
  await isArchived(store, Date.now());
  await store.kubectl("delete", "kvc/store", "pvc/data-store-0");
  await ShardedStore.create(stage(), { replicas: 1, backup });
  await store.assertNothingLost();
});
