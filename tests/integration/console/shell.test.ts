/** Tests what all pages of the console share: signing in, signing out, and navigation. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { Balancer } from "../../../local/src/balancer/balancer.ts";
import { ConsoleSignIn } from "../../../local/src/console-sign-in.ts";
import { isLong } from "../../budget.test-kit.ts";
import { shareCluster, type TestCluster } from "../harness/cluster.test-kit.ts";
import { assertAccessible, keepShot, phone, tokenFor, visit } from "./browser.test-kit.ts";

/** Allow no clock skew, so that a token expires exactly at its stated time. */
const scenario = shareCluster({ settings: { auth: { clockSkewMs: 0 } } });

function addressOf({ nodes }: TestCluster): string {
  return nodes[0]?.clientAddress ?? assert.fail();
}

const REJECTED = /status of 401/;

test(
  "signing in with a token applies to one tab only, and signing out forgets the token",
  scenario(async (cluster, t) => {
    // Tolerate rejected requests, because the page may send one just after signing out.
    const page = await visit(t, { address: addressOf(cluster), expected: REJECTED });
    await page.getByLabel("Token").waitFor();
    await keepShot(page, "sign-in");
    await assertAccessible(page);
    await page.getByLabel("Token").fill(await tokenFor(cluster));
    await page.keyboard.press("Enter");
    await page.getByRole("heading", { name: /members/ }).waitFor();
    await assertAccessible(page);
    await page.reload();
    await page.getByRole("heading", { name: /members/ }).waitFor();
    await page.getByRole("button", { name: "Sign out" }).click();
    await page.getByLabel("Token").waitFor();
    await page.reload();
    await page.getByLabel("Token").waitFor();
  }),
);

test(
  "the sign-in link that `make run` prints works only once",
  scenario(async (cluster, t) => {
    const token = await tokenFor(cluster);
    const signIn = new ConsoleSignIn({ mintToken: async () => token, onUsed: () => {} });
    const nodes = cluster.nodes.map(({ clientAddress }) => clientAddress);
    const balancer = new Balancer({ host: "127.0.0.1", port: 0, nodes, signIn });
    await balancer.start();
    t.after(() => balancer.close());
    const link = signIn.link(balancer.address);
    const path = link.slice(balancer.address.length);
    const page = await visit(t, { address: balancer.address, path });
    await page.getByRole("heading", { name: /members/ }).waitFor();
    assert.equal(page.url(), `${balancer.address}/console`, "the code left the address");
    const second = await visit(t, { address: balancer.address, path, expected: REJECTED });
    await second.getByRole("alert").getByText("was used already").waitFor();
    assert.notEqual(signIn.link(balancer.address), link);
    // Close the page before the balancer, or it would report a connection error.
    await page.close();
  }),
);

test(
  "a node rejects the one-time sign-in codes that only `make run` supports",
  scenario(async (cluster, t) => {
    const path = "/console#code=AAAA";
    const page = await visit(t, { address: addressOf(cluster), path, expected: /status of 404/ });
    await page.getByRole("alert").getByText("`make run`").waitFor();
  }),
);

if (isLong) {
  test(
    "signing in after a session has expired returns to the same page",
    scenario(async (cluster, t) => {
      // The token must last until the page has opened, even on a busy machine.
      const token = await tokenFor(cluster, { ttlSeconds: 15 });
      const address = addressOf(cluster);
      const path = "/console/cluster?range=6h";
      const page = await visit(t, { address, path, token, expected: REJECTED });
      await page.getByRole("heading", { name: /members/ }).waitFor();
      await page.getByRole("alert").getByText("expired").waitFor({ timeout: 60_000 });
      await keepShot(page, "expired");
      await page.getByLabel("Token").fill(await tokenFor(cluster));
      await page.keyboard.press("Enter");
      await page.getByRole("heading", { name: /members/ }).waitFor();
      assert.equal(page.url(), `${address}${path}`);
    }),
  );
}

test(
  "pages that a token can't use are not offered",
  scenario(async (cluster, t) => {
    const token = await tokenFor(cluster, { grants: [{ prefix: "app/", verbs: ["read"] }] });
    const page = await visit(t, { address: addressOf(cluster), path: "/console/cluster", token });
    await page.getByText("Your token lacks").waitFor();
    assert.equal(await page.getByRole("link", { name: "Cluster", exact: true }).count(), 0);
  }),
);

test(
  "the console can be navigated by keyboard, and its theme survives a reload",
  scenario(async (cluster, t) => {
    const token = await tokenFor(cluster);
    const page = await visit(t, { address: addressOf(cluster), token, size: phone });
    await page.getByRole("heading", { name: /members/ }).waitFor();
    await keepShot(page, "shell-phone");
    await page.keyboard.press("/");
    await page.getByRole("combobox").fill("clu");
    await keepShot(page, "go-to-phone");
    await assertAccessible(page);
    await page.keyboard.press("Enter");
    await page.waitForURL(/\/console\/cluster$/);
    await page.getByRole("button", { name: "Switch between light and dark" }).click();
    await page.reload();
    const theme: string = await page.evaluate("document.documentElement.dataset.theme");
    assert.equal(theme, "dark");
  }),
);
