/** Which changes restart the pods, and what happens if the new ones can't start. */

import assert from "node:assert/strict";
import { test } from "node:test";
import { underLoad } from "../../harness/under-load.test-kit.ts";
import { becomes, NotYet } from "../../harness/waiting.test-kit.ts";
import { stage, store } from "./fixture.ts";

test("kubectl rollout restart restarts every pod", { timeout: 480_000 }, async () => {
  const pods = await store().uids();
  const { kube, namespace, name } = store();
  await kube.kubectl(["-n", namespace, "rollout", "restart", `statefulset/${name}`]);
  await store().areRecreated(pods);
  await store().settles();
});

test("policies change without a restart", { timeout: 180_000 }, async (t) => {
  const pods = await store().uids();
  const shell = await stage().startShell(store(), "applicant");
  assert.equal((await shell.curl("-X PUT -d x", "/v1/kv/granted/a")).status, 403);
  const grants = ["load/", "granted/"].map((prefix) => ({ prefix, verbs: ["read", "write"] }));
  const policies = [{ name: "load", serviceAccounts: [{ name: "load" }], grants }];
  const startedMs = performance.now();
  await store().change({ auth: { policies } });
  await becomes(
    "the new policy is in force on every node",
    async () => {
      const responses = await Promise.all(
        Array.from({ length: 6 }, () => shell.curl("-X PUT -d x", "/v1/kv/granted/a")),
      );
      const codes = responses.map(({ status }) => status);
      return codes.every((code) => code === 200 || code === 201) || new NotYet(codes.join(" "));
    },
    { withinMs: 150_000, everyMs: 2_000 },
  );
  const seconds = Math.round((performance.now() - startedMs) / 1_000);
  stage().measure(t, { "policy in force after s": seconds });
  assert.deepEqual(await store().uids(), pods);
});

test("a rolling update to a broken image stops at the first pod and reports why", {
  timeout: 300_000,
}, async (t) => {
  const pods = await store().uids();
  const { stats } = await underLoad(stage(), store(), {
    act: async () => {
      await store().change({ image: "localhost/kvcluster/node:no-such-tag" });
      await becomes(
        "the status says what is wrong",
        async () => {
          const reported = JSON.stringify((await store().status()).conditions);
          return /ImagePull|ErrImage|no-such-tag/.test(reported) || new NotYet(reported);
        },
        { withinMs: 120_000 },
      );
      const now = await store().uids();
      const changed = [...pods].filter(([name, uid]) => now.get(name) !== uid);
      assert.equal(changed.length, 1, `changed: ${changed.map(([name]) => name).join(", ")}`);
      await store().change({ image: stage().images.node });
      await store().settles();
    },
  });
  stage().measure(t, stats);
});
