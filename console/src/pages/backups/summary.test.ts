import assert from "node:assert/strict";
import { test } from "node:test";
import { isUnchanged } from "@kvcluster/client/health";
import type { ShardBackupStatus } from "@kvcluster/protocol";
import { sampleBackupStatus } from "../../../../node/testing/archive/sample-status.ts";
import { findBackupProblems, isTestOutdated, summarize } from "./summary.ts";

const nowMs = new Date(2026, 0, 10, 12).getTime();
const healthy = sampleBackupStatus(nowMs);

function judge(...changes: readonly Partial<ShardBackupStatus>[]): string[] {
  const shards = changes.map((change, shard) => ({ ...healthy, shard, ...change }));
  const status = {
    parent: null,
    otherTimelines: [],
    timeline: "",
    periods: healthy.periods,
    shards,
  };
  const findings = findBackupProblems(status, nowMs);
  const { tone, sentence } = summarize(status, findings);
  return [`${tone}: ${sentence}`, ...findings.map(({ message }) => message)];
}

test("the backups page's headline calls a time restorable only if the archive is known to cover it", () => {
  assert.deepEqual(judge({}), ["ok: Restorable to any moment since 2026-01-08 08:00:00"]);
  assert.equal(judge({ lagMs: 400_000 })[0], "warn: Restorable only until 2026-01-10 12:00:00");
  assert.deepEqual(judge({}, { isListed: false, isRestorable: false }), [
    "warn: The leader hasn’t listed the archive yet",
  ]);
});

test("the backups page shows that the store is demoted to read-only even if continuous backups are off", () => {
  assert.deepEqual(judge({ isEnabled: false, hasKeyRecovery: false, demotedAt: 0 }), [
    "warn: Continuous backups are off",
    "The store is demoted",
  ]);
});

test("the backups page lists each problem once with the affected shards, the most severe first", () => {
  const problems = [{ task: "delete", code: "AccessDenied", message: "" }] as const;
  assert.deepEqual(judge({ problems }, { problems }, { isEnabled: false }), [
    "bad: Backups need attention",
    "Backups are off (shard 2)",
    "Deletes fail with AccessDenied (shards 0, 1)",
    "The whole store is archived only up to revision 90000 (2026-01-10T12:00:00.000Z)",
  ]);
});

test("the summary doesn't claim that the current state is restorable during a lag, or while listings fail", () => {
  assert.deepEqual(judge({ lagMs: 120_000 }), ["ok: Restorable only until 2026-01-10 12:00:00"]);
  const problems = [{ task: "list", code: "AccessDenied", message: "" }] as const;
  assert.equal(judge({ problems })[0], "warn: The leader can’t check the archive");
});

test("the archive counts as caught up with the store only if no shard has unarchived writes or upload errors", () => {
  const idle = { ...healthy, lagMs: 0, revision: healthy.archivedRevision };
  const { periods, revision } = healthy;
  const problems = [{ task: "log", code: "AccessDenied", message: "" }] as const;
  assert.ok(isUnchanged({ periods, shards: [idle, idle] }));
  for (const change of [{ lagMs: 1 }, { revision }, { isRestorable: false }, { problems }])
    assert.ok(!isUnchanged({ periods, shards: [idle, { ...idle, ...change }] }));
});

test("the last restore test is outdated if it's eight days old, or predates a gap in the archive", () => {
  const beforeGap = { timeMs: nowMs - 70 * 3_600_000, durationMs: 1, error: "" };
  assert.equal(isTestOutdated(healthy, nowMs), false);
  assert.equal(isTestOutdated(healthy, nowMs + 8 * 86_400_000), true);
  assert.equal(isTestOutdated({ ...healthy, lastTest: beforeGap }, nowMs), true);
});

test("the backups page warns if a standby took over, the store started from a cloned disk, or another cluster shares its archive", () => {
  assert.equal(judge({ demotedAt: 1, demotion: "replaced" })[1], "A standby has taken over");
  const status = {
    ...{ timeline: "b", periods: [], shards: [healthy] },
    parent: { timeline: "a", origin: "branch" as const, revision: 7, timeMs: nowMs },
    otherTimelines: [{ timeline: "c", namespace: "staging", name: "drill" }],
  };
  assert.deepEqual(
    findBackupProblems(status, nowMs).map(({ message }) => message),
    [
      "The store has started from a rolled-back or cloned disk",
      "Another cluster writes timeline c (staging/drill)",
    ],
  );
});
