/** One of two shards: the real state machine, without Raft. */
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

const MAP: ShardMap = {
  version: 1,
  shards: ["0", "1"].map((id) => ({ clusterId: id.repeat(32), members: [], phase: "active" })),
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

  constructor(shard: number) {
    this.step({ type: "configure", shard, map: MAP });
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
