import assert from "node:assert/strict";
import { test } from "node:test";
import { childOf, inputsWith } from "../../../testing/model/desired.ts";
import { evictionsMax } from "./pod-disruption-budget.ts";

test("the budget allows as many evictions as still leave a majority of the voters", () => {
  const settled = [3, 4, 5, 6, 7, 9].map((voters) => evictionsMax(voters, voters));
  assert.deepEqual(settled, [1, 1, 2, 2, 3, 4]);
  for (const voters of [3, 4, 5, 6, 7, 8, 9]) {
    const left = voters - Number(evictionsMax(voters, voters));
    assert.ok(left > voters / 2, `${voters} voters`);
  }
});

test("a cluster with one or two replicas by design doesn't block a node drain forever", () => {
  assert.equal(evictionsMax(1, 1), 1);
  assert.equal(evictionsMax(2, 2), 1);
});

test("while a cluster is being resized, evictions can't break its quorum", () => {
  assert.equal(evictionsMax(1, 3), 0);
  assert.equal(evictionsMax(2, 3), 0);
  assert.equal(evictionsMax(2, 1), 0);
  assert.equal(evictionsMax(3, 5), 1);
  assert.equal(evictionsMax(4, 3), 1);
});

test("any pod may be evicted before the store is bootstrapped", () => {
  assert.equal(evictionsMax(0, 3), "100%");
});

test("the PodDisruptionBudget applies to unready pods as well as ready ones", () => {
  const { spec } = childOf(inputsWith({ replicas: 5 }, { voters: 5 }), "PodDisruptionBudget/store");
  assert.deepEqual(spec, {
    selector: {
      matchLabels: {
        "app.kubernetes.io/name": "kvcluster",
        "app.kubernetes.io/instance": "store",
      },
    },
    maxUnavailable: 2,
    unhealthyPodEvictionPolicy: "IfHealthyBudget",
  });
});
