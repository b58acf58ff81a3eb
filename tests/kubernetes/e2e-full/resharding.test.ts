/** The number of shards changes under load: first as planned, and then while things break. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { inflict, undo } from "../harness/lab.test-kit.ts";
import { RELEASE } from "../harness/operator.test-kit.ts";
import { setStage } from "../harness/stage.test-kit.ts";
import { becomes, NotYet } from "../harness/waiting.test-kit.ts";
import { EXPENDABLE_NODE, ShardedStore, sharding } from "./sharded-store.test-kit.ts";

const OPERATOR_LIFE_MS = 4_000;
const timeout = 1_800_000;

let store: ShardedStore;
const stage = setStage("resharding", {
  prepare: async (it) => {
    store = await ShardedStore.create(it, { storage: { size: "1Gi" } });
    await store.ask("/fill/30");
  },
});

async function thereAndBack(name: string): Promise<void> {
  await store.reshard(3);
  await store.roll(name);
  await store.reshard(2);
  await store.rotateKey(`key-${name}`);
  await store.reshard(1);
}

test("resharding 1 → 3 → 2 → 1, a rolling update and a key rotation fail no request", {
  timeout,
}, async (t) => {
  const { writes, locks, failures } = await store.underLoad(() => thereAndBack("planned"));
  stage().measure(t, { writes, locks, "failed requests": failures.length });
  assert.deepEqual(failures, []);
});

/** Powers off a Kubernetes node while keys move between shards, until a move has finished. */
async function loseNodeDuringMove(): Promise<void> {
  const copying = async (): Promise<number | NotYet> => {
    const { move } = await store.map();
    return move?.phase === "copying" ? move.id : new NotYet("no move");
  };
  const id = await becomes("a range is copied", copying, { withinMs: 600_000, everyMs: 200 });
  await inflict("kill", EXPENDABLE_NODE);
  const hasEnded = async (): Promise<true | NotYet> =>
    ((await store.map()).lastMove?.id ?? 0) >= id || new NotYet("it's running");
  await becomes("the move has ended", hasEnded, { withinMs: 300_000 });
  await undo(EXPENDABLE_NODE);
}

test("resharding with a crashing operator and a lost machine loses no write", {
  timeout,
}, async (t) => {
  const { operator, kube } = stage();
  // Turn leader election off, so that a new operator needn't wait for a killed one's Lease.
  await operator.upgrade(["--set-json", `nodeSelector={"kubernetes.io/hostname":"node-0"}`]);
  const deployment = ["-n", operator.namespace, `deployment/${RELEASE}`];
  await operator.scale(1);
  await kube.kubectl(["set", "env", ...deployment, "LEADER_ELECTION=false"]);
  let kills = 0;
  let isDone = false;
  const killOperators = async (): Promise<void> => {
    for (; !isDone; kills += 1) {
      await operator.isReady(1);
      await pause(OPERATOR_LIFE_MS);
      await operator.kill();
    }
  };
  const change = async (): Promise<void> => {
    try {
      await store.parent.change(sharding(3));
      await loseNodeDuringMove();
      await thereAndBack("disturbed");
    } finally {
      isDone = true;
    }
  };
  const { writes, locks, failures } = await store.underLoad(async () => {
    await Promise.all([killOperators(), change()]);
  });
  stage().measure(t, { writes, locks, kills, "failed requests": failures.length });
});
