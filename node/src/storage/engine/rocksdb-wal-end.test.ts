import assert from "node:assert/strict";
import { test } from "node:test";
import { seededRandom } from "../../../../tests/seeded-random.test-kit.ts";
import { SimulatedCrash, SimulatedFiles } from "../../../testing/storage/simulated-files.ts";
import { readWhole } from "../files.ts";
import { type LogEnd, WalEndFile } from "./rocksdb-wal.ts";

const DIRECTORY = "/state";
const PATH = `${DIRECTORY}/DURABLE`;
const SEEDS = 300;

function filesOf(seed: number): SimulatedFiles {
  const files = new SimulatedFiles(seededRandom(seed));
  files.makeDirectory(DIRECTORY);
  files.syncDirectory("/");
  return files;
}

function toNumber({ log, bytes }: LogEnd): number {
  return log * 1_000_000 + bytes;
}

test("if no synced position of RocksDB's write-ahead log was recorded yet, the position reads as zero", () => {
  const files = filesOf(1);
  assert.deepEqual(WalEndFile.open(files, PATH).read(), { log: 0, bytes: 0 });
});

test("of the recorded end positions of RocksDB's write-ahead log, the furthest is returned, synced or not", () => {
  const file = WalEndFile.open(filesOf(1), PATH);
  file.promise({ log: 4, bytes: 900 });
  file.note({ log: 9, bytes: 10 });
  assert.deepEqual(file.read(), { log: 9, bytes: 10 });
  file.promise({ log: 9, bytes: 11 });
  assert.deepEqual(file.read(), { log: 9, bytes: 11 });
  file.note({ log: 5, bytes: 5_000 });
  assert.deepEqual(file.read(), { log: 9, bytes: 11 });
});

test("a torn write of the write-ahead log's durable position leaves the previously synced position intact", () => {
  const files = filesOf(1);
  for (let bytes = 1; bytes <= 6; bytes += 1) {
    const before = bytes === 1 ? new Uint8Array(0) : readWhole(files, PATH);
    const file = WalEndFile.open(files, PATH);
    file.promise({ log: 1, bytes });
    const after = readWhole(files, PATH);
    const torn = after.map((byte, at) => (byte === before[at] ? byte : byte ^ 0xff));
    const copy = files.create(`${DIRECTORY}/torn-${bytes}`);
    copy.write([torn], 0);
    assert.equal(WalEndFile.open(files, copy.path).read().bytes, bytes - 1);
  }
});

test("a power cut never loses a synced log position or yields one that wasn't recorded", () => {
  for (let seed = 1; seed <= SEEDS; seed += 1) {
    const random = seededRandom(seed);
    const files = filesOf(seed);
    let promised = 0;
    let attempted: LogEnd = { log: 1, bytes: 0 };
    for (let life = 0; life < 5; life += 1) {
      files.crashAfter(Math.floor(random() * 20));
      try {
        const file = WalEndFile.open(files, PATH);
        for (;;) {
          const isNewLog = random() < 0.2;
          const bytes = isNewLog ? 0 : attempted.bytes + Math.floor(random() * 1_000);
          attempted = { log: attempted.log + (isNewLog ? 1 : 0), bytes };
          if (random() < 0.5) file.note(attempted);
          else {
            file.promise(attempted);
            promised = toNumber(attempted);
          }
        }
      } catch (error) {
        if (!(error instanceof SimulatedCrash)) throw error;
      }
      files.crash();
      const found = toNumber(WalEndFile.open(files, PATH).read());
      const where = `seed ${seed}, life ${life}: ${found}`;
      assert.ok(found >= promised, `${where}, promised ${promised}`);
      assert.ok(found <= toNumber(attempted), `${where}, wrote ${toNumber(attempted)}`);
    }
  }
});
