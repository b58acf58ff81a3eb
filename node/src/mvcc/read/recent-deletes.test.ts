import assert from "node:assert/strict";
import { test } from "node:test";
import { InterleavedEngine } from "../../../testing/mvcc/interleaved-engine.ts";
import { MemoryEngine } from "../../../testing/mvcc/memory-engine.ts";
import { applyAll, bytes, EVERYTHING, put, remove } from "../../../testing/mvcc/state.ts";
import { type Command, toRevision } from "../../kv/index.ts";
import type { ScanResult } from "../../replica/index.ts";
import { STATE_MACHINE_DEFAULTS, StateMachine } from "../state-machine.ts";
import { READER_DEFAULTS } from "./range-scanner.ts";
import { EngineReader } from "./state-reader.ts";

const QUEUE = { ...EVERYTHING, start: bytes("q/"), end: bytes("q0") };

function show(result: ScanResult): string {
  return result.type === "failed"
    ? result.code
    : result.rows
        .map(({ key, record }) => `${Buffer.from(key)}=${Buffer.from(record.value)}`)
        .join(" ");
}

/** Returns the commands of clients that join a lock's queue and leave it again. */
function contenders(count: number): readonly Command[] {
  return Array.from({ length: count }, (_, n) => [put(`q/${n}`, ""), remove(`q/${n}`)]).flat();
}

test("a compaction mid-scan never hides a deleted key or yields an older version", async () => {
  const outcomes = new Set<string>();
  for (let compactAt = 0; compactAt < 8; compactAt += 1) {
    const engine = new MemoryEngine();
    const state = StateMachine.open(engine);
    // The 8th version has a row of its own. The 9th is only in the packed history.
    const versions = Array.from({ length: 9 }, (_, n) => put("q/b", `${n + 1}`));
    applyAll(state, put("q/a", "1"), ...versions);
    applyAll(state, put("q/a", "2"), put("q/b", "10"), remove("q/a"), remove("q/b"));
    let steps = 0;
    const interleaved = new InterleavedEngine(engine, () => {
      steps += 1;
      if (steps - 1 !== compactAt) return;
      applyAll(state, { type: "compact", revision: toRevision(14) });
      state.removeCompacted();
    });
    const reader = new EngineReader(interleaved);
    outcomes.add(show(await reader.scan({ ...QUEUE, revision: toRevision(10) })));
  }
  assert.deepEqual([...outcomes], ["REVISION_COMPACTED", "q/a=1 q/b=9"]);
});

test("a scan of a recent revision doesn't read the keys that were deleted before it", async () => {
  const engine = new MemoryEngine();
  const state = StateMachine.open(engine);
  applyAll(state, ...contenders(1000), put("q/holder", "1"));
  applyAll(state, remove("q/holder"));
  const counting = new InterleavedEngine(engine);
  const page = await new EngineReader(counting).scan({ ...QUEUE, revision: toRevision(2001) });
  assert.equal(show(page), "q/holder=1");
  assert.ok(counting.rowsRead < 20, `${counting.rowsRead} rows read`);
});

test("a scan at a past revision isn't slowed down by keys that were created and deleted after that revision", async () => {
  const engine = new MemoryEngine();
  applyAll(StateMachine.open(engine), put("q/holder", "1"), ...contenders(500));
  let turns = 0;
  const defer = async (): Promise<void> => {
    turns += 1;
  };
  const reader = new EngineReader(engine, { ...READER_DEFAULTS, defer });
  assert.equal(show(await reader.scan({ ...QUEUE, revision: toRevision(1) })), "q/holder=1");
  assert.equal(turns, 0);
});

test("a read of a recent revision examines a limited number of change events, even if one revision has thousands", async () => {
  const engine = new MemoryEngine();
  const state = StateMachine.open(engine, { ...STATE_MACHINE_DEFAULTS, eventBlockBytes: 1024 });
  const others = Array.from({ length: 2000 }, (_, n) => put(`z/${n}`.padEnd(100), ""));
  applyAll(state, put("q/holder", "1"), ...others);
  applyAll(state, {
    type: "deleteRange",
    start: bytes("q/"),
    end: bytes("z0"),
    keysMax: 10_000,
    bytesMax: 2 ** 24,
  });
  const counting = new InterleavedEngine(engine);
  const reader = new EngineReader(counting, { ...READER_DEFAULTS, recentEventBytes: 4096 });
  assert.equal(show(await reader.scan({ ...QUEUE, revision: toRevision(2001) })), "q/holder=1");
  assert.ok(counting.rowsRead < 30, `${counting.rowsRead} rows read`);
});
