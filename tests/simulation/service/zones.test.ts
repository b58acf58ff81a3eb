/** Tests where the leaders of real replicas go. Each cluster starts with its leader in zone `n1`. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { DEFAULT_TIMEOUTS, optionsWith } from "../../../bench/scale/timeouts.ts";
import { STABLE_MS } from "../../../node/src/replica/leader-placement.ts";
import { loadSystem, shippedSource } from "../system.test-kit.ts";
import type { Calls } from "./calls.test-kit.ts";
import { type Script, simulateScript } from "./simulation.test-kit.ts";

const system = await loadSystem(shippedSource);

async function settledLeaders({ nodes, world }: Calls): Promise<readonly string[]> {
  await world.sleep(STABLE_MS + 10_000);
  const leaders = [...nodes].filter(([, one]) => one.nodeProcess.watch.status?.role === "leader");
  return leaders.map(([name]) => name).sort();
}

test("a leader moves to the most preferred zone that has a member", async () => {
  const options = { ...optionsWith(DEFAULT_TIMEOUTS), preferredZones: ["empty", "n3", "n2"] };
  const script: Script = async (calls) => assert.deepEqual(await settledLeaders(calls), ["s0n3"]);
  assert.ifError(await simulateScript(system, { options }, script));
});

test("the leaders of all shards follow the zone of shard 0's leader", async () => {
  const script: Script = async (calls) => {
    const { replica, watch } = calls.nodes.get("s0n2")?.nodeProcess ?? assert.fail();
    await replica?.admin({ type: "transferLeadership", target: watch.id }, replica.deadline(5000));
    assert.deepEqual(await settledLeaders(calls), ["s0n2", "s1n2", "s2n2"]);
  };
  assert.ifError(await simulateScript(system, { isSharded: true }, script));
});
