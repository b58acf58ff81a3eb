/**
 * Upgrades the operator and then a loaded store as docs/compatibility.md describes, and takes both
 * back. No request may fail, and no acknowledged write may be lost.
 */
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { type Release, tooOld, upgrades } from "../../integration/upgrade/releases.test-kit.ts";
import { LOAD_HINT, ShardedStore, sharding } from "../e2e-full/sharded-store.test-kit.ts";
import { type Images, provideImagesOf } from "../harness/images.test-kit.ts";
import { mustRun } from "../harness/kube.test-kit.ts";
import { Operator, RELEASE } from "../harness/operator.test-kit.ts";
import { setStage } from "../harness/stage.test-kit.ts";
import { describeStatus, METRICS_PORT } from "../harness/store.test-kit.ts";
import { becomes, NotYet } from "../harness/waiting.test-kit.ts";

const timeout = 1_800_000;
const WAIT = { withinMs: 240_000 };

type Built = Release & { readonly images: Images };

/** Whether the CRD existed before the tests, so that Helm doesn't own it. */
let hadDefinition = false;
const stage = setStage("upgrade", {
  withOperator: false,
  prepare: async ({ kube, operator }) => {
    const labels = { "pod-security.kubernetes.io/enforce": "restricted" };
    const metadata = { name: operator.namespace, labels };
    await kube.apply({ apiVersion: "v1", kind: "Namespace", metadata });
    hadDefinition = await operator.noteDefinition();
  },
});

const built = new Map<Release, Built>();

async function build(release: Release): Promise<Built> {
  const { name, root } = release;
  const known = built.get(release);
  if (known !== undefined) return known;
  const own = name === "current" ? {} : await provideImagesOf(root, `upgrade-${name}`);
  const made = { ...release, images: { ...stage().images, ...own } };
  built.set(release, made);
  return made;
}

/** Installs a release's chart, CRD and operator, in place of any other. */
async function runOperator({ root, images }: Built): Promise<void> {
  const { kube, namespace } = stage();
  const operator = new Operator(kube, stage().operator.namespace, images);
  const crds = ["--server-side", "--force-conflicts", "-f", join(root, "crds")];
  if (hadDefinition) await kube.kubectl(["apply", ...crds]);
  const values = `watchNamespaces={${namespace}},crds.create=${!hadDefinition}`;
  const chart = [RELEASE, join(root, "charts/kvcluster-operator"), "--set", values];
  const flags = ["-n", operator.namespace, "--wait", ...operator.imageFlags];
  await mustRun("helm", ["upgrade", "--install", ...chart, ...flags], { timeoutMs: WAIT.withinMs });
  await operator.isReady();
}

/** Waits until every pod runs the image of `release` and uses the feature version of `used`. */
async function allRun(store: ShardedStore, release: Built, used: Release): Promise<void> {
  const { kube, namespace } = store.parent;
  const column = "jsonpath={.items[*].spec.containers[0].image}";
  const images = await store.kubectl("get", "pods", "-l", "kvcluster.io/store=store", "-o", column);
  assert.deepEqual([...new Set(images.trim().split(" "))], [release.images.node]);
  for (const { name } of (await store.pods()).map(({ metadata }) => metadata)) {
    const probe = async (): Promise<true | NotYet> => {
      const page = await kube.fromPod({ namespace, name, port: METRICS_PORT }, "/metrics");
      const version = /^kvcluster_feature_version(?:\{.*\})? (\d+)$/m.exec(page)?.[1];
      return Number(version) === used.featureVersion || new NotYet(`it uses ${version}`);
    };
    await becomes(`${name} uses feature version ${used.featureVersion}`, probe, WAIT);
  }
}

async function thereAndBack(store: ShardedStore, older: Built, newer: Built): Promise<void> {
  await runOperator(newer);
  const settings = { replica: { featureVersionMax: older.featureVersion } };
  await store.change({ image: newer.images.node, settings });
  await allRun(store, newer, older);
  await store.change({ image: older.images.node, settings: null });
  await allRun(store, older, older);
  await runOperator(older);
  await store.isReady();
}

/** Raises the feature version and then tries to go back, which must stop at the first pod. */
async function goBackTooLate(store: ShardedStore, older: Built, newer: Built): Promise<void> {
  await runOperator(newer);
  await store.change({ image: newer.images.node });
  await allRun(store, newer, newer);
  const claims = (): Promise<string> => store.kubectl("get", "pvc", "-o", "jsonpath={..uid}");
  const [pods, claimsBefore] = [await store.pods(), await claims()];
  await store.parent.change({ image: older.images.node });
  const isReported = async (): Promise<true | NotYet> => {
    const status = describeStatus(await store.parent.status());
    return tooOld(older, newer).test(status) || new NotYet(status);
  };
  await becomes("the status says that the image is too old", isReported, WAIT);
  await store.change({ image: newer.images.node });
  await allRun(store, newer, newer);
  const uids = new Set((await store.pods()).map(({ metadata }) => metadata.uid));
  assert.equal(pods.filter(({ metadata }) => !uids.has(metadata.uid)).length, 1);
  assert.equal(await claims(), claimsBefore);
}

const shapes = { "an unsharded": {}, "a sharded": sharding(2, LOAD_HINT) };

for (const { title, releases } of upgrades) {
  for (const [shape, spec] of Object.entries(shapes)) {
    test(`the operator upgrades ${shape} store ${title}, and back`, { timeout }, async (t) => {
      const [from, to] = await releases();
      const [older, newer] = [await build(from), await build(to)];
      await stage().makeNamespace(stage().namespace);
      await runOperator(older);
      const store = await ShardedStore.create(stage(), { ...spec, image: older.images.node });
      const { writes, locks, failures } = await store.underLoad(async () => {
        await thereAndBack(store, older, newer);
        if (newer.featureVersion > older.featureVersion) await goBackTooLate(store, older, newer);
      });
      stage().measure(t, { writes, locks, "failed requests": failures.length });
      assert.deepEqual(failures, []);
      await stage().emptyNamespace(stage().namespace);
    });
  }
}
