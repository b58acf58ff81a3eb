/** The load page and the cluster's headline, while a key is contended. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { shareCluster } from "../harness/cluster.test-kit.ts";
import { runLoad } from "../slowness/clients.test-kit.ts";
import {
  assertAccessible,
  assertFits,
  keepShot,
  phone,
  tokenFor,
  visit,
} from "./browser.test-kit.ts";

const KEY = "/registry/leases/kube-system/scheduler";
const settings = { monitoring: { slowRequestMs: 1 } };
const scenario = shareCluster({ nodes: 1, servesEtcd: true, settings });

test(
  "the console names a hot key of etcd's clients, its prefix, its client and their slow requests",
  scenario(async (cluster, t) => {
    await cluster.client().put(KEY, "0");
    await using _load = runLoad(cluster, {
      api: "etcd",
      subject: "scheduler",
      loops: 16,
      step: (client) => client.update(KEY),
    });
    const address = cluster.node("node-1").clientAddress;
    const page = await visit(t, { address, token: await tokenFor(cluster) });
    await page.getByRole("heading", { level: 2, name: `The key ${KEY} is hot` }).waitFor();
    assert.doesNotMatch(
      String(await page.getByRole("heading", { level: 1 }).textContent()),
      /Healthy/,
    );
    await page.getByRole("link", { name: "Load" }).click();
    const shown = {
      Client: "scheduler",
      Prefix: "/registry/leases/kube-system/",
      Key: KEY,
      "Slow requests": "transaction",
    };
    for (const [name, text] of Object.entries(shown))
      await page.getByRole("table", { name }).getByText(text, { exact: true }).first().waitFor();
    await page.getByRole("button", { name: "bytes" }).click();
    await page.getByText("Share of bytes").first().waitFor();
    await assertAccessible(page);
    await assertFits(page);
    await page.setViewportSize(phone);
    await assertFits(page);
    await keepShot(page, "load-phone");
  }),
);

test(
  "a tenant's load page shows no other client",
  scenario(async (cluster, t) => {
    const token = await tokenFor(cluster, {
      grants: [{ prefix: "shop/", verbs: ["read", "write"] }],
    });
    const page = await visit(t, { address: cluster.node("node-1").clientAddress, token });
    await page.getByRole("link", { name: "Load" }).click();
    await page.getByRole("table", { name: "Client" }).getByText("lena@example.test").waitFor();
    assert.doesNotMatch(String(await page.getByRole("main").textContent()), /scheduler|CPU/);
  }),
);
