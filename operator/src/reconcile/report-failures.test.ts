import assert from "node:assert/strict";
import { test } from "node:test";
import type { Condition, KVClusterStatus } from "../model/index.ts";
import { type Failure, toFailure } from "./failure.ts";
import { reportFailures } from "./status-writer.ts";

function condition(type: Condition["type"], status: Condition["status"]): Condition {
  return {
    type,
    status,
    reason: "Planned",
    message: "As planned.",
    observedGeneration: 4,
    lastTransitionTime: "2026-01-01T00:00:00Z",
  };
}

function failure(code: string) {
  return toFailure("grow claim data-demo-0 to 2Gi", { code, message: "no" });
}

const context = { live: {}, generation: 4, now: Date.UTC(2026, 1, 2), isPlanned: true };

test("if no action has failed, the computed status is returned unchanged", () => {
  const status = { ready: "3/3" };
  assert.equal(reportFailures(status, [], context), status);
});

test("a transient failure is appended to the Progressing condition's message, but only while that condition is True", () => {
  const busy = { conditions: [condition("Progressing", "True"), condition("Degraded", "False")] };
  const status = reportFailures(busy, [failure("CHANGE_REJECTED")], context);
  assert.match(status.conditions?.[0]?.message ?? "", /^As planned\. Could not grow claim/);
  assert.equal(status.conditions?.[1]?.status, "False");
  const calm: KVClusterStatus = { conditions: [condition("Progressing", "False")] };
  assert.deepEqual(reportFailures(calm, [failure("timeout")], context), calm);
});

test("a permanent failure makes the cluster Degraded, and a repeat keeps the transition time", () => {
  const planned = { conditions: [condition("Degraded", "False")] };
  const once = reportFailures(planned, [failure("timeout"), failure("forbidden")], context);
  const [degraded] = once.conditions ?? [];
  assert.deepEqual(
    [degraded?.status, degraded?.reason, degraded?.lastTransitionTime],
    ["True", "ActionFailed", "2026-02-02T00:00:00Z"],
  );
  const later = { ...context, live: once, now: context.now + 60_000 };
  assert.deepEqual(reportFailures(planned, [failure("forbidden")], later), once);
});

test("a pod eviction that the PodDisruptionBudget rejects makes the cluster Degraded only after five minutes", () => {
  const planned = {
    conditions: [condition("Progressing", "True"), condition("Degraded", "False")],
  };
  const rejection = (pod: string): readonly Failure[] => [
    toFailure(`evict pod ${pod}`, { code: "disruptionBudget", message: "no" }),
  ];
  const first = reportFailures(planned, rejection("demo-1"), context);
  assert.match(
    first.conditions?.[0]?.message ?? "",
    /Could not evict pod demo-1 \(disruptionBudget since 2026-02-02T00:00:00Z\)/,
  );
  assert.equal(first.conditions?.[1]?.status, "False");
  const after = (ms: number, pod: string): KVClusterStatus =>
    reportFailures(planned, rejection(pod), { ...context, live: first, now: context.now + ms });
  assert.deepEqual(after(299_000, "demo-1"), first, "no other words, so no write");
  assert.equal(after(301_000, "demo-2").conditions?.[1]?.status, "False", "another pod");
  const late = after(301_000, "demo-1");
  assert.deepEqual(
    [late.conditions?.[1]?.status, late.conditions?.[1]?.reason],
    ["True", "ActionFailed"],
  );
  const later = { ...context, live: late, now: context.now + 600_000 };
  const last = reportFailures(planned, rejection("demo-1"), later);
  assert.deepEqual(last, late, "it stays so, in the same words");
});

test("a leader that doesn't transfer its leadership is an error only after five minutes", () => {
  const planned = {
    conditions: [condition("Progressing", "True"), condition("Degraded", "False")],
  };
  const stays = [
    toFailure("transfer leadership to demo-1", { code: "LEADER_UNCHANGED", message: "" }),
  ];
  const first = reportFailures(planned, stays, context);
  assert.equal(first.conditions?.[1]?.status, "False");
  const late = reportFailures(planned, stays, {
    ...context,
    live: first,
    now: context.now + 301_000,
  });
  assert.equal(late.conditions?.[1]?.reason, "ActionFailed");
});

test("a failed action doesn't replace the reason of a cluster that is already Degraded", () => {
  const planned = { conditions: [condition("Degraded", "True")] };
  const [degraded] = reportFailures(planned, [failure("forbidden")], context).conditions ?? [];
  assert.equal(degraded?.reason, "Planned");
  assert.match(degraded?.message ?? "", /forbidden/);
});

test("a reconcile that keeps failing before it computes a new status adds its error to the old status only once", () => {
  const unplanned = { ...context, isPlanned: false };
  const first = reportFailures(
    { conditions: [condition("Degraded", "True")] },
    [failure("a")],
    context,
  );
  assert.match(first.conditions?.[0]?.message ?? "", /^As planned\. Could not grow .*\(a\)/);
  assert.deepEqual(reportFailures(first, [failure("b")], unplanned), first);
  const made = reportFailures({}, [failure("a")], unplanned);
  assert.deepEqual(reportFailures(made, [failure("a")], { ...unplanned, live: made }), made);
  const other = reportFailures(made, [failure("b")], { ...unplanned, live: made });
  assert.match(other.conditions?.[0]?.message ?? "", /^Could not grow [^.]*\(b\): \S+ \S+$/);
});

test("long failure messages are truncated", () => {
  const long = toFailure("x", Object.assign(new Error("y".repeat(5_000)), { code: "invalid" }));
  const [degraded] = reportFailures({}, [long], context).conditions ?? [];
  assert.ok((degraded?.message.length ?? 0) <= 400);
});
