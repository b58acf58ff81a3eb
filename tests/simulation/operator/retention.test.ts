/** `whenDeleted` changes right before the KVCluster is deleted. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { install } from "./scenario.test-kit.ts";

function storage(whenDeleted: "Retain" | "Delete") {
  return { size: "1Gi", retention: { whenDeleted, whenScaled: "Delete" } } as const;
}

test("data is kept if whenDeleted changes to Retain right before the KVCluster is deleted", async () => {
  for (const lateBy of [0, 6]) {
    const stage = await install({ storage: storage("Delete") }, { lateBy });
    const { world } = stage;
    world.editSpec({ storage: storage("Retain") });
    assert.throws(() => world.delete(), /hasn't applied whenDeleted yet/);
    await stage.settle("the change");
    world.delete();
    assert.equal(world.view().claims.filter(({ isDeleting }) => !isDeleting).length, 3);
    assert.equal(world.secrets.size, 3);
  }
});

test("a paused KVCluster can be deleted, keeping its Secrets, even if the operator has pending updates for them", async () => {
  const stage = await install({ storage: storage("Retain") });
  const { world } = stage;
  // The Secrets have no owner and lack an annotation, as after an upgrade of the operator.
  for (const [name, secret] of world.secrets) {
    world.secrets.set(name, { ...secret, lacks: [{ message: "", live: null }] });
  }
  world.editSpec({ paused: true });
  await stage.settle("the upgrade");
  world.delete();
  assert.equal(world.secrets.size, 3);
});
