/**
 * A store's life in Git. A loop applies the manifests every few seconds, and no apply may be
 * rejected. Each test creates its own store, so `--test-name-pattern` can select any of them.
 */
import assert from "node:assert/strict";
import { after, afterEach, test } from "node:test";
import type { KVRestore } from "../../../operator/src/model/index.ts";
import { onePerZone } from "../harness/placement.test-kit.ts";
import { setStage } from "../harness/stage.test-kit.ts";
import { API, type Store, TEST_SPEC } from "../harness/store.test-kit.ts";
import { SyncLoop } from "../harness/sync-loop.test-kit.ts";
import { becomes, NotYet } from "../harness/waiting.test-kit.ts";
import { Bucket, isArchived, kubectlKv, reports, WAIT } from "./bucket.test-kit.ts";
import { SHARDED_SPEC, ShardedStore } from "./sharded-store.test-kit.ts";

const OPTIONS = { timeout: 900_000 };

let bucket: Bucket;
const stage = setStage("gitops", {
  withOperator: false,
  prepare: async ({ operator }) => {
    // Install the operator cluster-wide, as each test has its own namespaces.
    await operator.install([]);
    bucket = await Bucket.start();
  },
});
after(() => bucket?.s3.stop());

const sites: string[] = [];
afterEach(() => Promise.all(sites.splice(0).map((name) => stage().emptyNamespace(name))));

function newSite(name: string): Promise<Store> {
  const namespace = `${stage().namespace}-${name}`;
  sites.push(namespace);
  return bucket.newSite(stage(), namespace);
}

function cluster({ name, namespace }: Store, spec: object): object {
  const head = { apiVersion: "kvcluster.io/v1alpha1", kind: "KVCluster" };
  const own = "podTemplate" in spec ? (spec.podTemplate as object) : {};
  return {
    ...head,
    metadata: { name, namespace },
    spec: { ...TEST_SPEC, ...SHARDED_SPEC, ...spec, podTemplate: { ...onePerZone(name), ...own } },
  };
}

/** Returns the spec of a single node that archives to `prefix`. */
function archiving(prefix: string, archive?: object): object {
  const bootstrap = archive && { bootstrap: { restore: { archive } } };
  return { replicas: 1, backup: bucket.backup(prefix), ...bootstrap };
}

/** Commits specs one by one. None may restore the store, restart it, or change its keys. */
async function assertIgnores(store: ShardedStore, git: SyncLoop, specs: readonly object[]) {
  const { parent } = store;
  const observe = async (): Promise<readonly unknown[]> => [
    (await parent.status()).clusterId,
    await parent.uids(),
    await store.ask("/hashes"),
  ];
  await store.ask("/fill/1");
  const before = await observe();
  for (const spec of specs) {
    await git.commit(cluster(parent, spec));
    await store.isReady();
    assert.deepEqual(await observe(), before);
  }
}

test("promotion: kubectl kv promotes a standby, and no sync demotes it", OPTIONS, async () => {
  const [first, second] = [await newSite("primary"), await newSite("standby")];
  await using primaryGit = new SyncLoop(stage().kube);
  await primaryGit.commit(cluster(first, archiving("switch")));
  const primary = await ShardedStore.attach(stage(), first);
  await primary.ask("/fill/2");
  const hashes = await primary.ask("/hashes");
  await reports(first, "Restorable", /^True/);

  await bucket.giveRecoveryKey(second);
  const standby = archiving("switch", { follow: true });
  await using git = new SyncLoop(stage().kube);
  await git.commit(cluster(second, standby));
  await reports(second, "Ready", /^True Standby/);
  await kubectlKv(first, "demote");
  assert.match(await kubectlKv(second, "promote"), /No write was lost/);
  assert.equal((await second.resource()).metadata.generation, 1);
  const promoted = await ShardedStore.attach(stage(), second);
  assert.deepEqual(await promoted.ask("/hashes"), hashes);
  await assertIgnores(promoted, git, [standby, archiving("switch"), standby]);
  await reports(first, "Degraded", /^True (Demoted|Replaced)/);

  // The sync recreates the KVCluster as a standby, until a commit removes `bootstrap`.
  const latest = await promoted.ask("/hashes");
  await promoted.kubectl("delete", "kvc/store", "--cascade=foreground");
  await git.commit(cluster(second, standby));
  await reports(second, "Degraded", /a standby never starts .* remove spec.bootstrap/);
  await git.commit(cluster(second, archiving("switch")));
  await promoted.serves();
  assert.deepEqual(await promoted.ask("/hashes"), latest);
});

test("hibernation: no sync wakes a store that an annotation has stopped", OPTIONS, async () => {
  const site = await newSite("hibernation");
  await using git = new SyncLoop(stage().kube);
  await git.commit(cluster(site, { replicas: 1 }));
  const store = await ShardedStore.attach(stage(), site);
  await store.ask("/fill/1");
  await store.kubectl("annotate", "kvc/store", "kvcluster.io/hibernate=true");
  await reports(site, "Ready", /^True Hibernated/);
  await git.commit(cluster(site, { replicas: 1, podTemplate: { annotations: { commit: "2" } } }));
  await store.isReady();
  assert.match((await site.condition("Available"))?.message ?? "", /kvcluster.io\/hibernate/);
  assert.deepEqual(await site.pods(), []);
  await store.kubectl("annotate", "kvc/store", "kvcluster.io/hibernate-");
  await site.settles();
  await store.serves();
  await store.assertNothingLost();
});

test("recovery: a KVRestore in Git runs once, even if it's recreated", OPTIONS, async () => {
  const site = await newSite("recovery");
  const manifest = cluster(site, { replicas: 3 });
  await using git = new SyncLoop(stage().kube);
  await git.commit(manifest);
  const store = await ShardedStore.attach(stage(), site);
  await store.ask("/fill/1");
  // The leader survives, because it has every acknowledged write.
  const { pod: survivor } = await site.leader();
  const lost = (await site.claimNames()).filter((name) => !name.endsWith(survivor));
  await store.kubectl("delete", "pvc", "--wait=false", ...lost);
  await store.kubectl("delete", "pod", "-l", site.selector, "--force", "--grace-period=0");
  await reports(site, "Stalled", /^True .*kubectl kv recover store/s);

  const request = JSON.parse(await kubectlKv(site, "recover", "--dry-run", "--json"));
  await git.commit(manifest, request);
  const path = `${API}/namespaces/${site.namespace}/kvrestores/${request.metadata.name}`;
  const succeeds = async (): Promise<KVRestore | NotYet> => {
    const found = await site.kube.get<KVRestore>(path);
    return found.status?.phase === "Succeeded" ? found : new NotYet(JSON.stringify(found.status));
  };
  // The command attaches to the committed request, and the sync keeps what it adds.
  await kubectlKv(site, "recover", "--skip-archive");
  await git.commit(manifest, request);
  assert.ok((await becomes("it has succeeded", succeeds, WAIT)).spec.salvage.skipArchive);
  const { clusterId } = await site.settles();
  await store.serves();
  await store.assertNothingLost();

  const pods = await site.uids();
  await store.kubectl("delete", "kvrestore", request.metadata.name);
  await git.commit(manifest, request);
  await becomes("the recreated KVRestore has succeeded", succeeds, WAIT);
  assert.deepEqual([(await site.settles()).clusterId, await site.uids()], [clusterId, pods]);
});

test("restore: a committed restore runs once, and can be changed or removed", OPTIONS, async () => {
  const site = await newSite("restore");
  await using git = new SyncLoop(stage().kube);
  await git.commit(cluster(site, archiving("restore")));
  const store = await ShardedStore.attach(stage(), site);
  await reports(site, "Restorable", /^True/);
  await store.ask("/fill/2");
  const hashes = await store.ask("/hashes");
  const restoring = archiving("restore", { toTime: new Date().toISOString() });
  await store.ask("/delete");
  await assertIgnores(store, git, [restoring]);
  await isArchived(store, Date.now());

  await store.kubectl("delete", "kvc/store", "--cascade=foreground");
  await git.commit(cluster(site, restoring));
  await reports(site, "Degraded", /the volumes of an earlier store exist/);
  await store.kubectl("delete", "pvc/data-store-0");
  await store.serves();
  assert.deepEqual(await store.ask("/hashes"), hashes);
  const file = { persistentVolumeClaim: { claimName: "missing", path: "store.kvsnap" } };
  await assertIgnores(store, git, [
    restoring,
    archiving("restore"),
    { ...archiving("restore"), bootstrap: { restore: file } },
    restoring,
  ]);
});
