/** The backups page, with a real archive, and with states that take days to arise. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { ShardBackupStatus } from "@kvcluster/protocol";
import { sampleBackupStatus } from "../../../node/testing/archive/sample-status.ts";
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

const directory = mkdtempSync(join(tmpdir(), "kvcluster-archive-"));
const scenario = shareCluster({ nodes: 1, settings: { backup: { url: `file://${directory}` } } });
process.on("exit", () => rmSync(directory, { recursive: true }));
const path = "/console/backups";

test(
  "a full backup that is started in the console appears on the timeline",
  scenario(async (cluster, t) => {
    const address = cluster.nodes[0]?.clientAddress ?? assert.fail();
    const page = await visit(t, { address, path, token: await tokenFor(cluster) });
    await page.getByRole("heading", { name: /^Restorable to any moment since/ }).waitFor();
    await page.getByRole("heading", { name: "There is no recovery key" }).waitFor();
    const backups = page.getByTitle(/^Full backup: /);
    const before = await backups.count();
    await page.getByRole("button", { name: "Back up now" }).click();
    await backups.nth(before).waitFor();
    // An idle store is restorable up to the present.
    await page.getByRole("cell", { name: "Now", exact: true }).waitFor();
    await page.getByTitle(/^Not archived yet: /).waitFor({ state: "detached" });
    await keepShot(page, "backups");
  }),
);

test(
  "the backups page shows gaps, problems, shards and disabled backups at every screen size",
  scenario(async (cluster, t) => {
    const address = cluster.nodes[0]?.clientAddress ?? assert.fail();
    const page = await visit(t, { address, path, token: await tokenFor(cluster) });
    const healthy = sampleBackupStatus(Date.now());
    const failing: ShardBackupStatus = {
      ...healthy,
      shard: 1,
      runningFull: { bytes: 1e8, totalBytes: 5e8 },
      lastTest: { timeMs: Date.now() - 1e6, durationMs: 1, error: "ARCHIVE_DAMAGED" },
      problems: [{ task: "delete", code: "AccessDenied", message: "bucket b: Access Denied" }],
    };
    const json = {
      timeline: healthy.clusterId,
      periods: healthy.periods,
      shards: [healthy, failing],
    };
    await page.route("**/v1/backup", (route) => route.fulfill({ json }));
    await page.getByText("Deletes fail with AccessDenied (shard 1)").waitFor();
    assert.equal(await page.getByTitle(/^Gap: /).count(), 3);
    assert.equal(await page.getByTitle(/^Not archived yet: /).count(), 3);
    assert.ok(await page.getByRole("button", { name: "Backing up…" }).isDisabled());
    for (const size of [desktop, { width: 768, height: 1024 }, { ...phone, height: 1600 }]) {
      await page.setViewportSize(size);
      await keepShot(page, `backups-${size.width}`);
      await assertAccessible(page);
      await assertFits(page);
    }
    json.shards = [{ ...healthy, isEnabled: false }];
    await page.getByRole("heading", { name: "Continuous backups are off" }).waitFor();
    assert.equal(await page.getByRole("button", { name: /^Back/ }).count(), 0);
  }),
);
