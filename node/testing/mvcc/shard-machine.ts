/** A test shard that runs the real state machine without Raft. */
import assert from "node:assert/strict";
import {
  type Command,
  type CommandResult,
  isStampable,
  needsStamp,
  type ShardMap,
  type ShardState,
  type ShardStep,
  type Stamp,
} from "../../src/kv/index.ts";
import { isDecision } from "../../src/kv/shard/ledger.ts";
import { StateMachine } from "../../src/mvcc/index.ts";
import type { EngineReader } from "../../src/mvcc/read/state-reader.ts";
import { type Term, toTerm } from "../../src/raft/index.ts";
import { MemoryEngine } from "./memory-engine.ts";
import { commandEntry, ORIGIN, readerOf } from "./state.ts";

const MAP: Omit<ShardMap, "shards"> = {
  version: 1,
  prefixes: [""],
  balances: false,
  dedicated: [],
  retainMs: 0,
  goal: null,
  move: null,
  cancelReason: "",
  last: null,
  recovery: null,
};

export class ShardMachine {
  readonly engine: MemoryEngine = new MemoryEngine();
  readonly reader: EngineReader = readerOf(this.engine);
  machine: StateMachine = StateMachine.open(this.engine);
  /** The term of the next entries. */
  term: Term = toTerm(1);

  constructor(shard: number, count = 2) {
    const ids = Array.from({ length: count }, (_, number) => String(number).repeat(32));
    const shards = ids.map((clusterId) => ({ clusterId, members: [], phase: "active" as const }));
    this.append({ type: "shard", step: { type: "configure", shard, map: { ...MAP, shards } } });
  }

  get state(): ShardState {
    return this.machine.summary.settings.sharding ?? assert.fail("it isn't a shard");
  }

  get revision(): number {
    return this.machine.summary.revision;
  }

  /** Applies a command exactly as it is. */
  append(command: Command): CommandResult {
    const entry = commandEntry(this.machine.summary.appliedIndex + 1, command);
    const { proposalResults } = this.machine.apply([{ ...entry, term: this.term }], ORIGIN);
    return proposalResults[0]?.result ?? assert.fail();
  }

  /** Applies a command with a stamp, by default for this shard's next revision. */
  stamp(command: Command, fields: Partial<Stamp> = {}): CommandResult {
    assert.ok(isStampable(command));
    const stamp = { term: this.term, revision: this.revision + 1, after: 0, ...fields };
    return this.append({ type: "stamped", stamp, command });
  }

  /** Applies a command, with a stamp if this shard's leader would give it one. */
  apply(command: Command): CommandResult {
    const isStamped = this.state.shard > 0 && (needsStamp(command) || isDecision(command));
    return isStamped ? this.stamp(command) : this.append(command);
  }

  step(step: ShardStep): CommandResult {
    return this.apply({ type: "shard", step });
  }

  /** Forgets everything that isn't in the engine. */
  restart(): void {
    this.machine = StateMachine.open(this.engine);
  }
}
