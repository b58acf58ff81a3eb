/** The sample application in another namespace gets its access from a KVUser, and loses it. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { API } from "../../harness/store.test-kit.ts";
import { becomes } from "../../harness/waiting.test-kit.ts";
import type { Access } from "./access.test-kit.ts";

const SAMPLE = new URL("../../../../manifests/samples/app-with-kvuser.yaml", import.meta.url);

export async function checkKVUser({ stage, store, app }: Access): Promise<void> {
  const { kube } = stage;
  const name = `${stage.namespace}-shop`;
  const kubectl = (...words: string[]) => kube.kubectl(["-n", name, ...words]);
  const log = () => kubectl("logs", "deployment/app");
  const logs = (line: RegExp) =>
    becomes(`it logs ${line}`, async () => assert.match(await log(), line), { withinMs: 40_000 });
  const password = () => kubectl("get", "secret/app-kvuser", "-ojsonpath={.data.password}");
  await stage.makeNamespace(name);
  // The account of `app` may read this prefix.
  await store.change({ auth: { userNamespaces: [{ name, prefix: "load/shop/" }] } });
  const input = readFileSync(SAMPLE, "utf8")
    .replace("namespace: default", `namespace: ${store.namespace}`)
    .replace(/image: .*/, `image: ${stage.images.client}`);
  await kube.kubectl(["-n", name, "apply", "-f", "-"], { input });
  await logs(/put 201/);

  const first = await password();
  await kube.patch(`${API}/namespaces/${name}/kvusers/app`, { spec: { passwordGeneration: 2 } });
  await kubectl("wait", "kvuser/app", "--for=condition=Ready", "--timeout=40s");
  assert.notEqual(await password(), first);
  assert.doesNotMatch(await log(), /put 201.*put [^2]/s);

  await kubectl("delete", "kvuser/app");
  await logs(/put 201.*put 401/s);
  assert.equal((await app.curl("", "/v1/kv/load/shop/greeting")).body, "hello");
  await app.curl("-X DELETE", "/v1/kv/load/shop/greeting");
  await kubectl("delete", "deployment/app");
}
