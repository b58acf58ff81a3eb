/** A running Kubernetes moves from its etcd to KVCluster, as the docs describe. Needs the lab. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { startKv } from "../../integration/etcd/copy.test-kit.ts";
import { eventually } from "../../integration/harness/polling.test-kit.ts";
import { Kube, mustRun } from "../harness/kube.test-kit.ts";
import { bringUpLab, labHome, reachLab } from "../harness/lab.test-kit.ts";
import { createStore, takeLabDown, useLabWith } from "./lab-on-store.ts";

const LAB_ETCD = "http://127.0.0.1:12379";
const CONTROLLERS = ["kube-controller-manager", "kube-scheduler"];
const LEASES = "/apis/coordination.k8s.io/v1/namespaces/kube-system/leases";
/** Kubernetes' default duration of a leader election lease, which the controllers use. */
const LEASE_MS = 15_000;

interface Listing {
  readonly metadata: { readonly resourceVersion?: string };
  readonly items: readonly { readonly metadata: { uid: string; resourceVersion: string } }[];
}

/** Lists every kind of object that is stored, by its path. */
async function listEverything(kube: Kube): Promise<ReadonlyMap<string, Listing>> {
  type Groups = { groups: { preferredVersion: { groupVersion: string } }[] };
  type Resources = { resources: { name: string; verbs: string[] }[] };
  const { groups } = await kube.get<Groups>("/apis");
  const apis = groups.map(({ preferredVersion }) => `/apis/${preferredVersion.groupVersion}`);
  const lists = new Map<string, Listing>();
  for (const api of ["/api/v1", ...apis]) {
    for (const { name, verbs } of (await kube.get<Resources>(api)).resources) {
      const path = `${api}/${name}`;
      if (verbs.includes("watch")) lists.set(path, await kube.get<Listing>(path));
    }
  }
  return lists;
}

function versionsOf({ items }: Listing): ReadonlyMap<string, string> {
  return new Map(items.map(({ metadata }) => [metadata.uid, metadata.resourceVersion]));
}

/** Asserts that each list, repeated at its original resourceVersion, has the same versions. */
async function assertSameVersions(kube: Kube, lists: ReadonlyMap<string, Listing>): Promise<void> {
  for (const [path, list] of lists) {
    const [before, { resourceVersion }] = [versionsOf(list), list.metadata];
    const exact = `${path}?resourceVersionMatch=Exact&resourceVersion=${resourceVersion}`;
    assert.deepEqual(versionsOf(await kube.get<Listing>(exact)), before, path);
    if (!/(configmaps|roles|serviceaccounts|namespaces|deployments)$/.test(path)) continue;
    assert.partialDeepStrictEqual(versionsOf(await kube.get<Listing>(path)), before, path);
  }
}

/** Waits until each controller has renewed its lease after a time. Returns who holds each. */
function tenuresAfter(kube: Kube, timeMs: number): Promise<readonly object[]> {
  const read = async (name: string): Promise<object> => {
    const { spec } = await kube.get<{ spec: { renewTime: string } }>(`${LEASES}/${name}`);
    const { renewTime, ...tenure } = spec;
    assert.ok(Date.parse(renewTime) > timeMs, `${name} last renewed its lease at ${renewTime}`);
    return tenure;
  };
  return eventually("the leases are renewed", () => Promise.all(CONTROLLERS.map(read)), {
    everyMs: 500,
  });
}

/**
 * Kills a process of the lab.
 * @returns its arguments
 */
async function kill(name: string): Promise<readonly string[]> {
  const pid = Number(readFileSync(join(labHome(), "run/pid", name), "utf8"));
  const args = readFileSync(`/proc/${pid}/cmdline`, "utf8").split("\0").slice(1, -1);
  process.kill(pid, "SIGKILL");
  // Waits for the process to exit. A zombie that hasn't been reaped still lists one thread.
  const threads = (): Promise<readonly string[]> => readdir(`/proc/${pid}/task`).catch(() => []);
  await eventually(`${name} has ended`, async () => (await threads()).length <= 1);
  return args;
}

/** Starts a process as the lab does, so that `lab down` ends it. */
async function start(name: string, args: readonly string[]): Promise<void> {
  const script = 'setsid "$0" "$@" >>"log/$0.log" 2>&1 </dev/null & echo $! >"pid/$0"';
  await mustRun("bash", ["-c", script, name, ...args], { cwd: join(labHome(), "run") });
}

/** Runs a Deployment, which shows that the controller manager, scheduler and kubelet work. */
async function deploy(kube: Kube, name: string): Promise<void> {
  await kube.kubectl(["create", "deployment", name, "--image=busybox:1", "--", "sleep", "3600"]);
  await kube.kubectl(["rollout", "status", `deployment/${name}`, "--timeout=100s"]);
}

test("Kubernetes moves from etcd with one restart of its API server", async (t) => {
  takeLabDown();
  const { store, caFile, etcdFlags } = await createStore();
  t.after(() => store.destroy());
  await store.form();
  useLabWith({});
  await bringUpLab();
  await reachLab();
  // Restarts the controllers with leader election, which the lab turns off.
  for (const name of CONTROLLERS) await start(name, [...(await kill(name)), "--leader-elect=true"]);
  const kube = await Kube.connect();
  t.after(() => kube.close());

  const to = store.nodes.map(({ etcdAddress }) => `https://${etcdAddress}`).join();
  const flags = ["--follow", "--keep-revisions", "--ca-file", caFile];
  const copy = startKv(t, store, ["copy-etcd", LAB_ETCD, to, ...flags]);
  await copy.prints(/press Ctrl-C/);
  await deploy(kube, "before");
  const lists = await listEverything(kube);
  const tenures = await tenuresAfter(kube, Date.now());

  const stoppedAtMs = Date.now();
  // Drops the first two arguments, which are the lab's `--etcd-servers` and its value.
  const otherFlags = (await kill("kube-apiserver")).slice(2);
  await copy.finish();
  t.diagnostic(`the copy finished ${Date.now() - stoppedAtMs} ms after the API server stopped`);
  await kill("etcd");
  await start("kube-apiserver", [...etcdFlags(), ...otherFlags]);
  await eventually("the API server is ready", () => kube.text("/readyz"), { everyMs: 250 });
  t.diagnostic(`the API server was ready after ${Date.now() - stoppedAtMs} ms`);

  // Check that no controller lost its Lease, because it would exit and never be restarted.
  assert.deepEqual(await tenuresAfter(kube, stoppedAtMs + LEASE_MS), tenures);
  await assertSameVersions(kube, lists);
  await deploy(kube, "after");
  const objects = [...lists.values()].flatMap(({ items }) => items).length;
  t.diagnostic(`${objects} objects of ${lists.size} kinds kept their resourceVersion`);
  assert.ok(objects > 200);
  store.assertNoUnexpectedEnd();
});
