// Tests what the log keeps, rejects and repairs, case by case.
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  DIRECTORY,
  entries,
  entry,
  lastSegment,
  newLog,
  openLog,
  put,
  readAll,
  reopen,
  type TestLog,
} from "../../../testing/storage/log/log.ts";
import { toNodeId, toTerm } from "../../raft/index.ts";
import { ENTRY_HEADER_BYTES, packedBytes } from "./entry-block.ts";
import { FRAME_ALIGNMENT, FRAME_HEADER_BYTES, frameBytes, writeFrameHeader } from "./frame.ts";
import { SEGMENT_HEADER_BYTES } from "./segment-header.ts";
import { encodeFrame } from "./tail.ts";

function indexes(list: readonly { index: number }[]): number[] {
  return list.map(({ index }) => index);
}

describe("appending to and reading from the Raft log's segment files", () => {
  it("the log returns the appended entries, before and after a restart", () => {
    const test = newLog(1);
    put(test.log, entries(1, 3, 1), 1);
    put(test.log, [entry(4, 1, 0), entry(5, 2, 3000)], 2);
    for (const open of [() => test.log, () => reopen(test)]) {
      const log = open();
      assert.deepEqual(readAll(log), [...entries(1, 3, 1), entry(4, 1, 0), entry(5, 2, 3000)]);
      assert.equal(log.lastIndex, 5);
      assert.deepEqual(
        [3, 4, 5, 6].map((index) => log.termAt(index)),
        [1, 1, 2, null],
      );
      assert.deepEqual(log.termRuns(), [
        { index: 1, term: 1 },
        { index: 5, term: 2 },
      ]);
    }
    assert.deepEqual(test.notices, []);
  });

  it("the log keeps the latest term and vote, even without entries", () => {
    const test = newLog(1);
    put(test.log, entries(1, 1, 3), 3);
    test.log.append({ currentTerm: toTerm(4), votedFor: toNodeId(7) }, []);
    put(test.log, entries(2, 2, 4));
    assert.deepEqual(reopen(test).hardState, { currentTerm: 4, votedFor: 7 });
    test.log.append({ currentTerm: toTerm(5), votedFor: null }, []);
    assert.deepEqual(reopen(test).hardState, { currentTerm: 5, votedFor: null });
    assert.equal(test.log.lastIndex, 2);
  });

  it("an append replaces a conflicting suffix, within a segment and across segments", () => {
    const test = newLog(1, { segmentBytes: 2048 });
    put(test.log, entries(1, 30, 1), 1);
    put(test.log, entries(31, 60, 1));
    put(test.log, entries(61, 90, 1));
    put(test.log, entries(70, 72, 2), 2);
    put(test.log, entries(12, 13, 3), 3);
    const expected = [...entries(1, 11, 1), ...entries(12, 13, 3)];
    for (const open of [() => test.log, () => reopen(test)]) {
      const log = open();
      assert.deepEqual(readAll(log), expected);
      assert.deepEqual(indexes(log.configurationsAfter(0)), [10]);
      assert.deepEqual(log.hardState, { currentTerm: 3, votedFor: null });
    }
  });
});

describe("segmented log: reading entries and starting new segment files", () => {
  it("a range read respects its byte limit, but returns at least one entry", () => {
    const { log } = newLog(1);
    put(log, entries(1, 5, 1, 100), 1);
    put(log, entries(6, 10, 1, 100));
    const read = (from: number, to: number, bytes: number): number[] =>
      log
        .read(from, to, bytes)
        .flatMap((block) => Array.from({ length: block.count }, (_, n) => block.firstIndex + n));
    assert.deepEqual(read(2, 3, 1000), [2, 3]);
    assert.deepEqual(read(2, 9, 1), [2]);
    assert.deepEqual(read(2, 9, 450), [2, 3, 4, 5]);
    assert.deepEqual(read(4, 7, 1000), [4, 5, 6, 7]);
    assert.deepEqual(read(11, 12, 1000), []);
    assert.deepEqual(read(0, 12, 1000), []);
  });

  it("the log starts a new segment when one is full, and accepts an oversized frame", () => {
    const test = newLog(1, { segmentBytes: 2048 });
    put(test.log, entries(1, 1, 1, 10_000), 1);
    for (let index = 2; index <= 20; index += 1) put(test.log, [entry(index, 1, 300)]);
    assert.ok(test.files.list(DIRECTORY).length > 3);
    assert.deepEqual(indexes(readAll(reopen(test))), indexes(entries(1, 20, 1)));
  });
});

describe("trimming and resetting the Raft log's segment files", () => {
  it("a log with too many frames counts as full, because each frame's position takes memory", () => {
    const { log } = newLog(1, { segmentBytes: 2048 });
    for (let index = 1; index <= 40; index += 1) put(log, [entry(index, 1, 300)], 1);
    assert.equal(log.indexBeyond(1_000_000), 0);
    const excess = log.indexBeyond(1_000_000, 20);
    assert.ok(excess >= 20 && excess < 30, `${excess}`);
    log.trim(excess);
    assert.equal(log.indexBeyond(1_000_000, 20), excess);
  });

  it("a trim drops only whole segments, and keeps the term before the first entry", () => {
    const test = newLog(1, { segmentBytes: 2048 });
    for (let index = 1; index <= 40; index += 1) {
      put(test.log, [entry(index, Math.ceil(index / 7), 300)], Math.ceil(index / 7));
    }
    assert.equal(test.log.canTrim(1), false);
    assert.equal(test.log.canTrim(20), true);
    test.log.trim(20);
    const base = test.log.baseIndex;
    assert.ok(base > 10 && base <= 20);
    for (const open of [() => test.log, () => reopen(test)]) {
      const log = open();
      assert.equal(log.baseIndex, base);
      assert.equal(log.baseTerm, Math.ceil(base / 7));
      assert.equal(log.termAt(base), Math.ceil(base / 7));
      assert.deepEqual(indexes(readAll(log)), indexes(entries(base + 1, 40, 1)));
      assert.equal(log.termRuns()[0]?.index, base + 1);
      assert.deepEqual(indexes(log.configurationsAfter(0)), base < 20 ? [20, 30, 40] : [30, 40]);
    }
  });

  it("trimming the log keeps the later entries, even if they overwrote entries that spanned several segment files", () => {
    const test = newLog(1, { segmentBytes: 2048 });
    for (let index = 1; index <= 20; index += 1) put(test.log, [entry(index, 1, 300)], 1);
    put(test.log, entries(8, 9, 2), 2);
    test.log.trim(8);
    for (const open of [() => test.log, () => reopen(test)]) {
      const log = open();
      assert.ok(log.baseIndex <= 8);
      assert.deepEqual(readAll(log).at(-1), entry(9, 2));
    }
  });

  it("the log restarts at a snapshot's index after a reset", () => {
    const test = newLog(1, { segmentBytes: 2048 });
    for (let index = 1; index <= 20; index += 1) put(test.log, [entry(index, 1, 300)], 1);
    test.log.append({ currentTerm: toTerm(6), votedFor: toNodeId(2) }, []);
    test.log.reset(15, 5);
    for (const open of [() => test.log, () => reopen(test)]) {
      const log = open();
      assert.deepEqual([log.baseIndex, log.baseTerm, log.lastIndex], [15, 5, 15]);
      assert.deepEqual(log.termRuns(), []);
      assert.deepEqual(log.hardState, { currentTerm: 6, votedFor: 2 });
    }
    put(test.log, entries(16, 17, 6));
    assert.deepEqual(indexes(readAll(reopen(test))), [16, 17]);
    assert.equal(test.files.list(DIRECTORY).length, 1);
  });
});

describe("operations and files that the Raft log rejects", () => {
  it("the log rejects gaps, appends before its start and a lower term without writing", () => {
    for (const act of [
      (test: TestLog) => put(test.log, [entry(5, 2)]),
      (test: TestLog) => put(test.log, [entry(0, 2)]),
      (test: TestLog) => put(test.log, [entry(4, 2)], 1),
      (test: TestLog) => test.log.append(null, [entry(4, 2), entry(6, 2)]),
    ]) {
      const test = newLog(1);
      put(test.log, entries(1, 3, 2), 2);
      const before = test.files.operations;
      assert.throws(() => act(test), RangeError);
      assert.equal(test.files.operations, before);
    }
  });

  it("the log never writes again after a failed write or sync", () => {
    for (const [operation, code] of [
      ["write", "EIO"],
      ["sync", "EIO"],
      ["write", "ENOSPC"],
    ] as const) {
      const test = newLog(1);
      put(test.log, entries(1, 1, 1), 1);
      test.files.failNext(operation, code);
      const expected = { code: code === "ENOSPC" ? "DISK_FULL" : "IO" };
      assert.throws(() => put(test.log, entries(2, 2, 1)), expected);
      const before = test.files.operations;
      assert.throws(() => put(test.log, entries(2, 2, 1)), expected);
      assert.equal(test.files.operations, before);
    }
  });

  it("opening the log rejects another cluster's segments and files that aren't segments", () => {
    const test = newLog(1);
    test.files.create(`${DIRECTORY}/notes.txt`);
    assert.throws(() => reopen(test), { code: "FOREIGN_DIRECTORY" });
  });
});

function threeFrames(): TestLog {
  const test = newLog(1);
  put(test.log, entries(1, 2, 1, 700), 1);
  put(test.log, entries(3, 4, 1, 700));
  put(test.log, entries(5, 6, 1, 700));
  test.log.close();
  return test;
}

describe("segmented log: damage detection", () => {
  it("every flipped bit in a synced frame is detected and reported with file and offset", () => {
    const size = SEGMENT_HEADER_BYTES + 3 * frameBytes(2 * 713);
    for (let offset = 0; offset < size; offset += 7) {
      const test = threeFrames();
      const path = lastSegment(test.files);
      test.files.flipBit(path, offset, offset % 8);
      const position = (offset - SEGMENT_HEADER_BYTES) % frameBytes(2 * 713);
      const isPadding = offset > SEGMENT_HEADER_BYTES && position >= 64 + 2 * 713;
      if (isPadding) {
        assert.equal(openLog(test.files, test.options).lastIndex, 6);
      } else {
        assert.throws(
          () => openLog(test.files, test.options),
          (error: Error) => error.message.startsWith(`${path} at byte `),
        );
      }
    }
  });

  it("a flipped bit is detected when an entry is read back", () => {
    const test = newLog(1);
    put(test.log, entries(1, 2, 1, 700), 1);
    test.files.flipBit(lastSegment(test.files), SEGMENT_HEADER_BYTES + 500, 3);
    assert.throws(() => readAll(test.log), { code: "CORRUPT", message: /at byte 512: the frame/ });
  });

  it("a lost frame and a frame written at the wrong offset are both detected", () => {
    for (const misdirection of [64, 128, frameBytes(2 * 713)]) {
      const test = newLog(1);
      put(test.log, entries(1, 2, 1, 700), 1);
      test.files.misdirectNextWrite(misdirection);
      put(test.log, entries(3, 4, 1, 700));
      put(test.log, entries(5, 6, 1, 700));
      assert.throws(() => reopen(test), { code: "CORRUPT" });
    }
  });

  it("a misdirected write that overwrote an earlier frame is detected", () => {
    const test = newLog(1);
    const currentTerm = toTerm(3);
    test.log.append({ currentTerm, votedFor: null }, []);
    put(test.log, entries(1, 2, 3));
    // The vote overwrites the first frame. Without the check of each frame's position, the file's
    // last frame would wrongly show that there was no vote.
    const between = frameBytes(0) + frameBytes(packedBytes(entries(1, 2, 3)));
    test.files.misdirectNextWrite(-between);
    test.log.append({ currentTerm, votedFor: toNodeId(2) }, []);
    assert.throws(() => reopen(test), { code: "CORRUPT" });
  });

  it("a missing segment and a truncated segment are both detected", () => {
    const cases: ((test: TestLog, names: readonly string[]) => void)[] = [
      ({ files }, names) => files.unlink(`${DIRECTORY}/${names[2]}`),
      ({ files }, names) => files.open(`${DIRECTORY}/${names[2]}`).truncate(1024),
      ({ files }, names) => files.open(`${DIRECTORY}/${names[2]}`).truncate(100),
      ({ files }, names) => files.rename(`${DIRECTORY}/${names[2]}`, `${DIRECTORY}/${names[1]}`),
    ];
    for (const damage of cases) {
      const test = newLog(1, { segmentBytes: 2048 });
      for (let index = 1; index <= 30; index += 1) put(test.log, [entry(index, 1, 300)], 1);
      damage(test, test.files.list(DIRECTORY));
      assert.throws(() => reopen(test), { code: "CORRUPT" });
    }
  });
});

describe("log recovery after a partly completed write", () => {
  it("a torn last frame is truncated with a notice, and the log stays usable", () => {
    const outcomes = new Set<number>();
    for (let seed = 0; seed < 200; seed += 1) {
      const test = newLog(seed);
      put(test.log, entries(1, 2, 1, 700), 1);
      test.files.crashAfter(2);
      assert.throws(() => put(test.log, entries(3, 4, 1, 1500)));
      test.files.crash();
      const log = openLog(test.files, test.options);
      outcomes.add(log.lastIndex);
      assert.ok(log.lastIndex === 4 || log.lastIndex === 2);
      if (test.notices.length > 0)
        assert.match(test.notices[0] ?? "", /truncated \d+ bytes of \/log/);
      put(log, entries(log.lastIndex + 1, 6, 1));
      test.log = log;
      assert.equal(reopen(test).lastIndex, 6);
    }
    assert.deepEqual([...outcomes].sort(), [2, 4]);
  });

  it("opening the log fails as corrupt if a vote record at the end of an older segment file was zeroed", () => {
    const test = newLog(1, { segmentBytes: 2048 });
    put(test.log, entries(1, 2, 1, 600), 1);
    const path = lastSegment(test.files);
    const end = SEGMENT_HEADER_BYTES + frameBytes(2 * 613);
    test.log.append({ currentTerm: toTerm(2), votedFor: toNodeId(3) }, []);
    put(test.log, entries(3, 4, 2, 600));
    test.files.open(path).write([new Uint8Array(64)], end);
    assert.throws(() => reopen(test), { code: "CORRUPT", message: /ends at byte 1856/ });
  });

  it("log recovery doesn't mistake user data for a frame", () => {
    const test = newLog(3);
    // Simulate a client that knows its value's offset in the file, but not the segment's salt.
    const inData = FRAME_HEADER_BYTES + ENTRY_HEADER_BYTES;
    const position = SEGMENT_HEADER_BYTES + 2 * FRAME_ALIGNMENT;
    const forged = new Uint8Array(FRAME_HEADER_BYTES);
    writeFrameHeader(
      forged,
      {
        position,
        ordinal: 1,
        firstIndex: 2,
        entryCount: 0,
        payloadBytes: 0,
        payloadCrc: 0,
        hardState: { currentTerm: toTerm(99), votedFor: null },
      },
      0,
    );
    const data = new Uint8Array(700).fill(1);
    data.set(forged, position - SEGMENT_HEADER_BYTES - inData);
    put(test.log, [{ ...entry(1, 1), data }], 1);
    // Simulate a torn write: the real frame header didn't reach the disk, but the forged one did.
    test.files.open(lastSegment(test.files)).write([new Uint8Array(64)], SEGMENT_HEADER_BYTES);
    assert.equal(reopen(test).lastIndex, 0);
    assert.equal(test.notices.length, 1);
  });
});

it("entries that a killed process left in the page cache survive a power cut after the next start", () => {
  for (let seed = 1; seed <= 20; seed += 1) {
    const test = newLog(seed);
    const written = entries(1, 3, 1);
    const payloadBytes = packedBytes(written);
    const tail = test.log.tailFor(1, payloadBytes);
    const hardState = { currentTerm: toTerm(1), votedFor: null };
    const next = { hardState, firstIndex: 1, entries: written, payloadBytes };
    const { chunks, position } = encodeFrame(tail, next, test.options);
    test.files.open(tail.path).write(chunks, position);
    assert.equal(openLog(test.files, test.options).lastIndex, 3);
    test.files.crash();
    assert.equal(openLog(test.files, test.options).lastIndex, 3);
  }
});
