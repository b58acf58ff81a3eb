/** Tests that the overlay orders a shard's revisions exactly as the state machine does. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { seededRandom } from "../../../../tests/seeded-random.test-kit.ts";
import { type Draw, drawChange, drawFrom } from "../../../testing/kv/random-command.ts";
import type { ShardMachine } from "../../../testing/mvcc/shard-machine.ts";
import { outcomeOf, partOf, ShardedStore } from "../../../testing/mvcc/sharded-store.ts";
import { commandEntry, ORIGIN, put } from "../../../testing/mvcc/state.ts";
import { type Command, isStampable } from "../../kv/index.ts";
import { Overlay } from "./overlay.ts";

/** Applies commands to an overlay and then to the state below it, and compares the outcomes. */
function compare(shard: ShardMachine, commands: readonly Command[]): readonly string[] | null {
  const { machine, engine, term } = shard;
  const overlay = new Overlay(machine.summary, {
    getCached: (keys) => engine.getCached(keys),
    filter: { mayHave: () => true },
    ...{ origin: ORIGIN, keysMax: 1000, cacheBytes: 0 },
  });
  const first = machine.summary.appliedIndex + 1;
  const entries = commands.map((one, at) => ({ ...commandEntry(first + at, one), term }));
  const early = overlay.apply(entries);
  const { summary, proposalResults } = machine.apply(entries, ORIGIN);
  shard.restart();
  assert.deepEqual(shard.machine.summary.revision, summary.revision);
  if (early === null) return null;
  assert.deepEqual([early.summary, early.proposalResults], [summary, proposalResults]);
  return proposalResults.map(({ result }) => outcomeOf(result));
}

function drawStamped(draw: Draw, revision: number): Command {
  const change = drawChange(draw, revision);
  const advance = { type: "shard", step: { type: "advance" } } as const;
  const [term, after] = [draw(20) === 0 ? 2 : 1, draw(20) === 0 ? revision + 1 : 0];
  const stamp = { term, revision: revision + draw(4), after };
  return { type: "stamped", stamp, command: isStampable(change) ? change : advance };
}

function drawReservation(draw: Draw, revision: number): Command {
  if (draw(2) === 0) return drawChange(draw, revision);
  const [term, watermark] = [draw(20) === 0 ? 2 : 1, draw(20) === 0 ? revision : 0];
  const counts = { count: draw(4), applied: Math.max(0, revision + 2 - draw(9)) };
  const reservation = { shard: 1, term, watermark, replacesTerm: 2 * draw(2), ...counts };
  return { type: "shard", step: { type: "reserve", ...reservation } };
}

for (const [what, number, drawOne] of [
  ["reservations", 0, drawReservation],
  ["stamped writes", 1, drawStamped],
] as const) {
  test(`${what} have the same results and state hash in the overlay as in the state machine`, () => {
    const draw = drawFrom(seededRandom(1));
    const shard = new ShardedStore("a").shard(number);
    const outcomes = Array.from({ length: 600 }, () => {
      const commands = Array.from({ length: 1 + draw(3) }, (_, at) =>
        drawOne(draw, shard.revision + 2 * at),
      );
      return compare(shard, commands) ?? [];
    }).flat();
    for (const outcome of ["put", "settings", "WRONG_SHARD"])
      assert.ok(outcomes.filter((one) => one === outcome).length >= 5, outcome);
  });
}

test("the overlay leaves all writes to the state machine while a part has locks", () => {
  const store = new ShardedStore("m");
  const shard = store.shard(1);
  const write = (): Command => {
    const stamp = { term: 1, revision: shard.revision + 1, after: 0 };
    return { type: "stamped", stamp, command: put("m", "v") } as Command;
  };
  store.prepare(1, 7, partOf(["m"]));
  assert.equal(compare(shard, [write()]), null);
  shard.step({ type: "abort", id: 7 });
  assert.deepEqual(compare(shard, [write()]), ["put"]);
});
