import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { seededRandom } from "../../../../tests/seeded-random.test-kit.ts";
import { drawFrom } from "../../../testing/kv/random-command.ts";
import { MemoryEngine } from "../../../testing/mvcc/memory-engine.ts";
import {
  bytes,
  commandEntry,
  configurationEntry,
  drawEntry,
  members,
  ORIGIN,
  put,
} from "../../../testing/mvcc/state.ts";
import { toRevision, valueKey } from "../../kv/index.ts";
import { toLogIndex } from "../../raft/index.ts";
import { ROCKS_DEFAULTS, RocksEngine } from "../../storage/engine/rocksdb.ts";
import type { Engine } from "../engine.ts";
import { StateMachine } from "../state-machine.ts";
import type { SnapshotExport } from "./export.ts";
import { CHUNK_BYTES_MAX, decodeChunk, encodeChunk } from "./format.ts";
import { SnapshotImport } from "./import.ts";

/** Builds a state with members, history, deletions, a partial compaction and a huge value. */
function makeState(engine: Engine, entries: number): StateMachine {
  const draw = drawFrom(seededRandom(5));
  const state = StateMachine.open(engine);
  state.apply([configurationEntry(1, members(1, 2))], ORIGIN);
  for (let index = 2; index <= entries; index += 1) {
    state.apply([drawEntry(draw, index, state.summary.revision)], ORIGIN);
  }
  const big = "v".repeat(5 * CHUNK_BYTES_MAX);
  state.apply([commandEntry(entries + 1, put("big", big))], ORIGIN);
  state.removeCompacted();
  return state;
}

function drain(source: SnapshotExport): Uint8Array[] {
  const chunks: Uint8Array[] = [];
  for (let chunk = source.next(); chunk !== null; chunk = source.next()) chunks.push(chunk);
  source.close();
  return chunks;
}

function dump(engine: Engine): string[] {
  const rows = engine.iterate({ start: Uint8Array.of(1), end: Uint8Array.of(0xff) });
  const found: string[] = [];
  for (let batch = rows.next(100); batch.length > 0; batch = rows.next(100)) {
    for (const { key, value } of batch) {
      found.push(`${Buffer.from(key).toString("hex")}=${Buffer.from(value).toString("hex")}`);
    }
  }
  rows.close();
  return found;
}

test("an imported snapshot has the same state as its source, including the history", () => {
  const engine = new MemoryEngine();
  const state = makeState(engine, 400);
  const source = state.exportSnapshot();
  assert.equal(source.metadata.index, 401);
  assert.equal(source.revision, state.summary.revision);
  const chunks = drain(source);
  assert.ok(chunks.length > 4);
  assert.ok(chunks.every((chunk) => chunk.length <= CHUNK_BYTES_MAX));
  const copy = new MemoryEngine();
  const target = new SnapshotImport(copy, source.metadata);
  for (const chunk of chunks) assert.ok(target.write(chunk));
  assert.deepEqual(target.finish(), state.summary);
  assert.deepEqual(dump(copy), dump(engine));
  // The copy survives a crash, and both states stay equal as more entries are applied.
  const restored = StateMachine.open(copy.crash(0));
  assert.deepEqual(restored.configuration, state.configuration);
  assert.equal(restored.configurationIndex, state.configurationIndex);
  const next = commandEntry(402, put("a", "after"));
  assert.deepEqual(restored.apply([next], ORIGIN), state.apply([next], ORIGIN));
});

test("a backup has no history, and applies later entries like the state that it came from", () => {
  const engine = new MemoryEngine();
  const state = makeState(engine, 400);
  const deletion = { type: "delete", key: bytes("erased"), condition: { type: "none" } } as const;
  const overwrites = Array.from({ length: 60 }, () => put("big", "old".repeat(100_000)));
  const commands = [
    put("erased", "x".repeat(2000)),
    deletion,
    ...overwrites,
    put("big", "new".repeat(500)),
  ];
  state.apply(
    commands.map((command, at) => commandEntry(402 + at, command)),
    ORIGIN,
  );
  const chunks = drain(state.exportBackup());
  const file = Buffer.concat(chunks);
  const found = ["erased", "oldold", "newnew"].filter((text) => file.includes(text));
  assert.deepEqual(found, ["newnew"]);
  assert.ok(chunks.length > 3, "omitted rows must not all be read for one chunk");
  const copy = new MemoryEngine();
  const target = new SnapshotImport(copy, null);
  for (const chunk of chunks) assert.ok(target.write(chunk));
  assert.deepEqual(target.finish(), state.summary);
  const restored = StateMachine.open(copy);
  const draw = drawFrom(seededRandom(6));
  for (let index = 402 + commands.length; index < 900; index += 1) {
    const next = [drawEntry(draw, index, state.summary.revision)];
    assert.deepEqual(restored.apply(next, ORIGIN), state.apply(next, ORIGIN));
    restored.removeCompacted();
  }
});

test("a snapshot between RocksDB directories has the state from when it was opened", async () => {
  const directory = mkdtempSync(join(tmpdir(), "kvcluster-snapshot-"));
  const from = await RocksEngine.open(join(directory, "from"), ROCKS_DEFAULTS);
  const to = await RocksEngine.open(join(directory, "to"), ROCKS_DEFAULTS);
  try {
    const state = makeState(from, 100);
    const { summary } = state;
    const source = state.exportSnapshot();
    state.apply([commandEntry(102, put("a", "too late"))], ORIGIN);
    const target = new SnapshotImport(to, source.metadata);
    for (const chunk of drain(source)) assert.ok(target.write(chunk));
    assert.deepEqual(target.finish(), summary);
  } finally {
    await from.close();
    await to.close();
    rmSync(directory, { recursive: true });
  }
});

test("a snapshot export doesn't copy the rest of a large value for each chunk", () => {
  const engine = new MemoryEngine();
  const state = StateMachine.open(engine);
  state.apply([commandEntry(1, put("big", "v".repeat(4 * CHUNK_BYTES_MAX)))], ORIGIN);
  const source = state.exportSnapshot();
  const [header, first] = [source.next(), source.next()];
  assert.ok(header !== null && first !== null);
  // Overwrite the stored value, to prove that the export reads it in place and made no copy.
  const [stored] = engine.getMany([valueKey(bytes("big"), state.summary.revision)]);
  stored?.fill(0x77);
  const second = source.next() ?? new Uint8Array(0);
  assert.ok(decodeChunk(second).payload.every((byte) => byte === 0x77));
  source.close();
});

/** Reports whether an import accepts all the chunks and passes its final verification. */
function isAccepted(source: SnapshotExport, chunks: readonly Uint8Array[]): boolean {
  const target = new SnapshotImport(new MemoryEngine(), source.metadata);
  return chunks.every((chunk) => target.write(chunk)) && target.finish() !== null;
}

test("a snapshot chunk that is damaged, missing, duplicated or out of order is rejected", () => {
  const source = makeState(new MemoryEngine(), 50).exportSnapshot();
  const chunks = drain(source);
  assert.ok(isAccepted(source, chunks));
  const draw = drawFrom(seededRandom(6));
  for (const [at, chunk] of chunks.entries()) {
    for (let round = 0; round < 30; round += 1) {
      const damaged = Uint8Array.from(chunk);
      const location = draw(damaged.length);
      damaged[location] = (damaged[location] ?? 0) ^ (1 << draw(8));
      assert.ok(!isAccepted(source, chunks.with(at, damaged)), `chunk ${at} byte ${location}`);
    }
    const cut = chunk.subarray(0, draw(chunk.length));
    assert.ok(!isAccepted(source, chunks.with(at, cut)), "cut");
    assert.ok(!isAccepted(source, chunks.toSpliced(at, 1)), "missing");
    assert.ok(!isAccepted(source, chunks.toSpliced(at, 0, chunk)), "twice");
    if (at > 0) {
      const [one, other] = [chunks[at - 1] ?? chunk, chunk];
      assert.ok(!isAccepted(source, chunks.with(at - 1, other).with(at, one)), "swapped");
    }
  }
  assert.ok(!isAccepted(source, [...chunks, ...chunks.slice(-1)]));
});

test("well-formed chunks that don't add up to a complete snapshot are rejected", () => {
  const source = makeState(new MemoryEngine(), 50).exportSnapshot();
  const [header = new Uint8Array(0), ...rest] = drain(source);
  const renumbered = (chunks: readonly Uint8Array[]): Uint8Array[] =>
    chunks.map((chunk, sequence) => encodeChunk({ ...decodeChunk(chunk), sequence }));
  assert.ok(isAccepted(source, renumbered([header, ...rest])));
  assert.ok(!isAccepted(source, renumbered(rest)), "no header");
  assert.ok(!isAccepted(source, renumbered([header, header, ...rest])), "two headers");
  assert.ok(!isAccepted(source, renumbered([header, ...rest.slice(1)])), "rows missing");
  assert.ok(!isAccepted(source, renumbered([header, ...rest.slice(0, -1)])), "no trailer");
  assert.ok(!isAccepted(source, []));
});

test("a snapshot other than the announced one is rejected at its header", () => {
  const state = makeState(new MemoryEngine(), 50);
  const source = state.exportSnapshot();
  const { metadata } = source;
  for (const other of [
    { ...metadata, index: toLogIndex(metadata.index + 1) },
    { ...metadata, configuration: members(1) },
    { ...metadata, configurationIndex: toLogIndex(2 + metadata.configurationIndex) },
  ]) {
    const target = new SnapshotImport(new MemoryEngine(), other);
    assert.equal(target.write(source.next() ?? new Uint8Array(0)), false);
    assert.equal(target.finish(), null);
  }
  source.close();
});

test("the state machine can't open a database into which a snapshot was only partly imported", () => {
  const source = makeState(new MemoryEngine(), 50).exportSnapshot();
  const engine = new MemoryEngine();
  const target = new SnapshotImport(engine, source.metadata);
  const chunks = drain(source);
  for (const chunk of chunks.slice(0, -1)) assert.ok(target.write(chunk));
  assert.equal(target.finish(), null);
  assert.throws(() => StateMachine.open(engine), /has data but no applied index/);
});

test("the snapshot of a blank state imports as a blank state", () => {
  const state = StateMachine.open(new MemoryEngine());
  const source = state.exportSnapshot();
  const target = new SnapshotImport(new MemoryEngine(), source.metadata);
  for (const chunk of drain(source)) assert.ok(target.write(chunk));
  assert.equal(target.finish()?.revision, toRevision(0));
});
