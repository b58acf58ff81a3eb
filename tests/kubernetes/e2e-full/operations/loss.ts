/** Drains and loses machines under load. The store must recover and lose no acknowledged write. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { inflict, undo } from "../../harness/lab.test-kit.ts";
import { assertShortLoss, underLoad } from "../../harness/under-load.test-kit.ts";
import { becomes, NotYet, timed } from "../../harness/waiting.test-kit.ts";
import { stage, store } from "./fixture.ts";

test("kubectl drain of the leader's machine loses no write", { timeout: 300_000 }, async (t) => {
  const leader = await store().leader();
  const { elections, stats } = await underLoad(stage(), store(), {
    awayFrom: [leader.node],
    isPlanned: true,
    act: async () => {
      try {
        await store().drain(leader.node);
      } finally {
        await stage().kube.kubectl(["uncordon", leader.node]);
      }
      await store().settles();
    },
  });
  stage().measure(t, stats);
  assert.ok(elections <= 1, `${elections} elections`);
});

test("the store loses no write when the leader's machine loses power and restarts", {
  timeout: 420_000,
}, async (t) => {
  await store().isSpread();
  const leader = await store().leader();
  const { clusterId, members } = await store().status();
  let seconds = 0;
  const outcome = await underLoad(stage(), store(), {
    awayFrom: [leader.node],
    act: async (load) => {
      await inflict("kill", leader.node);
      await becomes(
        "another leads",
        async () => {
          const now = await store().leader();
          return now.pod !== leader.pod || new NotYet(`${now.pod} leads`);
        },
        { withinMs: 60_000 },
      );
      await load.progresses();
      await store().becomesAvailable("True", 30_000);
      await undo(leader.node);
      seconds = (await timed(() => store().settles(240_000))).seconds;
    },
  });
  stage().measure(t, { ...outcome.stats, "time to ready after its return s": seconds });
  assertShortLoss(outcome);
  const now = await store().status();
  assert.equal(now.clusterId, clusterId);
  const ids = (list: typeof members): readonly number[] =>
    (list ?? []).map(({ nodeId }) => nodeId).sort((a, b) => a - b);
  assert.deepEqual(ids(now.members), ids(members), "no member was replaced");
});
