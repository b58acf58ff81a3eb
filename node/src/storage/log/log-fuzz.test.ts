// Fuzzes the log: damaged or random bytes must be rejected cleanly or yield the true entries.
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { isLong } from "../../../../tests/budget.test-kit.ts";
import { seededRandom } from "../../../../tests/seeded-random.test-kit.ts";
import {
  DIRECTORY,
  entries,
  entry,
  newLog,
  openLog,
  put,
  readAll,
} from "../../../testing/storage/log/log.ts";
import { DecodeError } from "../../codec/index.ts";
import { StorageError } from "../../mvcc/errors.ts";
import { packedBytes, unpackEntries, visitEntries, writeEntries } from "./entry-block.ts";
import { decodeFrameHeader } from "./frame.ts";
import { decodeSegmentHeader, SEGMENT_HEADER_BYTES } from "./segment-header.ts";

const ROUNDS = isLong ? 3000 : 600;

function randomBytes(random: () => number, length: number): Uint8Array {
  return Uint8Array.from({ length }, () => Math.floor(random() * 256));
}

/** Returns a copy of valid data with some bytes changed, removed or added. */
function mutated(bytes: Uint8Array, random: () => number): Uint8Array {
  const cut = bytes.slice(0, random() < 0.3 ? Math.floor(random() * bytes.length) : bytes.length);
  for (let n = Math.floor(random() * 4); n >= 0; n -= 1) {
    if (cut.length > 0) cut[Math.floor(random() * cut.length)] = Math.floor(random() * 256);
  }
  return cut;
}

describe("fuzz: log decoders", () => {
  it("a mutated entry block decodes or throws DecodeError, and `visitEntries` agrees", () => {
    const random = seededRandom(11);
    const valid = new Uint8Array(packedBytes(entries(1, 5, 3, 40)));
    writeEntries(valid, entries(1, 5, 3, 40));
    for (let round = 0; round < ROUNDS; round += 1) {
      const bytes = round % 2 === 0 ? mutated(valid, random) : randomBytes(random, round % 90);
      const block = { firstIndex: 1, count: 1 + Math.floor(random() * 6), bytes };
      const outcomes = [
        () => unpackEntries(block).length,
        () => {
          let count = 0;
          visitEntries(block, () => {
            count += 1;
          });
          return count;
        },
      ].map((act) => {
        try {
          return act();
        } catch (error) {
          assert.ok(error instanceof DecodeError || error instanceof RangeError, `${error}`);
          return "rejected";
        }
      });
      // Only the decoder rejects a term above 2^53. In all other cases the two must agree.
      if (outcomes[0] !== "rejected") assert.equal(outcomes[0], outcomes[1]);
    }
  });

  it("decoding a mutated header returns null or a value, or throws StorageError", () => {
    const random = seededRandom(12);
    for (let round = 0; round < ROUNDS; round += 1) {
      const bytes = randomBytes(random, round % 700);
      assert.equal(decodeFrameHeader(bytes, 0, 0), null);
      assert.throws(() => decodeSegmentHeader(bytes, "/x"), StorageError);
    }
  });

  it("a damaged segment yields the true entries or an error that names the file", () => {
    let rejected = 0;
    let opened = 0;
    for (let seed = 1; seed <= 400; seed += 1) {
      const random = seededRandom(seed);
      const test = newLog(seed, { segmentBytes: 2048, zeroFillBytes: 512 });
      for (let index = 1; index <= 12; index += 1) put(test.log, [entry(index, 1, 150)], 1);
      test.log.close();
      const names = test.files.list(DIRECTORY);
      const name = names[Math.floor(random() * names.length)] ?? "";
      const file = test.files.open(`${DIRECTORY}/${name}`);
      const at = random() < 0.2 ? 0 : SEGMENT_HEADER_BYTES;
      const offset = at + Math.floor(random() * (file.size() - at));
      if (random() < 0.2) file.truncate(offset);
      else file.write([randomBytes(random, 1 + Math.floor(random() * 40))], offset);
      try {
        const log = openLog(test.files, test.options);
        assert.deepEqual(readAll(log), entries(1, log.lastIndex, 1, 150));
        // Only damage at the very end of the log may be treated as a torn write.
        assert.ok(log.lastIndex === 12 || name === names.at(-1));
        opened += 1;
      } catch (error) {
        assert.ok(error instanceof StorageError, `${error}`);
        assert.ok(error.message.includes(DIRECTORY));
        rejected += 1;
      }
    }
    assert.ok(rejected > 100 && opened > 20, `${rejected} rejected, ${opened} opened`);
  });
});
