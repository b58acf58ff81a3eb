import assert from "node:assert/strict";
import { test } from "node:test";
import type { BackupProblem, BackupStatus, ShardBackupStatus } from "@kvcluster/protocol";
import { backupReport } from "../../../../testing/model/archive.ts";
import { clusterWith, inputsWith, settled } from "../../../../testing/model/desired.ts";
import { CLUSTER_ID, NOW, observe } from "../../../../testing/model/scene.ts";
import type { Condition, KVClusterStatus } from "../../api/types.ts";
import { archiveRestoreOf } from "../../desired/archive/location.ts";
import { buildPlanPod, requestOf } from "../../desired/archive/pods.ts";
import type { Observed } from "../../observed.ts";
import { formatTime } from "../../time.ts";
import type { Plan } from "../action.ts";
import { createPlanner, plan } from "../plan.ts";
import { conditionOf } from "../status/condition.ts";

const { defaults } = inputsWith();
const planner = createPlanner(() => ({ actions: [], errors: [], mutated: [] }));

function observeWith(location: object, status: KVClusterStatus = {}): Observed {
  const { backup } = clusterWith({ backup: location }).spec;
  assert.ok(backup);
  return observe({ spec: { backup }, status: { clusterId: CLUSTER_ID, ...status } });
}

function planWith(backup: BackupStatus | null, status?: KVClusterStatus, more = {}): Plan {
  const observed = observeWith({ s3: { url: "s3://b/p" } }, status);
  const nodes = observed.nodes.map((node) => ({ ...node, ...(backup && { backup }), ...more }));
  return planner({ ...observed, nodes }, defaults);
}

function shown({ status }: Plan, type: Condition["type"]): string {
  const condition = conditionOf(status, type);
  return `${condition?.status} ${condition?.reason}: ${condition?.message}`;
}

function failing(task: BackupProblem["task"], message = "no"): Partial<ShardBackupStatus> {
  return { problems: [{ task, code: "AccessDenied", message }] };
}

test("a backup problem on any shard affects only the Archiving and Restorable conditions", () => {
  const lastTest = { timeMs: NOW, durationMs: 1, error: "" };
  const cases: readonly (readonly [Partial<ShardBackupStatus>, RegExp, RegExp])[] = [
    [{}, /^True UpToDate/, /^True Untested/],
    [{ lastTest }, /^True/, /^True Untested/],
    [{ lagMs: 90_000 }, /^False Lagging/, /^True .*latest writes may be missing/],
    [failing("list"), /^False UploadsFailing/, /^Unknown .*AccessDenied/],
    [{ lastTest: { ...lastTest, error: "DAMAGED" } }, /^True/, /^False TestFailed: .*DAMAGED/],
    [{ lastTest: { ...lastTest, error: "ARCHIVE_KEY_MISSING" } }, /^True/, /Secret \S+-keyring/],
    [{ hasKeyRecovery: false }, /^True/, /^True NoKeyRecovery/],
    [{ isEnabled: false, isListed: false }, /^False Starting/, /^Unknown/],
    [{ logShare: 0.5 }, /^False Lagging/, /^True/],
    [failing("log"), /^False UploadsFailing: shard 1: .*AccessDenied: no$/, /^True/],
    [failing("delete"), /^True RetentionFailing/, /^True/],
    [{ ...failing("list"), isListed: false }, /^False .*AccessDenied/, /^Unknown .*AccessDenied/],
    [{ ...failing("full"), isRestorable: false }, /^False/, /^False FullBackupNeeded: .*Denied/],
  ];
  for (const [shard, archiving, restorable] of cases) {
    const planned = planWith(backupReport({}, shard));
    assert.match(shown(planned, "Archiving"), archiving);
    assert.match(shown(planned, "Restorable"), restorable);
    assert.match(shown(planned, "Ready"), /^True/);
    assert.match(shown(planned, "Degraded"), /^False/);
  }
});

test("the status isn't rewritten for every backup upload or for every repeat of an error", () => {
  const after = (ms: number): BackupStatus => {
    const to = { revision: ms, timeMs: NOW + ms };
    const periods = [{ from: { revision: 1, timeMs: NOW - 500 }, to }];
    return backupReport({ periods, lagMs: ms % 5000, ...failing("delete", `request ${ms}`) });
  };
  const { status, statusEvents } = planWith(after(9_000));
  assert.ok(statusEvents.some(({ reason }) => reason === "BackupAtRisk"));
  assert.equal(status.backup?.periods[0]?.from, formatTime(NOW));
  const later = planWith(after(200_000), status);
  assert.deepEqual([later.status, later.statusEvents], [status, []]);
  for (const ms of [2_000, 310_000]) {
    assert.equal(planWith(after(ms), status).status.backup?.periods[0]?.toRevision, ms);
  }
  for (const report of [null, backupReport({ isListed: false, periods: [] })]) {
    assert.deepEqual(planWith(report, status).status.backup, status.backup);
  }
});

test("the status stays small after 10,000 backups", () => {
  const points = Array.from({ length: 10_000 }, (_, at) => ({
    revision: at,
    timeMs: at,
    bytes: 1,
  }));
  const periods = points.map((point) => ({ from: point, to: point }));
  const keysNeeded = points.map(({ revision }) => `k${revision}`);
  const shard = { periods, keysNeeded, fullBackups: points, ...failing("log", "x".repeat(99_999)) };
  assert.ok(JSON.stringify(planWith(backupReport(shard)).status).length < 8_000);
});

test("a store that was demoted to read-only is Degraded, but still Ready", () => {
  const planned = planWith(null, {}, { alarms: [{ code: "DEMOTED", message: "read-only" }] });
  assert.match(shown(planned, "Degraded"), /^True Demoted/);
  assert.equal(planned.status.demoted, true);
  assert.match(shown(planned, "Ready"), /^True/);
});

test("if the backup volume claim is missing or isn't ReadWriteMany, pods don't mount it and the status reports it", () => {
  const observed = observeWith({ persistentVolumeClaim: { claimName: "shelf", path: "a" } });
  for (const mode of [null, "ReadWriteOnce", "ReadWriteMany"]) {
    const claim = mode === null ? {} : { archiveClaim: { accessModes: [mode] } };
    const planned = plan({ ...observed, ...claim }, defaults);
    const isUsable = mode === "ReadWriteMany";
    assert.equal(JSON.stringify(planned.actions).includes("shelf"), isUsable);
    assert.equal(/^False Misconfigured: .*shelf/.test(shown(planned, "Archiving")), !isUsable);
  }
});

test("a standby that keeps lagging becomes Degraded, and its restore pod is deleted if the pod's machine is lost", () => {
  const archive = { s3: { url: "s3://b/p" }, follow: true };
  const inputs = inputsWith({ bootstrap: { restore: { archive } }, tls: { mode: "Disabled" } });
  const restore = archiveRestoreOf(inputs.cluster);
  assert.ok(restore);
  const outcome = { type: "running", problem: null } as const;
  const restorePod = {
    name: "p",
    uid: "u",
    intent: "",
    isLeaving: true,
    deletingUntil: 0,
    outcome,
  };
  const planAt = (now: number, status: KVClusterStatus): Plan =>
    plan(settled(inputs, { now, restorePod, cluster: { ...inputs.cluster, status } }), defaults);
  const request = requestOf(inputs.cluster, restore);
  const early = planAt(0, { restore: { mode: "Follow", plan: "{}", request } });
  const late = planAt(900_000, early.status);
  assert.match(shown(early, "Degraded"), /^False/);
  assert.match(shown(late, "Degraded"), /^True StandbyBehind/);
  const isForced = ({ actions }: Plan): boolean =>
    actions.some((one) => "force" in one && one.force);
  assert.deepEqual([early, late].map(isForced), [false, true]);
});

test("a passed restore test is reported as outdated if it's too old, or older than a gap in the archive", () => {
  const testedAt = (timeMs: number, periodMs: number): string => {
    const point = { revision: 1, timeMs: periodMs };
    const lastTest = { timeMs, durationMs: 1, error: "" };
    const report = backupReport({ lastTest, periods: [{ from: point, to: point }] });
    return shown(planWith(report), "Restorable");
  };
  assert.match(testedAt(NOW - 7 * 86_400_000, 0), /^True Tested/);
  assert.match(testedAt(NOW - 9 * 86_400_000, 0), /^True TestOutdated: .* 8 days ago/);
  assert.match(testedAt(NOW - 2000, NOW - 1000), /^True TestOutdated: .* newer/);
});

test("a store restored from an archive warns until it has an archive of its own", () => {
  const archive = { s3: { url: "s3://b/p" } };
  const { bootstrap } = clusterWith({ bootstrap: { restore: { archive } } }).spec;
  const restored = { clusterId: CLUSTER_ID, restore: { mode: "Restore", request: "" } } as const;
  const created = { ...observe({}), cluster: clusterWith({ bootstrap: { restore: { archive } } }) };
  for (const observed of [created, observe({ status: restored })]) {
    const planned = planner(observed, defaults);
    assert.match(shown(planned, "Archiving"), /^False NotConfigured: .*set spec.backup/);
    assert.ok(planned.statusEvents.some(({ reason }) => reason === "BackupAtRisk"));
  }
  // An existing store ignores `bootstrap`.
  for (const scene of [{}, { spec: { bootstrap } }]) {
    assert.equal(conditionOf(planner(observe(scene), defaults).status, "Archiving"), null);
  }
});

test("the DataLost message names the backup archive, and says to save the key ring before deleting anything", () => {
  const observed = observeWith({ s3: { url: "s3://b/p" } });
  const nodes = observed.nodes.map(
    (node) => ({ ...node, phase: "blank", identity: null, status: null }) as const,
  );
  assert.match(
    shown(planner({ ...observed, nodes }, defaults), "Available"),
    /^False DataLost: .*archive s3:\/\/b\/p.*get secret \S+-keyring.*Then delete/,
  );
});

test("a restore that lacks a key names the Secret to create", () => {
  for (const [more, name] of [
    [{}, "\\S+-recovery-key"],
    [{ recoveryKeySecret: "mine" }, "mine"],
  ] as const) {
    const archive = { s3: { url: "s3://b/p" }, ...more };
    const inputs = inputsWith({ bootstrap: { restore: { archive } }, tls: { mode: "Disabled" } });
    const outcome = { type: "retrying", why: "ARCHIVE_KEY_MISSING: it needs key k1" } as const;
    const planPod = { name: "p", uid: "u", intent: "", request: "", isLeaving: false, outcome };
    const planned = plan(
      settled(inputs, { planPod, cluster: { ...inputs.cluster, status: {} } }),
      defaults,
    );
    const command = `kubectl -n \\S+ create secret generic ${name} --from-file=recovery-key=FILE`;
    assert.match(shown(planned, "Available"), new RegExp(command));
  }
});

test("the status says what may get a restore past its error, judging only by the error's code", () => {
  const promotion = { follow: true, promote: "Planned" };
  for (const [why, more, flags, expected] of [
    ["FENCE_FAILED: no", promotion, {}, ["NeedsForce"]],
    ["TIMELINE_AMBIGUOUS: no", promotion, { isForced: true }, []],
    ["ARCHIVE_INCOMPLETE: no", {}, {}, ["NeedsAcceptLoss"]],
    ["ARCHIVE_GAP: no", promotion, {}, ["NeedsAcceptLoss"]],
    ["ARCHIVE_GAP: no", {}, { acceptsLoss: true }, []],
    ["ARCHIVE_GAP: no", { toRevision: 7 }, {}, []],
    ["AccessDenied: s3://b/ARCHIVE_INCOMPLETE: no", {}, {}, []],
  ] as const) {
    const archive = { s3: { url: "s3://b/p" }, ...more };
    const inputs = inputsWith({ bootstrap: { restore: { archive } }, tls: { mode: "Disabled" } });
    const pod = { name: "p", uid: "u", intent: "", request: "", isLeaving: false, ...flags };
    const planPod = { ...pod, outcome: { type: "retrying", why } } as const;
    const observed = settled(inputs, { planPod, cluster: { ...inputs.cluster, status: {} } });
    assert.deepEqual(plan(observed, defaults).status.blocked?.slice(1), expected, why);
  }
});

test("a restore target such as toTime: 1h30m means that long before the KVCluster was created", () => {
  const archive = { s3: { url: "s3://b/p" }, toTime: "1h30m" };
  const inputs = inputsWith({ bootstrap: { restore: { archive } } });
  const metadata = { ...inputs.cluster.metadata, creationTimestamp: "2026-05-04T14:00:00Z" };
  const cluster = { ...inputs.cluster, metadata };
  const pod = buildPlanPod({ ...inputs, cluster }, archiveRestoreOf(cluster) ?? assert.fail());
  assert.match(JSON.stringify(pod), /"--to","2026-05-04T12:30:00.000Z"/);
});

function eventsOf({ statusEvents }: Plan): readonly string[] {
  return statusEvents.map(({ reason }) => reason);
}

test("a fork in the backup history is reported once as an Event, and for a day in the Archiving condition", () => {
  const parent = { timeline: CLUSTER_ID, origin: "branch", revision: 5, timeMs: NOW } as const;
  const branched = { ...backupReport({}), timeline: "new", parent };
  const first = planWith(branched, planWith(backupReport({})).status);
  assert.match(shown(first, "Archiving"), /^True Branched: .*after revision 5/);
  assert.partialDeepStrictEqual(first.status.backup, { timeline: "new", parent: { revision: 5 } });
  assert.ok(eventsOf(first).includes("Branched"));
  assert.deepEqual(eventsOf(planWith(branched, first.status)), []);
  const old = { ...branched, parent: { ...parent, timeMs: NOW - 86_400_000 } };
  assert.match(shown(planWith(old), "Archiving"), /^True UpToDate/);
});

test("a second store that uses the same archive prefix is named in a condition and an Event", () => {
  const otherTimelines = [{ timeline: "abc", name: "copy", namespace: "staging" }];
  const planned = planWith({ ...backupReport({}), otherTimelines });
  assert.match(shown(planned, "Archiving"), /^True SharedArchive: .*abc \(staging\/copy\)/);
  assert.ok(eventsOf(planned).includes("BackupAtRisk"));
});

test("a read-only store reports whether a standby replaced it or it was restored as read-only", () => {
  const replaced = planWith(backupReport({}, { demotion: "replaced" }));
  assert.match(shown(replaced, "Degraded"), /^True Replaced/);
  assert.ok(eventsOf(replaced).includes("Replaced"));
  const restore = { mode: "Restore", request: "", readOnlyReason: "it was demoted" } as const;
  const copy = planWith(backupReport({ demotion: "demoted" }), { restore });
  assert.match(shown(copy, "Degraded"), /^True Demoted: .*because it was demoted.*--undo/);
  assert.equal(planWith(backupReport({}), { restore }).status.restore?.readOnlyReason, undefined);
});
