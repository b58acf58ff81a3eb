/** Tests KVUsers with the simulated operator: their lifecycle, and their safety in random walks. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { hashPassword, passwordId } from "@kvcluster/client/password";
import type { KVClusterSpec } from "../../../operator/src/model/index.ts";
import { createRandom } from "../../../operator/testing/world/random.ts";
import type { World } from "../../../operator/testing/world/world.ts";
import { isLong, seed } from "../../budget.test-kit.ts";
import { randomKill } from "./operator-process.test-kit.ts";
import { conditionOf, install, type Stage } from "./scenario.test-kit.ts";
import { installed, sharded } from "./shards.test-kit.ts";

const APP = "kvuser_red_app";

function editAuth(world: World, changes: Partial<KVClusterSpec["auth"]>): void {
  world.editSpec({ auth: { ...world.cluster.spec.auth, ...changes } });
}

function allow(world: World, names: readonly string[], suffix = ""): void {
  const userNamespaces = names.map((name) => ({ name, prefix: `${name}/${suffix}`, usersMax: 2 }));
  editAuth(world, { userNamespaces });
}

function reasonOf({ kvUsers }: World, key = "red/app"): string | undefined {
  return kvUsers.users.get(key)?.status?.conditions?.[0]?.reason;
}

function entryOf({ kvUsers }: World, key: string): string {
  return atob(kvUsers.secrets.get("red/app-kvuser")?.data[key] ?? "");
}

/** Reports whether the store accepts the password that the Secret shows. */
async function canLogIn(world: World): Promise<boolean> {
  for (const hash of entryOf(world, "hashes").split("\n")) {
    const salt = Buffer.from(hash.split("$")[3] ?? "", "base64");
    const id = passwordId(await hashPassword(entryOf(world, "password"), salt));
    if (world.users.stored.get(APP)?.passwordIds.includes(id)) return true;
  }
  return false;
}

async function withApp(): Promise<Stage> {
  const stage = await install({ replicas: 1 });
  allow(stage.world, ["red", "blue"]);
  stage.world.kvUsers.apply("red/app");
  await stage.settle("the KVUser");
  assert.equal(reasonOf(stage.world), "AsSpecified");
  return stage;
}

test("the store accepts the Secret's password throughout rotations, even if it was down", async () => {
  const stage = await withApp();
  const { world } = stage;
  const first = entryOf(world, "password");
  world.editSpec({ replicas: 0 });
  await stage.settle("the stop");
  for (const passwordGeneration of [2, 3]) {
    world.kvUsers.apply("red/app", { passwordGeneration });
    await stage.settle("the rotation");
    assert.deepEqual([entryOf(world, "password"), reasonOf(world)], [first, "ClusterUnavailable"]);
  }
  world.editSpec({ replicas: 1 });
  for (let pass = 0; pass < 50 && reasonOf(world) !== "AsSpecified"; pass += 1) {
    await stage.pass();
    assert.ok(await canLogIn(world));
  }
  assert.notEqual(entryOf(world, "password"), first);
  world.kvUsers.apply("red/app", { keepPreviousPassword: false });
  await stage.settle("the end of the rotation");
  assert.equal(world.users.stored.get(APP)?.passwordIds.length, 1);
  assert.ok(await canLogIn(world));
});

test("the Secret follows the store's address and CA, and keeps its password", async () => {
  const stage = await withApp();
  const { world } = stage;
  const password = entryOf(world, "password");
  world.editSpec({ tls: { ...world.cluster.spec.tls, mode: "Operator" } });
  await stage.settle("TLS");
  const first = entryOf(world, "ca.crt");
  world.kubernetes.now = (world.certificates.observe().caCerts[0]?.notAfter ?? 0) - 86_400_000;
  await stage.settle("the renewal");
  assert.notEqual(entryOf(world, "ca.crt"), first);
  assert.deepEqual(
    ["endpoint", "ca.crt", "password"].map((key) => entryOf(world, key)),
    ["https://demo.test.svc:5000", world.certificates.observe().caCertsText, password],
  );
});

test("a user is kept while its state is unknown, until the store stops allowing its namespace", async () => {
  const faults: readonly ((it: World["kvUsers"]) => unknown)[] = [
    (it) => Object.assign(it, { cached: [] }),
    (it) => it.watched.push("test", "blue"),
    (it) => it.forbidden.add("red/app-kvuser"),
    (it) => it.apply("red/app", { passwordGeneration: -1 }),
  ];
  for (const fault of faults) {
    const stage = await withApp();
    const { world } = stage;
    const before = world.users.stored.get(APP);
    fault(world.kvUsers);
    world.kvUsers.apply("blue/app");
    await stage.settle(String(fault));
    assert.deepEqual(world.users.stored.get(APP), before);
    assert.equal(reasonOf(world, "blue/app"), "AsSpecified");
    const { status } = conditionOf(stage, "Degraded");
    assert.equal(status, world.kvUsers.watched.length > 0 ? "True" : "False");
    allow(world, []);
    await stage.settle("the revocation");
    assert.equal(world.users.stored.size + world.users.roles.size, 0);
  }
});

test("a namespace gets only its share of users and quotas, and can't raise the store's quota", async () => {
  const stage = await withApp();
  const { world } = stage;
  const quotas = Array.from({ length: 61 }, (_, keys) => ({ prefix: `${keys}/`, keys }));
  editAuth(world, { quotas: [...quotas, { prefix: "blue/", keys: 5 }] });
  const keys = ["red/app", "red/second", "red/third", "green/app"];
  for (const key of keys) world.kvUsers.apply(key, { keyNamespace: `${key}/`, quota: { keys: 1 } });
  world.kvUsers.apply("blue/app", { quota: { keys: 9, bytes: 7 } });
  await stage.settle("the quotas");
  assert.deepEqual(
    keys.map((key) => reasonOf(world, key)),
    ["AsSpecified", "TooManyQuotas", "TooManyUsers", "NamespaceNotAllowed"],
  );
  const file = Object(world.children.get("ConfigMap/demo-access")).data["policies.yaml"];
  assert.deepEqual(JSON.parse(file).quotas.slice(61), [
    { prefix: "blue/", keys: 5, bytes: 7 },
    { prefix: "red/red/app/", keys: 1 },
  ]);
  world.delete();
  await stage.settle("the deletion");
  assert.equal(reasonOf(world), "ClusterNotFound");
});

test("a sharded store's parent manages the KVUsers, and no shard's spec changes", async () => {
  const stage = await installed({ replicas: 1, ...sharded(2) });
  const { parent } = stage;
  const specs = () => parent.view().shards?.map(({ cluster }) => cluster?.spec);
  const before = specs();
  allow(parent, ["red"]);
  parent.kvUsers.apply("red/app");
  await stage.settle();
  assert.deepEqual([reasonOf(parent), specs()], ["AsSpecified", before]);
});

test("no KVUser reaches another namespace's keys, takes over a user, or overwrites a Secret", async () => {
  const stage = await install({ replicas: 1 }, { lateBy: 2 });
  const { world } = stage;
  const { kvUsers, users } = world;
  const { pick, chance } = createRandom(seed);
  const kills = createRandom(seed + 1);
  // The world throws if the operator changes one of these two.
  users.stored.set("kvuser_a_user", { name: "kvuser_a_user", passwordIds: [], roles: ["root"] });
  users.roles.set("kvuser_a_role", { name: "kvuser_a_role", permissions: [] });
  const foreign = { metadata: {}, data: { password: "eA==" } };
  kvUsers.secrets.set("a-b/secret-kvuser", foreign);
  const keys = ["a/b-c", "a-b/c", "a/user", "a/role", "a-b/secret", "stranger/c"];
  const managed = () => [...users.stored.values()].filter(({ managedBy }) => managedBy);
  const someNamespaces = () => ["a", "a-b"].filter(() => chance(0.8));
  const events = [
    () => kvUsers.apply(pick(keys), { keyNamespace: pick(["/", "../a-b/", "-b/"]) }),
    () => kvUsers.apply(pick(keys), { passwordGeneration: pick([1, 2, 3]) }),
    () => kvUsers.delete(pick(keys)),
    () => allow(world, someNamespaces(), pick(["", "new/"])),
    () => Object.assign(kvUsers, { cached: chance(0.3) ? [...kvUsers.users.values()] : null }),
    () => world.editSpec({ replicas: chance(0.1) ? 0 : 1 }),
  ];
  const reasons = new Set<string | undefined>();
  for (let step = 0; step < (isLong ? 4000 : 400); step += 1) {
    pick(events)();
    await stage.pass(randomKill(kills));
    assert.equal(kvUsers.secrets.get("a-b/secret-kvuser"), foreign);
    for (const { name, namespace, roles } of managed()) {
      assert.match(`${name} ${namespace}`, /^(kvuser_a_b-c a|kvuser_a-b_c a-b)\//);
      assert.deepEqual(roles, [name]);
    }
    for (const key of keys) reasons.add(reasonOf(world, key));
  }
  for (const one of ["AsSpecified", "NameTaken", "SecretTaken"]) assert.ok(reasons.has(one), one);
  for (const key of keys) kvUsers.delete(key);
  kvUsers.cached = null;
  world.editSpec({ replicas: 1 });
  await stage.settle("the deletions");
  assert.deepEqual([managed(), [...users.roles.keys()]], [[], ["kvuser_a_role"]]);
});
