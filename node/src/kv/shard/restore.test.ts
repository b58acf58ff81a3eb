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
const release: ShardStep = { type: "release", move, copiedRevision: 99, targetRevision: 0, size };
const adopt: ShardStep = { type: "adopt", move: 2, until: 32 };
const SOURCE: ShardStep[] = [{ type: "freeze", move }, release, { type: "purge", move: 2 }];
const TARGET: ShardStep[] = [{ type: "begin", move }, adopt];

function after(shard: number, steps: readonly ShardStep[]): ShardMachine {
  const machine = new ShardMachine(shard);
  for (const step of steps) assert.equal(machine.step(step).type, "settings");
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

test("a restore keeps a key prefix sharded if another shard's older backup still has keys under that prefix", () => {
  const home = after(0, SOURCE).state;
  const map = { ...home.map, version: 9, prefixes: ["x/"], wantedPrefixes: ["x/"] };
  const { states } = restoreShards([{ ...home, map }, after(1, TARGET).state]);
  assert.deepEqual(states[1]?.map, { ...map, prefixes: ["", "x/"] });
});

test("while shards are paused for a backup, neither the source nor the target can hand over a moving key range", () => {
  for (const [shard, [first = assert.fail(), step = assert.fail()]] of [SOURCE, TARGET].entries()) {
    const machine = after(shard, [first, { type: "pause" }]);
    assert.equal(machine.step(step).type, "failed");
    machine.step({ type: "resume", revision: machine.state.pausedAt });
    assert.equal(machine.step(step).type, "settings");
  }
});

test("while a shard is paused for a backup, neither a write nor a lease revocation changes its keys", () => {
  const shard = new ShardMachine(0);
  const key = Uint8Array.of(1);
  shard.apply({ type: "grantLease", lease: 1n, ttlMs: 1000, owner: "", leasesMax: 1 });
  shard.apply({ type: "batch", operations: [{ type: "put", key, value: key, lease: 1n }] });
  shard.step({ type: "pause" });
  shard.apply({ type: "batch", operations: [{ type: "delete", key }] });
  shard.apply({ type: "revokeLease", lease: 1n });
  const { keys, appliedIndex: grantedAt } = shard.machine.summary;
  assert.equal(keys, 1);
  shard.step({ type: "resume", revision: shard.state.pausedAt });
  shard.step({ type: "endGuest", lease: 1n, grantedAt });
  assert.equal(shard.machine.summary.keys, 0);
});

test("a shard that is paused for a backup rejects the start of a key range's move from another shard", () => {
  assert.equal(after(1, [{ type: "pause" }]).step({ type: "begin", move }).type, "failed");
});
