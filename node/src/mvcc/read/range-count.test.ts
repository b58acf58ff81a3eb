/** Tests counting keys at a past revision while the state changes. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { InterleavedEngine } from "../../../testing/mvcc/interleaved-engine.ts";
import { MemoryEngine } from "../../../testing/mvcc/memory-engine.ts";
import { applyAll, bytes, EVERYTHING, put } from "../../../testing/mvcc/state.ts";
import { type ImportStep, toRevision } from "../../kv/index.ts";
import { StateMachine } from "../state-machine.ts";
import { READER_DEFAULTS } from "./range-scanner.ts";
import { EngineReader } from "./state-reader.ts";

async function count(reader: EngineReader, revision: number): Promise<number | string> {
  const request = { ...EVERYTHING, limit: 1, countMax: 1e9, revision: toRevision(revision) };
  const result = await reader.scan(request);
  return result.type === "page" ? result.count : result.code;
}

function creates(keys: string, at: number): ImportStep {
  const revision = toRevision(at);
  const record = { version: 1, createRevision: revision, modRevision: revision, lease: 0n };
  const changes = [...keys].map((key) => ({ key: bytes(key), value: bytes("v"), ...record }));
  return { type: "replay", revision, changes };
}

test("counting keys at a past revision stays correct while an import from etcd adds keys to the latest revision", async () => {
  for (let at = 0, steps = 1; at < steps; at += 1) {
    const engine = new MemoryEngine();
    const state = StateMachine.open(engine);
    let sequence = 0;
    const apply = (step: ImportStep) =>
      applyAll(state, { type: "import", run: "run", sequence: ++sequence, step });
    apply({ type: "begin", source: "etcd" });
    apply(creates("ab", 2));
    apply(creates("c", 3));
    steps = 0;
    const interleaved = new InterleavedEngine(engine, () => {
      if (steps++ === at) apply(creates("def", 3));
    });
    assert.equal(await count(new EngineReader(interleaved), 2), 2, `at step ${at}`);
  }
});

test("a compaction doesn't interrupt a running count of keys", async () => {
  const engine = new MemoryEngine();
  const state = StateMachine.open(engine);
  applyAll(state, ...Array.from({ length: 601 }, (_, n) => put(`k${n}`, "v")));
  const defer = async () => void applyAll(state, { type: "compact", revision: toRevision(601) });
  assert.equal(await count(new EngineReader(engine, { ...READER_DEFAULTS, defer }), 600), 600);
  assert.equal(state.summary.compactRevision, 601);
});
