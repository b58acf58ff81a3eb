/** What all pages of the console share: the way in, the way out, and the frame. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { Balancer } from "../../../local/src/balancer/balancer.ts";
import { ConsoleSignIn } from "../../../local/src/console-sign-in.ts";
import { shareCluster, type TestCluster } from "../harness/cluster.test-kit.ts";
import { assertAccessible, keepShot, phone, tokenFor, visit } from "./browser.test-kit.ts";

/** A token ends when it says so. */
const scenario = shareCluster({ settings: { auth: { clockSkewMs: 0 } } });

function addressOf({ nodes }: TestCluster): string {
  return nodes[0]?.clientAddress ?? assert.fail();
}

const REJECTED = /status of 401/;

test(
  "a token signs in, in this tab only, and signing out forgets it",
  scenario(async (cluster, t) => {
    // A request can leave between signing out and the next paint.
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
  "the link of `make run` signs in once",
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
    // Before the balancer, or the page would report that it's gone.
    await page.close();
  }),
);

test(
  "a node takes no code",
  scenario(async (cluster, t) => {
    const path = "/console#code=AAAA";
    const page = await visit(t, { address: addressOf(cluster), path, expected: /status of 404/ });
    await page.getByRole("alert").getByText("`make run`").waitFor();
  }),
);

test(
  "a session that ends leads back to its page",
  scenario(async (cluster, t) => {
    // The page must have opened by then, also on a busy machine.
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
  "the keyboard goes anywhere, and the theme is kept",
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
