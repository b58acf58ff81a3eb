/** Tests that the simulated operator keeps the store's users in line with their Secrets. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { KVClusterSpec } from "../../../operator/src/model/index.ts";
import type { World } from "../../../operator/testing/world/world.ts";
import { install } from "./scenario.test-kit.ts";

type User = KVClusterSpec["auth"]["users"][number];

function setUser(world: World, changes: Partial<User> | null): void {
  const app = { name: "app", passwordGeneration: 1, keepPreviousPassword: true, ...changes };
  world.editSpec({ auth: { ...world.cluster.spec.auth, users: changes === null ? [] : [app] } });
}

function passwordsIn({ users }: World): readonly string[] | undefined {
  return users.stored.get("app")?.passwordIds;
}

test("a user is added, rotated and removed without a restart, and other users stay", async () => {
  const stage = await install({ replicas: 1 });
  const { world } = stage;
  world.users.stored.set("tenant", { name: "tenant", passwordIds: ["own"], roles: [] });
  const pods = world.view().pods.map(({ uid }) => uid);
  for (const [user, passwords] of [
    [{}, ["hash-1"]],
    [{ passwordGeneration: 2 }, ["hash-2", "hash-1"]],
    [{ passwordGeneration: 2, keepPreviousPassword: false }, ["hash-2"]],
    [null, undefined],
    [{}, ["hash-3"]],
  ] as const) {
    setUser(world, user);
    await stage.settle(JSON.stringify(user));
    assert.deepEqual(passwordsIn(world), passwords);
  }
  assert.deepEqual(world.users.stored.get("tenant")?.passwordIds, ["own"]);
  assert.deepEqual(
    world.view().pods.map(({ uid }) => uid),
    pods,
  );
});

test("a store that is restored with older users gets the passwords of the Secrets", async () => {
  const stage = await install({ replicas: 1 });
  const { world } = stage;
  setUser(world, {});
  await stage.settle("the user");
  const backup = new Map(world.users.stored);
  for (const [user, passwords] of [
    [{ passwordGeneration: 2, keepPreviousPassword: false }, ["hash-2"]],
    [null, undefined],
  ] as const) {
    setUser(world, user);
    await stage.settle("the change");
    world.users.stored = new Map(backup);
    await stage.settle("the restore");
    assert.deepEqual(passwordsIn(world), passwords);
  }
});

test("a user that is removed and added again while the store is stopped gets a new password", async () => {
  const stage = await install({ replicas: 1 });
  const { world } = stage;
  for (const step of [
    () => setUser(world, {}),
    () => world.editSpec({ replicas: 0 }),
    () => setUser(world, null),
    () => setUser(world, {}),
    () => world.editSpec({ replicas: 1 }),
  ]) {
    step();
    await stage.settle(String(step));
  }
  assert.deepEqual(passwordsIn(world), ["hash-2"]);
});
