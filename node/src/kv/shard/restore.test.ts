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

/** The expected outcomes, by the steps taken on the source (rows) and the target (columns). */
const OUTCOMES = [
  ["owns, -", "owns, purges", "purges, owns"],
  ["owns, -", "owns, purges", "purges, owns"],
  ["owns, -", "owns, purges", "purges, owns"],
  ["owns, -, incomplete", "-, owns, incomplete", "-, owns"],
];

test("a restore gives a moving range one owner, whichever steps the move had taken", () => {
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

test("a restore brings back a removed partition prefix if a shard with older data still owns keys under it", () => {
  const home = after(0, SOURCE).state;
  const map = { ...home.map, version: 9, prefixes: ["x/"], wantedPrefixes: ["x/"] };
  const { states } = restoreShards([{ ...home, map }, after(1, TARGET).state]);
  assert.deepEqual(states[1]?.map, { ...map, prefixes: ["", "x/"] });
});

test("a move's release and adoption wait until a backup's pause has ended", () => {
  for (const [shard, [first = assert.fail(), step = assert.fail()]] of [SOURCE, TARGET].entries()) {
    const machine = after(shard, [first, { type: "pause" }]);
    assert.equal(machine.step(step).type, "failed");
    machine.step({ type: "resume", revision: machine.state.pausedAt });
    assert.equal(machine.step(step).type, "settings");
  }
});

test("neither a write nor the end of a lease changes a paused shard's keys", () => {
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

test("no move starts to copy during a backup's pause, since the backup wouldn't list it", () => {
  assert.equal(after(1, [{ type: "pause" }]).step({ type: "begin", move }).type, "failed");
});
