/** `kv users` and `kv roles` on a real node. */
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
  return { codeOf, outputOf, codeAs };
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
