/** Tests the console's access page, which shows the permissions that a real node enforces. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { kv } from "../../../cli/testing/cli.ts";
import { makeDirectory } from "../../temporary-directory.test-kit.ts";
import { shareCluster } from "../harness/cluster.test-kit.ts";
import {
  assertAccessible,
  assertFits,
  desktop,
  keepShot,
  phone,
  tokenFor,
  visit,
} from "./browser.test-kit.ts";

const directory = makeDirectory();
const policiesFile = join(directory, "policies.json");
const policies = [
  {
    name: "shop",
    match: { iss: "kvcluster", sub: "system:serviceaccount:shop:*" },
    grants: [
      { prefix: "shop/", verbs: ["read", "write"] },
      { prefix: "config/", verbs: ["read"] },
    ],
  },
  {
    name: "operators",
    match: { iss: "kvcluster", groups: ["kv-admins", "sre"], email_verified: "true" },
    grants: [{ prefix: "", verbs: ["read", "write", "admin"] }],
  },
  {
    name: "former-identity-provider",
    match: { iss: "https://login.example.com", sub: "*" },
    grants: [{ prefix: "config/", verbs: ["read"] }],
  },
];
writeFileSync(policiesFile, JSON.stringify({ policies }), { mode: 0o600 });

const scenario = shareCluster({ nodes: 1, settings: { auth: { policiesFile } } });
const PATH = "/console/access";

test(
  "the console shows administrators the access rules, and which of them allow an action",
  scenario(async (cluster, t) => {
    const token = await tokenFor(cluster);
    const address = cluster.nodes[0]?.clientAddress ?? assert.fail();
    const size = { width: 1440, height: 900 };
    const page = await visit(t, { address, path: PATH, token, size });
    await page.getByRole("heading", { name: "1 policy matches no token" }).waitFor();
    await page.getByText("Signed in as lena@example.test").waitFor();
    await page.getByText(/Token expires in \d+ min/).waitFor();
    await assertAccessible(page);
    await keepShot(page, "access");
    assert.equal(await page.getByText("At most").count(), 0, "no policy has limits");
    await page.getByRole("button", { name: "New token…" }).click();
    await page.getByRole("textbox", { name: "Prefix" }).fill("anna's/");
    await page.getByLabel("Lifetime").fill("15m");
    await page
      .getByText(`--verbs read --ttl 15m --prefix 'anna'\\''s/' --issuer kvcluster`)
      .waitFor();
    await assertAccessible(page);
    await keepShot(page, "access-token");
    await page.getByRole("button", { name: "Close" }).click();
    await page.getByRole("button", { name: "Write" }).focus();
    await page.keyboard.press("Enter");
    await page.getByRole("textbox", { name: "Key" }).fill("shop/basket");
    await page.getByRole("heading", { name: "2 policies allow writing shop/basket" }).waitFor();
    assert.equal(await page.getByRole("cell", { name: "config/" }).count(), 0);
    await page.getByRole("heading", { name: "Trusted keys" }).waitFor();
    await assertAccessible(page);
    await keepShot(page, "access-question");
    for (const theme of ["light", "dark"] as const) {
      const small = await visit(t, { address, path: PATH, token, size: phone, theme });
      await small.getByRole("heading", { name: "1 policy matches no token" }).waitFor();
      await assertFits(small);
      await assertAccessible(small);
      await keepShot(small, `access-phone-${theme}`);
    }
    const dark = await visit(t, { address, path: PATH, token, size, theme: "dark" });
    await dark.getByRole("heading", { name: "1 policy matches no token" }).waitFor();
    await assertAccessible(dark);
    await keepShot(dark, "access-dark");
  }),
);

test(
  "the console shows non-administrators what their own token allows, but no access rules",
  scenario(async (cluster, t) => {
    const token = await tokenFor(cluster, { grants: [{ prefix: "app/", verbs: ["read"] }] });
    const address = cluster.nodes[0]?.clientAddress ?? assert.fail();
    const page = await visit(t, { address, path: PATH, token });
    await page.getByRole("heading", { name: "This is what your token allows" }).waitFor();
    await page.getByText("app/").waitFor();
    assert.equal(await page.getByRole("table").count(), 0);
    await assertAccessible(page);
    await keepShot(page, "access-own");
  }),
);

test(
  "the console shows users, roles and tenants, on a desktop and on a phone",
  scenario(async (cluster, t) => {
    const token = await tokenFor(cluster);
    const address = cluster.nodes[0]?.clientAddress ?? assert.fail();
    const env = { KV_ENDPOINTS: address, KV_TOKEN: token };
    const added = await kv(
      "users add blue --no-password --namespace /blue/ --all-keys".split(" "),
      { env },
    );
    assert.equal(added.code, 0, added.err);
    for (const size of [desktop, phone]) {
      const page = await visit(t, { address, path: PATH, token, size });
      for (const [title, text] of [
        ["Users", "user:blue"],
        ["Roles", "read, write on all keys"],
        ["Tenants", "/blue/"],
      ] as const) {
        const has = page.getByRole("heading", { name: title, exact: true });
        await page.locator("section", { has }).getByText(text).waitFor();
      }
      await assertFits(page);
      await assertAccessible(page);
      await keepShot(page, `access-tenants-${size.width}`);
    }
  }),
);
