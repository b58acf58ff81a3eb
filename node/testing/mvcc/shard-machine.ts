/** A test shard that runs the real state machine without Raft. */
import assert from "node:assert/strict";
import type {
  Command,
  CommandResult,
  ShardMap,
  ShardState,
  ShardStep,
} from "../../src/kv/index.ts";
import { StateMachine } from "../../src/mvcc/index.ts";
import { MemoryEngine } from "./memory-engine.ts";
import { commandEntry, ORIGIN } from "./state.ts";

const MAP: Omit<ShardMap, "shards"> = {
  version: 1,
  prefixes: [""],
  wantedPrefixes: [""],
  balances: false,
  retainMs: 0,
  goal: null,
  move: null,
  cancelReason: "",
  last: null,
};

export class ShardMachine {
  readonly machine: StateMachine = StateMachine.open(new MemoryEngine());

  constructor(shard: number, count = 2) {
    const ids = Array.from({ length: count }, (_, number) => String(number).repeat(32));
    const shards = ids.map((clusterId) => ({ clusterId, members: [], phase: "active" as const }));
    this.step({ type: "configure", shard, map: { ...MAP, shards } });
  }

  get state(): ShardState {
    return this.machine.summary.settings.sharding ?? assert.fail("it isn't a shard");
  }

  apply(command: Command): CommandResult {
    const entry = commandEntry(this.machine.summary.appliedIndex + 1, command);
    return this.machine.apply([entry], ORIGIN).proposalResults[0]?.result ?? assert.fail();
  }

  step(step: ShardStep): CommandResult {
    return this.apply({ type: "shard", step });
  }
}
