/** `kv undo` on a whole Kubernetes with its controllers and kubelets. Needs the lab. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { startKv } from "../../integration/etcd/copy.test-kit.ts";
import { eventually } from "../../integration/harness/polling.test-kit.ts";
import { Kube, type KubeItem } from "../harness/kube.test-kit.ts";
import { bringUpLab, reachLab } from "../harness/lab.test-kit.ts";
import { createStore, takeLabDown, useLabOn } from "./lab-on-store.ts";

const WAIT = { withinMs: 180_000, everyMs: 500 };
const CLAIMS = ["kept", "lost"];
const KINDS = "deploy,rs,svc,cm,secret,sa,pvc,widgets";

const definition = `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: { name: widgets.example.com }
spec:
  group: example.com
  scope: Namespaced
  names: { kind: Widget, plural: widgets }
  versions:
    - { name: v1, served: true, storage: true, schema: { openAPIV3Schema: { type: object } } }
`;

/** A Deployment that serves a ConfigMap and a Secret, and a Pod without an owner. */
const application = `
---
{ apiVersion: v1, kind: ConfigMap, metadata: { name: pages }, data: { page: hello } }
---
{ apiVersion: v1, kind: Secret, metadata: { name: words }, stringData: { word: secret } }
---
{ apiVersion: example.com/v1, kind: Widget, metadata: { name: widget } }
---
apiVersion: v1
kind: Service
metadata: { name: web }
spec: { type: NodePort, selector: { app: web }, ports: [{ port: 80 }] }
---
apiVersion: v1
kind: Pod
metadata: { name: client }
spec:
  terminationGracePeriodSeconds: 1
  containers: [{ name: main, image: "busybox:1", command: [sleep, "3600"] }]
---
${deploymentOf("web", ["configMap: { name: pages }", "secret: { secretName: words }"])}
`;

/** A Deployment that serves two volumes, of which the test retains one. */
const database = `
${CLAIMS.map(claimOf).join("")}
apiVersion: v1
kind: Service
metadata: { name: db }
spec: { selector: { app: db }, ports: [{ port: 80 }] }
---
${deploymentOf(
  "db",
  CLAIMS.map((name) => `persistentVolumeClaim: { claimName: ${name} }`),
)}
`;

function claimOf(name: string): string {
  return `
apiVersion: v1
kind: PersistentVolumeClaim
metadata: { name: ${name} }
spec: { accessModes: [ReadWriteOnce], resources: { requests: { storage: 320Mi } } }
---`;
}

function deploymentOf(name: string, [a, b]: readonly string[]): string {
  return `
apiVersion: apps/v1
kind: Deployment
metadata: { name: ${name} }
spec:
  selector: { matchLabels: { app: ${name} } }
  template:
    metadata: { labels: { app: ${name} } }
    spec:
      terminationGracePeriodSeconds: 1
      volumes: [{ name: a, ${a} }, { name: b, ${b} }]
      containers:
        - name: main
          image: busybox:1
          command: [httpd, -f, -h, /www]
          volumeMounts: [{ name: a, mountPath: /www/a }, { name: b, mountPath: /www/b }]
`;
}

async function install(kube: Kube): Promise<void> {
  await kube.kubectl(["apply", "-f", "-"], { input: definition });
  await kube.kubectl(["wait", "--for=condition=Established", "crd/widgets.example.com"]);
  for (const namespace of ["shop", "shop2"]) {
    await kube.kubectl(["create", "namespace", namespace]);
    const account = `/api/v1/namespaces/${namespace}/serviceaccounts/default`;
    await eventually("the default ServiceAccount exists", () => kube.find(account), WAIT);
    await kube.kubectl(["apply", "-n", namespace, "-f", "-"], { input: application });
  }
  await kube.kubectl(["apply", "-n", "shop", "-f", "-"], { input: database });
  for (const namespace of ["shop", "shop2", "kube-system"]) {
    await kube.kubectl(["rollout", "status", "deployment", "-n", namespace, "--timeout=110s"]);
  }
  const write = "echo kept > /www/a/file; echo lost > /www/b/file; sync";
  await kube.kubectl(["exec", "-n", "shop", "deployment/db", "--", "sh", "-c", write]);
  const volume = await kube.kubectl([
    "get",
    "-n",
    "shop",
    "pvc/kept",
    "-ojsonpath={.spec.volumeName}",
  ]);
  const retain = '{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}';
  await kube.kubectl(["patch", "pv", volume, "-p", retain]);
}

/** Waits until a Service responds to a Pod of another namespace. */
async function serves(kube: Kube, url: string, text: string): Promise<void> {
  const wget = `exec -n shop2 client -- timeout 3 wget -qO- http://${url}`.split(" ");
  await eventually(`${url} responds`, async () => (await kube.kubectl(wget)).trim() === text, WAIT);
}

/** Returns a field of the metadata of many objects, by their kinds and names. */
async function listField(
  kube: Kube,
  args: readonly string[],
  field: "uid" | "resourceVersion",
): Promise<Record<string, string>> {
  const { items }: { items: KubeItem[] } = JSON.parse(
    await kube.kubectl(["get", "-ojson", ...args]),
  );
  return Object.fromEntries(
    items.map(({ kind, metadata }) => [
      `${kind} ${metadata.namespace}/${metadata.name}`,
      metadata[field],
    ]),
  );
}

/** Describes the other namespaces. A Pod's status is left out, as its kubelet updates it. */
async function listElsewhere(kube: Kube): Promise<object> {
  const others = ["-A", "--field-selector=metadata.namespace!=shop"];
  const { items }: { items: (KubeItem & { spec: object })[] } = JSON.parse(
    await kube.kubectl(["get", "pods", "-ojson", ...others]),
  );
  return {
    pods: items.map(({ metadata, spec }) => ({ ...metadata, resourceVersion: "", spec })),
    versions: await listField(kube, [KINDS, ...others], "resourceVersion"),
  };
}

test("kv undo brings deletions back into a whole Kubernetes", async (t) => {
  takeLabDown();
  const { store, caFile, etcdFlags } = await createStore();
  t.after(() => store.destroy());
  await store.form();
  useLabOn(etcdFlags());
  await bringUpLab();
  await reachLab();
  const kube = await Kube.connect();
  t.after(() => kube.close());
  const endpoints = store.nodes.map(({ clientAddress }) => clientAddress).join();
  const undo = async (words: string): Promise<string> => {
    const flags = ["--yes", "--endpoints", endpoints, "--ca-file", caFile];
    const output = await startKv(t, store, ["undo", ...words.split(" "), ...flags]).exits(0);
    t.diagnostic(`kv undo ${words}\n${output}`);
    return output;
  };
  const uids = () => listField(kube, [KINDS, "-n", "shop"], "uid");
  await install(kube);
  await serves(kube, "db.shop/b/file", "lost");

  await t.test("a deleted namespace serves again, and no other namespace changes", async () => {
    const { "PersistentVolumeClaim shop/lost": _, ...before } = await uids();
    await kube.kubectl(["delete", "namespace", "shop", "--wait=false"]);
    await kube.kubectl(["create", "configmap", "newer", "-n", "shop2"]);
    await kube.kubectl(["delete", "widget", "widget", "-n", "shop2"]);
    const others = await listElsewhere(kube);
    assert.match(await undo("namespace/shop"), /PersistentVolumeClaim lost: .*EMPTY/);
    await serves(kube, "web.shop/a/page", "hello");
    await serves(kube, "web.shop/b/word", "secret");
    const runs = ["exec", "-n", "shop", "client", "--", "true"];
    await eventually("the Pod without an owner runs", () => kube.kubectl(runs), WAIT);
    await serves(kube, "db.shop/a/file", "kept");
    const find = ["exec", "-n", "shop", "deployment/db", "--", "find", "/www/b", "-type", "f"];
    assert.equal(await kube.kubectl(find), "");
    assert.partialDeepStrictEqual(await uids(), before);
    assert.deepEqual(await listElsewhere(kube), others);
    assert.match(await kube.kubectl(["get", "ipaddresses"]), /services\/shop\/web/);
  });

  await t.test("a Deployment, a kind and a terminating claim come back", async () => {
    const before = await uids();
    await kube.kubectl(["delete", "-n", "shop", "deployment/web", "--cascade=foreground"]);
    await kube.kubectl(["delete", "-n", "shop", "widgets", "--all"]);
    await kube.kubectl(["delete", "-n", "shop", "pvc/lost", "--wait=false"]);
    for (const words of ["deploy/web", "widgets"]) await undo(`${words} -n shop`);
    assert.match(await undo("pvc/lost -n shop"), /cancel deletion/);
    await serves(kube, "web.shop/a/page", "hello");
    assert.deepEqual(await uids(), before);
    assert.doesNotMatch(await kube.kubectl(["get", "pvc", "-n", "shop"]), /Terminating/);
  });
  store.assertNoUnexpectedEnd();
});
