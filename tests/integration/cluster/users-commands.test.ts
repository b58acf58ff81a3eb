/** `kv users`, `kv roles` and the commands that depend on them, on a real node. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { exitCodes } from "../../../cli/src/exit-codes.ts";
import { kv } from "../../../cli/testing/cli.ts";
import { DEADLINE, shareCluster, type TestCluster } from "../harness/cluster.test-kit.ts";

const onShared = shareCluster({ nodes: 1 });

async function commandsOf(cluster: TestCluster) {
  const KV_ENDPOINTS = cluster.nodes[0]?.clientAddress;
  const env = { KV_ENDPOINTS, KV_TOKEN: await cluster.adminToken() };
  const codeOf = async (line: string) => (await kv(line.split(" "), { env })).code;
  const outputOf = async (line: string): Promise<string> => {
    const { code, out, err } = await kv(line.split(" "), { env });
    assert.equal(code, exitCodes.ok, err);
    return out.trim();
  };
  const codeAs = async (KV_USER: string, KV_PASSWORD: string, line: string) =>
    (await kv(line.split(" "), { env: { KV_ENDPOINTS, KV_USER, KV_PASSWORD } })).code;
  return { env, codeOf, outputOf, codeAs };
}

test(
  "kv users adds a user with its role, rotates its password, and removes both",
  DEADLINE,
  onShared(async (cluster) => {
    const { codeOf, outputOf, codeAs } = await commandsOf(cluster);
    const old = await outputOf("users add 007 --prefix a/ --prefix b/");
    assert.match(old, /^[0-9a-f]{64}$/);
    assert.equal(await codeOf("users add 007 --all-keys"), exitCodes.conditionFailed);
    assert.equal(await codeAs("007", old, "put c/1 x"), exitCodes.notAllowed);
    const fresh = await outputOf("users rotate 007");
    assert.equal(await codeOf("users rotate 007"), exitCodes.conditionFailed);
    const codes = () => Promise.all([old, fresh].map((one) => codeAs("007", one, "put b/1 x")));
    assert.deepEqual(await codes(), [exitCodes.ok, exitCodes.ok]);
    await outputOf("users retire 007");
    assert.deepEqual(await codes(), [exitCodes.notAllowed, exitCodes.ok]);
    await outputOf("users remove 007");
    assert.equal(await codeOf("users remove 007"), exitCodes.notFound);
    assert.equal(await outputOf("roles list -o json"), "[]");
  }),
);

test(
  "kv roles sets permissions, and kv users grants and revokes them",
  DEADLINE,
  onShared(async (cluster) => {
    const { codeOf, outputOf } = await commandsOf(cluster);
    assert.equal(await codeOf("roles set viewer --all-keys --verbs admin"), exitCodes.usage);
    assert.equal(await outputOf("users add web --no-password --namespace /web/"), "");
    assert.equal(await codeOf("users grant web viewer"), exitCodes.notFound);
    await outputOf("roles set viewer --prefix a/ --verbs read");
    await outputOf("roles set writer --all-keys");
    assert.equal(
      await outputOf("roles list -o value"),
      "viewer\tread\tprefix a/\nwriter\tread,write\tall keys",
    );
    for (const role of ["viewer", "writer"]) await outputOf(`users grant web ${role}`);
    assert.equal(await outputOf("users list -o value"), "web\t0\tviewer,writer\t/web/\t-");
    await outputOf("users revoke web viewer");
    assert.equal(await codeOf("users revoke web viewer"), exitCodes.notFound);
    await outputOf("roles remove writer");
    assert.equal(await outputOf("users list -o value"), "web\t0\t-\t/web/\t-");
  }),
);

test(
  "kv users add leaves no role behind if the user is rejected",
  DEADLINE,
  onShared(async (cluster) => {
    const { codeOf, outputOf } = await commandsOf(cluster);
    for (const mistake of ["--namespace /no-slash", "--role missing"]) {
      assert.notEqual(await codeOf(`users add typo --all-keys ${mistake}`), exitCodes.ok);
      assert.doesNotMatch(await outputOf("roles list"), /typo/);
    }
  }),
);

test(
  "kv can-i --for gets a response from a node, with or without an issuer",
  DEADLINE,
  onShared(async (cluster) => {
    const { env, codeOf, outputOf } = await commandsOf(cluster);
    const { err } = await kv("users add shop --no-password --prefix /shop/".split(" "), { env });
    assert.equal(err, "added shop\n");
    for (const who of ["--for shop", "--for iss=kvcluster-users --for sub=shop"]) {
      assert.match(await outputOf(`can-i write /shop/a ${who}`), /^yes: .*roles of shop/);
      assert.equal(await codeOf(`can-i write /other ${who}`), exitCodes.notAllowed);
    }
    await outputOf("users remove shop");
  }),
);

test(
  "a terminal that reports no width gets whole tables",
  DEADLINE,
  onShared(async (cluster) => {
    const { env } = await commandsOf(cluster);
    assert.match((await kv(["users", "list"], { env, columns: 0 })).out, /NAMESPACE +MANAGED BY/);
  }),
);

test(
  "kv undo takes a tenant's namespace as the prefix, unless that has objects of its own",
  DEADLINE,
  onShared(async (cluster) => {
    const { codeOf, outputOf } = await commandsOf(cluster);
    const object = (kind: string, metadata: object): string =>
      JSON.stringify({ apiVersion: "v1", kind, metadata: { uid: kind, ...metadata } });
    for (const prefix of ["/blue//registry/", "/blue/"]) {
      const key = `${prefix}configmaps/shop/web`;
      await outputOf(`put ${prefix}namespaces/shop ${object("Namespace", { name: "shop" })}`);
      await outputOf(`put ${key} ${object("ConfigMap", { name: "web", namespace: "shop" })}`);
      await outputOf(`delete ${key}`);
      await outputOf("undo configmap/web -n shop --prefix /blue/ --yes");
      assert.equal(await codeOf(`get ${key}`), exitCodes.ok);
    }
  }),
);
