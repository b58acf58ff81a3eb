import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { ManualClock } from "../../testing/kube/scripted-api-server.ts";
import { clusterWith } from "../../testing/model/desired.ts";
import type { ClusterKey, ReconcileResult } from "../reconcile/index.ts";
import { Controller, type Log } from "./controller.ts";
import { OperatorMetrics } from "./metrics.ts";
import { WorkQueue } from "./work-queue.ts";

const key: ClusterKey = { namespace: "shop", name: "store" };
const cluster = clusterWith();
const fine: ReconcileResult = {
  type: "reconciled",
  cluster,
  status: {
    conditions: [
      {
        type: "Available",
        status: "True",
        reason: "QuorumHealthy",
        message: "",
        observedGeneration: 1,
        lastTransitionTime: "",
      },
    ],
  },
  done: ["apply Service store"],
  failures: [],
  requeueAfterMs: 30_000,
};
const failure = { attempted: "apply Service store", code: "forbidden", message: "no", cause: null };

/** A controller whose reconcile results the test controls, and what it logged. */
function start(respond: (key: ClusterKey) => Promise<ReconcileResult>, workers = 2) {
  const clock = new ManualClock();
  const queue = new WorkQueue({ clock, random: () => 1 });
  const lines: string[] = [];
  const line = (level: string) => (fields: object, message: string) => {
    lines.push(`${level} ${message} ${JSON.stringify(fields)}`);
  };
  const log: Log = {
    info: line("info"),
    warn: line("warn"),
    error: line("error"),
    debug: line("debug"),
  };
  const passes: string[] = [];
  const reconcile = (asked: ClusterKey): Promise<ReconcileResult> => {
    passes.push(asked.name);
    return respond(asked);
  };
  const metrics = new OperatorMetrics("1.2.3", { queue: () => queue, watches: () => [] });
  const parts = { reconcile, queue, clock, metrics, log, workers, resyncMs: 10_000 };
  const controller = new Controller(parts);
  const stop = new AbortController();
  const ended = controller.run(stop.signal);
  return { clock, queue, lines, passes, metrics, controller, stop, ended };
}

test("a cluster is reconciled when it changes and again after the resync period", async () => {
  const { controller, passes, clock, stop, ended } = start(async () => fine);
  controller.add(key);
  await setImmediate();
  assert.equal(passes.length, 1);
  clock.advance(9_999);
  await setImmediate();
  assert.equal(passes.length, 1);
  clock.advance(1);
  await setImmediate();
  assert.equal(passes.length, 2);
  stop.abort();
  await ended;
});

test("a shard's KVCluster exports no condition metrics, because the parent KVCluster reports its conditions", async () => {
  const cluster = clusterWith({ shardOf: { name: "parent", uid: "a", number: 1 } });
  const { controller, metrics, stop, ended } = start(async () => ({ ...fine, cluster }));
  controller.add(key);
  await setImmediate();
  assert.doesNotMatch(await metrics.render(), /cluster_condition\{/);
  assert.match(await metrics.render(), /last_success_timestamp_seconds\{/);
  stop.abort();
  await ended;
});

test("a plan can request an earlier requeue, and a deleted cluster isn't requeued", async () => {
  const results: ReconcileResult[] = [{ ...fine, requeueAfterMs: 1_000 }, { type: "gone" }];
  const { controller, passes, clock, metrics, stop, ended } = start(
    async () => results.shift() ?? assert.fail("one pass too many"),
  );
  controller.add(key);
  await setImmediate();
  assert.match(await metrics.render(), /cluster_condition\{.*condition="Available"\} 1/);
  clock.advance(1_000);
  await setImmediate();
  assert.equal(passes.length, 2);
  clock.advance(100_000);
  await setImmediate();
  assert.equal(passes.length, 2);
  assert.doesNotMatch(await metrics.render(), /cluster="store"/);
  stop.abort();
  await ended;
});

test("a deleted cluster is logged once, though each child triggers a reconcile", async () => {
  const results: ReconcileResult[] = [fine, { type: "gone" }, { type: "gone" }];
  const { controller, passes, lines, stop, ended } = start(
    async () => results.shift() ?? assert.fail("one pass too many"),
  );
  for (let n = 0; n < 3; n += 1) {
    controller.add(key);
    await setImmediate();
  }
  assert.equal(passes.length, 3);
  assert.equal(lines.filter((line) => line.includes("is gone")).length, 1);
  stop.abort();
  await ended;
});

test("a failed reconcile is reported and retried with backoff, capped at the resync period", async () => {
  const { controller, passes, clock, lines, metrics, stop, ended } = start(async () => ({
    ...fine,
    failures: [failure],
  }));
  controller.add(key);
  await setImmediate();
  for (const ms of [5, 10, 20]) {
    clock.advance(ms);
    await setImmediate();
  }
  assert.equal(passes.length, 4);
  for (let second = 0; second < 60; second += 1) {
    clock.advance(1_000);
    await setImmediate();
  }
  // Expect five retries up to a second apart, then after 1.3 s, 2.6 s, 5.1 s and every 10 s.
  assert.equal(passes.length, 4 + 5 + 3 + 4);
  assert.match(lines.join("\n"), /warn could not apply Service store .*"code":"forbidden"/);
  const page = await metrics.render();
  assert.match(page, /reconciles_total\{result="failed"\}/);
  assert.match(page, /failures_total\{code="forbidden"\}/);
  assert.match(page, /last_success_timestamp_seconds\{.*cluster="store"\} 0/);
  stop.abort();
  await ended;
});

test("a failed reconcile that specifies a retry delay is retried after it, without backoff", async () => {
  const { controller, passes, clock, stop, ended } = start(async () => ({
    ...fine,
    failures: [failure],
    retryAfterMs: 5_000,
  }));
  controller.add(key);
  await setImmediate();
  for (let second = 0; second < 15; second += 1) {
    clock.advance(1_000);
    await setImmediate();
  }
  assert.equal(passes.length, 1 + 3);
  stop.abort();
  await ended;
});

test("a reconcile that throws is logged, counted and retried", async () => {
  const { controller, passes, clock, lines, metrics, stop, ended } = start(async () => {
    throw new Error("defect");
  });
  controller.add(key);
  await setImmediate();
  clock.advance(5);
  await setImmediate();
  assert.equal(passes.length, 2);
  assert.match(lines.join("\n"), /error reconcile failed/);
  assert.match(await metrics.render(), /reconciles_total\{result="error"\} 2/);
  stop.abort();
  await ended;
});

test("two workers never reconcile one cluster at once, but different clusters run in parallel", async () => {
  const held: (() => void)[] = [];
  const { controller, passes, stop, ended } = start(
    () => new Promise((resolve) => held.push(() => resolve(fine))),
  );
  controller.add(key);
  controller.add({ ...key, name: "other" });
  await setImmediate();
  controller.add(key);
  await setImmediate();
  assert.deepEqual(passes, ["store", "other"]);
  held.shift()?.();
  await setImmediate();
  assert.deepEqual(passes, ["store", "other", "store"]);
  stop.abort();
  for (const release of held) release();
  await ended;
});

test("stopping the controller lets a running reconcile finish and starts no new one", async () => {
  const held: (() => void)[] = [];
  const { controller, passes, clock, stop, ended } = start(
    () => new Promise((resolve) => held.push(() => resolve(fine))),
    1,
  );
  controller.add(key);
  controller.add({ ...key, name: "other" });
  await setImmediate();
  stop.abort();
  let hasEnded = false;
  const watched = ended.then(() => {
    hasEnded = true;
  });
  await setImmediate();
  assert.equal(hasEnded, false);
  held.shift()?.();
  await watched;
  assert.deepEqual(passes, ["store"]);
  assert.equal(clock.waiting.length, 0);
});
