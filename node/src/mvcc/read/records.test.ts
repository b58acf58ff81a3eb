/** Tests reads of large, separately stored values that a compaction deletes during the read. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { InterleavedEngine } from "../../../testing/mvcc/interleaved-engine.ts";
import { MemoryEngine } from "../../../testing/mvcc/memory-engine.ts";
import { bytes, commandEntry, ORIGIN, put, readerOf } from "../../../testing/mvcc/state.ts";
import { toRevision } from "../../kv/index.ts";
import type { ScanRequest } from "../../replica/index.ts";
import { StateMachine } from "../state-machine.ts";
import type { EngineReader } from "./state-reader.ts";

const LARGE = 5_000;
const KEY = bytes("a");
const latest: ScanRequest = {
  start: new Uint8Array(0),
  end: new Uint8Array(0),
  revision: null,
  limit: 10,
  bytesMax: 100_000,
  keysOnly: false,
  countMax: 0,
};

/** Returns a reader whose key is overwritten and compacted just before the given read step. */
function replacedBefore(step: number): EngineReader {
  const engine = new MemoryEngine();
  const state = StateMachine.open(engine);
  const replace = (letter: string): void => {
    const { appliedIndex, revision } = state.summary;
    state.apply([commandEntry(appliedIndex + 1, put("a", letter.repeat(LARGE)))], ORIGIN);
    const compact = { type: "compact", revision: toRevision(revision + 1) } as const;
    state.apply([commandEntry(appliedIndex + 2, compact)], ORIGIN);
    while (state.isCompactionPending) state.removeCompacted();
  };
  replace("x");
  let steps = 0;
  const interleaved = new InterleavedEngine(engine, () => {
    steps += 1;
    if (steps === step) replace("y");
  });
  return readerOf(interleaved);
}

test("a read that races with an overwrite and a compaction of its value returns the newer value or an error", async () => {
  const outcomes = new Set<string>();
  const shown = (value: Uint8Array | undefined): string => {
    assert.equal(value?.length, LARGE);
    return String.fromCharCode(value[0] ?? 0);
  };
  for (let step = 1; step <= 4; step += 1) {
    outcomes.add(`get ${shown(replacedBefore(step).getMany([KEY])[0]?.value)}`);
    const past = replacedBefore(step).getAt(KEY, toRevision(1));
    outcomes.add(`past ${past.type === "found" ? shown(past.record.value) : past.type}`);
    const page = await replacedBefore(step).scan(latest);
    assert.ok(page.type === "page");
    outcomes.add(`scan ${shown(page.rows[0]?.record.value)}@${page.revision}`);
    const pinned = await replacedBefore(step).scan({ ...latest, revision: toRevision(1) });
    outcomes.add(
      `pinned ${pinned.type === "page" ? shown(pinned.rows[0]?.record.value) : pinned.code}`,
    );
  }
  assert.deepEqual([...outcomes].toSorted(), [
    "get x",
    "get y",
    "past failed",
    "past x",
    "pinned REVISION_COMPACTED",
    "pinned x",
    "scan x@1",
    "scan y@2",
  ]);
});
