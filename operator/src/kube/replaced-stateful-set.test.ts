import assert from "node:assert/strict";
import { test } from "node:test";
import { clusterWith } from "../../testing/kube/kube-fixtures.ts";
import { ManualClock, ScriptedApiServer } from "../../testing/kube/scripted-api-server.ts";
import { execute } from "./cluster-actions.ts";

const PATH = "/apis/apps/v1/namespaces/shop/statefulsets";

test("a StatefulSet is deleted for recreation only if a dry run shows that the API server accepts its replacement", async (t) => {
  const server = await ScriptedApiServer.start(t);
  const connection = server.connect(new ManualClock());
  const object = {
    apiVersion: "apps/v1",
    kind: "StatefulSet",
    metadata: { namespace: "shop", name: "store" },
    spec: {},
  };
  const action = { type: "orphanStatefulSet", uid: "u1", object, why: "" } as const;
  const rejected = assert.rejects(execute(connection, clusterWith(), action), { code: "invalid" });
  const check = await server.next();
  assert.deepEqual([check.method, check.path], ["POST", PATH]);
  assert.equal(check.query("dryRun"), "All");
  assert.deepEqual(check.json(), object);
  check.reject(422, "Invalid");
  await rejected;
  assert.equal(server.count, 1, "nothing was deleted");
  const done = execute(connection, clusterWith(), action);
  // AlreadyExists means that the new StatefulSet is valid, and only the existing one blocks it.
  (await server.next()).reject(409, "AlreadyExists");
  const deletion = await server.next();
  assert.deepEqual([deletion.method, deletion.path], ["DELETE", `${PATH}/store`]);
  const { preconditions, propagationPolicy } = deletion.json();
  assert.deepEqual([preconditions, propagationPolicy], [{ uid: "u1" }, "Orphan"]);
  deletion.reply(200, {});
  await done;
});
