/**
 * Runs a whole Kubernetes on three KVCluster nodes instead of etcd. The operator creates a
 * KVCluster on it and restarts its pods, while thousands of objects are created and the store's
 * leader is killed twice. Needs the lab, which must be down. Any end-to-end tests that are named as
 * arguments run afterwards.
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { eventually, forEachAtMost } from "../../integration/harness/polling.test-kit.ts";
import { bringUpLab } from "../harness/lab.test-kit.ts";
import { Stage } from "../harness/stage.test-kit.ts";
import { timed } from "../harness/waiting.test-kit.ts";
import { createStore, useLabOn } from "./lab-on-store.ts";
import { Watched } from "./watched.ts";

const root = join(import.meta.dirname, "../../..");
const OBJECTS = 5_000;
const CREATORS_MAX = 16;
const PER_PAGE = 500;
/** The object counts at which the store's leader is killed. */
const KILLS_AT: readonly number[] = [1_500, 3_500];
const PATH = "/api/v1/namespaces/default/configmaps";

const { store, etcdFlags } = await createStore();

function nameOf(n: number): string {
  return `object-${String(n).padStart(5, "0")}`;
}

/** Kills the leader, and starts it again once another one leads. */
async function killLeader(): Promise<void> {
  const leader = await store.leader();
  await leader.kill();
  await store.leader(store.others(leader));
  await store.start(leader);
}

async function create({ kube }: Stage, n: number): Promise<void> {
  const metadata = { name: nameOf(n) };
  const data = { text: "x".repeat(500) };
  const body = JSON.stringify({ apiVersion: "v1", kind: "ConfigMap", metadata, data });
  const headers = { "content-type": "application/json" };
  await eventually(`${nameOf(n)} is there`, async () => {
    const { status } = await kube.send(PATH, { method: "POST", headers, body });
    // 409 means that an earlier attempt created the object, but its response was lost.
    return status === 201 || status === 409;
  });
}

/** Creates all objects, and kills the store's leader along the way. */
async function createAll(stage: Stage): Promise<void> {
  const deaths: Promise<void>[] = [];
  const numbers = Array.from({ length: OBJECTS }, (_, n) => n);
  await forEachAtMost(numbers, CREATORS_MAX, async (n) => {
    if (KILLS_AT.includes(n)) deaths.push((deaths.at(-1) ?? Promise.resolve()).then(killLeader));
    await create(stage, n);
  });
  await Promise.all(deaths);
}

interface List {
  readonly items: readonly { readonly metadata: { readonly name: string } }[];
  readonly metadata: { readonly continue?: string; readonly resourceVersion: string };
}

async function listInPages({ kube }: Stage): Promise<readonly string[]> {
  const names: string[] = [];
  for (let next = ""; ; ) {
    const query = `limit=${PER_PAGE}&continue=${encodeURIComponent(next)}`;
    const { items, metadata } = await kube.get<List>(`${PATH}?${query}`);
    assert.ok(items.length <= PER_PAGE, `${items.length} objects in a page of ${PER_PAGE}`);
    names.push(...items.map((item) => item.metadata.name));
    if (!metadata.continue) return names;
    next = metadata.continue;
  }
}

/** Returns the sum of the API server's counters that start with the given text. */
async function count({ kube }: Stage, beginning: string): Promise<number> {
  const lines = (await kube.text("/metrics")).split("\n");
  const samples = lines.filter((line) => line.startsWith(beginning));
  return samples.reduce((sum, line) => sum + Number(line.slice(line.lastIndexOf(" ") + 1)), 0);
}

const CACHES_FILLED = "apiserver_watch_cache_initializations_total";
const READ_FROM_CACHE = 'apiserver_watch_cache_consistent_read_total{fallback="false"';

/** Installs the operator and has it create and restart a sample store, as load on Kubernetes. */
async function play(stage: Stage): Promise<void> {
  const { kube, namespace, operator } = stage;
  await operator.install();
  await kube.kubectl([
    "apply",
    "-n",
    namespace,
    "-f",
    join(root, "manifests/samples/kvcluster.yaml"),
  ]);
  const sample = stage.store("store");
  await sample.settles();
  const { metadata } = await kube.get<List>(`${PATH}?limit=1`);
  const from = `watch=1&resourceVersion=${metadata.resourceVersion}`;
  const watched = new Watched(kube.urlOf(`${PATH}?${from}`));
  const caches = await count(stage, CACHES_FILLED);
  const before = await sample.uids();
  await kube.kubectl(["-n", namespace, "rollout", "restart", "statefulset/store"]);
  const { seconds } = await timed(() => createAll(stage));
  await sample.areRecreated(before);
  await sample.settles();
  const expected = Array.from({ length: OBJECTS }, (_, n) => nameOf(n));
  const isOurs = (name: string): boolean => name.startsWith("object-");
  assert.deepEqual((await listInPages(stage)).filter(isOurs), expected);
  await eventually("the watch has reported every object", () => watched.names.length >= OBJECTS);
  assert.deepEqual(watched.names.filter(isOurs).toSorted(), expected);
  await watched.close();
  const again = (await count(stage, CACHES_FILLED)) - caches;
  const fromCache = await count(stage, READ_FROM_CACHE);
  assert.equal(again, 0, `the API server had to list ${again} kinds again`);
  assert.ok(fromCache > 0, "no consistent list came from the watch cache");
  console.log(`${OBJECTS} objects in ${seconds} s, with ${KILLS_AT.length} deaths of leaders`);
  console.log(
    `${fromCache} consistent lists came from the watch cache, and no kind was listed again`,
  );
}

async function runTests(names: readonly string[]): Promise<void> {
  const args = [join(root, "scripts/test.ts"), "--tier=test-long", ...names];
  const run = spawn(process.execPath, args, { cwd: root, stdio: "inherit" });
  assert.deepEqual(await once(run, "exit"), [0, null], "end-to-end tests");
}

try {
  await store.form();
  useLabOn(etcdFlags());
  await bringUpLab();
  const stage = await Stage.open("on-kvcluster");
  try {
    await play(stage);
  } catch (error) {
    console.log(`logs of the failure: ${await stage.keepLogs()}`);
    throw error;
  } finally {
    stage.kube.close();
  }
  const tests = process.argv.slice(2);
  if (tests.length > 0) await runTests(tests);
  store.assertNoUnexpectedEnd();
} catch (error) {
  store.showLogs();
  throw error;
} finally {
  await store.destroy();
}
