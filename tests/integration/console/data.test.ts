/** The data page: finding a key and reading it. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { stored } from "../../../protocol/testing/kubernetes-objects.ts";
import { isLong } from "../../budget.test-kit.ts";
import { shareCluster } from "../harness/cluster.test-kit.ts";
import { assertAccessible, assertFits, keepShot, phone } from "./browser.test-kit.ts";
import { fillStore, visitData } from "./data.test-kit.ts";

const scenario = shareCluster({ nodes: 1 });

test(
  "the data page lets a user browse directories to a key, which has its own URL",
  scenario(async (cluster, t) => {
    await fillStore(cluster);
    const page = await visitData(t, cluster, { query: "" });
    await page.getByRole("navigation", { name: "Prefixes" }).getByText("flags/").click();
    await page.getByRole("navigation", { name: "Prefixes" }).getByText("checkout/").click();
    await page.getByRole("link", { name: "express-pay" }).click();
    await page.getByRole("region", { name: "Value" }).getByText('"PAY-2841"').waitFor();
    await assertAccessible(page);
    await keepShot(page, "data-light");
    assert.match(page.url(), /\?key=flags%2Fcheckout%2Fexpress-pay$/);
    await page.goBack();
    await page.getByText("Choose a key").waitFor();
    const query = "key=flags/checkout/express-pay";
    const dark = await visitData(t, cluster, { query, theme: "dark" });
    await dark.getByRole("region", { name: "Value" }).getByText('"PAY-2841"').waitFor();
    await assertAccessible(dark);
    await keepShot(dark, "data-dark");
  }),
);

test(
  "on a phone, the data page shows the key list and the value one after the other",
  scenario(async (cluster, t) => {
    const page = await visitData(t, cluster, { query: "prefix=flags/checkout/", size: phone });
    await page.getByRole("link", { name: "express-pay" }).waitFor();
    await assertFits(page);
    await assertAccessible(page);
    await keepShot(page, "data-phone");
    await page.getByRole("link", { name: "express-pay" }).click();
    await page.getByRole("region", { name: "Value" }).waitFor();
    await assertFits(page);
    await assertAccessible(page);
    await keepShot(page, "data-phone-key");
    await page.getByRole("link", { name: "Back to the keys" }).click();
    await page.getByRole("link", { name: "Choose a prefix" }).click();
    await page.getByRole("navigation", { name: "Prefixes" }).getByText("services/").click();
    await page.getByRole("link", { name: "cart/" }).waitFor();
  }),
);

test(
  "a long key list renders few rows, and a search finds a name behind thousands of others",
  scenario(async (cluster, t) => {
    const client = cluster.at(cluster.nodes[0] ?? assert.fail());
    const count = isLong ? 1_000_000 : 5_000;
    const nameOf = (at: number): string => String(at).padStart(6, "0");
    const last = nameOf(count - 1);
    for (let at = 0; at < count; at += 125) {
      const batch = Array.from({ length: 125 }, (_, i) => `many/${nameOf(at + i)}`);
      await client.batch(batch.map((key) => ({ type: "put", key, value: key }) as const));
    }
    const page = await visitData(t, cluster, { query: "prefix=many/" });
    const list = page.getByRole("region", { name: "Keys", exact: true });
    await list.getByRole("link", { name: nameOf(0) }).click();
    for (let pages = 0; pages < 3; pages += 1) await page.keyboard.press("End");
    await page.getByText("more follow").waitFor();
    const rows = await list.getByRole("row").count();
    assert.ok(rows < 100, `${rows} rows`);
    await page.keyboard.press("f");
    await page.keyboard.type(last.slice(0, -1));
    await list.getByRole("link", { name: last }).click();
    await page.getByRole("region", { name: "Value" }).getByText(`many/${last}`).waitFor();
  }),
);

test(
  "the key search finds a name whatever characters it contains",
  scenario(async (cluster, t) => {
    const client = cluster.at(cluster.nodes[0] ?? assert.fail());
    for (const name of ["Grün", "rot"]) await client.put(`colors/${name}`, "1");
    const page = await visitData(t, cluster, { query: "prefix=colors/" });
    await page.getByRole("link", { name: "rot" }).waitFor();
    await page.keyboard.press("f");
    await page.keyboard.type("grün");
    await page.getByRole("link", { name: "rot" }).waitFor({ state: "detached" });
    await page.getByRole("link", { name: "Grün" }).waitFor();
  }),
);

test(
  "values of any kind and size are shown without freezing the page",
  scenario(async (cluster, t) => {
    const client = cluster.at(cluster.nodes[0] ?? assert.fail());
    const name = `odd/${"long-".repeat(700)}end`;
    await client.put(name, Buffer.from([0, 1, 0xff, 0x41]));
    await client.put(Buffer.from([0x6f, 0x64, 0x64, 0x2f, 0xff]), "binary key");
    await client.put("odd/json", `[${'{"a":"bcdefghijklmnop"},'.repeat(40_000)}0]`);
    const page = await visitData(t, cluster, { query: "prefix=odd/" });
    const value = page.getByRole("region", { name: "Value" });
    await page.getByRole("link", { name: "\\xff" }).click();
    await value.getByText("binary key").waitFor();
    await page.getByRole("link", { name: "long-" }).click();
    await value.getByText("00 01 ff 41").waitFor();
    assert.equal(await page.getByRole("button", { name: "Copy" }).count(), 0, "these aren't text");
    await page.keyboard.press("c");
    await assertFits(page);
    await page.getByRole("link", { name: "json" }).click();
    await page.getByText("This is the beginning of").waitFor();
    await assertAccessible(page);
    await keepShot(page, "data-large");
  }),
);

test(
  "the data page compares a prefix between two revisions",
  scenario(async (cluster, t) => {
    const client = cluster.at(cluster.nodes[0] ?? assert.fail());
    for (const name of ["same", "gone"]) await client.put(`past/${name}`, "1");
    const before = await client.set("past/deep/color", "red");
    const between = await client.set("past/deep/color", "green");
    await client.delete("past/gone");
    await client.put("past/new", "1");
    const page = await visitData(t, cluster, { query: `prefix=past/&at=${before.revision}` });
    const changes = page.getByRole("region", { name: "Changes" });
    await changes.getByRole("button", { name: "Compare" }).click();
    await changes.getByText("3 keys differ").waitFor();
    const names = await changes.locator("summary").allTextContents();
    assert.deepEqual(names, ["deep/color changed", "gone deleted", "new created"]);
    await changes.getByText("deep/color").click();
    await changes.getByText("green").waitFor();
    await assertAccessible(page);
    await keepShot(page, "data-prefix-changes");
    await changes.getByLabel("With revision").fill(String(between.revision));
    await changes.getByRole("button", { name: "Compare" }).click();
    await changes.getByText("1 key differs").waitFor();
  }),
);

test(
  "the data page shows Kubernetes' objects as YAML, and masks Secrets until asked",
  scenario(async (cluster, t) => {
    const client = cluster.at(cluster.nodes[0] ?? assert.fail("the cluster has no node"));
    for (const name of ["Secret before", "Secret", "Deployment before", "Deployment"]) {
      await client.put(`/registry/${name.split(" ")[0]}`, stored(name));
    }
    const page = await visitData(t, cluster, { query: "key=/registry/Secret" });
    const value = page.getByRole("region", { name: "Value" });
    const difference = page.getByRole("region", { name: "Difference" });
    await value.getByText("(masked, 7 bytes)").waitFor();
    await difference.getByText("(masked, 7 bytes, changed)").waitFor();
    assert.doesNotMatch(await page.content(), new RegExp(`hunter|${btoa("hunter")}`));
    await assertAccessible(page);
    await keepShot(page, "data-secret");
    await page.getByRole("checkbox", { name: "Secret values" }).first().check();
    await value.getByText(btoa("hunter3")).first().waitFor();
    await page.getByRole("link", { name: "Deployment" }).click();
    await difference.getByText("image: nginx:1.28").waitFor();
    await page.getByText("(from managedFields) by kubectl-set").waitFor();
    await keepShot(page, "data-deployment");
    await page.getByRole("checkbox", { name: "Stored bytes" }).check();
    await value.getByText("6b 38 73 00").waitFor();
  }),
);
