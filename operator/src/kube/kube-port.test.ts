import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { base64, CLUSTER_UID, clusterWith, wireCluster } from "../../testing/kube/kube-fixtures.ts";
import {
  type Exchange,
  ManualClock,
  ScriptedApiServer,
  wireObject,
} from "../../testing/kube/scripted-api-server.ts";
import { controllerRef, type KubeAction, RESTORE_ANNOTATION } from "../model/index.ts";
import type { KubePort } from "../reconcile/index.ts";
import { Caches } from "./cache/caches.ts";
import { OwnWrites } from "./cache/own-writes.ts";
import { decodeItem } from "./client/page-list.ts";
import { resources } from "./client/resources.ts";
import { EventRecorder } from "./event-recorder.ts";
import { createKubePort } from "./kube-port.ts";
import { TokenIssuer } from "./secrets/token-issuer.ts";

const KEY = { namespace: "shop", name: "store" };
const SHOP = "namespaces/shop";
const CLUSTER = `/apis/kvcluster.io/v1alpha1/${SHOP}/kvclusters/store`;
const cluster = clusterWith();

interface Bench {
  readonly server: ScriptedApiServer;
  readonly port: KubePort;
  readonly caches: Caches;
}

async function start(t: TestContext): Promise<Bench> {
  const server = await ScriptedApiServer.start(t);
  const clock = new ManualClock();
  const connection = server.connect(clock);
  const onChange = (): void => undefined;
  const parts = { connection, clock, random: () => 0.5, onChange };
  const caches = new Caches({ ...parts, watchNamespaces: [] });
  const issuer = new TokenIssuer(parts);
  const events = new EventRecorder({ connection, clock, instance: "me" });
  const port = createKubePort({ connection, caches, issuer, events, clock });
  return { server, caches, port };
}

/** Executes an action and returns the single request that it sends. */
async function requestOf(bench: Bench, action: KubeAction, response: object): Promise<Exchange> {
  const done = bench.port.execute(cluster, action);
  const request = await bench.server.next();
  request.reply(200, response);
  await done;
  return request;
}

const wireStatefulSet = wireObject("store", "1");

const createSecret = {
  type: "createSecret",
  name: "store-auth",
  contents: "jwtSecret",
  labels: { a: "b" },
  isOwned: false,
} as const;

test("a desired object is force-applied in full under the operator's field manager", async (t) => {
  const bench = await start(t);
  const object = {
    apiVersion: "networking.k8s.io/v1",
    kind: "NetworkPolicy",
    metadata: { namespace: "shop", name: "store" },
    spec: { ingress: [{ from: [{ podSelector: {} }], unheardOf: 1 }] },
  };
  const action = { type: "apply", object, why: "created" } as const;
  const request = await requestOf(bench, action, wireStatefulSet);
  assert.equal(request.method, "PATCH");
  assert.equal(request.path, `/apis/networking.k8s.io/v1/${SHOP}/networkpolicies/store`);
  assert.equal(request.url.search, "?fieldManager=kvcluster-operator&force=true");
  assert.equal(request.headers["content-type"], "application/apply-patch+yaml");
  assert.deepEqual(request.json(), object);
});

test("fields that others added are removed by a patch before the desired object is applied", async (t) => {
  const bench = await start(t);
  const object = { apiVersion: "v1", kind: "Service", metadata: { ...KEY, name: "store" } };
  const overwrite = { spec: { selector: null } };
  const done = bench.port.execute(cluster, { type: "apply", object, overwrite, why: "edited" });
  const patch = await bench.server.next();
  assert.equal(patch.headers["content-type"], "application/merge-patch+json");
  assert.deepEqual(patch.json(), overwrite);
  patch.reply(200, {});
  const apply = await bench.server.next();
  assert.equal(apply.headers["content-type"], "application/apply-patch+yaml");
  apply.reply(200, wireStatefulSet);
  await done;
});

test("the operator creates a shard's KVCluster, or replaces the spec of an existing one if its uid is unchanged", async (t) => {
  const bench = await start(t);
  const metadata = { ...KEY, annotations: { ours: "new" } };
  const object = { ...Object(wireCluster()), metadata, spec: { replicas: 3 } };
  const action = { type: "writeShard", object, uid: null } as const;
  assert.equal((await requestOf(bench, action, wireCluster())).method, "POST");
  const edited = Object(wireCluster("7", { paused: true }));
  edited.metadata.annotations = { ours: "old", theirs: "kept" };
  const done = bench.port.execute(cluster, { ...action, uid: CLUSTER_UID });
  (await bench.server.next()).reply(200, edited);
  const put = await bench.server.next();
  put.reply(200, edited);
  await done;
  const { spec, metadata: sent } = Object(put.json());
  assert.deepEqual([put.method, sent.resourceVersion, spec], ["PUT", "7", { replicas: 3 }]);
  assert.deepEqual(sent.annotations, { ours: "new", theirs: "kept" });
  await assert.rejects(requestOf(bench, { ...action, uid: "other" }, edited), { code: "conflict" });
});

test("every deletion has the observed uid as a precondition", async (t) => {
  const bench = await start(t);
  const pdb = {
    apiVersion: "policy/v1",
    kind: "PodDisruptionBudget",
    metadata: { namespace: "shop", name: "store", uid: "u1" },
  };
  const pod = { type: "deletePod", pod: "store-1", uid: "u1", why: "" } as const;
  const claim = { type: "deleteClaim", claim: "data-store-1", uid: "u1", why: "" } as const;
  const cases: readonly (readonly [KubeAction, string, object])[] = [
    [
      { type: "deleteChild", object: pdb, why: "" },
      "/apis/policy/v1/_/poddisruptionbudgets/store",
      {},
    ],
    [{ ...pod, force: false }, "/api/v1/_/pods/store-1", {}],
    [{ ...pod, force: true }, "/api/v1/_/pods/store-1", { gracePeriodSeconds: 0 }],
    [{ ...claim, member: "store-1" }, "/api/v1/_/persistentvolumeclaims/data-store-1", {}],
  ];
  for (const [action, path, more] of cases) {
    const request = await requestOf(bench, action, {});
    assert.equal(request.method, "DELETE");
    assert.equal(request.path, path.replace("_", SHOP));
    assert.deepEqual(request.json(), {
      apiVersion: "v1",
      kind: "DeleteOptions",
      preconditions: { uid: "u1" },
      propagationPolicy: "Background",
      ...more,
    });
  }
});

test("deleting an object succeeds if it's already gone, and fails if its uid has changed", async (t) => {
  const bench = await start(t);
  const action = { type: "deletePod", pod: "store-1", uid: "u1", force: false, why: "" } as const;
  const gone = bench.port.execute(cluster, action);
  (await bench.server.next()).reject(404, "NotFound");
  await gone;
  const younger = bench.port.execute(cluster, action);
  const rejected = assert.rejects(younger, { name: "KubeError", code: "conflict" });
  (await bench.server.next()).reject(409, "Conflict");
  await rejected;
});

test("an eviction has the observed uid as a precondition, and a rejection is reported once", async (t) => {
  const bench = await start(t);
  const action = { type: "evictPod", pod: "store-1", uid: "u1", why: "" } as const;
  const request = await requestOf(bench, action, {});
  assert.deepEqual(
    [request.method, request.path],
    ["POST", `/api/v1/${SHOP}/pods/store-1/eviction`],
  );
  assert.deepEqual(request.json(), {
    apiVersion: "policy/v1",
    kind: "Eviction",
    metadata: { namespace: "shop", name: "store-1" },
    deleteOptions: { preconditions: { uid: "u1" } },
  });
  const gone = bench.port.execute(cluster, action);
  (await bench.server.next()).reject(404, "NotFound");
  await gone;
  const rejected = assert.rejects(bench.port.execute(cluster, action), {
    code: "disruptionBudget",
    message: /violate .*The disruption budget store needs 2 healthy pods and has 2 currently/,
  });
  const cause = "The disruption budget store needs 2 healthy pods and has 2 currently";
  (await bench.server.next()).reply(429, {
    kind: "Status",
    reason: "TooManyRequests",
    message: "Cannot evict pod as it would violate the pod's disruption budget.",
    details: { causes: [{ reason: "DisruptionBudget", message: cause }] },
  });
  await rejected;
  assert.equal(bench.server.count, 3, "it is not tried again at once");
  const replaced = assert.rejects(bench.port.execute(cluster, action), { code: "conflict" });
  (await bench.server.next()).reject(409, "Conflict");
  await replaced;
});

test("creating a Secret that already exists succeeds and leaves it unchanged", async (t) => {
  const bench = await start(t);
  const done = bench.port.execute(cluster, createSecret);
  const create = await bench.server.next();
  assert.deepEqual([create.method, create.path], ["POST", `/api/v1/${SHOP}/secrets`]);
  create.reject(409, "AlreadyExists");
  await done;
  assert.equal(bench.server.count, 1);
});

test("the error for a rejected Secret doesn't include its contents", async (t) => {
  const bench = await start(t);
  const done = bench.port.execute(cluster, createSecret);
  const failed = done.then(
    () => assert.fail("it succeeded"),
    (error: Error) => error.message,
  );
  const create = await bench.server.next();
  create.reply(422, { kind: "Status", reason: "Invalid", message: `cannot take ${create.body}` });
  assert.equal(await failed, `POST /api/v1/${SHOP}/secrets returned 422 Invalid`);
});

test("a volume claim is expanded by a merge patch of its storage request", async (t) => {
  const bench = await start(t);
  const action = { type: "resizeClaim", claim: "data-store-0", size: "2Gi" } as const;
  const request = await requestOf(bench, action, {});
  assert.equal(request.path, `/api/v1/${SHOP}/persistentvolumeclaims/data-store-0`);
  assert.equal(request.headers["content-type"], "application/merge-patch+json");
  assert.deepEqual(request.json(), { spec: { resources: { requests: { storage: "2Gi" } } } });
});

const unmanagedObject = {
  apiVersion: "x/v1",
  kind: "Backup",
  name: "b",
  uid: "u9",
  controller: true,
};
const ours = { apiVersion: "kvcluster.io/v1alpha1", kind: "KVCluster", name: "store" };

test("the operator adds or removes its owner reference with a resourceVersion check, and keeps other owners", async (t) => {
  const bench = await start(t);
  const patchOf = async (isOwned: boolean, owners: readonly object[]): Promise<unknown> => {
    const name = "data-store-0";
    const action = { type: "setOwned", kind: "PersistentVolumeClaim", name, isOwned } as const;
    const done = bench.port.execute(cluster, action);
    const metadata = { ...Object(wireObject(name, "7")).metadata, ownerReferences: owners };
    (await bench.server.next()).reply(200, { metadata });
    const patch = await bench.server.next();
    patch.reply(200, { metadata });
    await done;
    const sent = Object(patch.json()["metadata"]);
    assert.equal(sent.resourceVersion, "7");
    return sent.ownerReferences;
  };
  const full = { ...ours, uid: CLUSTER_UID, blockOwnerDeletion: true };
  assert.deepEqual(await patchOf(true, []), [{ ...full, controller: true }]);
  assert.deepEqual(await patchOf(true, [unmanagedObject]), [unmanagedObject, full]);
  assert.deepEqual(await patchOf(false, [full, unmanagedObject]), [unmanagedObject]);
  const earlier = { ...full, uid: "uid-of-an-earlier-store", controller: true };
  assert.deepEqual(await patchOf(true, [earlier]), [{ ...full, controller: true }]);
  assert.deepEqual(await patchOf(false, [earlier, unmanagedObject]), [unmanagedObject]);
});

test("status is applied to the status subresource, conditional on the observed version", async (t) => {
  const bench = await start(t);
  const done = bench.port.writeStatus(cluster, { clusterId: "c1" });
  const request = await bench.server.next();
  assert.deepEqual([request.method, request.path], ["PATCH", `${CLUSTER}/status`]);
  assert.deepEqual(request.json(), {
    apiVersion: "kvcluster.io/v1alpha1",
    kind: "KVCluster",
    metadata: { ...KEY, resourceVersion: "100" },
    status: { clusterId: "c1" },
  });
  request.reply(200, wireCluster("101"));
  await done;
  const again = bench.port.writeStatus(cluster, { clusterId: "c1", leader: "store-0" });
  const second = await bench.server.next();
  assert.equal(Object(second.json()["metadata"]).resourceVersion, "101", "our own write is known");
  second.reject(409, "Conflict");
  await assert.rejects(again, { code: "conflict" });
});

test("the next reconcile sees a written status, even while the watch lags", async (t) => {
  const bench = await start(t);
  const stop = new AbortController();
  const ended = bench.caches.run(stop.signal);
  t.after(async () => {
    stop.abort();
    await ended;
  });
  const isOfClusters = ({ path }: Exchange): boolean => path.endsWith("/kvclusters");
  const list = await bench.server.next(isOfClusters);
  list.reply(200, { metadata: { resourceVersion: "100" }, items: [wireCluster("100")] });
  const watch = await bench.server.next(isOfClusters);
  watch.open();
  const first = await bench.port.cluster(KEY);
  assert.ok(first !== null);
  const done = bench.port.writeStatus(first, { clusterId: "c1" });
  const write = await bench.server.next(({ method }) => method === "PATCH");
  write.reply(200, { ...wireCluster("101"), status: { clusterId: "c1" } });
  await done;
  const second = await bench.port.cluster(KEY);
  assert.equal(second?.status?.clusterId, "c1");
  assert.equal(second.metadata.resourceVersion, "101");
  watch.send("MODIFIED", { ...wireCluster("102"), status: { clusterId: "c1", leader: "x" } });
  while ((await bench.port.cluster(KEY))?.metadata.resourceVersion !== "102") {
    await new Promise((resolve) => setImmediate(resolve));
  }
});

test("the remembered status write of a cluster is dropped when the cluster is deleted", async (t) => {
  const bench = await start(t);
  const forgotten = t.mock.method(OwnWrites.prototype, "forget");
  assert.equal(await bench.port.cluster(KEY), null);
  assert.deepEqual(
    forgotten.mock.calls.map((call) => call.arguments[0]),
    [KEY],
  );
});

test("a fresh read bypasses the cache, and reports when the cluster was deleted", async (t) => {
  const bench = await start(t);
  const there = bench.port.cluster(KEY, "fresh");
  const request = await bench.server.next();
  assert.deepEqual([request.path, request.url.search], [CLUSTER, ""]);
  request.reply(200, wireCluster("200"));
  assert.equal((await there)?.metadata.resourceVersion, "200");
  const gone = bench.port.cluster(KEY, "fresh");
  (await bench.server.next()).reject(404, "NotFound");
  assert.equal(await gone, null);
});

test("a KVCluster that violates the schema is reported with the invalid field, and not reconciled", async (t) => {
  const bench = await start(t);
  const read = bench.port.cluster(KEY, "fresh");
  const failed = assert.rejects(read, { code: "malformed", message: /shop\/store: .*replicas/ });
  (await bench.server.next()).reply(200, wireCluster("1", { replicas: "many" }));
  await failed;
});

test("an invalid or oversized KVCluster gets an Event that says why", async (t) => {
  const bench = await start(t);
  const recorded = t.mock.method(EventRecorder.prototype, "record", async () => undefined);
  for (const [replicas, why] of [
    ["many", /replicas/],
    [Array(3000).fill(0), /make it smaller/],
  ] as const) {
    const scope = { resource: resources.kvCluster, isShared: true };
    bench.caches.cluster = () => decodeItem(scope, wireCluster("1", { replicas }));
    await assert.rejects(bench.port.cluster(KEY), { code: "malformed" });
    assert.match(recorded.mock.calls.at(-1)?.arguments[1]?.note ?? "", why);
  }
});

function restore(name: string, clusterName: string): object {
  const metadata = { ...Object(wireCluster()).metadata, name };
  return {
    metadata,
    spec: {
      cluster: clusterName,
      salvage: { clusterId: "c", skipMembers: [], skipArchive: false, abandon: false },
    },
  };
}

test("an uncached observation lists the StatefulSet, Services, pods and claims from the API server, but never lists Secrets", async (t) => {
  const bench = await start(t);
  const looking = bench.port.observe(cluster, "fresh");
  const paths: string[] = [];
  for (let i = 0; i < 13; i++) {
    const request = await bench.server.next();
    paths.push(request.path);
    const selector = request.query("labelSelector");
    const labels = { "kvcluster.io/cluster": "store" };
    if (request.path.endsWith("/pods") || request.path.endsWith("/persistentvolumeclaims")) {
      const ofPods = "app.kubernetes.io/name in (kvcluster,kvcluster-restore)";
      assert.equal(selector, `${ofPods},app.kubernetes.io/instance=store`);
      const names = request.path.endsWith("/pods") ? ["store-1", "store-0"] : ["data-store-0"];
      const items = names.map((name) => wireObject(name, "1"));
      request.reply(200, { metadata: { resourceVersion: "1" }, items });
    } else if (request.path.endsWith("/kvrestores")) {
      const items = [restore("b", "store"), restore("c", "other"), restore("a", "store")];
      request.reply(200, { metadata: { resourceVersion: "1" }, items });
    } else if (request.path.endsWith("/services")) {
      assert.equal(selector, "kvcluster.io/cluster in (store)");
      const items = [{ metadata: { ...Object(wireObject("store", "1")).metadata, labels } }];
      request.reply(200, { metadata: { resourceVersion: "1" }, items });
    } else if (request.path.endsWith("/statefulsets/store")) {
      const metadata = { ...Object(wireStatefulSet).metadata, labels };
      request.reply(200, { metadata, spec: { replicas: 2 } });
    } else if (request.path.endsWith("/store-auth")) {
      const { metadata } = Object(wireObject("store-auth", "1"));
      const data = { "jwt-secret": base64("short") };
      request.reply(200, { metadata: { ...metadata, labels }, data });
    } else if (request.path.endsWith("/store-keyring")) {
      const { metadata } = Object(wireObject("store-keyring", "1"));
      // This Secret lost its label but is still owned by the KVCluster, so it must be observed.
      request.reply(200, { metadata: { ...metadata, ownerReferences: [controllerRef(cluster)] } });
    } else if (/(store-peer|data-store-2)$/.test(request.path)) {
      request.reply(200, wireObject(request.path.split("/").at(-1) ?? "", "1"));
    } else request.reject(404, "NotFound");
  }
  const dryRun = await bench.server.next(({ method }) => method === "POST");
  dryRun.reject(403, "Forbidden");
  const view = await looking;
  assert.match(view.replacementError ?? "", /said Forbidden/);
  assert.deepEqual(paths.filter((path) => path.includes("/secrets")).sort(), [
    `/api/v1/${SHOP}/secrets/store-auth`,
    `/api/v1/${SHOP}/secrets/store-ca`,
    `/api/v1/${SHOP}/secrets/store-certificate`,
    `/api/v1/${SHOP}/secrets/store-keyring`,
    `/api/v1/${SHOP}/secrets/store-peer`,
    `/api/v1/${SHOP}/secrets/store-peer-certificates`,
  ]);
  assert.equal(view.statefulSet?.replicas, 2);
  assert.equal(view.restores.map(({ metadata }) => metadata.name).join(), "a,b");
  assert.deepEqual([...view.children.keys()], ["Service/store", "StatefulSet/store"]);
  assert.deepEqual(
    view.pods.map(({ name }) => name),
    ["store-0", "store-1"],
  );
  assert.deepEqual(
    view.claims.map(({ name }) => name),
    ["data-store-0"],
  );
  assert.deepEqual([...view.secrets.keys()].sort(), ["store-auth", "store-keyring"]);
  assert.deepEqual(
    [...view.unmanaged],
    ["Secret/store-peer", "PersistentVolumeClaim/data-store-2"],
    "without our label, though they have our names",
  );
  assert.match(view.secrets.get("store-auth")?.error ?? "", /has 5 bytes/);
  assert.equal(view.issuer.type, "unknown");
});

test("the operator reads ConfigMaps that the spec references with a list request, because it has no get permission", async (t) => {
  const bench = await start(t);
  const jwks = { configMapKeyRef: { name: "tokens", key: "dex.json" } };
  const issuer = { name: "dex", issuer: "https://dex", audiences: ["kv"], jwks };
  const issuers = [issuer, { ...issuer, name: "other", issuer: "https://other" }];
  const looking = bench.port.observe(clusterWith({ auth: { issuers } }));
  for (let i = 0; i < 7; i++) {
    const request = await bench.server.next();
    if (request.path.includes("/secrets/")) request.reject(404, "NotFound");
    else {
      assert.equal(request.path, `/api/v1/${SHOP}/configmaps`);
      assert.equal(request.query("fieldSelector"), "metadata.name=tokens");
      const data = { data: { "dex.json": "{}" }, binaryData: { der: "AA==" } };
      const items = [wireObject("tokens", "1", data)];
      request.reply(200, { metadata: { resourceVersion: "1" }, items });
    }
  }
  assert.deepEqual([...(await looking).configMaps], [["tokens", ["dex.json", "der"]]]);
});

test("the admin Secret is read by name, and is null until it exists", async (t) => {
  const bench = await start(t);
  const absent = bench.port.adminSecret(cluster);
  (await bench.server.next()).reject(404, "NotFound");
  assert.equal(await absent, null);
  const present = bench.port.adminSecret(cluster);
  const request = await bench.server.next();
  assert.equal(request.path, `/api/v1/${SHOP}/secrets/store-auth`);
  request.reply(200, wireObject("store-auth", "1", { data: { "jwt-secret": base64("s3cret\n") } }));
  assert.equal(new TextDecoder().decode((await present) ?? undefined), "s3cret");
});

test("an uncached observation of a parent lists its shards' StatefulSets, pods and claims", async (t) => {
  const bench = await start(t);
  const sharding = { shards: 2, balance: true, retainSeconds: 10 };
  const parent = { ...cluster, spec: { ...cluster.spec, sharding } };
  const looking = bench.port.observe(parent, "fresh");
  const labels = { "kvcluster.io/cluster": "store-s1", "app.kubernetes.io/instance": "store-s1" };
  const annotations = { [RESTORE_ANNOTATION]: parent.metadata.creationTimestamp };
  const names: Readonly<Record<string, string>> = {
    statefulsets: "store-s1",
    pods: "store-s1-0",
    persistentvolumeclaims: "data-store-s1-0",
  };
  for (let i = 0; i < 18; i++) {
    const request = await bench.server.next();
    const plural = request.path.split("/").at(-1) ?? "";
    const isOfShards = request.query("labelSelector")?.includes(" in (store-s1,store-s2,");
    const { metadata } = Object(wireObject(names[plural] ?? "", "1"));
    const items = isOfShards ? [{ metadata: { ...metadata, labels, annotations } }] : [];
    if (request.url.search === "") request.reject(404, "NotFound");
    else request.reply(200, { metadata: { resourceVersion: "1" }, items });
  }
  const [first, second] = (await looking).shards ?? [];
  assert.partialDeepStrictEqual(first, {
    children: [{ kind: "StatefulSet" }],
    pods: [{ name: "store-s1-0" }],
    claims: [{ name: "data-store-s1-0", isForRestore: true }],
  });
  assert.deepEqual([second?.children, second?.pods, second?.claims], [[], [], []]);
});
