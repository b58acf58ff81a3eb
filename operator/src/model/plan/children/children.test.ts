import assert from "node:assert/strict";
import { test } from "node:test";
import { copyOf, inputsWith, settled } from "../../../../testing/model/desired.ts";
import { desiredChildren } from "../../desired/children.ts";
import type { DesiredInputs } from "../../desired/inputs.ts";
import type { KubeObject } from "../../kube-object.ts";
import type { Observed, ObservedClaim } from "../../observed.ts";
import type { KubeAction } from "../action.ts";
import { secretErrors } from "../secrets/secrets.ts";
import { foreignChildren, planChildren } from "./children.ts";

function plan(inputs: DesiredInputs, observed: Observed): readonly KubeAction[] {
  return planChildren(observed, desiredChildren(inputs));
}

function reported(actions: readonly KubeAction[]): readonly string[] {
  return actions.map((action) => {
    switch (action.type) {
      case "apply":
      case "deleteChild":
        return `${action.type} ${action.object.kind}/${action.object.metadata.name}: ${action.why}`;
      case "orphanStatefulSet":
        return `${action.type} ${action.uid}: ${action.why}`;
      case "createSecret":
        return `${action.type} ${action.name} ${action.contents} ${action.isOwned}`;
      case "setOwned":
        return `${action.type} ${action.kind}/${action.name} ${action.isOwned}`;
      case "resizeClaim":
        return `${action.type} ${action.claim} ${action.size}`;
      default:
        return action.type;
    }
  });
}

/** Returns the observation with one child replaced, or removed if the new value is null. */
function withChild(
  observed: Observed,
  key: string,
  change: (live: KubeObject) => KubeObject | null,
): Observed {
  const children = new Map(observed.children);
  const live = children.get(key);
  assert.ok(live !== undefined, key);
  const changed = change(copyOf(live));
  if (changed === null) children.delete(key);
  else children.set(key, changed);
  return { ...observed, children };
}

function inMetadata(fields: object) {
  return (live: KubeObject): KubeObject => ({ ...live, metadata: { ...live.metadata, ...fields } });
}

function claim(fields: Partial<ObservedClaim> = {}): ObservedClaim {
  return {
    name: "data-store-0",
    ordinal: 0,
    uid: "c0",
    phase: "Bound",
    requested: "10Gi",
    capacity: "10Gi",
    isDeleting: false,
    isOwned: false,
    createdAt: 0,
    ...fields,
  };
}

const plain = inputsWith();

test("a cluster that matches its spec gets no actions", () => {
  assert.deepEqual(plan(plain, settled(plain, { claims: [claim()] })), []);
});

test("a new cluster gets its Secrets first, and its StatefulSet after all of the pods' dependencies", () => {
  const nothing = settled(plain, { children: new Map(), secrets: new Map() });
  const actions = reported(plan(plain, nothing));
  assert.deepEqual(actions.slice(0, 3), [
    "createSecret store-auth jwtSecret false",
    "createSecret store-keyring keyRing false",
    "createSecret store-peer peerSecret false",
  ]);
  assert.deepEqual(
    actions.slice(3),
    desiredChildren(plain).map(({ kind, metadata }) => `apply ${kind}/${metadata.name}: created`),
  );
});

test("a child that is missing or differs is applied, with the reason", () => {
  const base = settled(plain);
  const missing = withChild(base, "Service/store", () => null);
  assert.deepEqual(reported(plan(plain, missing)), ["apply Service/store: created"]);
  const isNew = (observed: Observed): unknown => Object(plan(plain, observed)[0])["isNew"];
  assert.equal(isNew(missing), true, "somebody else's of that name is to be looked for");
  const edited = withChild(base, "ConfigMap/store-config", (live) => ({ ...live, data: {} }));
  assert.match(
    reported(plan(plain, edited))[0] ?? "",
    /^apply ConfigMap\/store-config: data\["node\.yaml"\] is absent, wanted /,
  );
  assert.equal(isNew(edited), undefined);
});

test("additions by others to a selector or to a Service's ports are removed before the apply", () => {
  const edited = withChild(settled(plain), "Service/store", (live) => {
    const spec = live["spec"] as { selector: object; ports: object[] };
    const ports = [{ name: "http", port: 80, protocol: "TCP" }];
    return { ...live, spec: { ...spec, ports, selector: { ...spec.selector, also: "this" } } };
  });
  const [action] = plan(plain, edited);
  assert.equal(action?.type, "apply");
  assert.deepEqual((action as { overwrite?: object }).overwrite, {
    spec: {
      ports: [{ name: "http", port: 5000, targetPort: "http", protocol: "TCP" }],
      selector: {
        "app.kubernetes.io/name": "kvcluster",
        "kvcluster.io/store": "store",
        also: null,
      },
    },
  });
});

test("a kubectl rollout restart isn't reverted", () => {
  const restarted = withChild(settled(plain), "StatefulSet/store", (live) => {
    const spec = live["spec"] as { template: { metadata: { annotations: object } } };
    Object.assign(spec.template.metadata.annotations, { "kubectl.kubernetes.io/restartedAt": "x" });
    return live;
  });
  assert.deepEqual(plan(plain, restarted), []);
});

test("a StatefulSet whose immutable fields differ is recreated without deleting its pods", () => {
  const grown = inputsWith({ storage: { size: "20Gi" } });
  const actions = reported(
    plan(grown, settled(plain, { cluster: grown.cluster, claims: [claim()] })),
  );
  assert.deepEqual(actions, [
    "orphanStatefulSet uid-of-StatefulSet/store: spec.volumeClaimTemplates[0].spec.resources" +
      '.requests.storage is "10Gi", wanted "20Gi"',
    "resizeClaim data-store-0 20Gi",
  ]);
});

test("a StatefulSet that is being deleted is left alone, even if it differs", () => {
  const deletionTimestamp = "2026-11-01T10:00:00Z";
  const deleted = withChild(settled(plain), "StatefulSet/store", (live) => ({
    ...inMetadata({ deletionTimestamp })(live),
    spec: { ...(live["spec"] as object), replicas: 1, serviceName: "other" },
  }));
  assert.deepEqual(plan(plain, deleted), []);
  const gone = withChild(deleted, "StatefulSet/store", () => null);
  assert.deepEqual(reported(plan(plain, gone)), ["apply StatefulSet/store: created"]);
});

test("a headless Service that has a cluster IP is deleted, so that it can be recreated", () => {
  const wrong = withChild(settled(plain), "Service/store-peers", (live) => ({
    ...live,
    spec: { ...(live["spec"] as object), clusterIP: "10.0.0.1" },
  }));
  assert.deepEqual(reported(plan(plain, wrong)), [
    "deleteChild Service/store-peers: spec.clusterIP is 10.0.0.1, wanted None",
  ]);
});

test("an object that another controller owns is reported, and never changed", () => {
  const [owner] = settled(plain).children.get("Service/store")?.metadata.ownerReferences ?? [];
  const other = inMetadata({ ownerReferences: [{ ...owner, uid: "other" }], labels: {} });
  const taken = withChild(settled(plain), "Service/store", other);
  assert.deepEqual(plan(plain, taken), []);
  assert.deepEqual(foreignChildren(taken, desiredChildren(plain)), ["Service/store"]);
  assert.deepEqual(foreignChildren(settled(plain), desiredChildren(plain)), []);
  const off = inputsWith({ networkPolicy: { enabled: false } });
  const policy = withChild(settled(plain, { cluster: off.cluster }), "NetworkPolicy/store", other);
  assert.deepEqual(plan(off, policy), []);
});

test("a child without an owner, left by a cluster of the same name, is taken over", () => {
  const left = withChild(settled(plain), "Service/store", inMetadata({ ownerReferences: [] }));
  assert.match(
    reported(plan(plain, left))[0] ?? "",
    /^apply Service\/store: metadata.ownerReferences/,
  );
});

test("a child that the spec disables is deleted once, and only if the KVCluster owns it", () => {
  const off = inputsWith({ networkPolicy: { enabled: false } });
  const before = settled(plain, { cluster: off.cluster });
  assert.deepEqual(reported(plan(off, before)), [
    "deleteChild NetworkPolicy/store: disabled in the spec",
  ]);
  assert.deepEqual(plan(off, settled(off)), []);
});

test("a disabled ServiceMonitor is deleted, unless its CRD is gone too", () => {
  const monitor = { ...settled(plain).children.get("Service/store"), kind: "ServiceMonitor" };
  const off = inputsWith({ monitoring: { serviceMonitor: { enabled: false } } });
  const base = settled(off);
  const children = new Map(base.children).set("ServiceMonitor/store", monitor as KubeObject);
  const deleted = reported(plan(off, { ...base, children }));
  assert.deepEqual(deleted, ["deleteChild ServiceMonitor/store: disabled in the spec"]);
  const capabilities = { serviceMonitor: false, prometheusRule: true };
  assert.deepEqual(plan(off, { ...base, children, capabilities }), []);
});

test('generated Secrets and volume claims have the KVCluster as their owner exactly if whenDeleted is "Delete"', () => {
  const retention = { whenDeleted: "Delete" };
  const dropping = inputsWith({ storage: { retention } });
  const kept = { ...settled(plain, { claims: [claim()] }), cluster: dropping.cluster };
  assert.deepEqual(reported(plan(dropping, kept)), [
    "setOwned Secret/store-auth true",
    "setOwned Secret/store-keyring true",
    "setOwned Secret/store-peer true",
    "setOwned PersistentVolumeClaim/data-store-0 true",
  ]);
  const owned = settled(dropping, { claims: [claim({ isOwned: true })] });
  assert.deepEqual(plan(dropping, owned), []);
  const back = reported(plan(plain, { ...owned, cluster: plain.cluster }));
  assert.equal(back.filter((line) => line.endsWith(" false")).length, 4);
  const atRisk = { ...kept, claims: [claim({ hasDeletedOwner: true })] };
  assert.ok(!reported(plan(dropping, atRisk)).some((line) => line.includes("data-store-0")));
  const fresh = settled(dropping, { secrets: new Map() });
  assert.ok(reported(plan(dropping, fresh)).includes("createSecret store-peer peerSecret true"));
});

test("missing labels and annotations are patched into a volume claim, unless a webhook is known to remove them", () => {
  const lacks = [{ message: "metadata.labels.team is absent", live: undefined }];
  const lacking = settled(plain, { claims: [claim({ lacks })] });
  assert.deepEqual(reported(plan(plain, lacking)), [
    "setOwned PersistentVolumeClaim/data-store-0 false",
  ]);
  const mutations = new Map([
    ["PersistentVolumeClaim/data-store-0", { intent: undefined, differences: lacks }],
  ]);
  assert.deepEqual(plan(plain, { ...lacking, mutations }), []);
});

test("the operator removes a Secret's owner reference to a deleted KVCluster of the same name, so the Secret stays", () => {
  const secrets = new Map(settled(plain).secrets);
  const peer = secrets.get("store-peer");
  assert.ok(peer !== undefined);
  secrets.set("store-peer", { ...peer, hasDeletedOwner: true });
  const left = settled(plain, { secrets });
  assert.deepEqual(reported(plan(plain, left)), ["setOwned Secret/store-peer false"]);
});

test("a user-provided Secret is neither created nor owned, and it's an error if it's missing", () => {
  const own = inputsWith({
    encryption: { secretName: "mine" },
    storage: { retention: { whenDeleted: "Delete" } },
  });
  const observed = settled(own);
  assert.deepEqual(plan(own, observed), []);
  assert.deepEqual(secretErrors(observed), [
    "Secret mine of spec.encryption.secretName is missing: create it with key key-ring.json",
  ]);
  const mine = { name: "mine", uid: "m", keys: ["key-ring.json"], isOwned: false, error: null };
  const there = { ...observed, secrets: new Map(observed.secrets).set("mine", mine) };
  assert.deepEqual(plan(own, there), []);
  assert.deepEqual(secretErrors(there), []);
  const without = new Map(there.secrets).set("mine", { ...mine, keys: ["ring"] });
  assert.deepEqual(secretErrors({ ...there, secrets: without }), [
    "Secret mine has no key key-ring.json: add it",
  ]);
  const broken = new Map(there.secrets).set("mine", { ...mine, error: "no active key" });
  assert.deepEqual(secretErrors({ ...there, secrets: broken }), ["Secret mine: no active key"]);
});

test("a lost key ring that encrypted stored values is reported and never regenerated", () => {
  const secrets = new Map(settled(plain).secrets);
  secrets.delete("store-keyring");
  secrets.delete("store-peer");
  const known = { ...plain.cluster, status: { clusterId: "c1" } };
  for (const others of [
    { secrets, cluster: known },
    { secrets, claims: [claim()] },
  ]) {
    const lost = settled(plain, others);
    assert.ok(!reported(plan(plain, lost)).some((line) => line.includes("keyring")));
    assert.match(secretErrors(lost)[0] ?? "", /^Secret store-keyring .* is missing: restore it/);
  }
  const begun = settled(plain, { secrets, claims: [claim({ phase: "Pending" })] });
  assert.equal(reported(plan(plain, begun)).length, 2);
  assert.deepEqual(secretErrors(begun), []);
});

test("a lost peer secret that nodes may still use is reported and never regenerated", () => {
  const secrets = new Map(settled(plain).secrets);
  secrets.delete("store-peer");
  const known = { ...plain.cluster, status: { clusterId: "c1" } };
  const lost = settled(plain, { secrets, cluster: known });
  assert.deepEqual(reported(plan(plain, lost)), []);
  assert.match(secretErrors(lost)[0] ?? "", /^Secret store-peer, .* is missing: restore it/);
  // Don't regenerate the lost Secret once a claim is bound: its node may already have data.
  const started = settled(plain, { secrets, claims: [claim()] });
  assert.deepEqual(reported(plan(plain, started)), []);
  const fresh = settled(plain, { secrets, claims: [claim({ phase: "Pending" })] });
  assert.deepEqual(reported(plan(plain, fresh)), ["createSecret store-peer peerSecret false"]);
});

test("claims grow to the size of the spec and never shrink", () => {
  const grown = inputsWith({ storage: { size: "20Gi" } });
  const claims = [
    claim({ requested: "10Gi" }),
    claim({ name: "data-store-1", requested: "20480Mi" }),
    claim({ name: "data-store-2", requested: "30Gi", capacity: "30Gi" }),
    claim({ name: "data-store-3", isDeleting: true }),
    claim({ name: "data-store-4", phase: "Pending" }),
  ];
  assert.deepEqual(reported(plan(grown, settled(grown, { claims }))), [
    "resizeClaim data-store-0 20Gi",
  ]);
});
