/** Tests that a settled cluster causes no API writes, and that deletion honors `whenDeleted`. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { pause } from "../../../integration/harness/polling.test-kit.ts";
import { evenOverZones } from "../../harness/placement.test-kit.ts";
import { becomes, NotYet, timed } from "../../harness/waiting.test-kit.ts";
import { stage, store } from "./fixture.ts";

/** How long the test watches an idle store: six of the operator's ten-second checks. */
const QUIET_SECONDS = 60;
const WRITES = /^(POST|PUT|PATCH|APPLY|DELETE|DELETECOLLECTION)$/i;

/** Returns the operator's own counts of its API writes, without those for its Lease. */
async function operatorWrites(): Promise<ReadonlyMap<string, number>> {
  const counts = new Map<string, number>();
  for (const page of await stage().operator.metrics()) {
    for (const line of page.split("\n")) {
      const [, labels = "", value] =
        /^kvcluster_operator_kube_requests_total{(.*)} (\S+)$/.exec(line) ?? [];
      const verb = /(?:verb|method)="([^"]*)"/.exec(labels)?.[1] ?? "";
      if (value === undefined || !WRITES.test(verb) || /leases/.test(labels)) continue;
      counts.set(labels, (counts.get(labels) ?? 0) + Number(value));
    }
  }
  return counts;
}

const KINDS = [
  "/api/v1 configmaps services serviceaccounts persistentvolumeclaims secrets pods",
  "/apis/apps/v1 statefulsets",
  "/apis/policy/v1 poddisruptionbudgets",
  "/apis/networking.k8s.io/v1 networkpolicies",
  "/apis/events.k8s.io/v1 events",
  "/apis/kvcluster.io/v1alpha1 kvclusters",
];

/** Returns the resourceVersion of every object in the namespace, by path. */
async function versions(): Promise<ReadonlyMap<string, string>> {
  const found = new Map<string, string>();
  for (const [group, ...resources] of KINDS.map((line) => line.split(" "))) {
    for (const resource of resources) {
      const path = `${group}/namespaces/${store().namespace}/${resource}`;
      for (const { metadata } of await stage().kube.list(path)) {
        found.set(`${resource}/${metadata.name}`, metadata.resourceVersion);
      }
    }
  }
  return found;
}

test(`a settled cluster causes no API writes for ${QUIET_SECONDS} seconds`, {
  timeout: 300_000,
}, async (t) => {
  await store().settles();
  // Waits for the last updates from the kubelet and the StatefulSet controller.
  await becomes(
    "nothing changes any more",
    async () => {
      const [before] = [await versions(), await pause(10_000)];
      const changed = differences(before, await versions());
      return changed.length === 0 || new NotYet(changed.join(", "));
    },
    { withinMs: 120_000 },
  );
  const [seen, asked] = [await versions(), await operatorWrites()];
  await pause(QUIET_SECONDS * 1_000);
  const changed = differences(seen, await versions());
  const writes = [...(await operatorWrites())].flatMap(([labels, count]) => {
    const more = count - (asked.get(labels) ?? 0);
    return more === 0 ? [] : [`${labels}: ${more}`];
  });
  stage().measure(t, { "objects changed": changed.length, "writes asked": writes.length });
  assert.deepEqual(changed, []);
  assert.deepEqual(writes, []);
  // Provoke one operator write, to prove that the metric which showed no writes works.
  const budgets = `/apis/policy/v1/namespaces/${store().namespace}/poddisruptionbudgets`;
  await stage().kube.text(budgets, { method: "DELETE" });
  await becomes(
    "the operator counts a write",
    async () => {
      const isCounted = [...(await operatorWrites())].some(
        ([labels, count]) => count !== asked.get(labels),
      );
      return isCounted || new NotYet("the measure is blind");
    },
    { withinMs: 60_000 },
  );
  await store().settles();
});

function differences(
  before: ReadonlyMap<string, string>,
  after: ReadonlyMap<string, string>,
): readonly string[] {
  const names = new Set([...before.keys(), ...after.keys()]);
  return [...names].filter((name) => before.get(name) !== after.get(name));
}

test("a KVCluster that is deleted under Retain and recreated still has its data", {
  timeout: 360_000,
}, async (t) => {
  const { clusterId } = await store().status();
  const shell = await stage().startShell(store(), "after-deletion");
  assert.equal((await shell.curl("-X PUT -d kept", "/v1/kv/load/retained")).status, 201);
  await store().delete();
  await everythingGoes();
  assert.deepEqual(await store().claimNames(), ["data-kv-0", "data-kv-1", "data-kv-2"]);
  assert.deepEqual(await secretsLeft(), [
    "kv-auth",
    "kv-ca",
    "kv-certificate",
    "kv-keyring",
    "kv-peer",
    "kv-peer-certificates",
  ]);
  await store().create({ podTemplate: evenOverZones(store().name) });
  const { seconds } = await timed(() => store().settles());
  stage().measure(t, { "time to ready again s": seconds });
  assert.equal((await store().status()).clusterId, clusterId);
  const response = await shell.curlUntilResponse("/v1/kv/load/retained");
  assert.deepEqual([response.status, response.body], [200, "kept"]);
});

test("deleting a KVCluster that has whenDeleted: Delete leaves no objects behind", {
  timeout: 360_000,
}, async () => {
  const retention = { whenDeleted: "Delete", whenScaled: "Delete" };
  await store().change({ storage: { size: "512Mi", retention } });
  await becomes(
    "claims and Secrets are owned by the KVCluster",
    async () => {
      const secrets = `/api/v1/namespaces/${store().namespace}/secrets`;
      const ours = (await stage().kube.list(secrets)).filter(({ metadata }) =>
        metadata.name.startsWith("kv-"),
      );
      const loose = [...(await store().claims()), ...ours].filter(
        ({ metadata }) => (metadata.ownerReferences ?? []).length === 0,
      );
      return loose.length === 0 || new NotYet(loose.map(({ metadata }) => metadata.name).join());
    },
    { withinMs: 60_000 },
  );
  await store().delete();
  await everythingGoes();
  await becomes(
    "no claim and no Secret is left",
    async () => {
      const left = [...(await store().claims()).map(({ metadata }) => metadata.name)];
      left.push(...(await secretsLeft()));
      if ((await versions()).has("configmaps/kv-ca")) left.push("kv-ca");
      return left.length === 0 || new NotYet(left.join(", "));
    },
    { withinMs: 90_000 },
  );
});

async function secretsLeft(): Promise<readonly string[]> {
  const all = await stage().kube.list(`/api/v1/namespaces/${store().namespace}/secrets`);
  return all
    .map(({ metadata }) => metadata.name)
    .filter((name) => name.startsWith("kv-"))
    .sort();
}

/** Waits until the pods, Services and other objects are deleted along with the KVCluster. */
async function everythingGoes(): Promise<void> {
  await becomes(
    "the children are gone",
    async () => {
      const kept = /^(persistentvolumeclaims|secrets|events)\/|^configmaps\/kv-ca$/;
      const ours = /\/kv(-|$)/;
      const left = [...(await versions()).keys()].filter(
        (name) => !kept.test(name) && ours.test(name),
      );
      return left.length === 0 || new NotYet(left.join(", "));
    },
    { withinMs: 120_000 },
  );
}
