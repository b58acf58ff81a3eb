import assert from "node:assert/strict";
import { test } from "node:test";
import { childOf, clusterWith, inputsWith } from "../../../../testing/model/desired.ts";
import { fitsBeside } from "../../../../testing/world/scheduler.ts";
import { archiveRestoreOf } from "../archive/location.ts";
import { buildFollowerPod, buildPlanPod } from "../archive/pods.ts";
import { valueAt } from "../json.ts";
import { buildInspectionPod, buildSalvagePod } from "../restore.ts";

function requiring(...selectors: readonly object[]): object {
  const terms = selectors.map((labelSelector) => ({ topologyKey: "zone", labelSelector }));
  return { requiredDuringSchedulingIgnoredDuringExecution: terms };
}

/** Builds all kinds of pods. `firsts` write the first member's volume, and `tasks` don't. */
function podsWith(podTemplate: object) {
  const spec = {
    backup: { s3: { url: "s3://b/p" } },
    podTemplate: { labels: { team: "a" }, ...podTemplate },
  };
  const status = { backup: { timeline: "abc", periods: [], keysNeeded: [] } };
  const inputs = inputsWith(spec, { cluster: clusterWith(spec, status) });
  const restore = archiveRestoreOf(inputs.cluster) ?? assert.fail();
  const job = { pod: "p", claim: { name: "data-store-1" }, subject: "s" };
  const schedule = childOf(inputs, "CronJob/store-restore-test");
  return {
    member: valueAt(childOf(inputs, "StatefulSet/store"), "spec", "template"),
    firsts: [
      buildFollowerPod(inputs, restore),
      buildSalvagePod(inputs, { ...job, generation: 2, skipArchive: false }),
    ],
    tasks: [
      valueAt(schedule, "spec", "jobTemplate", "spec", "template"),
      buildPlanPod(inputs, restore),
      buildInspectionPod(inputs, job),
    ],
  };
}

const selectors = [
  { matchLabels: { "app.kubernetes.io/instance": "store" } },
  { matchLabels: { "app.kubernetes.io/name": "kvcluster" } },
  { matchLabels: { "kvcluster.io/cluster": "store" } },
  { matchLabels: { "kvcluster.io/store": "store" } },
  { matchLabels: { team: "a" } },
  {},
];

test("members repel each other, but no pod that tests, plans or inspects", () => {
  for (const selector of selectors) {
    const affinity = { podAntiAffinity: requiring(selector) };
    const { member, firsts, tasks } = podsWith({ affinity });
    const what = JSON.stringify(selector);
    assert.equal(fitsBeside(member, [member]), false, what);
    for (const task of tasks) assert.ok(fitsBeside(task, [member, ...firsts, ...tasks]), what);
  }
});

test("a pod that runs before the members doesn't wait for them to be near", () => {
  for (const selector of selectors) {
    const { firsts, tasks } = podsWith({ affinity: { podAffinity: requiring(selector) } });
    for (const pod of [...firsts, ...tasks]) {
      assert.ok(fitsBeside(pod, []), JSON.stringify(selector));
    }
  }
});

test("a pod that writes the first member's volume runs only where that member can", () => {
  const selector = { matchLabels: { app: "shop" } };
  const shop = { metadata: { labels: selector.matchLabels } };
  for (const pod of podsWith({ affinity: { podAntiAffinity: requiring(selector) } }).firsts) {
    assert.deepEqual([fitsBeside(pod, []), fitsBeside(pod, [shop])], [true, false]);
  }
  for (const pod of podsWith({ affinity: { podAffinity: requiring(selector) } }).firsts) {
    assert.deepEqual([fitsBeside(pod, []), fitsBeside(pod, [shop])], [false, true]);
  }
});

test("all pods keep to the same Kubernetes nodes, and only members count for their spread", () => {
  const machines = {
    affinity: { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: {} } },
    nodeSelector: { disk: "ssd" },
    tolerations: [{ operator: "Exists" }],
  };
  const topologySpreadConstraints = [{ topologyKey: "zone", labelSelector: {} }];
  const { member, firsts, tasks } = podsWith({ ...machines, topologySpreadConstraints });
  for (const pod of [member, ...firsts, ...tasks]) {
    assert.partialDeepStrictEqual(valueAt(pod, "spec"), machines);
  }
  const matchExpressions = [{ key: "kvcluster.io/task", operator: "DoesNotExist" }];
  assert.deepEqual(valueAt(member, "spec", "topologySpreadConstraints"), [
    { topologyKey: "zone", labelSelector: { matchExpressions } },
  ]);
  for (const task of tasks) {
    assert.equal(valueAt(task, "spec", "topologySpreadConstraints"), undefined);
  }
});
