import assert from "node:assert/strict";
import { test } from "node:test";
import { CLUSTER_UID, clusterWith } from "../../testing/kube/kube-fixtures.ts";
import {
  ManualClock,
  ScriptedApiServer,
  wireObject,
} from "../../testing/kube/scripted-api-server.ts";
import { execute } from "./cluster-actions.ts";

const object = {
  apiVersion: "v1",
  kind: "Service",
  metadata: { namespace: "shop", name: "store" },
} as const;
const action = { type: "apply", object, isNew: true, why: "created" } as const;
const PATH = "/api/v1/namespaces/shop/services";

test("the operator doesn't overwrite an unrelated object that has the name of an object it wants to create", async (t) => {
  for (const metadata of [
    { labels: { app: "shop" } },
    { labels: { "kvcluster.io/cluster": "other" } },
    { ownerReferences: [{ apiVersion: "v1", kind: "Pod", name: "p", uid: "u9" }] },
  ]) {
    const server = await ScriptedApiServer.start(t);
    const done = execute(server.connect(new ManualClock()), clusterWith(), action);
    const message =
      "Service shop/store exists and doesn't belong to this KVCluster: rename or delete one";
    const rejected = assert.rejects(done, { code: "invalid", message: new RegExp(message) });
    const list = await server.next();
    assert.deepEqual([list.method, list.path], ["GET", PATH], "with the right to list alone");
    assert.equal(list.query("fieldSelector"), "metadata.name=store");
    const live = { ...wireObject("store", "1") };
    const items = [{ ...live, metadata: { ...Object(live)["metadata"], ...metadata } }];
    list.reply(200, { metadata: { resourceVersion: "1" }, items });
    await rejected;
    assert.equal(server.count, 1, "nothing was written");
  }
});

test("the operator applies an object that doesn't exist yet, or that has the cluster's owner reference or label", async (t) => {
  const owner = { apiVersion: "kvcluster.io/v1alpha1", kind: "KVCluster", name: "store" };
  for (const metadata of [
    { ownerReferences: [{ ...owner, uid: CLUSTER_UID }] },
    { labels: { "kvcluster.io/cluster": "store" } },
    null,
  ]) {
    const server = await ScriptedApiServer.start(t);
    const done = execute(server.connect(new ManualClock()), clusterWith(), action);
    const live = { ...wireObject("store", "1") };
    const item = { ...live, metadata: { ...Object(live)["metadata"], ...metadata } };
    const items = metadata === null ? [] : [item];
    (await server.next()).reply(200, { metadata: { resourceVersion: "1" }, items });
    const apply = await server.next();
    assert.equal(apply.method, "PATCH");
    apply.reply(200, live);
    await done;
  }
});
