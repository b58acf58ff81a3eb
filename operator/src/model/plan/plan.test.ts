import assert from "node:assert/strict";
import { test } from "node:test";
import { defaults } from "../../../testing/model/plan.ts";
import { CLUSTER_ID, observe, type Scene } from "../../../testing/model/scene.ts";
import { childKey } from "../desired/children.ts";
import type { KubeObject } from "../kube-object.ts";
import type { Observed, ObservedSecret } from "../observed.ts";
import type { Action } from "./action.ts";
import { plan } from "./plan.ts";

/** Returns the observation after a plan's Kubernetes actions were executed without errors. */
function execute(observed: Observed, actions: readonly Action[]): Observed {
  const children = new Map<string, KubeObject>(observed.children);
  const secrets = new Map<string, ObservedSecret>(observed.secrets);
  for (const action of actions) {
    if (action.type === "apply") children.set(childKey(action.object), action.object);
    if (action.type !== "createSecret") continue;
    const key = { jwtSecret: "jwt-secret", keyRing: "key-ring.json", peerSecret: "peer-secret" };
    const { name, isOwned } = action;
    const keys = [key[action.contents]];
    secrets.set(name, { name, uid: `uid-${name}`, keys, isOwned, error: null });
  }
  return { ...observed, children, secrets };
}

function kinds(actions: readonly Action[]): readonly string[] {
  return actions.map((action) =>
    action.type === "apply" ? `${action.type} ${action.object.kind}` : action.type,
  );
}

/** Adds the key ring's Secret to an observation, since the planner never recreates it. */
function withKeyRing(observed: Observed): Observed {
  const name = `${observed.cluster.metadata.name}-keyring`;
  const keyRing = { name, uid: "uid-ring", keys: ["key-ring.json"], isOwned: false, error: null };
  return { ...observed, secrets: new Map([...observed.secrets, [name, keyRing]]) };
}

function settled(scene: Scene = {}): Observed {
  const observed = withKeyRing(observe(scene));
  return execute(observed, plan(observed, defaults).actions);
}

test("a new KVCluster gets its Secrets first and its StatefulSet last", () => {
  const observed = {
    ...observe({ status: {}, pods: 0 }),
    ...{ secrets: new Map(), statefulSet: null },
  };
  const { actions, status } = plan(observed, defaults);
  const done = kinds(actions);
  assert.deepEqual(done.slice(0, 3), ["createSecret", "createSecret", "createSecret"]);
  assert.equal(done.at(-1), "apply StatefulSet");
  assert.equal(status.image, defaults.image);
  assert.equal(status.conditions?.[0]?.reason, "NotBootstrapped");
});

test("once everything matches the spec, a plan has no action and doesn't change the status", () => {
  const first = settled();
  const { actions, status } = plan(first, defaults);
  assert.deepEqual(kinds(actions), []);
  const again = plan({ ...first, cluster: { ...first.cluster, status } }, defaults);
  assert.deepEqual(again.status, status);
  assert.deepEqual([...again.events, ...again.statusEvents], []);
  assert.deepEqual(again.actions, []);
  assert.equal(again.requeueAfterMs, 30_000);
});

test("changing the operator's default image doesn't affect a cluster that already has an image", () => {
  const first = settled();
  const { status } = plan(first, defaults);
  const upgraded = { ...defaults, image: "kv:2" };
  for (const live of [status, { clusterId: CLUSTER_ID }]) {
    const next = plan({ ...first, cluster: { ...first.cluster, status: live } }, upgraded);
    assert.deepEqual(kinds(next.actions), []);
    assert.equal(next.status.image, "kv:1");
  }
});

test("before the cluster is bootstrapped, it switches to the operator's default image when that is corrected", () => {
  const failing = { isReady: false, isStarted: false, problem: "ImagePullBackOff" };
  const scene: Scene = {
    ...{ status: { image: "typo:1" }, leader: null, statefulSet: { image: "typo:1" } },
    nodes: { 0: "unreachable", 1: "unreachable", 2: "unreachable" },
    podChanges: { 0: failing, 1: failing, 2: failing },
  };
  assert.equal(plan(observe(scene), defaults).status.image, defaults.image);
});

test("Kubernetes' objects are repaired while no node responds", () => {
  const nodes = { 0: "unreachable", 1: "unreachable", 2: "unreachable" } as const;
  const { children, ...rest } = settled({ nodes });
  const without = new Map([...children].filter(([key]) => !key.startsWith("Service/")));
  const { actions } = plan({ ...rest, children: without }, defaults);
  assert.deepEqual(kinds(actions), ["apply Service", "apply Service"]);
});

test("a reconcile plan sends at most one request to the store, after all changes to Kubernetes objects", () => {
  const nodes = { 1: "blank", 2: "blank" } as const;
  const observed = observe({ voters: [0], nodes });
  const done = kinds(plan(observed, defaults).actions);
  assert.equal(done.at(-1), "addMember");
  assert.equal(done.filter((kind) => kind === "addMember").length, 1);
  assert.ok(done.length > 1);
});

test("no pod is restarted in the same reconcile that changes the StatefulSet's pod template", () => {
  const revision = { revision: "old" };
  const scene = { podChanges: { 0: revision, 1: revision, 2: revision } };
  const first = settled(scene);
  assert.deepEqual(kinds(plan(first, defaults).actions), ["evictPod"]);
  const spec = { ...first.cluster.spec, image: "kv:2" };
  const edited = { ...first, cluster: { ...first.cluster, spec } };
  assert.deepEqual(kinds(plan(edited, defaults).actions), ["apply StatefulSet"]);
});

test("a KVCluster that is being deleted is left to the garbage collector", () => {
  const { cluster, ...rest } = observe({});
  const metadata = { ...cluster.metadata, deletionTimestamp: "2026-01-02T00:00:00Z" };
  const { actions, events, status } = plan(
    { ...rest, cluster: { ...cluster, metadata } },
    defaults,
  );
  assert.deepEqual([actions, events, status], [[], [], cluster.status]);
});

test("no Event is recorded before the nodes have been queried", () => {
  const first = settled();
  const { status } = plan(first, defaults);
  const unasked = { ...first, cluster: { ...first.cluster, status }, nodes: [] };
  assert.deepEqual(plan(unasked, defaults).statusEvents, []);
});

test("an invalid Secret makes the cluster Degraded and says what to do", () => {
  const first = settled();
  const [name = "", secret] = [...first.secrets][0] ?? [];
  assert.ok(secret);
  const secrets = new Map(first.secrets).set(name, { ...secret, keys: [] });
  const degraded = plan({ ...first, secrets }, defaults).status.conditions?.[2];
  assert.equal(degraded?.reason, "Misconfigured");
  assert.match(degraded?.message ?? "", /has no key/);
});
