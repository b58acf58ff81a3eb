import assert from "node:assert/strict";
import { test } from "node:test";
import { firstShardState, type Move, type ShardMap, type ShardState } from "../../kv/index.ts";
import { nextTargetAction } from "./plan.ts";

const size = { keys: 0, bytes: 0 };
const move: Move = {
  start: "a/",
  end: "a0",
  id: 9,
  from: 2,
  to: 1,
  reason: "manual",
  size,
  startedAtMs: 0,
};
const map: ShardMap = {
  version: move.id,
  shards: ["0", "1", "2"].map((clusterId) => ({ clusterId, members: [], phase: "active" })),
  prefixes: [""],
  balances: false,
  dedicated: [],
  retainMs: 0,
  goal: null,
  move,
  cancelReason: "",
  last: null,
  recovery: null,
};
const oldMap: ShardMap = { ...map, version: 2, shards: map.shards.slice(0, 2), move: null };

function nextStep(own: ShardState, source: ShardState): string | undefined {
  const states = [firstShardState(0, map), own, source];
  const action = nextTargetAction({ map, own, states, mayFreeze: true });
  return action?.type === "propose" ? action.step.type : action?.type;
}

test("a shard starts receiving a key range only once its own copy of the shard map includes the source shard", () => {
  const source = firstShardState(2, map);
  assert.equal(nextStep(firstShardState(1, oldMap), source), undefined);
  assert.equal(nextStep(firstShardState(1, map), source), "begin");
});

test("a range move stops writes on the source shard only once that shard's copy of the shard map includes the move", () => {
  const cursor = { key: move.end, revision: 2, sub: 0, record: 0, isCaughtUp: true };
  const own = { ...firstShardState(1, map), incoming: { move, steps: 1, cursor, ...size } };
  assert.equal(nextStep(own, firstShardState(2, oldMap)), "copy");
  assert.equal(nextStep(own, firstShardState(2, map)), "freeze");
});

test("a range is handed over only after its locks are gone and the copy has all changes up to then", () => {
  const cursor = { key: move.end, revision: 8, sub: 0, record: 0, isCaughtUp: true };
  const own = { ...firstShardState(1, map), incoming: { move, steps: 1, cursor, ...size } };
  const steps = [null, 8, 7].map((settledAt) =>
    nextStep(own, {
      ...firstShardState(2, map),
      frozen: { ...move, move: move.id, revision: 5, settledAt },
    }),
  );
  assert.deepEqual(steps, [undefined, "copy", "handover"]);
});

test("the target discards its copy of a canceled move, but not of a range that was handed over", () => {
  const cursor = { key: move.end, revision: 8, sub: 0, record: 0, isCaughtUp: true };
  const own = { ...firstShardState(1, map), incoming: { move, steps: 1, cursor, ...size } };
  const steps = [null, 9].map((until) =>
    nextStep(own, { ...firstShardState(2, map), decided: { move: move.id, until, atMs: 0 } }),
  );
  assert.deepEqual(steps, ["discard", undefined]);
});

test("the target discards its copy of a move that ended while its source was down", () => {
  const cursor = { key: move.start, revision: 0, sub: 0, record: 0, isCaughtUp: false };
  const own = { ...firstShardState(1, map), incoming: { move, steps: 1, cursor, ...size } };
  const states = [firstShardState(0, map), own, firstShardState(2, map)];
  const ended = { ...map, version: move.id + 2, move: null };
  const action = nextTargetAction({ map: ended, own, states, mayFreeze: true });
  assert.partialDeepStrictEqual(action, { step: { type: "discard" } });
});

test("a range isn't handed over while its source has frozen only a part of it", () => {
  const cursor = { key: move.end, revision: 8, sub: 0, record: 0, isCaughtUp: true };
  const own = { ...firstShardState(1, map), incoming: { move, steps: 1, cursor, ...size } };
  const frozen = { start: move.start, end: "a/b", move: move.id - 1, revision: 5, settledAt: 5 };
  assert.equal(nextStep(own, { ...firstShardState(2, map), frozen }), "freeze");
});
