/** Tests what remains of RocksDB's write-ahead log after a crash or a power cut. */

import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, rmSync, statSync, truncateSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { configurationEntry, members, ORIGIN } from "../../../testing/mvcc/state.ts";
import { copyOpenDatabase } from "../../../testing/storage/open-database.ts";
import { StorageError } from "../../mvcc/errors.ts";
import type { Engine } from "../../mvcc/index.ts";
import { StateMachine } from "../../mvcc/state-machine.ts";
import { ROCKS_DEFAULTS, RocksEngine } from "./rocksdb.ts";
import { RocksDirectories } from "./rocksdb-directories.ts";
import { RocksWal } from "./rocksdb-wal.ts";

/** Options with which RocksDB starts a new log after 64 KiB, and keeps both until they're full. */
const SMALL = { ...ROCKS_DEFAULTS, memtableBytes: 256 * 1024 };
const STATE = "state-1";

function tempDirectory(context: TestContext): string {
  const directory = mkdtempSync(join(tmpdir(), "kvcluster-write-ahead-"));
  context.after(() => rmSync(directory, { recursive: true, force: true }));
  return directory;
}

function open(member: string): Promise<Engine> {
  return new Promise((resolve, reject) =>
    new RocksDirectories(member, SMALL, reject).open(STATE, resolve),
  );
}

/** Lists the write-ahead logs, except the empty one that an earlier open leaves until a flush. */
function logsIn(member: string): readonly { readonly path: string; readonly bytes: number }[] {
  return readdirSync(join(member, STATE))
    .filter((name) => name.endsWith(".log"))
    .sort()
    .map((name) => join(member, STATE, name))
    .map((path) => ({ path, bytes: statSync(path, { throwIfNoEntry: false })?.size ?? 0 }))
    .filter(({ bytes }, at, { length }) => bytes > 0 || at === length - 1);
}

/** Applies log entries that change no keys, so a lost batch leaves no gap in the revisions. */
class Writer {
  readonly #member: string;
  readonly #engine: Engine;
  readonly state: StateMachine;

  constructor(member: string, engine: Engine) {
    this.#member = member;
    this.#engine = engine;
    this.state = StateMachine.open(engine);
  }

  apply(entries: number): void {
    for (let n = 0; n < entries; n += 1) {
      const index = this.state.summary.appliedIndex + 1;
      this.state.apply([configurationEntry(index, members(1, 2, 3))], ORIGIN);
    }
  }

  /**
   * Fills one log and starts the next.
   * @returns the first log's size 20 entries before its end
   */
  reachSecondLog(): number {
    const sizes: number[] = [];
    while (logsIn(this.#member).length === 1) {
      sizes.push(logsIn(this.#member)[0]?.bytes ?? 0);
      this.apply(1);
    }
    this.apply(50);
    return sizes.at(-20) ?? assert.fail("the first log is too short");
  }

  writeBack(): Promise<unknown> {
    return new Promise((resolve) => this.#engine.writeBack(resolve));
  }
}

/** Returns a copy of the state as a killed process would leave it. */
function kill(member: string): string {
  const after = join(member, "after");
  rmSync(after, { recursive: true, force: true });
  copyOpenDatabase(join(member, STATE), join(after, STATE));
  return after;
}

/** Returns a copy of the state after a power cut that lost the end of the older log. */
function cutPower(member: string, olderLogBytes: number): string {
  const after = kill(member);
  const [older, newer] = logsIn(after);
  assert.ok(older !== undefined && newer !== undefined, "the test needs two logs");
  truncateSync(older.path, olderLogBytes);
  return after;
}

/**
 * Opens the state after a crash.
 * @returns its applied index
 */
async function appliedIn(member: string): Promise<number> {
  const engine = await open(member);
  try {
    return StateMachine.open(engine).summary.appliedIndex;
  } finally {
    await engine.close();
  }
}

async function withWriter(
  context: TestContext,
  body: (writer: Writer, member: string) => Promise<void>,
): Promise<void> {
  const member = tempDirectory(context);
  const engine = await open(member);
  try {
    await body(new Writer(member, engine), member);
  } finally {
    await engine.close();
  }
}

test("a power cut that loses the end of an older write-ahead log leaves no gap in the state", (context) =>
  withWriter(context, async (writer, member) => {
    writer.apply(100);
    writer.state.sync();
    const after = cutPower(member, writer.reachSecondLog());
    assert.equal(await appliedIn(after), 100, "the state is as it was when it was synced");
    assert.equal(await appliedIn(after), 100, "and stays so");
  }));

test("opening the state machine fails as corrupt if RocksDB has lost some write batches but kept later ones", (context) =>
  withWriter(context, async (writer, member) => {
    const after = cutPower(member, writer.reachSecondLog());
    // Open the engine directly, skipping the log truncation that RocksDirectories does first.
    const engine = await RocksEngine.open(join(after, STATE), SMALL);
    try {
      assert.throws(
        () => StateMachine.open(engine),
        (error) =>
          error instanceof StorageError &&
          error.code === "CORRUPT" &&
          /part of the state is missing: found \d+ of \d+ batches/.test(error.message),
      );
    } finally {
      await engine.close();
    }
  }));

test("writes that were synced, directly or in the background, survive a process crash", (context) =>
  withWriter(context, async (writer, member) => {
    writer.reachSecondLog();
    assert.equal(await writer.writeBack(), undefined);
    const writtenBack = writer.state.summary.appliedIndex;
    writer.apply(10);
    assert.equal(await appliedIn(kill(member)), writtenBack);
    writer.state.sync();
    assert.equal(await appliedIn(kill(member)), writtenBack + 10);
  }));

test("a state that was never synced is empty after a crash", (context) =>
  withWriter(context, async (writer, member) => {
    writer.apply(10);
    assert.equal(await appliedIn(kill(member)), 0);
  }));

test("a background sync that finishes after the database was closed doesn't mark any write as durable", async (context) => {
  const member = tempDirectory(context);
  const engine = await open(member);
  const writer = new Writer(member, engine);
  writer.apply(10);
  const writtenBack = writer.writeBack();
  await engine.close();
  assert.equal(await writtenBack, undefined);
  assert.equal(await appliedIn(member), 0);
});

test("a failed background sync reports an error that names the attempted operation", async (context) => {
  const member = tempDirectory(context);
  const log = new RocksWal(member);
  rmSync(member, { recursive: true });
  const error = await new Promise((resolve) => log.writeBack(resolve));
  log.close();
  assert.ok(error instanceof StorageError);
  assert.equal(error.code, "IO");
  assert.match(error.message, /list .*kvcluster-write-ahead/);
});
