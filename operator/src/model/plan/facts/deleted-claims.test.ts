/** After a mistaken `kubectl delete pvc`, each volume exists for as long as its pod. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { makeSpec } from "../../../../testing/model/plan.ts";
import { runStep } from "../../../../testing/model/steps.ts";
import {
  begin,
  condition,
  type Life,
  run,
  takeEvents,
} from "../../../../testing/world/lifecycle.ts";
import { replaceMember } from "../steps/replace-member.ts";
import { stuckPods } from "../steps/stuck-pods.ts";

function deleteClaims({ world }: Life): void {
  for (const claim of world.kubernetes.claims) claim.isDeleting = true;
  world.remember();
}

/** Reports whether all three claims are intact. The simulation throws if a majority is lost. */
function isWhole({ world }: Life): boolean {
  const { claims } = world.kubernetes;
  return (
    claims.length === 3 && claims.every(({ isDeleting, disk }) => !isDeleting && disk !== null)
  );
}

test("members whose claims were deleted are replaced one at a time while the store keeps serving", () => {
  const life = begin();
  takeEvents(life);
  deleteClaims(life);
  run(life, 1);
  assert.equal(condition(life, "Degraded"), "True ClaimDeleted");
  for (let pass = 0; pass < 200; pass++) {
    run(life, 1);
    assert.ok(life.world.store.leader !== null, `no quorum after ${pass} passes`);
    assert.ok(life.world.store.voters().length >= 2);
  }
  assert.ok(isWhole(life));
  assert.equal(condition(life, "Degraded"), "False AsExpected");
  const [first = ""] = takeEvents(life).filter((text) => text.startsWith("ClaimDeleted:"));
  assert.match(first, /demo-0: volume claim data-demo-0 was deleted, and its data exists only as/);
});

test("scaling to zero waits until stopping the pods would delete no volume", () => {
  const life = begin();
  deleteClaims(life);
  life.world.editSpec({ replicas: 0 });
  run(life, 200);
  assert.equal(life.world.kubernetes.pods.length, 0);
  assert.equal(condition(life, "Available"), "False Hibernated");
  life.world.editSpec({ replicas: 3 });
  run(life, 80);
  assert.ok(isWhole(life));
  assert.equal(condition(life, "Available"), "True QuorumHealthy");
});

test("a scale-down is blocked if too few of the remaining voters have claims that aren't being deleted", () => {
  const life = begin({ repair: { ...makeSpec().repair, enabled: false } });
  const [first] = life.world.kubernetes.claims;
  assert.ok(first !== undefined);
  first.isDeleting = true;
  life.world.editSpec({ replicas: 1 });
  run(life, 80);
  assert.equal(life.world.store.voters().length, 3);
  assert.match(
    takeEvents(life).join(),
    /ScaleDownBlocked: .*without demo-2 too few voters would have durable data: .* of demo-0 were/,
  );
  life.world.editSpec({ repair: makeSpec().repair });
  run(life, 200);
  assert.deepEqual(
    life.world.kubernetes.claims.map(({ ordinal, isDeleting }) => `${ordinal} ${isDeleting}`),
    ["0 false"],
  );
});

test("a single node with a deleted claim is kept running, and the message says what to do", () => {
  const life = begin({ replicas: 1 });
  deleteClaims(life);
  for (const replicas of [1, 0]) {
    life.world.editSpec({ replicas, image: "kv:2" });
    run(life, 80);
    assert.equal(life.world.restartsByUs, 0);
    const { message = "" } = life.world.cluster.status?.conditions?.[1] ?? {};
    assert.match(message, /it is the only voter. Set spec.replicas to 3 for a while/);
  }
  life.world.editSpec({ replicas: 3 });
  run(life, 200);
  assert.ok(isWhole(life));
  assert.equal(condition(life, "Progressing"), "False AsSpecified");
});

test("if a single node's claim is being deleted, the status stops advising a scale-up once spec.replicas is raised", () => {
  const life = begin({ replicas: 1 });
  deleteClaims(life);
  life.world.kubernetes.podsMax = 1;
  life.world.editSpec({ replicas: 3 });
  run(life, 20);
  assert.equal(condition(life, "Progressing"), "True Replacing");
  assert.doesNotMatch(JSON.stringify(life.world.cluster.status), /Set spec.replicas/);
});

test("a crashing pod isn't deleted if that would complete the pending deletion of its member's volume claim", () => {
  const crashing = { revision: "old", isReady: false, problem: "CrashLoopBackOff" } as const;
  const atRisk = { isDeleting: true };
  const nodes = { 0: "unreachable", 1: "unreachable", 2: "unreachable" } as const;
  const scene = {
    ...{ leader: null, nodes, podChanges: { 0: crashing, 1: crashing, 2: crashing } },
    claimChanges: { 0: atRisk, 1: atRisk, 2: atRisk },
  };
  assert.match(
    String(runStep(stuckPods, scene)),
    /^blocked RollFailing: .* be deleted: .*data-demo-2/,
  );
  assert.deepEqual(runStep(stuckPods, { ...scene, claimChanges: { 0: atRisk, 1: atRisk } }), [
    "deletePod demo-2",
  ]);
});

test("before a member is replaced, it transfers leadership and leaves the Service", () => {
  const claimChanges = { 2: { isDeleting: true } };
  assert.deepEqual(runStep(replaceMember, { claimChanges }), ["drainNode demo-2"]);
  assert.deepEqual(runStep(replaceMember, { claimChanges, leader: 2 }), [
    "transferLeadership demo-0",
  ]);
});
