/** Tests that the operator repairs child objects that were edited or deleted manually. */

import assert from "node:assert/strict";
import { test } from "node:test";
import type { KubeItem } from "../../harness/kube.test-kit.ts";
import { underLoad } from "../../harness/under-load.test-kit.ts";
import { becomes, NotYet, timed } from "../../harness/waiting.test-kit.ts";
import { stage, store } from "./fixture.ts";

const REPAIR_MS = 60_000;

function at(group: string, resource: string, name: string): string {
  return `${group}/namespaces/${store().namespace}/${resource}/${name}`;
}

/** Returns the API path of each kind of child object, and a manual edit to make to it. */
function children(): readonly { readonly path: string; readonly edit: object }[] {
  const label = { metadata: { labels: { "kvcluster.io/cluster": "other" } } };
  const selector = { spec: { selector: { "app.kubernetes.io/instance": "other" } } };
  const spec = (change: object): object => ({ spec: change });
  return [
    { path: at("/api/v1", "services", "kv"), edit: selector },
    { path: at("/api/v1", "services", "kv-peers"), edit: label },
    { path: at("/api/v1", "configmaps", "kv-config"), edit: { data: { "node.yaml": "x: 1" } } },
    { path: at("/api/v1", "configmaps", "kv-access"), edit: { data: { "policies.yaml": "{}" } } },
    {
      path: at("/apis/policy/v1", "poddisruptionbudgets", "kv"),
      edit: spec({ maxUnavailable: 3 }),
    },
    {
      path: at("/apis/networking.k8s.io/v1", "networkpolicies", "kv"),
      edit: spec({ ingress: [{}] }),
    },
    { path: at("/api/v1", "serviceaccounts", "kv"), edit: { automountServiceAccountToken: true } },
  ];
}

/** Serializes an object for comparison, without the fields that the API server maintains. */
function essence(item: KubeItem): string {
  const { metadata, ...rest } = item;
  const { labels, annotations, ownerReferences } = metadata;
  const { status: _, ...body } = { status: null, ...rest };
  return JSON.stringify({ labels, annotations, ownerReferences, ...withoutAddresses(body) });
}

/** Removes a Service's IP addresses, which change when it's recreated. */
function withoutAddresses(body: object): object {
  return JSON.parse(
    JSON.stringify(body, (key, value) =>
      ["clusterIP", "clusterIPs", "healthCheckNodePort", "secrets"].includes(key) ? null : value,
    ),
  );
}

async function comesBack(path: string, wanted: string, uid: string | null): Promise<void> {
  await becomes(
    `${path} is as it was`,
    async () => {
      const item = await stage().kube.find(path);
      if (item === null) return new NotYet("it is not there");
      if (uid !== null && item.metadata.uid === uid) return new NotYet("it was not deleted yet");
      const is = essence(item);
      return is === wanted || new NotYet(`${is}\nwanted ${wanted}`);
    },
    { withinMs: REPAIR_MS },
  );
}

test("manual edits of child objects are reverted", { timeout: 300_000 }, async (t) => {
  const uids = await store().uids();
  const seconds: number[] = [];
  for (const { path, edit } of children()) {
    const wanted = essence(await stage().kube.get(path));
    await stage().kube.patch(path, edit);
    seconds.push((await timed(() => comesBack(path, wanted, null))).seconds);
  }
  stage().measure(t, { children: seconds.length, "slowest repair s": Math.max(...seconds) });
  await store().settles();
  assert.deepEqual(await store().uids(), uids, "no pod was restarted");
});

test("deleted child objects are recreated while clients write", { timeout: 300_000 }, async (t) => {
  const uids = await store().uids();
  const seconds: number[] = [];
  const { elections, stats } = await underLoad(stage(), store(), {
    act: async () => {
      for (const { path } of children()) {
        // Skip the client Service, because deleting it would cut the clients off.
        if (path.endsWith("/services/kv")) continue;
        const item = await stage().kube.get(path);
        await stage().kube.text(path, { method: "DELETE" });
        const back = comesBack(path, essence(item), item.metadata.uid);
        seconds.push((await timed(() => back)).seconds);
      }
      await store().settles();
    },
  });
  stage().measure(t, { ...stats, "slowest repair s": Math.max(...seconds) });
  assert.equal(elections, 0);
  assert.deepEqual(await store().uids(), uids, "no pod was restarted");
});

test("a StatefulSet that is deleted without its pods is recreated and adopts them", {
  timeout: 180_000,
}, async (t) => {
  const uids = await store().uids();
  const { elections, failed, stats } = await underLoad(stage(), store(), {
    act: async () => {
      const orphan = ["delete", "statefulset", store().name, "--cascade=orphan"];
      await stage().kube.kubectl(["-n", store().namespace, ...orphan]);
      const path = at("/apis/apps/v1", "statefulsets", store().name);
      await becomes(
        "a StatefulSet owns the pods",
        async () => {
          const set = await stage().kube.find(path);
          if (set === null) return new NotYet("no StatefulSet");
          const owners = (await store().pods()).map(
            ({ metadata }) => metadata.ownerReferences?.[0]?.uid ?? "nobody",
          );
          const areOurs = owners.every((uid) => uid === set.metadata.uid);
          return areOurs || new NotYet(`owners ${owners.join(", ")}`);
        },
        { withinMs: REPAIR_MS },
      );
      await store().settles();
    },
  });
  stage().measure(t, stats);
  assert.deepEqual(await store().uids(), uids, "no pod was restarted");
  assert.deepEqual({ elections, failed }, { elections: 0, failed: 0 });
});

test("a deleted admin secret is recreated", { timeout: 300_000 }, async () => {
  const path = at("/api/v1", "secrets", "kv-auth");
  const { metadata } = await stage().kube.get(path);
  await stage().kube.text(path, { method: "DELETE" });
  await becomes(
    "the Secret is there",
    async () => {
      const found = await stage().kube.find(path);
      return (found !== null && found.metadata.uid !== metadata.uid) || new NotYet("no Secret");
    },
    { withinMs: REPAIR_MS },
  );
});

test("a deleted peer secret is reported, and restored from a pod", {
  timeout: 300_000,
}, async () => {
  const uids = await store().uids();
  await stage().kube.text(at("/api/v1", "secrets", "kv-peer"), { method: "DELETE" });
  const isDegraded = (wanted: string, text: string): Promise<true> =>
    becomes(
      `Degraded is ${wanted}: ${text}`,
      async () => {
        const { status, message = "" } = (await store().condition("Degraded")) ?? {};
        const isReported = status === wanted && message.includes(text);
        return isReported || new NotYet(`${status}: ${message}`);
      },
      { withinMs: REPAIR_MS },
    );
  await isDegraded("True", "Secret kv-peer");
  // Follows the procedure in docs/operations/conditions.md.
  const kubectl = (...args: readonly string[]): Promise<string> =>
    stage().kube.kubectl(["-n", store().namespace, ...args]);
  const file = "/etc/kvcluster/secrets/peer/peer-secret";
  const secret = await kubectl("exec", "kv-0", "-c", "node", "--", "cat", file);
  await kubectl("create", "secret", "generic", "kv-peer", `--from-literal=peer-secret=${secret}`);
  await kubectl("label", "secret", "kv-peer", "kvcluster.io/cluster=kv");
  await isDegraded("False", "no problems found");
  await store().settles();
  assert.deepEqual(await store().uids(), uids, "no pod was restarted");
});
