/**
 * The life of one store under one operator, from `helm install` to `helm uninstall`. From the first
 * change to the backup, one workload writes to it, and every write is verified at the end.
 * Each step builds on the ones before it.
 */

import assert from "node:assert/strict";
import { after, type TestContext, test } from "node:test";
import { isLong } from "../../budget.test-kit.ts";
import { Load } from "../harness/load.test-kit.ts";
import { evenOverZones, onePerZone } from "../harness/placement.test-kit.ts";
import type { Shell } from "../harness/pods.test-kit.ts";
import { Prometheus } from "../harness/prometheus.test-kit.ts";
import { Reader } from "../harness/readme.test-kit.ts";
import { setStage } from "../harness/stage.test-kit.ts";
import { type Store, TEST_SPEC } from "../harness/store.test-kit.ts";
import { assertShortLoss, observeChange, type UnderLoad } from "../harness/under-load.test-kit.ts";
import { timed } from "../harness/waiting.test-kit.ts";
import { ACCESS_CHECKS, checkLogin } from "./steps/access.test-kit.ts";
import { backUpAndDelete, checkRestored, restoreOf } from "./steps/backup.test-kit.ts";
import {
  checkHelmTest,
  createSample,
  installWithHelm,
  OPERATOR_NAMESPACE,
  SAMPLE_NAME,
  uninstall,
} from "./steps/install.test-kit.ts";
import { checkKVUser } from "./steps/kv-user.test-kit.ts";
import { createInOneZone, PLATFORM_CHECKS } from "./steps/platform.test-kit.ts";
import { checkAlerts, checkScraped } from "./steps/scrape.test-kit.ts";

const STEP_MS = 10 * 60_000;

let store: Store;
let reader: Reader;
let app: Shell;
let load: Load;

const stage = setStage("journey", {
  withOperator: false,
  operatorNamespace: OPERATOR_NAMESPACE,
  prepare: async (it) => {
    store = it.store(SAMPLE_NAME);
    const monitoring = { serviceMonitor: { interval: "5s" } };
    // Five members must share zones. The roll after that gives each member a zone of its own.
    const podTemplate = evenOverZones(store.name);
    reader = await Reader.open(it.namespace, { ...TEST_SPEC, monitoring, podTemplate });
    await store.createAccount("load");
  },
});
after(() => reader?.leave());

let unfinished: string | null = null;

/** After a failure, the remaining steps fail at once instead of waiting for their timeouts. */
function step(name: string, run: (t: TestContext) => Promise<void>): void {
  test(name, { timeout: STEP_MS }, async (t) => {
    if (unfinished !== null) assert.fail(`not run, because "${unfinished}" failed`);
    unfinished = name;
    await run(t);
    unfinished = null;
  });
}

async function observe(t: TestContext, change: () => Promise<void>): Promise<UnderLoad> {
  const observed = await observeChange(store, load, change);
  stage().measure(t, observed.stats);
  return observed;
}

step("install: the README's commands create the operator and a store", async (t) => {
  const { operator } = stage();
  const { seconds } = await timed(() => installWithHelm(reader, operator));
  const [toServe] = await Promise.all([createSample(reader, store), checkHelmTest(operator)]);
  stage().measure(t, { "operator ready after s": seconds, "sample serves after s": toServe });
});

step("access: pods authenticate with their service-account tokens", async (t) => {
  app = await stage().startShell(store, "app");
  for (const [name, check] of Object.entries(ACCESS_CHECKS)) {
    await t.test(name, () => check({ stage: stage(), store, app }));
  }
});

step("KVUser: an application in another namespace writes a key", () =>
  checkKVUser({ stage: stage(), store, app }),
);

if (isLong) {
  step("login: a user logs in with its Secret, and not a minute after its removal", () =>
    checkLogin({ stage: stage(), store, app }),
  );

  step("scrape: Prometheus finds every pod and evaluates the alerts", async (t) => {
    const prometheus = await Prometheus.install(stage().kube);
    const { seconds } = await timed(() => checkScraped(prometheus, store));
    const alerts = await checkAlerts(prometheus, store);
    stage().measure(t, { "first scrape after s": seconds, alerts });
    await prometheus.remove();
  });
}

step("platform: a second store meets the cluster's rules", async (t) => {
  const single = stage().store("single");
  await createInOneZone(single);
  for (const [name, check] of Object.entries(PLATFORM_CHECKS)) {
    await t.test(name, () => check(single));
  }
  await single.delete();
});

step("start the workload", async () => {
  load = await Load.start(store, { image: stage().images.client, isPlanned: true });
});

step("scale: 3 → 5 → 3 members, without an election", async (t) => {
  const { clusterId } = await store.status();
  const claims = await store.claimNames();
  const { elections } = await observe(t, async () => {
    await store.resize(5);
    await store.resize(3);
  });
  assert.equal(elections, 0);
  assert.equal((await store.status()).clusterId, clusterId);
  assert.deepEqual(await store.claimNames(), claims);
  const described = await reader.type([`kubectl describe kvc ${store.name}`]);
  for (const pod of [`${store.name}-3`, `${store.name}-4`]) {
    assert.match(described, new RegExp(`MemberAdmitted .*${pod}`));
    assert.match(described, new RegExp(`MemberPromoted .*${pod}`));
  }
});

step("roll: every pod is replaced, with at most one election", async (t) => {
  const { elections } = await observe(t, () => store.roll(onePerZone(store.name)));
  assert.ok(elections <= 1, `${elections} elections`);
});

step("no request of the clients that never retry has failed", async (t) => {
  stage().measure(t, { "requests without retries": await load.endPlanned() });
});

step("kill the leader: only the writes in flight fail", async (t) => {
  assertShortLoss(await observe(t, () => store.killLeader()));
});

step("back up and restore: no write is lost, and a new cluster has the data", async (t) => {
  const setup = { stage: stage(), store, shell: app };
  const original = await backUpAndDelete(setup, load);
  await store.create({ bootstrap: restoreOf("whole.kvsnap") });
  const { seconds } = await timed(() => store.settles());
  stage().measure(t, { "restored and settled s": seconds });
  await checkRestored(setup, original);
});

step("uninstall: the store keeps running", () => uninstall(stage().operator, store));
