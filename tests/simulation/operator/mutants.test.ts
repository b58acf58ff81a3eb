/** Shows that the operator simulation can fail, by running it with deliberately buggy planners. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { type Action, type Observed, plan } from "../../../operator/src/model/index.ts";
import type { Planner } from "../../../operator/src/reconcile/index.ts";
import { walk } from "./rollbacks.test-kit.ts";
import { run, Stage, type Step } from "./scenario.test-kit.ts";

const install: Step = (world) => world.create();

/** Returns a planner that omits some of the real planner's actions. */
function without(isLeftOut: (action: Action, observed: Observed) => boolean): Planner {
  return (observed, defaults) => {
    const planned = plan(observed, defaults);
    const actions = planned.actions.filter((action) => !isLeftOut(action, observed));
    return { ...planned, actions };
  };
}

test("a buggy planner that never removes a learner which failed to join is caught", async () => {
  const faulty = without(
    ({ type }, { cluster }) => type === "removeMember" && cluster.spec.replicas === 3,
  );
  const { writes } = await run([install]);
  const write = writes.findIndex((what) => what.startsWith("addMember"));
  const killed = run([install], { plan: faulty, kill: { write, moment: "middle" } });
  await assert.rejects(killed, /does not settle|not deeply equal/);
});

test("the simulation detects a buggy operator that never creates a missing Service after a crash", async () => {
  const faulty = without(
    (action, { secrets }) =>
      action.type === "apply" && action.object.kind === "Service" && secrets.size > 0,
  );
  const killed = run([install], { plan: faulty, kill: { write: 2, moment: "after" } });
  await assert.rejects(killed, /does not settle/);
});

test("the simulation detects a buggy operator that bootstraps the store again whenever the first node has no data", async () => {
  const eager: Planner = (observed, defaults) => {
    const planned = plan(observed, defaults);
    const first = observed.nodes.find(({ pod }) => pod === "demo-0");
    const isBlank = first?.type === "responded" && first.phase === "blank";
    const kube = planned.actions.filter(({ type }) => type === "apply");
    return isBlank
      ? { ...planned, actions: [...kube, { type: "bootstrap", pod: "demo-0" }] }
      : planned;
  };
  const stage = new Stage({ plan: eager });
  install(stage.world);
  await stage.settle("install");
  stage.world.loseData();
  await assert.rejects(async () => {
    for (let pass = 0; pass < 20; pass += 1) await stage.pass();
  }, /bootstrapped twice/);
});

test("the simulation detects a buggy operator that removes a member while the Service still sends clients to it", async () => {
  const hasty: Planner = (observed, defaults) => {
    const planned = plan(observed, defaults);
    const actions = planned.actions.map((action): Action => {
      if (action.type !== "drainNode") return action;
      const node = observed.nodes.find(({ pod }) => pod === action.pod);
      const nodeId = (node?.type === "responded" ? node.status?.node.id : undefined) ?? 0;
      const { pod: member, why } = action;
      return { type: "removeMember", member, nodeId, why, isReplacement: false };
    });
    return { ...planned, actions };
  };
  const shrink: Step = (world) => world.editSpec({ replicas: 1 });
  await assert.rejects(run([install, shrink], { plan: hasty }), /while the Service sends clients/);
});

test("the simulation detects a buggy operator that takes every volume for a copy of the leader's", async () => {
  const credulous: Planner = (observed, defaults) => {
    const { cluster, claims, pods } = observed;
    const volumes = claims.map(({ uid: claimUid, ordinal }) => {
      const podUid = pods.find((pod) => pod.ordinal === ordinal)?.uid ?? "";
      return { claimUid, podUid, state: "Member" } as const;
    });
    const status = { ...cluster.status, history: { index: 0, term: 0, volumes } };
    const planned = plan({ ...observed, cluster: { ...cluster, status } }, defaults);
    return { ...planned, status: { ...planned.status, history: status.history } };
  };
  await assert.rejects(async () => {
    for (let seed = 1; seed <= 100; seed += 1) await walk(seed, { plan: credulous });
  }, /had the last copy of an acknowledged write/);
});
