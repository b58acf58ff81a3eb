/** Tests how the console shows the locks, lock queues and watches of real clients. */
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

/** The expected browser error for reading a lease that has ended. The page handles that 404. */
const ENDED_LEASE = /status of 404 .*\/v1\/leases\/\d+/;

test(
  "the console shows watches grouped by client, whichever member serves them",
  scenario(async (cluster, t) => {
    const abort = new AbortController();
    const { signal } = abort;
    const open = cluster.nodes.map(async (node) => {
      const changes = cluster.at(node).watch({ prefix: "flags/", signal });
      await changes.next().catch(() => null);
    });
    const token = await tokenFor(cluster);
    const address = cluster.nodes[0]?.clientAddress ?? assert.fail();
    const path = "/console/coordination";
    const size = { width: 1440, height: 900 };
    const page = await visit(t, { address, path, token, size });
    for (const { name } of cluster.nodes) {
      await page
        .getByRole("row")
        .filter({ hasText: "flags/…" })
        .filter({ hasText: name })
        .waitFor();
    }
    await assertAccessible(page);
    await keepShot(page, "watches");
    const small = await visit(t, { address, path, token, size: phone, theme: "dark" });
    await small.getByText("flags/…").first().waitFor();
    await assertFits(small);
    await assertAccessible(small);
    await keepShot(small, "watches-phone");
    abort.abort();
    await Promise.all(open);
  }),
);

test(
  "the console shows a lock's holder and waiters, and updates when the lock changes hands",
  scenario(async (cluster, t) => {
    const client = cluster.client();
    const first = await client.lock("deploy/checkout", { ttlMs: 30_000 });
    const waiting = client.lock("deploy/checkout", { ttlMs: 30_000 });
    const other = await client.lock("migrations/orders", { ttlMs: 30_000 });
    const token = await tokenFor(cluster);
    const address = cluster.nodes[0]?.clientAddress ?? assert.fail();
    const path = "/console/coordination";
    const page = await visit(t, { address, path, token, expected: ENDED_LEASE });
    await page.getByRole("heading", { name: "2 locks are held, 1 client is waiting" }).waitFor();
    await page.getByText("Next waiter").waitFor();
    await page.getByText(`, pid ${process.pid} · tests at 127.0.0.1`).first().waitFor();
    await assertAccessible(page);
    await keepShot(page, "coordination");
    // Release the lock at the worst moment: after the page lists the lease, but before it reads it.
    let released: Promise<void> | null = null;
    await page.route("**/v1/leases/*", async (route) => {
      released ??= first.release();
      await released;
      await route.continue();
    });
    await page.getByRole("heading", { name: "2 locks are held, no client is waiting" }).waitFor();
    await page.unrouteAll({ behavior: "wait" });
    await page.getByRole("link", { name: "migrations/orders" }).click();
    await page.waitForURL(/lock=migrations/);
    const onPhone = { size: phone, theme: "dark", expected: ENDED_LEASE } as const;
    const small = await visit(t, { address, path, token, ...onPhone });
    await small.getByRole("heading", { name: /2 locks are held/ }).waitFor();
    await assertFits(small);
    await assertAccessible(small);
    await keepShot(small, "coordination-phone");
    await Promise.all([(await waiting).release(), other.release()]);
  }),
);
