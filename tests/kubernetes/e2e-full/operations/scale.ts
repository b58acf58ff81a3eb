/** Scaling under load: no acknowledged write is lost, and clients that never retry see no error. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { underLoad } from "../../harness/under-load.test-kit.ts";
import { becomes, NotYet, timed } from "../../harness/waiting.test-kit.ts";
import { stage, store } from "./fixture.ts";

test("3 → 1 → 3 members under load: nothing is lost, and no request fails", {
  timeout: 480_000,
}, async (t) => {
  const { clusterId } = await store().status();
  const seconds: Record<string, number> = {};
  const { elections, stats } = await underLoad(stage(), store(), {
    isPlanned: true,
    act: async () => {
      for (const replicas of [1, 3]) {
        const { seconds: took } = await timed(() => store().resize(replicas));
        seconds[`time to ${replicas} members s`] = took;
      }
    },
  });
  stage().measure(t, { ...stats, ...seconds });
  assert.ok(elections <= 1, `${elections} elections`);
  assert.equal((await store().status()).clusterId, clusterId);
  assert.deepEqual(await store().claimNames(), ["data-kv-0", "data-kv-1", "data-kv-2"]);
});

test("the operator reverts a manual kubectl scale of the StatefulSet", {
  timeout: 180_000,
}, async (t) => {
  const before = await store().uids();
  const path = `/apis/apps/v1/namespaces/${store().namespace}/statefulsets/${store().name}`;
  const { stats, elections } = await underLoad(stage(), store(), {
    act: async () => {
      for (const replicas of ["4", "2"]) {
        const flags = ["scale", "statefulset", store().name, `--replicas=${replicas}`];
        await stage().kube.kubectl(["-n", store().namespace, ...flags]);
        await becomes(
          `StatefulSet of ${replicas} has 3 replicas again`,
          async () => {
            const set = await stage().kube.get<{ spec: { replicas: number } }>(path);
            return set.spec.replicas === 3 || new NotYet(`${set.spec.replicas} replicas`);
          },
          { withinMs: 60_000 },
        );
      }
      await store().settles();
    },
  });
  stage().measure(t, stats);
  assert.ok(elections <= 1, `${elections} elections`);
  const after = await store().uids();
  for (const pod of ["kv-0", "kv-1"]) assert.equal(after.get(pod), before.get(pod), pod);
  assert.equal((await store().status()).members?.length, 3);
});

test("an even number of members causes a warning", { timeout: 180_000 }, async () => {
  await store().resize(4);
  const warnings = (await store().events()).filter(({ type }) => type === "Warning");
  assert.ok(
    warnings.some(({ note }) => /even|odd/i.test(note)),
    warnings.map(({ reason, note }) => `${reason}: ${note}`).join("\n"),
  );
  await store().resize(3);
  assert.deepEqual(await store().claimNames(), ["data-kv-0", "data-kv-1", "data-kv-2"]);
});

test("a store that is scaled to 0 and back has all its data", { timeout: 300_000 }, async (t) => {
  const { clusterId } = await store().status();
  const shell = await stage().startShell(store(), "asks");
  assert.equal((await shell.curl("-X PUT -d kept", "/v1/kv/load/kept")).status, 201);
  await store().scale(0);
  await becomes(
    "no pod is left",
    async () => {
      const pods = await store().pods();
      return pods.length === 0 || new NotYet(`${pods.length} pods`);
    },
    { withinMs: 120_000 },
  );
  await store().settles();
  assert.equal((await store().claims()).length, 3);
  await store().scale(3);
  const { seconds } = await timed(() => store().settles());
  stage().measure(t, { "time to ready s": seconds });
  assert.equal((await store().status()).clusterId, clusterId);
  const response = await shell.curlUntilResponse("/v1/kv/load/kept");
  assert.deepEqual([response.status, response.body], [200, "kept"]);
});
