/** The data page: changing keys without ever overwriting what somebody else has written. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import type { KVStoreClient } from "@kvcluster/client";
import type { Page, Request } from "playwright-core";
import { shareCluster, type TestCluster } from "../harness/cluster.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import { assertAccessible, keepShot, tokenFor } from "./browser.test-kit.ts";
import { visitData } from "./data.test-kit.ts";

const scenario = shareCluster({ nodes: 1 });

function clientOf(cluster: TestCluster): KVStoreClient {
  return cluster.at(cluster.nodes[0] ?? assert.fail());
}

const KEY = "flags/pay";
const query = `key=${KEY}`;

async function textOf(client: KVStoreClient): Promise<string | undefined> {
  return (await client.get(KEY))?.text();
}

/** Opens the value editor and replaces its text. */
async function type(page: Page, text: string): Promise<void> {
  await page.getByRole("button", { name: "Edit" }).click();
  await page.getByRole("textbox", { name: "New value" }).click();
  await page.keyboard.press("ControlOrMeta+a");
  await page.keyboard.insertText(text);
}

async function open(t: TestContext, cluster: TestCluster, value: string): Promise<Page> {
  await clientOf(cluster).put(KEY, value);
  const page = await visitData(t, cluster, { query, expected: /status of (40[14]|412)/ });
  await page.getByRole("region", { name: "Value" }).getByText(value).waitFor();
  return page;
}

test(
  "a value can be edited in the console, and its earlier version can be restored",
  scenario(async (cluster, t) => {
    const client = clientOf(cluster);
    const page = await open(t, cluster, "ten");
    await type(page, "twenty");
    await page.getByRole("button", { name: "Save" }).click();
    await page.getByRole("region", { name: "Value" }).getByText("twenty").waitFor();
    assert.equal(await textOf(client), "twenty");
    await page
      .getByRole("region", { name: "Difference" })
      .getByText("ten", { exact: true })
      .waitFor();
    await assertAccessible(page);
    await page.getByRole("button", { name: /^Restore/ }).click();
    await assertAccessible(page);
    await page.getByRole("dialog").getByRole("button", { name: "Restore" }).click();
    await page.getByRole("region", { name: "Value" }).getByText("ten").waitFor();
    assert.equal(await textOf(client), "ten");
  }),
);

test(
  "the editor shows a concurrent change as a diff and doesn't overwrite it",
  scenario(async (cluster, t) => {
    const client = clientOf(cluster);
    const page = await open(t, cluster, "first");
    await type(page, "mine");
    await client.put(KEY, "theirs");
    await page.getByRole("alert").getByText("Another client changed this key").waitFor();
    assert.equal(await page.getByRole("button", { name: "Save" }).count(), 0);
    await page.getByRole("region", { name: "Difference" }).getByText("theirs").waitFor();
    await assertAccessible(page);
    await keepShot(page, "data-conflict");
    assert.equal(await textOf(client), "theirs");
    await page.getByRole("button", { name: "Replace theirs with mine" }).click();
    await page.getByRole("region", { name: "Value" }).getByText("mine").waitFor();
    assert.equal(await textOf(client), "mine");
  }),
);

test(
  "text that is typed while a value is being saved isn't lost",
  scenario(async (cluster, t) => {
    const page = await open(t, cluster, "before");
    await page.route("**/v1/kv/**", async (route) => {
      if (route.request().method() === "PUT") await page.keyboard.insertText(" and more");
      await route.continue();
    });
    await type(page, "saved");
    await page.keyboard.press("ControlOrMeta+s");
    await page.getByRole("alert").getByText("Another client changed this key").waitFor();
    assert.equal(await textOf(clientOf(cluster)), "saved");
    await page.getByRole("textbox", { name: "New value" }).getByText("saved and more").waitFor();
  }),
);

test(
  "a deleted key can be restored in the console",
  scenario(async (cluster, t) => {
    const client = clientOf(cluster);
    const page = await open(t, cluster, "precious");
    await page.getByRole("button", { name: "Delete…" }).click();
    await page.getByRole("dialog").getByRole("button", { name: "Delete" }).click();
    await page.getByText("This key was deleted").waitFor();
    assert.equal(await client.get(KEY), null);
    await page.getByRole("button", { name: "Undo" }).click();
    await page.getByRole("region", { name: "Value" }).getByText("precious").waitFor();
    assert.equal(await textOf(client), "precious");
  }),
);

test(
  "a change made while a confirmation dialog is open is neither deleted nor overwritten",
  scenario(async (cluster, t) => {
    const client = clientOf(cluster);
    await client.put(KEY, "earlier");
    const page = await open(t, cluster, "first");
    for (const verb of ["Delete", "Restore"]) {
      await page.getByRole("button", { name: new RegExp(`^${verb}.*…$`) }).click();
      const value = `written before ${verb}`;
      await client.put(KEY, value);
      await page.locator("article").getByText(value).first().waitFor();
      const dialog = page.getByRole("dialog");
      await dialog.getByRole("button", { name: verb }).click();
      await dialog.getByText("Another client has just changed").waitFor();
      assert.equal(await textOf(client), value);
      await dialog.getByRole("button", { name: "Cancel" }).click();
    }
  }),
);

test(
  "restoring a deleted key restores its last value, even one that the page never showed",
  scenario(async (cluster, t) => {
    const client = clientOf(cluster);
    const page = await open(t, cluster, "old");
    await client.put(KEY, "newest");
    await client.delete(KEY);
    await page.getByText("This key was deleted").waitFor();
    await page.getByRole("button", { name: "Undo" }).click();
    await page.getByRole("region", { name: "Value" }).waitFor();
    assert.equal(await textOf(client), "newest");
  }),
);

test(
  "the data page doesn't miss a change made right before it lists the keys",
  scenario(async (cluster, t) => {
    await clientOf(cluster).put(KEY, "old");
    const page = await visitData(t, cluster, { query: "prefix=elsewhere/" });
    const sent: Request[] = [];
    page.on("request", (request) => sent.push(request));
    /** Overwrites the key once the page has had a chance to read its old value. */
    const write = async (): Promise<void> => {
      await page.locator("article").waitFor();
      await page.evaluate("new Promise((done) => requestAnimationFrame(() => setTimeout(done)))");
      await sent.find((request) => request.url().includes("/v1/kv/flags"))?.response();
      await clientOf(cluster).put(KEY, "newer");
    };
    let written: Promise<void> | null = null;
    await page.route(/\/v1\/kv\?prefix=flags/, async (route) => {
      written ??= write();
      await written;
      await route.continue();
    });
    await page.goto(new URL(`?${query}`, page.url()).href);
    await page.getByRole("region", { name: "Value" }).getByText("newer").waitFor();
    await page.unrouteAll({ behavior: "wait" });
  }),
);

test(
  "creating a key never overwrites an existing one, and the new key is listed at once",
  scenario(async (cluster, t) => {
    const client = clientOf(cluster);
    const page = await open(t, cluster, "there");
    for (const [name, isNew] of [
      ["pay", false],
      ["fresh", true],
    ] as const) {
      await page.getByRole("button", { name: "New key" }).click();
      await page.getByRole("textbox", { name: "Key" }).fill(`flags/${name}`);
      await page.getByRole("textbox", { name: "Value" }).fill("new");
      await page.getByRole("dialog").getByRole("button", { name: "Create" }).click();
      if (isNew) continue;
      await page.getByRole("alert").getByText("exists already").waitFor();
      await page.getByRole("dialog").getByRole("button", { name: "Cancel" }).click();
    }
    await page.getByRole("link", { name: "fresh" }).waitFor();
    assert.equal(await textOf(client), "there");
    await client.put("flags/live", "1");
    await page.getByRole("link", { name: "live" }).waitFor();
    await client.delete("flags/live");
    await page.getByRole("link", { name: "live" }).waitFor({ state: "detached" });
  }),
);

test(
  "the editor keeps its text when the token expires during an edit",
  scenario(async (cluster, t) => {
    const page = await open(t, cluster, "before");
    await type(page, "long work");
    const expired = await tokenFor(cluster, { ttlSeconds: 1 });
    const address = cluster.nodes[0]?.clientAddress ?? "";
    const headers = { authorization: `Bearer ${expired}` };
    const isRejected = async (): Promise<boolean> =>
      (await fetch(`${address}/v1/access`, { headers })).status === 401;
    await eventually("the token has expired", isRejected);
    await page.route("**/v1/kv/**", (route) =>
      route.continue({
        headers: { ...route.request().headers(), authorization: `Bearer ${expired}` },
      }),
    );
    await page.getByRole("button", { name: "Save" }).click();
    await page.getByRole("alert").getByText("expired").waitFor();
    await page.unroute("**/v1/kv/**");
    await page.getByLabel("Token").fill(await tokenFor(cluster));
    await page.keyboard.press("Enter");
    await page.getByRole("textbox", { name: "New value" }).getByText("long work").waitFor();
    await page.getByRole("button", { name: "Save" }).click();
    await page.getByRole("region", { name: "Value" }).getByText("long work").waitFor();
  }),
);

test(
  "a read-only user gets no edit controls, and starts at a prefix that they may read",
  scenario(async (cluster, t) => {
    await clientOf(cluster).put("flags/checkout/a", "1");
    await clientOf(cluster).put("secret/a", "1");
    const grants = [{ prefix: "flags/checkout/", verbs: ["read"] }] as const;
    const page = await visitData(t, cluster, { query: "", grants });
    await page.getByRole("link", { name: "a", exact: true }).click();
    await page.getByRole("region", { name: "Value" }).waitFor();
    for (const name of ["Edit", "Delete…", "New key"]) {
      assert.equal(await page.getByRole("button", { name }).count(), 0, name);
    }
    assert.equal(await page.getByText("secret").count(), 0);
    await assertAccessible(page);
  }),
);

test(
  "the console exports and imports the keys of a prefix",
  scenario(async (cluster, t) => {
    const client = clientOf(cluster);
    await client.put("copy/a", "1");
    await client.put("copy/b", Buffer.from([0xff]));
    const page = await visitData(t, cluster, { query: "prefix=copy/" });
    const downloading = page.waitForEvent("download");
    await page.getByRole("button", { name: "Export" }).click();
    const file = await (await downloading).path();
    await client.deleteRange({ prefix: "copy/" });
    await page.getByRole("button", { name: "Import…" }).click();
    await page.getByLabel("File").setInputFiles(file);
    await assertAccessible(page);
    await page.getByRole("button", { name: "Import 2 keys" }).click();
    await page.getByRole("link", { name: "b", exact: true }).waitFor();
    assert.deepEqual((await client.get("copy/b"))?.value, Buffer.from([0xff]));
  }),
);

test(
  "an import shows how many keys it deletes, and stops when it's canceled",
  scenario(async (cluster, t) => {
    const client = clientOf(cluster);
    const page = await visitData(t, cluster, { query: "prefix=copy/" });
    const puts = Array.from({ length: 300 }, (_, at) => ({ type: "put", key: `copy/${at}` }));
    const lines = [...puts.map((put) => ({ ...put, value: "1" })), { type: "delete", key: "gone" }];
    const buffer = Buffer.from(lines.map((line) => `${JSON.stringify(line)}\n`).join(""));
    await page.getByRole("button", { name: "Import…" }).click();
    await page.getByLabel("File").setInputFiles({ name: "a", mimeType: "text/plain", buffer });
    await page.getByText("Keys that the file deletes: 1.").waitFor();
    // Suppress the dialog's close event, to simulate a response that arrives before that event.
    await page.evaluate('addEventListener("close", (event) => event.stopPropagation(), true)');
    let requests = 0;
    await page.route("**/v1/batch*", async (route) => {
      requests += 1;
      await page.getByRole("button", { name: "Cancel" }).click();
      await route.continue();
    });
    const responded = page.waitForResponse("**/v1/batch*");
    await page.getByRole("button", { name: "Import 301 keys" }).click();
    await (await responded).finished();
    // Wait until the page shows the first batch, then check that it sent no second one.
    await page.getByRole("link", { name: "0", exact: true }).waitFor();
    assert.equal(requests, 1);
    await client.deleteRange({ prefix: "copy/" });
  }),
);
