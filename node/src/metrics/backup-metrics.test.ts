import assert from "node:assert/strict";
import { test } from "node:test";
import type { ShardBackupStatus } from "@kvcluster/protocol";
import { sampleBackupStatus } from "../../testing/archive/sample-status.ts";
import { backupMetrics } from "./backup-metrics.ts";
import type { Snapshot } from "./definition.ts";

function valuesOf(name: string, change: Partial<ShardBackupStatus>): readonly number[] {
  const metric = backupMetrics.find((one) => one.name === `kvcluster_backup_${name}`);
  const snapshot = { backup: { status: { ...sampleBackupStatus(0), ...change } } } as Snapshot;
  return (metric ?? assert.fail(name)).read(snapshot).map(({ value }) => value);
}

test("a leader that hasn't begun to archive doesn't report a lag of zero", () => {
  assert.deepEqual(valuesOf("lag_seconds", { lagMs: 0 }), [0]);
  assert.deepEqual(valuesOf("lag_seconds", { isListed: false, lagMs: 0 }), []);
  assert.deepEqual(valuesOf("lag_seconds", { isListed: false, lagMs: 9000 }), [9]);
});

test("an archive that can't be listed isn't reported as restorable", () => {
  const problems = [{ task: "list", code: "AccessDenied", message: "" }] as const;
  assert.deepEqual(valuesOf("restorable", {}), [1]);
  assert.deepEqual(valuesOf("restorable", { problems }), []);
  assert.deepEqual(valuesOf("restorable", { problems, isRestorable: false }), [0]);
});
