/** Tests both ways to install the operator, and the sample, with the documented commands. */
import assert from "node:assert/strict";
import { after, test } from "node:test";
import {
  createSample,
  installWithHelm,
  installWithManifest,
  OPERATOR_NAMESPACE,
  SAMPLE_NAME,
  uninstall,
} from "../e2e/steps/install.test-kit.ts";
import { deleteDefinitions } from "../harness/kube.test-kit.ts";
import {
  MONITORING_DEFINITIONS,
  provideMonitoringDefinitions,
} from "../harness/provider.test-kit.ts";
import { Reader, shellBlocks } from "../harness/readme.test-kit.ts";
import { setStage } from "../harness/stage.test-kit.ts";
import type { Store } from "../harness/store.test-kit.ts";
import { becomes, NotYet, timed } from "../harness/waiting.test-kit.ts";

let store: Store;
let reader: Reader;
const stage = setStage("install", {
  withOperator: false,
  operatorNamespace: OPERATOR_NAMESPACE,
  prepare: async (it) => {
    store = it.store(SAMPLE_NAME);
    reader = await Reader.open(it.namespace);
    // Only this file starts without prometheus-operator's CRDs.
    await deleteDefinitions(...MONITORING_DEFINITIONS);
  },
});
after(() => reader?.leave());

const [application = [], byHand = [], administrators = []] = shellBlocks(
  "docs/operations/install.md",
  "Use the store",
);

test("after helm install, the unchanged sample store serves requests", {
  timeout: 600_000,
}, async (t) => {
  const { seconds } = await timed(() => installWithHelm(reader, stage().operator));
  const toServe = await createSample(reader, store);
  stage().measure(t, { "operator ready after s": seconds, "sample serves after s": toServe });
});

test("the running operator notices when prometheus-operator's CRDs are installed", {
  timeout: 600_000,
}, async () => {
  await provideMonitoringDefinitions();
  const api = `/apis/monitoring.coreos.com/v1/namespaces/${store.namespace}`;
  for (const plural of ["servicemonitors", "prometheusrules"]) {
    const find = (): Promise<unknown> => stage().kube.get(`${api}/${plural}/${store.name}`);
    await becomes(`the store is among the ${plural}`, find, { withinMs: 240_000 });
  }
});

test("the sample application reads and writes with its own token", {
  timeout: 180_000,
}, async () => {
  const follow = application.at(-1) ?? assert.fail();
  await reader.type(application.slice(0, -1));
  await becomes(
    "it has read what it wrote",
    async () => {
      const log = await reader.type([follow.replace("--follow", "--tail=10")]);
      return /put 20[01][\s\S]*get 200 hello at/.test(log) || new NotYet(log);
    },
    { withinMs: 90_000, everyMs: 2_000 },
  );
});

test("the documented curl commands write, read, and get a 403 without permission", {
  timeout: 120_000,
}, async () => {
  const printed = await reader.type(byHand);
  const codes = [...printed.matchAll(/^HTTP\/1\.1 (\d+)/gm)].map(([, code]) => code);
  assert.deepEqual(codes, ["200", "403"], printed);
  assert.match(printed, /"revision":\d+/);
  assert.match(printed, /^blue/m);
});

test("administrators can use kv with the generated secret, and scale to five nodes", {
  timeout: 480_000,
}, async () => {
  const lines = byHand.filter((line) => /port-forward|^export/.test(line));
  const printed = await reader.type([...lines, ...administrators, "rm .secrets/store-secret"]);
  assert.match(printed, /^store-0 +(leader|voter) +serving /m);
  await store.settles();
  assert.equal((await store.status()).members?.length, 5);
});

test("kubectl describe shows the Events of the scale-up", { timeout: 240_000 }, async () => {
  const described = await reader.type(["kubectl describe kvc store"]);
  for (const pod of ["store-3", "store-4"]) {
    assert.match(described, new RegExp(`MemberAdmitted .*${pod}`));
    assert.match(described, new RegExp(`MemberPromoted .*${pod}`));
  }
  await store.resize(3);
});

test("kubectl apply of the manifest takes over a store after helm uninstall, without restarts", {
  timeout: 600_000,
}, async (t) => {
  await uninstall(stage().operator, store);
  const before = await store.uids();
  const { seconds } = await timed(async () => {
    await installWithManifest(reader, stage().operator);
    await store.settles();
  });
  assert.deepEqual(await store.uids(), before);
  await store.delete();
  const toServe = await createSample(reader, store);
  stage().measure(t, { "operator took over after s": seconds, "sample serves after s": toServe });
});
