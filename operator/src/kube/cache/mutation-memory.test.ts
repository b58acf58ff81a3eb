import assert from "node:assert/strict";
import { test } from "node:test";
import { clusterWith } from "../../../testing/kube/kube-fixtures.ts";
import {
  ManualClock,
  ScriptedApiServer,
  wireObject,
} from "../../../testing/kube/scripted-api-server.ts";
import { EventRecorder } from "../event-recorder.ts";
import { createKubePort } from "../kube-port.ts";
import { TokenIssuer } from "../secrets/token-issuer.ts";
import { Caches } from "./caches.ts";

const key = { namespace: "shop", name: "store" };

test("the operator remembers how an admission webhook changed an object until the KVCluster is deleted", async (t) => {
  const server = await ScriptedApiServer.start(t);
  const clock = new ManualClock();
  const parts = { connection: server.connect(clock), clock, random: () => 0.5 };
  const onChange = (): void => undefined;
  const port = createKubePort({
    connection: parts.connection,
    caches: new Caches({ ...parts, onChange, watchNamespaces: [] }),
    issuer: new TokenIssuer({ ...parts, onChange }),
    events: new EventRecorder({ ...parts, instance: "me" }),
    clock,
  });
  const object = { apiVersion: "v1", kind: "Service", metadata: key, spec: { type: "ClusterIP" } };
  const applying = port.execute(clusterWith(), { type: "apply", object, why: "created" });
  const response = { ...wireObject("store", "1"), spec: { type: "NodePort" } };
  (await server.next()).reply(200, response);
  await applying;
  const countMutations = async (): Promise<number> => {
    const looking = port.observe(clusterWith());
    for (let secrets = 0; secrets < 6; secrets++) (await server.next()).reply(404, {});
    return (await looking).mutations.size;
  };
  assert.equal(await countMutations(), 1);
  assert.equal(await port.cluster(key), null);
  assert.equal(await countMutations(), 0);
});
