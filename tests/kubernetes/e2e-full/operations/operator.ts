/** The operator is killed, absent and upgraded. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { underLoad } from "../../harness/under-load.test-kit.ts";
import { becomes, NotYet } from "../../harness/waiting.test-kit.ts";
import { stage, store } from "./fixture.ts";

test("scaling to 5 completes although the operator is killed repeatedly", {
  timeout: 480_000,
}, async (t) => {
  let kills = 0;
  const { stats } = await underLoad(stage(), store(), {
    act: async () => {
      await store().scale(5);
      for (const wanted of [3, 4]) {
        await becomes(
          `more than ${wanted} pods or members are there`,
          async () => {
            const { members = [] } = await store().status();
            const pods = await store().pods();
            const isOn = Math.max(members.length, pods.length) > wanted;
            return isOn || new NotYet(`${pods.length} pods, ${members.length} members`);
          },
          { withinMs: 120_000, everyMs: 200 },
        );
        await stage().operator.kill();
        kills += 1;
      }
      await stage().operator.isReady();
      await store().settles(300_000);
    },
  });
  stage().measure(t, { ...stats, kills });
  await store().resize(3);
});

test("without an operator, the store keeps serving and recovers from a lost pod", {
  timeout: 480_000,
}, async (t) => {
  const { operator } = stage();
  const leader = await store().leader();
  const { stats } = await underLoad(stage(), store(), {
    awayFrom: [leader.node],
    act: async (load) => {
      await operator.scale(0);
      await stage().kube.kubectl(["-n", store().namespace, "delete", "pod", leader.pod]);
      await load.progresses();
      // A scale-up that is requested while no operator runs must happen once one is back.
      await store().scale(5);
      await becomes(
        "three pods are ready without the operator",
        async () => {
          const pods = await store().pods();
          const ready = await Promise.all(
            pods.map((pod) =>
              store()
                .metric(pod.metadata.name, "kvcluster_ready")
                .catch(() => 0),
            ),
          );
          const count = ready.filter((value) => value === 1).length;
          return (pods.length === 3 && count === 3) || new NotYet(`${count} of ${pods.length}`);
        },
        { withinMs: 120_000 },
      );
      await operator.scale(2);
      await store().settles();
    },
  });
  stage().measure(t, stats);
  assert.equal((await store().status()).members?.length, 5);
  await store().resize(3);
});

test("an upgrade of the operator restarts no pod of the store", { timeout: 240_000 }, async (t) => {
  const pods = await store().uids();
  const { operator } = stage();
  const before = (await operator.pods()).map(({ metadata }) => metadata.uid);
  const { elections, failed, stats } = await underLoad(stage(), store(), {
    act: async () => {
      // Simulates a new operator version by changing the default node image.
      await operator.upgrade(["--set", "nodeImage.tag=next", "--set-string", "podLabels.e2e=next"]);
      await becomes(
        "the operator's pods are new ones",
        async () => {
          const uids = (await operator.pods()).map(({ metadata }) => metadata.uid);
          return !uids.some((uid) => before.includes(uid)) || new NotYet(uids.join(", "));
        },
        { withinMs: 120_000 },
      );
      await store().settles();
    },
  });
  stage().measure(t, stats);
  assert.deepEqual(await store().uids(), pods);
  assert.deepEqual({ elections, failed }, { elections: 0, failed: 0 });
  // Later scenarios create stores, which need a default image that exists.
  await operator.upgrade();
});
