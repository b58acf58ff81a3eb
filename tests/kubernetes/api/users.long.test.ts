/** The Secret of a user on a real API server, from its creation to the user's removal. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { hashPassword, passwordId } from "@kvcluster/client/password";
import { KubeConnection, loadKubeConfig, systemClock } from "../../../operator/src/kube/index.ts";
import { readPasswords, updatePassword } from "../../../operator/src/kube/secrets/user-secrets.ts";
import { decodeKVCluster, type JsonObject } from "../../../operator/src/model/index.ts";
import { atApiServer } from "./api-server.test-kit.ts";

const server = atApiServer("users");

/** Updates a user's Secret and returns its contents. A null `user` means a removed user. */
async function update(name: string, user: JsonObject | null, accepted: string[] = []) {
  const config = loadKubeConfig(process.env);
  const connection = new KubeConnection({ config, clock: systemClock, random: () => 0.5 });
  const users = user === null ? [] : [{ name, ...user }];
  const response = await server().tryCreate({ storage: { size: "1Gi" }, auth: { users } });
  assert.ok(response.type === "accepted", JSON.stringify(response));
  const metadata = { ...Object(response.object["metadata"]), resourceVersion: "1" };
  const decoded = decodeKVCluster({ ...response.object, metadata });
  assert.ok(decoded.type === "cluster", JSON.stringify(decoded));
  await updatePassword(connection, decoded.cluster, { user: name, accepted });
  const live = (await readPasswords(connection, decoded.cluster)).get(name);
  const { data } = JSON.parse(await server().kube.text(pathOf(name)));
  return {
    password: atob(data?.password ?? ""),
    hashes: typeof live === "object" ? live.hashes.map(({ hash }) => hash) : [],
  };
}

function pathOf(user: string): string {
  return `/api/v1/namespaces/${server().namespace}/secrets/store-user-${user}`;
}

test("a user's password is generated once, can be rotated, and is new after re-adding the user", async () => {
  const first = await update("app", {});
  const salt = Buffer.from(first.hashes[0]?.split("$")[3] ?? "", "base64");
  assert.deepEqual(first.hashes, [await hashPassword(first.password, salt)]);
  assert.deepEqual(await update("app", {}), first);
  const staged = await update("app", { passwordGeneration: 2 });
  assert.equal(staged.password, first.password);
  const second = await update("app", { passwordGeneration: 2 }, staged.hashes.map(passwordId));
  assert.notEqual(second.password, first.password);
  assert.deepEqual(second.hashes.slice(1), first.hashes);
  await update("app", { passwordGeneration: 2, keepPreviousPassword: false });
  assert.deepEqual(await update("app", {}), { ...second, hashes: second.hashes.slice(0, 1) });
  assert.equal((await update("app", null)).password, "");
  const third = await update("app", {});
  assert.notEqual(third.password, second.password);
  assert.equal(third.hashes.length, 1);
});

test("a malformed password hash is replaced, and an unmanaged Secret isn't changed", async () => {
  const { kube, namespace } = server();
  await update("edited", {});
  await kube.patch(pathOf("edited"), { stringData: { hashes: "plain" } });
  assert.match((await update("edited", {})).hashes.join(), /^\$scrypt\$/);
  const metadata = { namespace, name: "store-user-taken" };
  await kube.apply({ apiVersion: "v1", kind: "Secret", metadata, stringData: { password: "x" } });
  for (const user of [{}, null]) {
    assert.deepEqual(await update("taken", user), { password: "x", hashes: [] });
  }
});
