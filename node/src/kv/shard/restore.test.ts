import assert from "node:assert/strict";
import { test } from "node:test";
import { ShardMachine } from "../../../testing/mvcc/shard-machine.ts";
import type { ShardStep } from "../types.ts";
import { owns } from "./fence.ts";
import { ALL_KEYS, covers, prefixInterval } from "./intervals.ts";
import { restoreShards } from "./restore.ts";
import type { Move } from "./types.ts";

const RANGE = prefixInterval("m/");
const size = { keys: 0, bytes: 0 };
const move: Move = { ...RANGE, id: 2, from: 0, to: 1, reason: "manual", size, startedAtMs: 0 };
const release: ShardStep = { type: "release", move, size };
const adopt: ShardStep = { type: "adopt", move: 2 };
const SOURCE: ShardStep[] = [{ type: "freeze", move }, release, { type: "purge", move: 2 }];
const TARGET: ShardStep[] = [{ type: "begin", move }, adopt];

function after(shard: number, steps: readonly ShardStep[]): ShardMachine {
  const machine = new ShardMachine(shard);
  for (const step of steps) {
    const command = { type: "shard", step } as const;
    const isHandover = step === release || step === adopt;
    const result = isHandover ? machine.stamp(command, { revision: 32 }) : machine.apply(command);
    assert.equal(result.type, "settings");
  }
  return machine;
}

/** Which shard owns or deletes a range after a mid-move restore, for each stage of the move. */
const OUTCOMES = [
  ["owns, -", "owns, purges", "purges, owns"],
  ["owns, -", "owns, purges", "purges, owns"],
  ["owns, -", "owns, purges", "purges, owns"],
  ["owns, -, incomplete", "-, owns, incomplete", "-, owns"],
];

test("restoring a backup taken at any stage of a key range's move leaves exactly one shard owning the range", () => {
  const outcomeOf = (source: number, target: number): string => {
    const shards = [after(0, SOURCE.slice(0, source)), after(1, TARGET.slice(0, target))];
    const { states, incomplete } = restoreShards(shards.map(({ state }) => state));
    assert.ok(
      covers(
        states.flatMap(({ owned }) => owned),
        ALL_KEYS,
      ),
    );
    const roles = states.map((state) => {
      assert.deepEqual([state.frozen, state.incoming], [null, null]);
      if (state.garbage.length === 0) return owns(state, RANGE) ? "owns" : "-";
      assert.deepEqual(state.garbage, [{ ...RANGE, ...size, move: 0 }]);
      assert.ok(!owns(state, RANGE));
      return "purges";
    });
    return [...roles, ...incomplete.map(() => "incomplete")].join(", ");
  };
  const outcomes = OUTCOMES.map((row, source) => row.map((_, target) => outcomeOf(source, target)));
  assert.deepEqual(outcomes, OUTCOMES);
});

test("if shard 0 lost a handover that its target has applied, the target keeps the range", () => {
  const { states } = restoreShards([after(0, []).state, after(1, TARGET).state], [0, 1]);
  assert.deepEqual(
    states.map((state) => owns(state, RANGE)),
    [false, true],
  );
});
