/** The operator and the store that the scenarios of this directory share. */
import { beforeEach } from "node:test";
import { evenOverZones } from "../../harness/placement.test-kit.ts";
import { type Stage, setStage } from "../../harness/stage.test-kit.ts";
import type { Store } from "../../harness/store.test-kit.ts";

export const stage: () => Stage = setStage("operations", {
  prepare: (it) => it.store("kv").create({ podTemplate: evenOverZones("kv") }),
});

export function store(): Store {
  return stage().store("kv");
}

beforeEach(async () => {
  await store().settles();
});
