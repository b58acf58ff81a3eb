import assert from "node:assert/strict";
import { test } from "node:test";
import { itemAt } from "../../testing/stored-items.ts";
import {
  isNeededFromPast,
  neededFromPresent,
  planUndo,
  transactionsOf,
  type UndoPlan,
} from "./plan.ts";
import { rowsOf, warningsOf } from "./report.ts";
import { DEFINITIONS } from "./resources.ts";
import { StoredItem } from "./stored-item.ts";
import type { Target } from "./target.ts";

type Items = readonly StoredItem[];

const WHOLE: Target = { kind: "Namespace", directory: "namespaces", namespace: null, name: "shop" };
const shop = itemAt("namespaces/shop");
const web = itemAt("deployments/shop/web");
const replicas = itemAt("replicasets/shop/web-2", { owners: [web.path], modRevision: 7 });
const oldReplicas = itemAt("replicasets/shop/web-1", { owners: [web.path] });
const pod = itemAt("pods/shop/web-2-a", { owners: [replicas.path] });

function targetOf(directory: string, name: string | null = null): Target {
  return { kind: directory, directory, namespace: "shop", name };
}

/** Plans with only the objects that the command would read. The namespace exists in both states. */
function plan(target: Target, before: Items, now: Items = []): UndoPlan {
  const past = [shop, ...before].filter((item) => isNeededFromPast(target, item));
  const live = [...(target === WHOLE ? [] : [shop]), ...now];
  const needed = live.filter(neededFromPresent(target, past));
  return planUndo({ target, past, live: needed, createUid: () => "new" });
}

function actionsOf({ restores, omissions }: UndoPlan): readonly string[] {
  const others = [...restores, ...omissions].filter(({ item }) => item !== shop);
  return others.map(({ action, item }) => `${action} ${item.name}`);
}

function warningsIn(undo: UndoPlan): string {
  return warningsOf(undo, 9).join("\n");
}

test("a namespace comes back without Leases, Events, what controllers create, or other namespaces", () => {
  const labels = { "endpointslice.kubernetes.io/managed-by": "endpointslice-controller.k8s.io" };
  const undo = plan(WHOLE, [
    ...[web, replicas, pod, itemAt("pods/shop/bare")],
    ...["leases/shop/leader", "events/shop/started", "secrets/shop2/other"].map((p) => itemAt(p)),
    ...["namespaces/shop2", "minions/shop", "a.com/events/shop/custom"].map((p) => itemAt(p)),
    itemAt("services/specs/shop/selects", { spec: { selector: { app: "web" } } }),
    ...[itemAt("services/endpoints/shop/selects"), itemAt("services/endpoints/shop/manual")],
    ...[itemAt("endpointslices/shop/auto", { metadata: { labels } })],
    itemAt("secrets/shop/earlier", { isTerminating: true }),
  ]);
  assert.deepEqual(
    rowsOf(undo).map((row) => row.join(" | ")),
    [
      "restore | Namespace | 1 | shop",
      "restore | Service | 1 | selects",
      "restore | Deployment | 1 | web",
      "restore | ReplicaSet | 1 | web-2",
      "restore | Pod | 1 | bare",
      "restore | Widget | 1 | custom",
      "restore | Endpoints | 1 | manual",
      "skip: a controller creates it | Pod | 1 | web-2-a",
      "skip: a controller creates it | Endpoints | 1 | selects",
      "skip: a controller creates it | EndpointSlice | 1 | auto",
      "skip: deleted earlier | Secret | 1 | earlier",
      "skip: never restored | Lease | 1 | leader",
      "skip: never restored | Event | 1 | started",
    ],
  );
  assert.ok(undo.restores.every(({ item, value }) => value === item.value));
  assert.match(warningsIn(undo), /Pod bare: starts again.*\ncontrollers start new Pods/);
});

test("owners are written first, and a transaction has one object of a resource and two levels of owners at most", () => {
  const top = itemAt("a.com/widgets/shop/top");
  const middle = itemAt("statefulsets/shop/middle", { owners: [top.path] });
  const low = itemAt("secrets/shop/low", { owners: [middle.path] });
  const plain = [
    "secrets/shop/s",
    "configmaps/shop/kube-root-ca.crt",
    "serviceaccounts/shop/default",
  ];
  const past = [low, middle, oldReplicas, replicas, web, top, ...plain.map((path) => itemAt(path))];
  assert.deepEqual(
    transactionsOf(plan(WHOLE, past).restores).map((one) =>
      one.map(({ item }) => item.name).join(),
    ),
    ["shop,kube-root-ca.crt,default", "s", "web,web-2", "web-1", "top,middle", "low"],
  );
});

test("an object comes back with its dependents, also after an interrupted undo", () => {
  const past = [web, replicas, pod, itemAt("deployments/shop/web2")];
  const target = targetOf("deployments", "web");
  const expected = ["restore web", "restore web-2", "recreated web-2-a"];
  assert.deepEqual(actionsOf(plan(target, past)), expected);
  assert.deepEqual(actionsOf(plan(target, past, [web])), [expected[1], "exists web", expected[2]]);
});

test("an object's deleted owner comes back with it, or else the object is reported", () => {
  const target = targetOf("replicasets");
  assert.deepEqual(actionsOf(plan(target, [web, replicas])), ["restore web", "restore web-2"]);
  assert.deepEqual(actionsOf(plan(target, [web, replicas], [web])), ["restore web-2"]);
  for (const undo of [
    plan(target, [replicas]),
    plan(target, [web, replicas], [itemAt(web.path, { uid: "another" })]),
    plan(target, [itemAt(web.path, { isTerminating: true }), replicas]),
  ]) {
    assert.deepEqual(actionsOf(undo), ["blocked web-2"]);
    assert.match(warningsIn(undo), /garbage collector .* its owner Owner web is deleted/);
  }
  const node = itemAt("minions/a");
  const ofNode = itemAt("secrets/shop/s", { owners: [node.path] });
  assert.deepEqual(actionsOf(plan(WHOLE, [node, ofNode], [node])), ["restore s"]);
  assert.deepEqual(actionsOf(plan(WHOLE, [node, ofNode])), ["blocked s"]);
});

test("a cycle of owners and a very long chain are reported", () => {
  const link = (n: number, owner: number): StoredItem =>
    itemAt(`secrets/shop/${n}`, { owners: [`secrets/shop/${owner}`] });
  assert.deepEqual(actionsOf(plan(WHOLE, [link(0, 1), link(1, 0)])), ["blocked 0", "blocked 1"]);
  const chain = Array.from({ length: 40 }, (_, n) => link(n, n + 1));
  assert.ok(actionsOf(plan(WHOLE, [...chain, itemAt("secrets/shop/40")])).includes("blocked 0"));
});

test("only a terminating object is overwritten, with its earlier version", () => {
  const past = ["a", "b", "c"].map((name) => itemAt(`secrets/shop/${name}`));
  const undo = plan(targetOf("secrets"), past, [
    itemAt("secrets/shop/a", { isTerminating: true, modRevision: 8 }),
    itemAt("secrets/shop/b", { spec: { isChanged: true } }),
    itemAt("secrets/shop/c", { uid: "another" }),
  ]);
  assert.deepEqual(actionsOf(undo), ["cancel a", "exists b", "replaced c"]);
  assert.partialDeepStrictEqual(undo.restores, [{ modRevision: 8, value: past[0]?.value }]);
  const stopping = [itemAt("pods/shop/p", { isTerminating: true })];
  assert.deepEqual(actionsOf(plan(targetOf("pods"), [itemAt("pods/shop/p")], stopping)), [
    "blocked p",
  ]);
});

test("nothing is restored into a namespace that is deleted or terminating", () => {
  for (const live of [[], [itemAt(shop.path, { isTerminating: true })]]) {
    const parts = { target: targetOf("deployments"), past: [shop, web], live, createUid: () => "" };
    assert.throws(() => planUndo(parts), /Run kv undo namespace\/shop/);
  }
});

test("a Service whose cluster IP or node port is taken is reported", () => {
  const spec = { type: "LoadBalancer", clusterIP: "10.0.0.7", ports: [{ nodePort: 30_001 }] };
  const service = itemAt("services/specs/shop/web", { spec });
  const addressOf = (namespace: string): StoredItem =>
    itemAt("ipaddresses/10.0.0.7", { spec: { parentRef: { namespace, name: "web" } } });
  const free = plan(WHOLE, [service, addressOf("shop")], [addressOf("shop")]);
  assert.deepEqual(actionsOf(free), ["restore web"]);
  assert.match(warningsIn(free), /external load balancer.*\n.*node ports/);
  for (const taken of [
    addressOf("other"),
    itemAt("services/specs/other/web", { spec: { clusterIPs: ["10.0.0.7"] } }),
    itemAt("services/specs/other/web", { spec: { healthCheckNodePort: 30_001 } }),
  ]) {
    const undo = plan(WHOLE, [service], [taken]);
    assert.deepEqual(actionsOf(undo), ["blocked web"]);
    assert.match(warningsIn(undo), /now belongs to Service other\/web/);
  }
});

const annotations = { "pv.kubernetes.io/bind-completed": "yes", team: "a" };
const claim = itemAt("persistentvolumeclaims/shop/data", {
  metadata: { annotations },
  spec: { volumeName: "disk", storageClassName: "fast" },
});

function volumeOf(policy: string, uid = claim.uid): StoredItem {
  const spec = { persistentVolumeReclaimPolicy: policy, claimRef: { uid } };
  return itemAt("persistentvolumes/disk", { spec });
}

test("a claim gets its retained volume back", () => {
  const [retained, deleted] = [volumeOf("Retain"), volumeOf("Delete")];
  assert.deepEqual(actionsOf(plan(WHOLE, [claim, deleted], [retained])), [
    "restore data",
    "exists disk",
  ]);
  assert.deepEqual(actionsOf(plan(WHOLE, [claim, retained])), ["restore disk", "restore data"]);
  const inUse = [itemAt(claim.path, { isTerminating: true }), deleted];
  const undo = plan(targetOf(claim.directory), [claim, deleted], inUse);
  assert.deepEqual(actionsOf(undo), ["cancel data", "exists disk"]);
});

test("a claim whose volume is deleted or taken comes back unbound, with a warning", () => {
  for (const live of [[], [volumeOf("Delete")], [volumeOf("Retain", "another")]]) {
    const undo = plan(WHOLE, [claim, volumeOf("Delete")], live);
    assert.deepEqual(actionsOf(undo), ["empty data"]);
    assert.match(warningsIn(undo), /PersistentVolumeClaim data: .*EMPTY/);
    const { metadata, spec } = JSON.parse(String(undo.restores[1]?.value));
    assert.deepEqual(metadata, { name: "data", uid: "new", annotations: { team: "a" } });
    assert.deepEqual(spec, { storageClassName: "fast" });
  }
});

test("a custom resource needs its definition", () => {
  const definition = itemAt(`${DEFINITIONS}/widgets.a.com`);
  const past = [definition, itemAt("a.com/widgets/shop/w")];
  assert.deepEqual(actionsOf(plan(WHOLE, past, [definition])), ["restore w"]);
  assert.match(warningsIn(plan(WHOLE, past)), /First run kv undo crd\/widgets.a.com/);
});

test("an object that the API server has encrypted is restored as it is, with a warning", () => {
  const location = { directory: "secrets", namespace: "shop", name: "s" };
  const secret = new StoredItem(location, Buffer.from("k8s:enc:aescbc:v1:key:…"), 5);
  assert.match(warningsIn(plan(WHOLE, [secret])), /Secret s: encrypted/);
  assert.deepEqual(actionsOf(plan(WHOLE, [secret])), ["restore s"]);
  assert.deepEqual(actionsOf(plan(WHOLE, [secret], [secret])), ["exists s"]);
});
