import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { partOf } from "../../../testing/mvcc/sharded-store.ts";
import { put } from "../../../testing/mvcc/state.ts";
import { type Command, prefixInterval } from "../../kv/index.ts";
import { Deadline, type Runtime } from "../../replica/index.ts";
import { WritePacer } from "./pacer.ts";
import { BATCH } from "./read-batch.ts";

const RANGE = prefixInterval("m/");
/** Each batch of a move admits four such writes. */
const LARGE = put("m/a", "v".repeat(BATCH.changedBytes / 8 - 1024));

class World {
  nowMs = 0;
  admitted = 0;
  readonly runtime = { monotonicMs: () => this.nowMs } as Runtime;
  readonly pacer = new WritePacer(this.runtime);

  /** Reports batches that ended before the range's latest change. */
  fallBehind(batches: number): void {
    for (let batch = 0; batch < batches; batch += 1) this.pacer.onBatch(RANGE, false);
  }

  async write(command: Command, timeoutMs = 60_000): Promise<void> {
    await this.pacer.admit(command, new Deadline(this.runtime, timeoutMs));
    this.admitted += 1;
  }

  /** Starts writes, and returns how many of all writes so far were admitted. */
  async admit(commands: readonly Command[] = []): Promise<number> {
    for (const command of commands) void this.write(command);
    await nextTurn();
    return this.admitted;
  }
}

test("writes aren't slowed while the copy of a moving range catches up now and then", async () => {
  const world = new World();
  world.fallBehind(3);
  world.pacer.onBatch(RANGE, true);
  world.fallBehind(3);
  assert.equal(await world.admit(Array(20).fill(LARGE)), 20);
});

test("once a copy keeps falling behind, each of its batches admits half a batch of writes", async () => {
  const world = new World();
  world.fallBehind(4);
  assert.equal(await world.admit(Array(20).fill(LARGE)), 4);
  world.fallBehind(1);
  assert.equal(await world.admit(), 8);
  world.pacer.onBatch(RANGE, true);
  assert.equal(await world.admit(), 12);
});

test("a write that is larger than a batch is admitted, and later writes wait until it's copied", async () => {
  const world = new World();
  world.fallBehind(4);
  assert.equal(await world.admit([put("m/a", "v".repeat(BATCH.changedBytes)), LARGE]), 1);
  world.fallBehind(1);
  assert.equal(await world.admit(), 1);
  world.fallBehind(1);
  assert.equal(await world.admit(), 2);
});

test("only writes to the moving range wait, including parts of writes that span shards", async () => {
  const world = new World();
  const prepare = (key: string): Command => ({
    type: "shard",
    step: { type: "prepare", id: 1, snapshot: 1, holdMs: 1, part: partOf([key]) },
  });
  world.fallBehind(4);
  assert.equal(await world.admit([...Array(5).fill(LARGE), prepare("m/b")]), 4);
  assert.equal(await world.admit([put("n", "v"), prepare("n")]), 6);
});

test("a slowed write fails at its deadline, and the others go on when the copy stops", async () => {
  const world = new World();
  world.fallBehind(4);
  await world.admit(Array(6).fill(LARGE));
  const late = world.write(LARGE, 100);
  world.nowMs = 100;
  world.pacer.tick();
  await assert.rejects(late, { code: "OVERLOADED" });
  assert.equal(await world.admit(), 4);
  world.nowMs = 1001;
  world.pacer.tick();
  assert.deepEqual([await world.admit(), world.pacer.isActive], [6, false]);
});
