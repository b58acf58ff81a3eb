// Tests the storage's limits and its handling of disk errors, on a simulated disk.
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { SIMULATED_STORAGE } from "../../testing/storage/simulated-disk.ts";
import { openSimulatedStorage, steadyTime } from "../../testing/storage/simulated-storage.ts";
import {
  append,
  apply,
  compact,
  hashAfter,
  ManualRuntime,
  newDisk,
  ORIGIN,
  openOn,
  putEntries,
  putEntry,
  read,
  type TestStorage,
} from "../../testing/storage/storage.ts";
import { encodeCommand, toRevision } from "../kv/index.ts";
import { ioError, type StorageError } from "../mvcc/errors.ts";
import { type Entry, toLogIndex, toTerm } from "../raft/index.ts";
import type { StorageOptions } from "./options.ts";
import type { StorageTiming } from "./writer/client.ts";

/** Opens a store that records its timings and fatal errors. */
function watchedOn(
  disk: ReturnType<typeof newDisk>,
  options: StorageOptions = SIMULATED_STORAGE,
): TestStorage & { readonly timings: StorageTiming[]; readonly fatal: StorageError[] } {
  const runtime = new ManualRuntime();
  const timings: StorageTiming[] = [];
  const fatal: StorageError[] = [];
  const opened = openSimulatedStorage({
    disk,
    options,
    origin: ORIGIN,
    time: steadyTime(runtime, 1000),
    onPowerLoss: () => assert.fail("no power loss"),
    onFatal: (error) => fatal.push(error),
    onTiming: (timing) => timings.push(timing),
    onNotice: () => undefined,
  });
  return { ...opened, runtime, notices: [], isDown: () => fatal.length > 0, timings, fatal };
}

/** Returns the state's size, which the store reports periodically while it's idle. */
function stateBytes(test: TestStorage): number {
  test.runtime.after(2000, () => undefined);
  test.runtime.run();
  read(test, 1, 1);
  return test.storage.stats().stateBytes;
}

it("storage reports that the MVCC history exceeds its size limit at once, without waiting for another write", () => {
  const options = { ...SIMULATED_STORAGE, historyBytesMax: 10_000 };
  const test = watchedOn(newDisk(1), options);
  append(test, putEntries(1, 20, { valueBytes: 900 }));
  apply(test, 20);
  test.runtime.run();
  assert.equal(test.storage.excess().historyRevision, 0);
  append(test, putEntries(21, 60, { valueBytes: 900 }));
  apply(test, 60);
  test.runtime.run();
  assert.notEqual(test.storage.excess().historyRevision, 0);
});

it("storage reports which log entries to trim as soon as the log exceeds the size that a restart should read", () => {
  const test = watchedOn(newDisk(1), { ...SIMULATED_STORAGE, catchUpBytesMax: 100_000 });
  for (let index = 2; index <= 61; index += 1) {
    append(test, [putEntry(index, { valueBytes: 10_000 })]);
    apply(test, index);
  }
  test.runtime.run();
  const { catchUpIndex, logIndex } = test.storage.excess();
  assert.ok(catchUpIndex > 50 && catchUpIndex < 61, `${catchUpIndex}`);
  assert.equal(logIndex, 0);
});

describe("size limits of a node's log and storage", () => {
  it("a group commit is split at its byte limit, and every append gets a response", () => {
    const test = watchedOn(newDisk(1));
    let done = 0;
    for (let index = 2; index <= 61; index += 1) {
      const entries = [putEntry(index, { valueBytes: 4000 })];
      test.storage.append({ hardState: null, entries }, () => {
        done += 1;
      });
    }
    test.runtime.run();
    const groups = test.timings.flatMap((timing) => (timing.type === "append" ? [timing] : []));
    assert.equal(done, 60);
    assert.ok(groups.length >= 4, `${groups.length} groups`);
    for (const { bytes } of groups) assert.ok(bytes <= SIMULATED_STORAGE.groupBytesMax);
  });

  it("an entry larger than a group commit, the entry cache and a segment is accepted", () => {
    const disk = newDisk(1);
    const test = openOn(disk);
    assert.ok(append(test, [putEntry(2, { valueBytes: 200_000 })]));
    assert.ok(append(test, [putEntry(3)]));
    assert.equal(apply(test, 3)?.summary.keys, 2);
    test.kill();
    disk.crash();
    assert.equal(openOn(disk).recovered.restore.lastIndex, 3);
  });

  it("entries that no longer fit in the cache are applied from the log on disk", () => {
    const test = openOn(newDisk(1));
    const history: Entry[] = [putEntry(1)];
    for (let from = 2; from <= 200; from += 10) {
      const entries = putEntries(from, from + 9, { valueBytes: 1500 });
      history.push(...entries);
      append(test, entries);
    }
    const applied = apply(test, history.length);
    assert.equal(applied?.summary.hash, hashAfter(history, history.length));
    assert.deepEqual(
      applied?.proposalResults.map(({ sequence }) => sequence),
      history.slice(1).map(({ index }) => index),
    );
  });

  it("a log read respects its byte limit and returns no compacted entries", () => {
    const test = openOn(newDisk(1));
    for (let from = 2; from <= 200; from += 10) {
      append(test, putEntries(from, from + 9, { valueBytes: 1500 }));
    }
    apply(test, 150);
    assert.equal(compact(test, 120), 120);
    assert.deepEqual(read(test, 5, 10), []);
    assert.equal(read(test, 130, 140)?.length, 11);
    assert.equal(compact(test, 60), 120, "what is forgotten stays forgotten");
    assert.equal(compact(test, 190), 150, "what is not applied stays");
  });
});

describe("deleting trimmed log entries and compacted history", () => {
  it("a long log is deleted in steps, so that writes can run in between", () => {
    const test = watchedOn(newDisk(1), { ...SIMULATED_STORAGE, trimBytesMax: 1 });
    for (let index = 2; index <= 6; index += 1)
      append(test, [putEntry(index, { valueBytes: 20_000 })]);
    apply(test, 6);
    assert.deepEqual(
      [6, 6, 6, 6].map((index) => compact(test, index)),
      [2, 3, 4, 6],
    );
  });

  it("compacted history is removed in the background while the store keeps serving", () => {
    const test = openOn(newDisk(1));
    append(test, putEntries(2, 400));
    // Apply in small batches: one batch's old records share a row, which is removed as a whole.
    for (let index = 20; index <= 400; index += 20) apply(test, index);
    const rowsBefore = stateBytes(test);
    const header = { origin: ORIGIN, sequence: 401, timestampMs: 1 };
    const command = { type: "compact", revision: toRevision(390) } as const;
    const data = encodeCommand(header, command);
    append(test, [{ index: toLogIndex(401), term: toTerm(1), type: "command", data }]);
    assert.equal(apply(test, 401)?.summary.compactRevision, 390);
    assert.ok(stateBytes(test) < rowsBefore / 2, "history is gone");
  });
});

describe("how storage handles failed disk writes and syncs", () => {
  for (const [operation, code, expected, message] of [
    [
      "write",
      "ENOSPC",
      "DISK_FULL",
      /^disk full .* free space or expand the volume, then restart$/,
    ],
    ["sync", "EIO", "IO", /^could not fdatasync .*EIO/],
    ["sync", "ENOSPC", "DISK_FULL", /^disk full \(ENOSPC\): could not fdatasync/],
  ] as const) {
    it(`${code} during ${operation} is reported once as fatal, and nothing is acknowledged`, () => {
      const disk = newDisk(1);
      const test = watchedOn(disk);
      assert.ok(append(test, putEntries(2, 5)));
      disk.files.failNext(operation, code);
      assert.equal(append(test, putEntries(6, 9)), false);
      assert.equal(test.fatal.length, 1);
      assert.equal(test.fatal[0]?.code, expected);
      assert.match(test.fatal[0]?.message ?? "", message);
      const before = disk.files.operations;
      test.storage.append({ hardState: null, entries: putEntries(6, 9) }, () => assert.fail());
      test.runtime.run();
      assert.equal(disk.files.operations, before, "nothing is tried again");
      disk.crash();
      const { lastIndex } = openOn(disk).recovered.restore;
      assert.ok(lastIndex === 5 || lastIndex === 9);
    });
  }

  it("a failed background sync of the state is fatal, although no caller waits for it", () => {
    const disk = newDisk(1);
    const test = watchedOn(disk);
    assert.ok(append(test, putEntries(2, 20, { valueBytes: 500 })));
    assert.ok(apply(test, 20));
    assert.equal(test.fatal.length, 0, "a healthy disk took what was due");
    disk.states.rejectWriteBacks(ioError("fdatasync 000007.log", new Error("EIO")));
    assert.ok(append(test, putEntries(21, 40, { valueBytes: 500 })));
    apply(test, 40);
    assert.match(test.fatal[0]?.message ?? "", /^could not fdatasync 000007\.log/);
    assert.equal(append(test, [putEntry(41)]), false);
    assert.equal(test.fatal.length, 1);
  });

  it("acknowledged entries survive a full disk, and writes resume once there is space", () => {
    const disk = newDisk(1);
    const test = watchedOn(disk);
    disk.files.limitCapacity(40_000);
    let last = 1;
    while (append(test, putEntries(last + 1, last + 3, { valueBytes: 500 }))) last += 3;
    assert.equal(test.fatal[0]?.code, "DISK_FULL");
    disk.files.limitCapacity(Number.POSITIVE_INFINITY);
    disk.crash();
    const again = openOn(disk);
    assert.ok(again.recovered.restore.lastIndex >= last);
    assert.ok(append(again, [putEntry(again.recovered.restore.lastIndex + 1)]));
  });
});
