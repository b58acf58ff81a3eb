import assert from "node:assert/strict";
import { test } from "node:test";
import { ShardMachine } from "../../../testing/mvcc/shard-machine.ts";
import { type Move, prefixInterval, type ShardMap, type ShardStep } from "../../kv/index.ts";
import { CANCELED_BY_ADMIN } from "../admin.ts";
import type { ShardsOptions } from "../ports.ts";
import type { Topology } from "../routing/topology.ts";
import { Coordinator } from "./coordinator.ts";

const GOAL = { ...prefixInterval("m/"), to: 1 };
const size = { keys: 0, bytes: 0 };
const move: Move = { ...GOAL, id: 2, from: 0, reason: "manual", size, startedAtMs: 0 };

/** Ends a canceled range move, and returns the move request left in the shard map, if any. */
async function goalAfter(cancelReason: string, goal: ShardMap["goal"]): Promise<ShardMap["goal"]> {
  const shard = new ShardMachine(0);
  const map = { ...shard.state.map, version: 2, move, goal, cancelReason };
  shard.step({ type: "configure", shard: 0, map });
  shard.step({ type: "cancel", move: move.id });
  const step = async (one: ShardStep) => shard.step(one);
  const home = { ...map.shards[0], position: shard, step };
  const setup = { runtime: { monotonicMs: () => 0 }, log: { info: () => undefined } };
  const topology = { map, home, shards: [home] } as unknown as Topology;
  assert.ok(await new Coordinator(setup as unknown as ShardsOptions, topology).step());
  return shard.state.map.goal;
}

test("cleaning up a failed range move removes the request for that move from the shard map, but keeps a newer request", async () => {
  const other = { ...prefixInterval("x/"), to: 1 };
  assert.equal(await goalAfter("the disk is full", GOAL), null);
  assert.deepEqual(await goalAfter("the disk is full", other), other);
  assert.deepEqual(await goalAfter(CANCELED_BY_ADMIN, GOAL), GOAL);
});
