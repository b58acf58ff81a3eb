import assert from "node:assert/strict";
import { test } from "node:test";
import { runStep } from "../../../../testing/model/steps.ts";
import { scaleUp } from "./scale-up.ts";

test("a scale-up adds empty nodes as members one at a time, starting with the lowest pod ordinal", () => {
  const nodes = { 3: "blank", 4: "blank" } as const;
  const scene = { spec: { replicas: 5 }, voters: [0, 1, 2], nodes };
  assert.deepEqual(runStep(scaleUp, scene), ["addMember demo-3"]);
});

test("a scale-up adds the next node as a learner without waiting for the previous learner to become a voter", () => {
  const scene = { learners: [1], voters: [0], nodes: { 2: "blank" } } as const;
  assert.deepEqual(runStep(scaleUp, scene), ["addMember demo-2"]);
});

test("a scale-up reports how far behind a learner is, and why it waits for a pod", () => {
  const scene = { spec: { replicas: 5 }, voters: [0, 1, 2], learners: [3], lag: { 3: 1204 } };
  const podChanges = {
    4: { phase: "Pending", nodeName: null, problem: "Unschedulable: no cpu" },
  } as const;
  const nodes = { 4: "unreachable" } as const;
  assert.equal(
    runStep(scaleUp, { ...scene, nodes, podChanges }),
    "wait ScalingUp: 3 of 5 nodes are voters; demo-3 (node 13) is a learner, up to 10000 entries " +
      "behind the leader; pod demo-4 is not scheduled: Unschedulable: no cpu",
  );
});

test("the status message about a learner that is catching up doesn't change with small changes in its lag", () => {
  const reported = new Set(
    [120, 133, 260, 407, 902, 951].map((lag) =>
      runStep(scaleUp, { voters: [0, 1], learners: [2], lag: { 2: lag } }),
    ),
  );
  assert.equal(reported.size, 1);
});

test("a node isn't added without a leader, above spec.replicas, or while its pod terminates", () => {
  const nodes = { 2: "blank" } as const;
  assert.match(
    String(runStep(scaleUp, { voters: [0, 1], nodes, leader: null })),
    /waiting for a leader/,
  );
  assert.equal(runStep(scaleUp, { spec: { replicas: 2 }, pods: 3, voters: [0, 1], nodes }), null);
  const podChanges = { 2: { deletingUntil: 1 } };
  assert.match(String(runStep(scaleUp, { voters: [0, 1], nodes, podChanges })), /is being deleted/);
});

test("a scale-up has nothing to do when every wanted node is a voter", () => {
  assert.equal(runStep(scaleUp, {}), null);
});

test("a node is not admitted on a claim that is being deleted", () => {
  const claimChanges = { 2: { isDeleting: true } };
  const reported = runStep(scaleUp, { voters: [0, 1], nodes: { 2: "blank" }, claimChanges });
  assert.match(String(reported), /^wait/);
});
