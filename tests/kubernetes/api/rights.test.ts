/**
 * Tests that the chart grants exactly the RBAC permissions that the operator uses. The operator's
 * components perform every kind of action on a real API server, as its service account. Only the
 * store is missing, which needs no permissions.
 */

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { KubeConfig } from "@kubernetes/client-node";
import {
  Caches,
  checkCrd,
  createKubePort,
  EventRecorder,
  KubeConnection,
  LeaseElector,
  systemClock,
  TokenIssuer,
} from "../../../operator/src/kube/index.ts";
import { tryReplacement } from "../../../operator/src/kube/observe/replacement-pod.ts";
import { buildShard, isEdited, shardSpec } from "../../../operator/src/model/desired/shard.ts";
import { type KubeAction, plan } from "../../../operator/src/model/index.ts";
import {
  type KubePort,
  type MembersPort,
  type ReconcileOptions,
  reconcile,
} from "../../../operator/src/reconcile/index.ts";
import { createNamespace } from "../harness/admission.test-kit.ts";
import { deleteDefinitions, run } from "../harness/kube.test-kit.ts";
import { reachKubernetes } from "../harness/provider.test-kit.ts";
import { becomes, NotYet } from "../harness/waiting.test-kit.ts";
import { exists, getsRight, isServed, kubectl, renderRights, root } from "./helm.test-kit.ts";
import { RecordedRights, type Right } from "./recorded-rights.test-kit.ts";

const namespace = `kvcluster-rights-${process.pid}`;
const key = { namespace, name: "store" };
const RELEASE = "trial-kvcluster-operator";
const account = `system:serviceaccount:${namespace}:${RELEASE}`;
const CRDS = "customresourcedefinitions.apiextensions.k8s.io";
/** The spec of a pod that the `restricted` level admits. It never runs. */
const IDLE_POD = {
  securityContext: { runAsNonRoot: true, seccompProfile: { type: "RuntimeDefault" } },
  containers: [
    {
      name: "idle",
      image: "localhost/kvcluster/none:0",
      securityContext: { allowPrivilegeEscalation: false, capabilities: { drop: ["ALL"] } },
    },
  ],
};
const life = new AbortController();
/** The CRDs that these tests installed, because they didn't exist before. */
const ours: string[] = [];
let rights: RecordedRights;
let port: KubePort;
let caches: Caches;
let events: EventRecorder;
let connection: KubeConnection;

/** Returns the smallest CRD that the API server will serve for a kind. */
function definitionOf(plural: string, [kind, group]: readonly [string, string]): string {
  const open = { type: "object", "x-kubernetes-preserve-unknown-fields": true };
  const version = { name: "v1", served: true, storage: true, schema: { openAPIV3Schema: open } };
  return JSON.stringify({
    apiVersion: "apiextensions.k8s.io/v1",
    kind: "CustomResourceDefinition",
    metadata: { name: `${plural}.${group}` },
    spec: {
      group,
      names: { kind, plural },
      scope: "Namespaced",
      versions: [version],
    },
  });
}

async function provide(definition: string, name: string): Promise<void> {
  if (await exists(["crd", name])) return;
  await kubectl(["apply", "--server-side", "-f", "-"], definition);
  ours.push(name);
  await isServed(name);
}

/** Installs the chart's service accounts, roles and bindings for one namespace. */
async function provideRights(): Promise<readonly Right[]> {
  const roles = await renderRights(namespace, [`watchNamespaces={${namespace}}`]);
  const list = { apiVersion: "v1", kind: "List", items: roles };
  await kubectl(["apply", "-f", "-"], JSON.stringify(list));
  await getsRight(account, ["get", `${CRDS}/kvclusters.kvcluster.io`], null);
  await getsRight(account, ["list", "kvclusters.kvcluster.io"], namespace);
  await getsRight(account, ["create", "leases.coordination.k8s.io"], namespace);
  const rules = roles.flatMap((role) => role.rules ?? []);
  return rules.flatMap(({ apiGroups: [group], resources: [resource], verbs }) =>
    verbs.map((verb) => `${verb} ${group}/${resource}`),
  );
}

let granted: readonly Right[] = [];

before(async () => {
  await reachKubernetes();
  await createNamespace(namespace);
  for (const name of [
    "kvclusters.kvcluster.io",
    "kvrestores.kvcluster.io",
    "kvusers.kvcluster.io",
  ]) {
    await provide(readFileSync(join(root, `crds/${name}.yaml`), "utf8"), name);
  }
  const certificates = definitionOf("certificates", ["Certificate", "cert-manager.io"]);
  await provide(certificates, "certificates.cert-manager.io");
  granted = await provideRights();
  rights = await RecordedRights.start(account);
  const config = new KubeConfig();
  config.loadFromClusterAndUser(
    { name: "api", server: rights.url, skipTLSVerify: true },
    {
      name: "operator",
    },
  );
  const parts = { clock: systemClock, random: Math.random };
  connection = new KubeConnection({ config, ...parts });
  const watchNamespaces = [namespace];
  caches = new Caches({ connection, ...parts, watchNamespaces, onChange: () => undefined });
  events = new EventRecorder({ connection, clock: systemClock, instance: "test" });
  const issuer = new TokenIssuer({ connection, clock: systemClock, onChange: () => undefined });
  await issuer.refresh(life.signal);
  assert.equal(issuer.view.type, "known", JSON.stringify(issuer.view));
  port = createKubePort({ connection, caches, issuer, events, clock: systemClock });
  caches.run(life.signal).catch((error: unknown) => assert.fail(String(error)));
});

after(async () => {
  life.abort();
  rights.close();
  await kubectl(["delete", "namespace", namespace, "--timeout=120s"]);
  const cluster = `${namespace}-${RELEASE}`;
  await kubectl(["delete", "clusterrole,clusterrolebinding", cluster, "--ignore-not-found"]);
  for (const name of ours) await deleteDefinitions("crd", name);
});

/** A fake connection to the store's nodes, which reports every pod as unreachable. */
const silent: MembersPort = {
  queryNodes: async (_, { pods }) =>
    pods.map(({ name }) => ({ pod: name, type: "unreachable", why: "nobody is there" })),
  execute: async () => assert.fail("a store that does not respond is asked for nothing"),
  confirmMembers: async () => new Set(),
  forget: () => undefined,
};

async function applyCluster(spec: object): Promise<void> {
  const kind = { apiVersion: "kvcluster.io/v1alpha1", kind: "KVCluster" };
  const object = { ...kind, metadata: { name: key.name }, spec };
  await kubectl(["apply", "-n", namespace, "-f", "-"], JSON.stringify(object));
}

/** Reconciles until a pass makes no more changes to Kubernetes objects. */
async function settle(): Promise<void> {
  const defaults = {
    image: "localhost/kvcluster/none:0",
    operatorNamespace: namespace,
    operatorLabels: {},
  };
  const parts: ReconcileOptions = {
    ...{ kube: port, members: silent, plan, defaults, operatorClass: "test" },
    clock: { now: Date.now },
  };
  await becomes(
    "the objects are as the spec wants them",
    async () => {
      const result = await reconcile(parts, key);
      assert.equal(result.type, "reconciled");
      assert.ok(result.type === "reconciled");
      const rejected = result.failures.filter(({ code }) => code === "forbidden");
      assert.deepEqual(rejected, []);
      return result.done.length + result.failures.length === 0 || new NotYet(result.done.join());
    },
    { withinMs: 60_000 },
  );
}

async function act(...actions: readonly KubeAction[]): Promise<void> {
  const cluster = await port.cluster(key, "fresh");
  assert.ok(cluster !== null);
  for (const action of actions) await port.execute(cluster, action);
}

function uidOf(what: string): Promise<string> {
  return kubectl(["get", what, "-n", namespace, "-o", "jsonpath={.metadata.uid}"]);
}

function holds(what: string, check: () => Promise<boolean>): Promise<unknown> {
  return becomes(what, async () => (await check()) || new NotYet("no"), { withinMs: 90_000 });
}

/** Returns a KVCluster spec with all optional features turned on, or all turned off. */
function switched(enabled: boolean): object {
  return {
    replicas: 1,
    networkPolicy: { enabled },
    ...(enabled ? { tls: { mode: "CertManager", issuerRef: { name: "company" } } } : {}),
    monitoring: {
      serviceMonitor: { enabled },
      prometheusRule: { enabled },
      dashboard: { enabled },
    },
  };
}

test("the operator can reconcile a cluster with the chart's permissions", {
  timeout: 300_000,
}, async () => {
  assert.equal(await checkCrd(connection), null);
  await caches.waitForSync(AbortSignal.timeout(30_000));
  await holds("prometheus-operator is known", async () => {
    const { prometheusRule, serviceMonitor } = caches.capabilities;
    return prometheusRule && serviceMonitor;
  });
  await applyCluster(switched(true));
  await holds("the cluster is seen", async () => (await port.cluster(key)) !== null);
  await settle();
  // Fake a backup status, because the operator creates its restore test CronJob only then.
  await applyCluster({ ...switched(true), backup: { s3: { url: "s3://backups/store" } } });
  const patch = JSON.stringify({
    status: { backup: { timeline: "a", periods: [], keysNeeded: [] } },
  });
  await kubectl([
    "patch",
    "kvc/store",
    "-n",
    namespace,
    "--subresource=status",
    "--type=merge",
    "-p",
    patch,
  ]);
  await holds(
    "the timeline is seen",
    async () => (await port.cluster(key))?.status?.backup !== undefined,
  );
  await settle();
  const reported = { type: "Normal", reason: "Scaling", note: "from 1 to 3" } as const;
  const cluster = await port.cluster(key, "fresh");
  assert.ok(cluster !== null);
  await port.recordEvent(cluster, reported);
  // A second operator process records the same Event, which increments its count.
  const restarted = new EventRecorder({ connection, clock: systemClock, instance: "other" });
  await restarted.record(cluster, reported);

  await applyCluster({ ...switched(false), podTemplate: { labels: { a: "b" } } });
  await holds("the change is seen", async () => {
    const seen = await port.cluster(key);
    return seen?.spec.networkPolicy.enabled === false;
  });
  await settle();
  await port.observe(cluster, "fresh");
});

/**
 * Reports whether a quota is enforced. Kubernetes must count existing objects first, which takes
 * half a minute while CRDs change, as they do here. A pod that is created earlier stays.
 */
async function isEnforced(quota: string): Promise<boolean> {
  const pod = { apiVersion: "v1", kind: "Pod", metadata: { name: "probe" }, spec: IDLE_POD };
  const create = ["create", "--dry-run=server", "-n", namespace, "-f", "-"];
  const { stderr } = await run("kubectl", create, { input: JSON.stringify(pod) });
  return stderr.includes(`exceeded quota: ${quota}`);
}

test("the operator reads from Events why a quota rejects a pod", {
  timeout: 400_000,
}, async (t) => {
  await holds("there is a pod", () => exists(["pod", "store-0", "-n", namespace]));
  const removeQuota = ["delete", "quota", "none", "--ignore-not-found", "-n", namespace];
  t.after(() => kubectl(removeQuota));
  await kubectl(["create", "quota", "none", "--hard=pods=0", "-n", namespace]);
  await holds("the quota is enforced", () => isEnforced("none"));
  // Deletes the pod so that the quota rejects its replacement. It may be gone already.
  await kubectl(["delete", "pod", "store-0", "--ignore-not-found", "-n", namespace]);
  const cluster = await port.cluster(key, "fresh");
  assert.ok(cluster !== null);
  await holds("it is rejected", async () => {
    const [rejected] = (await port.observe(cluster, "fresh")).rejectedPods;
    return rejected?.name === "store-0" && rejected.why?.includes("exceeded quota") === true;
  });
  await kubectl(removeQuota);
  await holds("it is made again", () => exists(["pod", "store-0", "-n", namespace]));
});

test("the chart's RBAC rules allow the operator actions that only occur with running pods, such as evictions", {
  timeout: 120_000,
}, async () => {
  const claim = "data-store-0";
  await holds("there is a claim", () => exists(["pvc", claim, "-n", namespace]));
  const headless = { kind: "Service", apiVersion: "v1" };
  const why = "test";
  const evicted = await uidOf("pod/store-0");
  await act({ type: "evictPod", pod: "store-0", uid: evicted, why });
  await holds("it is made again", async () => (await uidOf("pod/store-0")) !== evicted);
  const cluster = await port.cluster(key, "fresh");
  assert.ok(cluster !== null);
  const { children } = await port.observe(cluster, "fresh");
  const set = children.get("StatefulSet/store");
  assert.ok(set !== undefined);
  const { apiVersion, kind, spec } = set;
  const object = { apiVersion, kind, metadata: { namespace, name: "store" }, spec };
  await act(
    { type: "setOwned", kind: "PersistentVolumeClaim", name: claim, isOwned: true },
    { type: "setOwned", kind: "Secret", name: "store-auth", isOwned: true },
    { type: "orphanStatefulSet", uid: await uidOf("statefulset/store"), object, why },
  );
  // Retries, because a pod that is being recreated gets another UID a moment later.
  await holds("the pod is deleted", async () => {
    await act({
      type: "deletePod",
      pod: "store-0",
      uid: await uidOf("pod/store-0"),
      force: true,
      why,
    });
    return true;
  });
  const uid = await uidOf("service/store-peers");
  const metadata = { namespace, name: "store-peers", uid };
  await act(
    { type: "deleteChild", object: { ...headless, metadata }, why },
    { type: "deleteClaim", claim, uid: await uidOf(`pvc/${claim}`), member: "store-0", why },
  );
});

test("the operator's RBAC rules from the Helm chart let it create the volume claim and the pod for a restore", {
  timeout: 60_000,
}, async () => {
  const metadata = { name: "restored", namespace };
  const labels = { "kvcluster.io/cluster": key.name };
  const size = { requests: { storage: "1Gi" } };
  const claim = { accessModes: ["ReadWriteOnce"], resources: size };
  const parts = [
    { kind: "PersistentVolumeClaim", spec: claim },
    { kind: "Pod", spec: IDLE_POD },
  ];
  for (const part of parts) {
    const object = { apiVersion: "v1", metadata: { ...metadata, labels }, ...part };
    await act({ type: "apply", object, isNew: true, why: "test" });
  }
});

test("the chart's permissions cover a recovery, and a KVRestore's target is immutable", {
  timeout: 60_000,
}, async () => {
  const salvage = { clusterId: "a".repeat(32) };
  const kind = { apiVersion: "kvcluster.io/v1alpha1", kind: "KVRestore" };
  const request = { ...kind, metadata: { name: "again" }, spec: { cluster: key.name, salvage } };
  await kubectl(["create", "-n", namespace, "-f", "-"], JSON.stringify(request));
  const merge = ["patch", "kvrestore/again", "-n", namespace, "--type=merge", "-p"];
  const patch = (spec: object): Promise<string> => kubectl([...merge, JSON.stringify({ spec })]);
  await patch({ salvage: { skipMembers: ["store-1"] } });
  await assert.rejects(patch({ salvage: { clusterId: "b" } }), /immutable/);
  await assert.rejects(patch({ cluster: "other" }), /immutable/);
  const cluster = await port.cluster(key, "fresh");
  assert.ok(cluster !== null);
  const [restore] = (await port.observe(cluster, "fresh")).restores;
  assert.deepEqual(restore?.status, { observedGeneration: -1, phase: "Pending" });
  const { name, resourceVersion } = restore.metadata;
  const status = { observedGeneration: 2, phase: "Running" } as const;
  const write = { type: "writeRestoreStatus", name, resourceVersion, status } as const;
  const claim = { claim: "restored", uid: await uidOf("pvc/restored") };
  const recovered = { from: "a", to: "b" };
  await act(write, { type: "commitRecovery", ...claim, recovered });
  await act({ type: "supersedeClaim", ...claim });
  await assert.rejects(act(write), { code: "conflict" });
  await assert.rejects(act({ type: "supersedeClaim", ...claim, uid: "x" }), { code: "conflict" });
});

test("the chart's permissions cover a KVUser, and its CRD rejects what could widen its access", async () => {
  const apply = (spec: object, name = "app"): Promise<string> => {
    const kind = { apiVersion: "kvcluster.io/v1alpha1", kind: "KVUser", metadata: { name } };
    const user = { ...kind, spec: { cluster: { name: key.name }, ...spec } };
    return kubectl(["apply", "-n", namespace, "-f", "-"], JSON.stringify(user));
  };
  await apply({ grants: [{ prefix: "", verbs: ["read"] }] });
  await assert.rejects(apply({ cluster: { name: "other" } }), /immutable/);
  await assert.rejects(apply({ grants: [{ prefix: "", verbs: ["admin"] }] }), /Unsupported/);
  await assert.rejects(apply({ grants: [{ prefix: "é", verbs: ["read"] }] }), /must be ASCII/);
  await assert.rejects(apply({ keyNamespace: "a" }), /end with a slash/);
  await assert.rejects(apply({ quota: {} }), /at least one/);
  await assert.rejects(apply({}, "a".repeat(64)), /at most 63/);
  const [user = assert.fail("it isn't listed")] = (await port.users.list(key, "fresh")).valid;
  await port.users.execute({ type: "updateSecret", user, accepted: [], connection: {} });
  await port.users.execute({ type: "writeStatus", user, status: { observedGeneration: 1 } });
  assert.partialDeepStrictEqual(await port.users.secret(user), { generation: 1 });
});

test("the chart's permissions cover a shard's lifecycle, including reverting an edit", {
  timeout: 60_000,
}, async () => {
  const parent = await port.cluster(key, "fresh");
  assert.ok(parent !== null);
  const name = "store-s1";
  const shardOf = { name: key.name, uid: parent.metadata.uid, number: 1, joined: false };
  const spec = shardSpec(parent, { shardOf, bootstrap: {}, image: "localhost/kvcluster/none:0" });
  const object = buildShard(parent, name, spec);
  const looksEdited = async (): Promise<boolean> =>
    isEdited((await port.cluster({ namespace, name }, "fresh")) ?? assert.fail("it's gone"));
  await act({ type: "writeShard", object, uid: null });
  assert.equal(await looksEdited(), false);
  const edit = JSON.stringify({ spec: { podTemplate: { priorityClassName: "high" } } });
  await kubectl(["patch", "kvc", name, "-n", namespace, "--type=merge", "-p", edit]);
  assert.equal(await looksEdited(), true);
  await act({ type: "writeShard", object, uid: await uidOf(`kvc/${name}`) });
  assert.equal(await looksEdited(), false);
  const budget = { apiVersion: "policy/v1", kind: "PodDisruptionBudget" };
  await kubectl(["create", "pdb", name, "-n", namespace, "--selector=a=b", "--min-available=1"]);
  for (const { apiVersion, kind } of [object, budget]) {
    const metadata = { namespace, name, uid: await uidOf(`${kind}/${name}`) };
    await act({ type: "deleteShardObject", object: { apiVersion, kind, metadata }, why: "test" });
  }
});

test("a pod's dry run passes if the pod that it replaces fills a quota, but not if it exceeds it", async () => {
  const inNamespace = (...words: string[]) => kubectl(["-n", namespace, ...words]);
  // The deadline puts only this pod in the quota's scope.
  const spec = { ...IDLE_POD, activeDeadlineSeconds: 600, schedulerName: "none" };
  const manifest = { apiVersion: "v1", kind: "Pod", metadata: { name: "full-0", namespace }, spec };
  const pod = JSON.parse(await kubectl(["create", "-ojson", "-f", "-"], JSON.stringify(manifest)));
  const metadata = { ...pod.metadata, name: "full" };
  const set = {
    apiVersion: "apps/v1",
    kind: "StatefulSet",
    metadata,
    spec: { template: { spec } },
  };
  const tryWith = async (pods: number): Promise<string | null> => {
    await inNamespace(
      "create",
      "quota",
      `pods-${pods}`,
      `--hard=pods=${pods}`,
      "--scopes=Terminating",
    );
    await inNamespace("wait", `quota/pods-${pods}`, "--for=jsonpath={.status.used.pods}=1");
    const rejection = await tryReplacement(connection, set, [pod]);
    await inNamespace("delete", "quota", `pods-${pods}`);
    return rejection;
  };
  assert.equal(await tryWith(1), null);
  assert.match((await tryWith(0)) ?? "", /exceeded quota/);
  // A quota also responds with 403. The results above show that no permission was missing.
  rights.rejected.delete(
    `POST /api/v1/namespaces/${namespace}/pods?fieldManager=kvcluster-operator&dryRun=All`,
  );
});

test("the operator can acquire, renew and release the Lease", { timeout: 60_000 }, async () => {
  const lease = { namespace, name: RELEASE };
  const parts = { connection, clock: systemClock, random: Math.random, lease };
  for (const identity of ["first", "second"]) {
    const elector = new LeaseElector({ ...parts, identity });
    const stop = new AbortController();
    await elector.run(stop.signal, async () => stop.abort());
  }
  const transitions = ["get", "lease", RELEASE, "-n", namespace, "-o"];
  assert.equal(await kubectl([...transitions, "jsonpath={.spec.leaseTransitions}"]), "1");
});

test("no request was forbidden, and every permission that the chart grants was used", () => {
  assert.deepEqual([...rights.rejected], []);
  const needed = new Set([...rights.used, ...rights.usedForOwners]);
  assert.deepEqual([...needed].sort(), [...new Set(granted)].sort());
});

test("the operator deletes no Secret, ServiceAccount or Certificate, although it may", () => {
  for (const resource of ["/secrets", "/serviceaccounts", "cert-manager.io/certificates"]) {
    assert.equal(rights.used.has(`delete ${resource}`), false, resource);
  }
});
