/** Tests that a truncated backup is rejected, and a complete one restores to another size. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { backUpAndDelete, checkRestored, restoreOf } from "../e2e/steps/backup.test-kit.ts";
import { Load } from "../harness/load.test-kit.ts";
import type { Shell } from "../harness/pods.test-kit.ts";
import { setStage } from "../harness/stage.test-kit.ts";
import { describeStatus, type Store } from "../harness/store.test-kit.ts";
import { becomes, NotYet, timed } from "../harness/waiting.test-kit.ts";

let store: Store;
let shell: Shell;
const stage = setStage("restore", {
  prepare: async (it) => {
    store = it.store("kv");
    await store.create({ replicas: 1 });
    await store.settles();
    shell = await it.startShell(store, "shell");
  },
});

test("a backup taken under load is restored into a new cluster of another size", {
  timeout: 400_000,
}, async (t) => {
  const setup = { stage: stage(), store, shell };
  const load = await Load.start(store, { image: stage().images.client });
  const original = await backUpAndDelete(setup, load);

  await store.create({ replicas: 3, bootstrap: restoreOf("cut.kvsnap") });
  const rejected = await becomes(
    "the truncated file is rejected",
    async () => {
      const condition = await store.condition("Degraded");
      if (condition?.reason === "RestoreFailed") return condition.message;
      return new NotYet(describeStatus(await store.status()));
    },
    { withinMs: 90_000 },
  );
  assert.match(rejected, /the file is truncated after \d+ bytes; nothing was changed: fix/);
  assert.deepEqual(await store.pods(), []);

  await store.change({ bootstrap: restoreOf("whole.kvsnap") });
  const { seconds } = await timed(() => store.settles());
  stage().measure(t, { "restored and settled s": seconds });
  await checkRestored(setup, original);
  assert.ok((await store.events()).some(({ reason }) => reason === "RestoreFailed"));
});
