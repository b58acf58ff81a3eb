/** An administrator's daily work in the console, at a node of a store's second shard. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { after, before, type TestContext, test } from "node:test";
import { hashPassword } from "@kvcluster/client/password";
import type { Page, Route } from "playwright-core";
import { DEADLINE } from "../harness/cluster.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import { ShardedStore } from "../harness/sharded-store.test-kit.ts";
import {
  assertAccessible,
  assertFits,
  keepShot,
  phone,
  tokenFor,
  visit,
} from "./browser.test-kit.ts";

const store = new ShardedStore(2, { nodes: 1 });
before(() => store.start());
after(() => store.destroy());

async function open(t: TestContext, path: string, token: string | null = null): Promise<Page> {
  const address = store.shard(1).nodes[0]?.clientAddress ?? assert.fail();
  return await visit(t, { address, path, token, expected: /Failed to load/ });
}

async function click(page: Page, ...names: string[]): Promise<void> {
  for (const name of names) await page.getByRole("button", { name, exact: true }).click();
}

async function see(page: Page, text: string | RegExp, shot?: string): Promise<void> {
  await page.getByText(text).waitFor();
  if (shot === undefined) return;
  await keepShot(page, `admin-${shot}`);
  await assertAccessible(page);
}

async function logIn(page: Page, name: string, password: string): Promise<void> {
  await page.getByLabel("User name").fill(name);
  await page.getByLabel("Password").fill(password);
  await click(page, "Sign in");
}

test(
  "users and roles change as planned, and never over a concurrent change",
  DEADLINE,
  async (t) => {
    const { admin } = store.via(0);
    const page = await open(t, "/console/access", await tokenFor(store.shard(0)));
    await click(page, "New role", "Add a permission");
    await page.getByLabel("Name").fill("readers");
    await click(page, "Show plan", "Create role", "Edit role readers");
    await page.getByLabel("Key (empty: all)").fill("shop/");
    await click(page, "Show plan");
    await see(page, "Remove read on all keys");
    await click(page, "Change role", "New user", "Add a permission");
    await page.getByLabel("User name").fill("anna");
    await page.getByRole("checkbox", { name: "readers" }).check();
    await see(page, "Add a permission", "user");
    await click(page, "Show plan", "Create user");
    const password = (await page.locator("dialog code").textContent()) ?? assert.fail();

    const anna = await open(t, "/console/access");
    await logIn(anna, "anna", "wrong");
    await anna.locator(".bad").waitFor();
    await see(anna, "User name", "sign-in");
    await logIn(anna, "anna", password);
    await see(anna, "Signed in as anna");
    assert.ok(
      !(await anna.evaluate<string>("JSON.stringify([sessionStorage, localStorage])")).includes(
        password,
      ),
    );

    const planPassword = async (): Promise<void> => {
      await click(page, "Edit user anna");
      await page.getByRole("combobox").selectOption("Set a new password");
      await page.getByLabel("empty: generate").fill("grüne Wiese");
      await click(page, "Show plan");
      await see(page, "lose their access at once");
    };
    await click(page, "Close");
    await planPassword();
    await admin.putUser("anna", { roles: ["user:anna"], managedBy: "kvcluster-operator" });
    await click(page, "Change user");
    await see(page, "has changed since it was read");
    await click(page, "Back", "Cancel");
    await see(page, "managed by kvcluster-operator");
    await planPassword();
    await see(page, "Edit spec.auth.users instead");
    await click(page, "Change user", "Delete role readers");
    await anna.reload();
    await logIn(anna, "anna", "grüne Wiese");
    await see(anna, "Signed in as anna");

    await see(page, "Remove read on the prefix “shop/”");
    await admin.putUser("anna", { roles: ["user:anna", "readers"] });
    await click(page, "Delete role");
    await see(page, "The plan is out of date");
    await click(page, "Plan again", "Delete role", "Delete user anna", "Delete user");
    await page.getByRole("button", { name: "Edit role user:anna" }).waitFor({ state: "detached" });
    assert.deepEqual([await admin.users(), await admin.roles()], [[], []]);
  },
);

test(
  "a tenant goes to a time, and restores its keys without overwriting newer ones",
  DEADLINE,
  async (t) => {
    const client = store.via(0);
    await client.admin.putRole("all", {
      permissions: [{ key: "", prefix: true, verbs: ["read", "write"] }],
    });
    const passwords = [await hashPassword("password")];
    await client.admin.putUser("blue", { roles: ["all"], namespace: "/blue/", passwords });
    await store.move("/blue/a/5", 1);
    for (let part = 0; part < 11; part += 1) {
      const keys = Array.from({ length: 100 }, (_, at) => `/blue/a/${part * 100 + at}`);
      await client.batch(keys.map((key) => ({ type: "put", key, value: "old" })));
    }
    await client.put("/blue/a/leased", "x", { ttlMs: 600_000 });
    const { revision } = await client.put("/blue/a/pod", "k8s\0");
    const page = await open(t, "/console/data?prefix=a/");
    await logIn(page, "blue", "password");
    const headers = { authorization: `Bearer ${await tokenFor(store.shard(0))}` };
    let time = new Date();
    await eventually("the node has seen the revision", async () => {
      time = new Date(new Date().setMilliseconds(0));
      const response = await fetch(new URL(`/v1/revision?timeMs=${+time}`, page.url()), {
        headers,
      });
      return ((await response.json()) as { revision: number }).revision >= revision;
    });
    await client.deleteRange({ prefix: "/blue/a/" });
    for (const key of ["1", "new"]) await client.put(`/blue/a/${key}`, "newer");
    const goTo = async (at: Date): Promise<void> => {
      await page
        .getByLabel("As of local time")
        .fill(at.toLocaleString("sv").replace(" ", "T").replace(/:00$/, ""));
      await page.keyboard.press("Enter");
    };
    await goTo(new Date("2020-01-01"));
    await see(page, "This node knows no times before");
    await goTo(time);
    await see(page, /This is revision \d+ of /, "past");
    await click(page, "Restore these keys…", "Show plan");
    await see(page, "Leaves out 1 key with a lease: a/leased");
    await see(page, "kv undo: a/pod", "restore");

    let sent = 0;
    await page.route("**/v1/txn", (route) => (++sent === 2 ? route.abort() : route.continue()));
    await click(page, "Change 1,099 keys");
    await see(page, "The last request may have succeeded");
    await see(page, "Changed 128 of 1,099 keys");
    await click(page, "Back");
    await page.getByLabel("What to restore").selectOption({ index: 2 });
    const held = Promise.withResolvers<Route>();
    await page.route("**/v1/txn", held.resolve, { times: 1 });
    await click(page, "Show plan", "Change 973 keys");
    const route = await held.promise;
    await click(page, "Stop");
    await page.getByRole("button", { name: "Close" }).waitFor();
    await route.continue();
    await see(page, "You stopped it");
    await see(page, "Changed 128 of 973 keys");
    await click(page, "Plan again");
    await see(page, "Delete 1 key: a/new");
    await client.put("/blue/a/500", "newest");
    await click(page, "Change 845 keys");
    await see(page, "Changed 844 of 845 keys. Skipped 1 key that changed after the plan: a/500");
    const entries = await Array.fromAsync(client.list({ prefix: "/blue/" }));
    const values = entries.map(({ value }) => Buffer.from(value).toString());
    assert.deepEqual([values.length, values.filter((one) => one !== "old")], [1100, ["newest"]]);
  },
);

test(
  "a tenant is created, exported, moved and deleted, and a nested one stays",
  DEADLINE,
  async (t) => {
    const client = store.via(0);
    await client.admin.putUser("inner", { roles: [], namespace: "/red/inner/" });
    const page = await open(t, "/console/access", await tokenFor(store.shard(0)));
    await click(page, "New tenant");
    await page.getByLabel("User name").fill("red");
    await page.getByLabel("Namespace").fill("/red/");
    await click(page, "Show plan", "Create user");
    await see(page, "Copy the password");
    for (const key of ["a", "inner/a"]) await client.put(`/red/${key}`, "1");
    const download = page.waitForEvent("download");
    await click(page, "Close", "Export tenant red", "Show plan", "Export tenant", "Close");
    assert.equal(
      readFileSync(await (await download).path(), "utf8"),
      '{"type":"put","key":"a","value":"1"}\n',
    );
    await see(page, "New tenant…", "access");
    await click(page, "Move tenant red", "Show plan", "Move tenant", "Close");
    await eventually("the tenant has its shard", async () => {
      const { shards, settled } = await client.admin.shards();
      return settled && shards[1]?.dedicatedTo === "/red/";
    });
    await page.setViewportSize(phone);
    await assertFits(page);
    await click(page, "Delete tenant red");
    await see(page, "nested tenants are kept: red/inner", "tenant");
    await page.getByLabel("Type red to confirm").fill("red");
    await click(page, "Delete tenant");
    await see(page, "Deleted 1 user, 1 key, and 0 leases.");
    assert.equal(await client.get("/red/a"), null);
    assert.notEqual(await client.get("/red/inner/a"), null);
  },
);
