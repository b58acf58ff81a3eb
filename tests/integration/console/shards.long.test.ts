/** The console of a sharded store, behind a balancer in front of all shards. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { moveOf } from "../../../client/testing/shards.ts";
import { Balancer } from "../../../local/src/index.ts";
import { DEADLINE } from "../harness/cluster.test-kit.ts";
import { ShardedStore } from "../harness/sharded-store.test-kit.ts";
import {
  assertAccessible,
  assertFits,
  desktop,
  keepShot,
  phone,
  tokenFor,
  visit,
} from "./browser.test-kit.ts";

test("the cluster page shows all shards, and the members of one", DEADLINE, async (t) => {
  const store = new ShardedStore(3, { nodes: 1 });
  t.after(() => store.destroy());
  await store.start();
  for (const key of ["a/1", "b/1", "o/1", "u/1"]) await store.via(0).put(key, "x".repeat(4000));
  await store.move("o", 1);
  await store.move("u", 2);
  const nodes = store.nodes.map(({ clientAddress }) => clientAddress);
  const balancer = new Balancer({ host: "127.0.0.1", port: 0, nodes });
  await balancer.start();
  const token = await tokenFor(store.shard(0));
  const page = await visit(t, { address: balancer.address, token, expected: /Failed to load/ });
  t.after(() => balancer.close());

  await page.getByRole("heading", { name: /^Shard 0: .* node-1/ }).waitFor();
  await page.getByRole("button", { name: "Shard 1" }).click();
  await page.getByRole("heading", { name: /^Shard 1: .* s1-node-1/ }).waitFor();
  await page.getByRole("button", { name: "24 h" }).click();
  for (let poll = 0; poll < 3; poll += 1) {
    await page.waitForResponse(/\/v1\/cluster\?/);
    assert.deepEqual(await page.locator(".members .name").allTextContents(), ["s1-node-1"]);
    assert.equal(await page.locator(".brand").textContent(), "KVCluster");
  }

  await store.shard(2).node("s2-node-1").kill();
  await page.getByRole("heading", { name: "Shard 2 is unavailable" }).waitFor();
  // Fake a running move, because a real one would end before the page is checked.
  const json = { ...(await store.via(0).admin.shards()), move: moveOf() };
  await page.route("**/v1/shards", (route) => route.fulfill({ json }));
  await page.getByRole("progressbar", { name: "Copied" }).waitFor();
  const owners = await page.locator(".key-space b").allTextContents();
  assert.deepEqual(owners, ["0", "0 → 1", "0", "1", "0", "2", "0"]);
  for (const size of [desktop, phone]) {
    await page.setViewportSize(size);
    await keepShot(page, `shards-${size.width}`);
    await assertAccessible(page);
    await assertFits(page);
  }
});
