// Tests a standby's state across crashes, and re-encrypting values as they're written.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { RestoreTarget } from "@kvcluster/protocol";
import { fullAt, SampleArchive, segmentOf } from "../../../testing/archive/sample-archive.ts";
import { MemoryEngine } from "../../../testing/mvcc/memory-engine.ts";
import { bytes, commandEntry, put, remove } from "../../../testing/mvcc/state.ts";
import { fullPath, partPath, segmentPath } from "../../archive/names.ts";
import { finishSegment, partFormat, writeEntry } from "../../archive/objects.ts";
import { ArchiveError } from "../../archive/ports.ts";
import { ByteWriter, encode } from "../../codec/index.ts";
import { type Command, decodeRecord, toRevision, valueBytes } from "../../kv/index.ts";
import {
  type Engine,
  EngineReader,
  NO_ORIGIN,
  recordPages,
  StateMachine,
} from "../../mvcc/index.ts";
import { ArchivedState, type ArchivedStateOptions } from "./archived-state.ts";

const LATEST = { type: "latest" } as const;
const LARGE = "x".repeat(2000);

/** A test primary: a state machine that writes each entry it applies to a backup archive. */
class Primary extends SampleArchive {
  readonly engine = new MemoryEngine();
  readonly machine = StateMachine.open(this.engine);
  /** A stand-in for the random part of the archive objects' IDs. */
  writer = "a";

  /**
   * Applies and archives commands.
   * @returns the path of the archived log segment
   */
  write(commands: readonly Command[], hashOf = (hash: number): number | null => hash): string {
    const first = this.machine.summary.appliedIndex + 1;
    const entries = commands.map((command, at) => commandEntry(first + at, command));
    const { appliedIndex, revision, hash } = this.machine.apply(entries, NO_ORIGIN).summary;
    const contents = new ByteWriter();
    for (const entry of entries) writeEntry(contents, entry);
    const segment = { ...segmentOf(first, appliedIndex), revision, id: `${first}.${this.writer}` };
    const path = segmentPath(this.directory, segment);
    this.add(path, finishSegment(contents, hashOf(hash >>> 0)));
    return path;
  }

  backUp(): this {
    const { appliedIndex, revision } = this.machine.summary;
    const full = { ...fullAt(appliedIndex), revision, id: `${appliedIndex}.f${this.writer}` };
    const [source, chunks] = [this.machine.exportBackup(), Array.of<Uint8Array>()];
    for (let chunk = source.next(); chunk !== null; chunk = source.next()) chunks.push(chunk);
    this.add(partPath(this.directory, full.id, 0), encode(partFormat, chunks));
    return this.add(fullPath(this.directory, full), bytes("manifest"));
  }
}

function setUsers(version: number): Command {
  return { type: "setUsers", version, sealed: bytes(`users ${version}`), isResealed: false };
}

function startPrimary({ directory = "a", writer = "a" } = {}): Primary {
  const primary = Object.assign(new Primary(directory), { writer });
  primary.write([put("small", "1"), put("large", LARGE), put("gone", "2"), setUsers(0)]);
  return primary.backUp();
}

class PowerCut extends Error {}

/** A standby whose successive processes share one disk. */
class Standby {
  engine: MemoryEngine | null = null;
  imports = 0;
  readonly rejections: string[] = [];
  /** The number of writes that succeed before the simulated power cut. */
  writesLeft = Number.POSITIVE_INFINITY;

  /**
   * Simulates a restart.
   * @param kept how many unsynced batches survive the previous process
   */
  start(archive: Primary, kept = 0): ArchivedState {
    const open = (engine: MemoryEngine): MemoryEngine => {
      const write = engine.write.bind(engine);
      engine.write = (batch, options) => {
        this.writesLeft -= 1;
        if (this.writesLeft < 0) throw new PowerCut();
        write(batch, options);
      };
      this.engine = engine;
      return engine;
    };
    return new ArchivedState({
      archive,
      createEngine: async () => {
        this.imports += 1;
        return open(new MemoryEngine());
      },
      saved: {
        reopenEngine: async () => this.engine && open(this.engine.crash(kept)),
        onRejected: (why) => this.rejections.push(why),
      },
    });
  }

  async follow(primary: Primary, target: RestoreTarget = LATEST, kept = 0) {
    const state = this.start(primary, kept);
    await state.advance(await primary.catalog(), target);
    return state;
  }
}

async function contentsOf(engine: Engine, prefix = ""): Promise<readonly string[]> {
  const users = Buffer.from(new EngineReader(engine).users() ?? assert.fail());
  const lines = [`${prefix}${users}`];
  for await (const page of recordPages(engine, { start: bytes(""), end: bytes("") })) {
    for (const { key, record, engineKey, isDetached } of page) {
      const stored = decodeRecord(engine.getMany([engineKey])[0] ?? assert.fail());
      assert.equal(valueBytes(stored), record.value.length);
      const fields = [Buffer.from(key), record.modRevision, isDetached];
      lines.push(`${fields.join()}=${prefix}${Buffer.from(record.value)}`);
    }
  }
  return lines;
}

async function assertEqual({ built }: ArchivedState, primary: Primary, prefix = ""): Promise<void> {
  assert.equal(built.machine.summary.hash, primary.machine.summary.hash);
  assert.deepEqual(await contentsOf(built.engine), await contentsOf(primary.engine, prefix));
}

function reseal(_key: Uint8Array, sealed: Uint8Array): Uint8Array {
  return Buffer.concat([bytes("new:"), sealed]);
}

test("a standby resumes after a power cut without needing the archived log files that it has already applied", async () => {
  const [primary, standby] = [startPrimary(), new Standby()];
  await standby.follow(primary);
  const applied = primary.write([put("a", "1")]);
  primary.write([remove("gone")]);
  await standby.follow(primary);
  primary.add(applied).write([put("b", "2")]);
  await assertEqual(await standby.follow(primary), primary);
  assert.deepEqual([standby.imports, standby.rejections], [1, []]);
});

test("a standby survives a power cut at any write while it loads a backup, replays the log and re-encrypts its data", async () => {
  const primary = startPrimary();
  primary.write(Array.from({ length: 600 }, (_, n) => put(`k/${n}`, "")));
  primary.write([remove("gone"), put("small", "3")]);
  const catalog = await primary.catalog();
  const promote = async (state: ArchivedState): Promise<ArchivedState> => {
    state.dedicate("plan");
    await state.advance(catalog, LATEST);
    await state.rekey(reseal);
    return state;
  };
  const importsAfterCut: number[] = [];
  for (let writes = 0, isCut = true; isCut; writes += 1) {
    for (const kept of [0, 1, 99]) {
      const standby = Object.assign(new Standby(), { writesLeft: writes });
      isCut = await promote(standby.start(primary)).then(
        () => false,
        (error) => error instanceof PowerCut || Promise.reject(error),
      );
      standby.writesLeft = Number.POSITIVE_INFINITY;
      await assertEqual(await promote(standby.start(primary, kept)), primary, "new:");
      importsAfterCut[writes] = Math.max(importsAfterCut[writes] ?? 0, standby.imports - 1);
    }
  }
  // The backup is imported again only if power was cut during the import's three writes.
  assert.match(importsAfterCut.join(""), /^1110{7,}$/);
});

test("a standby discards its saved state if the archive is from another cluster or from a diverged clone", async () => {
  const follow = async (first: Primary, second: Primary): Promise<string> => {
    const standby = new Standby();
    await standby.follow(first);
    await assertEqual(await standby.follow(second), second);
    assert.equal(standby.imports, 2);
    return standby.rejections.join();
  };
  assert.match(await follow(startPrimary(), startPrimary({ directory: "b" })), /another timeline/);
  assert.match(await follow(startPrimary(), startPrimary({ writer: "b" })), /its full backup/);
  const [one, clone] = [startPrimary(), Object.assign(startPrimary(), { writer: "b" })];
  one.write([put("a", "one")], () => null);
  assert.match(await follow(one, clone), /its last segment/);
  clone.write([put("a", "clone")], () => null);
  assert.match(await follow(one, clone), /its last segment/);
});

test("a standby whose replayed data failed a hash check fails with ARCHIVE_DIVERGED again after a restart", async () => {
  const [wrongSegment, wrongCommand] = [startPrimary(), startPrimary()];
  wrongSegment.write([put("a", "1")], (hash) => (hash ^ 1) >>> 0);
  wrongCommand.write(Array.from({ length: 1024 }, () => put("a", "1")));
  const { index, hash } = wrongCommand.machine.summary.checkpoint ?? assert.fail();
  wrongCommand.write([{ type: "verifyHash", index, hash: (hash ^ 1) >>> 0 }]);
  for (const primary of [wrongSegment, wrongCommand]) {
    const standby = new Standby();
    for (let starts = 0; starts < 2; starts += 1)
      await assert.rejects(standby.follow(primary, LATEST, 99), { code: "ARCHIVE_DIVERGED" });
  }
});

test("a standby rebuilds its data from the archive if it's past the restore target, or was re-encrypted for another restore", async () => {
  const [primary, standby] = [startPrimary(), new Standby()];
  const { revision } = primary.machine.summary;
  primary.write([put("a", "1")]);
  for (const target of [
    { type: "revision", revision },
    { type: "time", timeMs: 40 },
  ] as const) {
    await standby.follow(primary);
    assert.equal((await standby.follow(primary, target)).built.machine.summary.revision, revision);
  }
  const promoted = await standby.follow(primary);
  promoted.dedicate("withdrawn");
  await promoted.rekey(reseal);
  await assertEqual(await standby.follow(primary), primary);
});

test("a standby keeps its local data after a missing encryption key or a timeout, but rebuilds it if it's damaged", async (t) => {
  const [primary, standby] = [startPrimary(), new Standby()];
  primary.write([put("a", "1")]);
  await standby.follow(primary);
  const [state, catalog] = [standby.start(primary), await primary.catalog()];
  for (const code of ["ARCHIVE_KEY_MISSING", "ETIMEDOUT"]) {
    const { mock } = t.mock.method(primary.cipher, "open", () =>
      Promise.reject(new ArchiveError(code, "")),
    );
    await assert.rejects(state.advance(catalog, LATEST), { code });
    mock.restore();
  }
  await state.advance(catalog, LATEST);
  assert.equal(standby.imports, 1);
  standby.engine?.corrupt(0);
  await assertEqual(await standby.follow(primary), primary);
  assert.equal(standby.imports, 2);
});

async function restore(primary: Primary, resealer: ArchivedStateOptions["resealer"] = undefined) {
  const state = new ArchivedState({
    archive: primary,
    createEngine: async () => new MemoryEngine(),
    resealer: resealer ?? (async () => ({ reseal, addedBytes: 4 })),
  });
  await state.advance(await primary.catalog(), LATEST);
  return state;
}

test("re-encrypting values during a restore doesn't change the hash of the restored state", async () => {
  const primary = startPrimary();
  // Re-encryption grows the "edge" value past the inline size limit, but it must stay inline.
  primary.write([put("edge", "x".repeat(1024)), put("large", `${LARGE}2`), put("new", LARGE)]);
  primary.write([put("small", "2"), remove("gone"), setUsers(1)]);
  const state = await restore(primary);
  assert.ok(state.built.isResealed);
  await assertEqual(state, primary, "new:");
});

test("a restore falls back to copying encrypted values unchanged if it can't re-encrypt them on the fly", async () => {
  const copying = startPrimary();
  const [key, value, valueRevision] = [bytes("small"), bytes(""), toRevision(0)];
  const keep = { type: "put", key, value, returnsPrevious: false, keepsValue: true } as const;
  const branches = { comparisons: [], success: [{ ...keep, valueRevision }], failure: [] };
  copying.write([{ type: "transaction", ...branches, keysMax: 10, bytesMax: 1000 }], () => null);
  for (const [primary, resealer] of [
    [copying, undefined],
    [startPrimary(), async () => ({ reseal, addedBytes: 5 })],
    [startPrimary(), async () => ({ reseal: () => assert.fail("no key"), addedBytes: 4 })],
  ] as const) {
    const state = await restore(primary, resealer);
    assert.ok(!state.built.isResealed);
    await assertEqual(state, primary);
  }
});
