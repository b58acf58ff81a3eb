/** The cluster page against real nodes, also while they fail. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { shareCluster } from "../harness/cluster.test-kit.ts";
import {
  assertAccessible,
  assertFits,
  keepShot,
  phone,
  tokenFor,
  visit,
} from "./browser.test-kit.ts";

const scenario = shareCluster();

test(
  "the cluster page shows members, charts and leadership, also on a phone",
  scenario(async (cluster, t) => {
    const token = await tokenFor(cluster);
    const [first] = cluster.nodes;
    const address = first?.clientAddress ?? assert.fail();
    for (const size of [undefined, phone]) {
      const page = await visit(t, { address, token, ...(size === undefined ? {} : { size }) });
      await page.getByRole("heading", { name: /3 of 3 members/ }).waitFor();
      await page.getByRole("img", { name: /^Requests/ }).waitFor();
      await page.getByRole("img", { name: /^Memory, MiB/ }).waitFor();
      await page.getByText("Term").first().waitFor();
      const withBar = page.locator(".members td", { has: page.locator(".gauge") });
      assert.match((await withBar.first().textContent()) ?? "", /^\d+% full$/);
      await assertAccessible(page);
      await assertFits(page);
      await keepShot(page, size === undefined ? "cluster-desktop" : "cluster-phone");
    }
  }),
);

test(
  "the console transfers leadership after a confirmation",
  scenario(async (cluster, t) => {
    const leader = await cluster.leader();
    const [next] = cluster.others(leader);
    assert.ok(next !== undefined);
    const page = await visit(t, { address: leader.clientAddress, token: await tokenFor(cluster) });
    const row = page.getByRole("row").filter({ hasText: next.name });
    await row.getByRole("button", { name: "Make leader…" }).click();
    await assertAccessible(page);
    await page.getByRole("button", { name: `Make ${next.name} leader` }).click();
    await row.getByText("Leader", { exact: true }).waitFor();
    assert.equal(await cluster.leader(), next);
  }),
);

test(
  "any member can be drained from another member's console, after a confirmation",
  scenario(async (cluster, t) => {
    const leader = await cluster.leader();
    const [other] = cluster.others(leader);
    assert.ok(other !== undefined);
    const size = { width: 1440, height: 900 };
    const token = await tokenFor(cluster);
    const page = await visit(t, { address: other.clientAddress, token, size });
    await page.getByRole("button", { name: "Add a member…" }).waitFor();
    await keepShot(page, "cluster-actions");
    await page.getByRole("button", { name: `Drain ${leader.name}…` }).click();
    await assertAccessible(page);
    await keepShot(page, "cluster-drain");
    await page
      .getByRole("dialog")
      .getByRole("button", { name: `Drain ${leader.name}` })
      .click();
    const row = page.getByRole("row").filter({ hasText: leader.name });
    await row.getByText("Draining").waitFor();
    await row.getByText("Follower").waitFor();
    const small = await visit(t, { address: other.clientAddress, token, size: phone });
    await small.getByRole("button", { name: "Add a member…" }).waitFor();
    await assertFits(small);
    await keepShot(small, "cluster-actions-phone");
    // Restart the drained node, because the next test needs all nodes.
    await leader.terminate();
    await cluster.start(leader);
  }),
);

test(
  "the cluster page explains how to add a member, with the command for the next one",
  scenario(async (cluster, t) => {
    const address = cluster.nodes[0]?.clientAddress ?? assert.fail();
    const token = await tokenFor(cluster);
    for (const size of [undefined, phone]) {
      const page = await visit(t, { address, token, ...(size === undefined ? {} : { size }) });
      await page.getByRole("button", { name: "Add a member…" }).click();
      await page.getByLabel("Host").fill("10.0.0.4");
      await page.getByText("kv members add node-4 10.0.0.4:5100 http://10.0.0.4:5000").waitFor();
      await assertAccessible(page);
      await assertFits(page);
      await keepShot(page, `cluster-add-${size === undefined ? "desktop" : "phone"}`);
      await page.getByRole("button", { name: "Close" }).click();
    }
  }),
);

test(
  "a leadership transfer dialog is rejected if the leader changes before it is confirmed",
  scenario(async (cluster, t) => {
    const leader = await cluster.leader();
    const [next] = cluster.others(leader);
    assert.ok(next !== undefined);
    const page = await visit(t, {
      ...{ address: leader.clientAddress, token: await tokenFor(cluster) },
      expected: /status of 40\d/,
    });
    const row = page.getByRole("row").filter({ hasText: leader.name });
    await row.getByRole("button", { name: "Transfer…" }).click();
    await cluster.at(leader).admin.transferLeader(next.name);
    await row.getByText("Follower", { exact: true }).waitFor();
    const dialog = page.getByRole("dialog");
    await dialog.getByRole("button", { name: "Transfer" }).click();
    await dialog.getByText(`${leader.name} is no longer the leader`).waitFor();
    assert.equal(await cluster.leader(), next);
  }),
);

test(
  "when the leader dies, the open cluster page shows the missing member and the new leader",
  scenario(async (cluster, t) => {
    const leader = await cluster.leader();
    const [other] = cluster.others(leader);
    assert.ok(other !== undefined);
    const token = await tokenFor(cluster);
    const page = await visit(t, { address: other.clientAddress, token });
    await page.getByRole("heading", { name: /3 of 3 members/ }).waitFor();
    await leader.kill();
    const sentence = `Reads and writes work, but ${leader.name} is unreachable`;
    await page.getByRole("heading", { name: sentence }).waitFor();
    await page
      .getByRole("heading", { name: `${leader.name} is unreachable`, exact: true })
      .waitFor();
    await assertAccessible(page);
    await keepShot(page, "cluster-leader-dead");
    assert.equal(await page.getByText("kubectl").count(), 0, "this isn't Kubernetes");
  }),
);
