/** The KVCluster and its StatefulSet are deleted and created again. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { KubeItem } from "../harness/kube.test-kit.ts";
import { setStage } from "../harness/stage.test-kit.ts";
import type { Store } from "../harness/store.test-kit.ts";
import { becomes, NotYet } from "../harness/waiting.test-kit.ts";

let store: Store;
const stage = setStage("recreation", {
  prepare: async (it) => {
    store = it.store("kv");
    await store.create();
    await store.settles();
  },
});

function kubectl(...args: readonly string[]): Promise<string> {
  return stage().kube.kubectl(["-n", store.namespace, ...args], { timeoutMs: 150_000 });
}

/** Returns the versions of the CA and certificate Secrets, which change with any write. */
function certificateVersions(): Promise<string> {
  return kubectl(
    ...["get", "configmap/kv-ca", "secret/kv-ca", "secret/kv-certificate"],
    ...["secret/kv-peer-certificates", "-o", "jsonpath={.items[*].metadata.resourceVersion}"],
  );
}

test("recreating the StatefulSet after a rollout restart doesn't restart the pods again", {
  timeout: 480_000,
}, async () => {
  const beforeRestart = await store.uids();
  await kubectl("rollout", "restart", "statefulset/kv");
  await store.areRecreated(beforeRestart);
  await store.settles();
  const pods = await store.uids();
  await kubectl("delete", "statefulset/kv", "--cascade=orphan");
  const path = `/apis/apps/v1/namespaces/${store.namespace}/statefulsets/kv`;
  await becomes(
    "the new StatefulSet finds all pods up to date",
    async () => {
      const set = await stage().kube.find<KubeItem & { status: { updatedReplicas?: number } }>(
        path,
      );
      return set?.status.updatedReplicas === 3 || new NotYet(JSON.stringify(set?.status));
    },
    { withinMs: 60_000 },
  );
  await store.settles();
  assert.deepEqual(await store.uids(), pods);
});

for (const cascade of ["orphan", "background", "foreground"]) {
  test(`a KVCluster that is deleted with --cascade=${cascade} and recreated keeps its data, cluster ID and certificates`, {
    timeout: 480_000,
  }, async () => {
    const application = await stage().startShell(store, `application-${cascade}`);
    assert.equal((await application.curl("-X PUT -d kept", `/v1/kv/load/${cascade}`)).status, 201);
    const before = await store.status();
    const [versions, pods] = [await certificateVersions(), await store.uids()];
    await kubectl("delete", "kvc/kv", `--cascade=${cascade}`);
    await store.create();
    if (cascade !== "orphan") await store.areRecreated(pods);
    const after = await store.settles();
    if (cascade === "orphan") assert.deepEqual(await store.uids(), pods);
    assert.equal(await certificateVersions(), versions);
    assert.deepEqual([after.clusterId, after.restartedAt], [before.clusterId, before.restartedAt]);
    const response = await application.curlUntilResponse(`/v1/kv/load/${cascade}`);
    assert.deepEqual([response.status, response.body], [200, "kept"]);
  });
}
