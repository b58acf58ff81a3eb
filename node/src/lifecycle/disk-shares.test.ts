import assert from "node:assert/strict";
import { test } from "node:test";
import { diskShares } from "./disk-shares.ts";

const MIB = 1024 ** 2;
const GIB = 1024 ** 3;

function shares(volumeBytes: number, logBytes = 0, historyBytes = 0): readonly number[] {
  const log = { segmentBytes: 16 * MIB, bytesMax: logBytes };
  const compaction = { historyBytesMax: historyBytes };
  const settings = { log, compaction } as never;
  const { logBytesMax, historyBytesMax } = diskShares(settings, volumeBytes);
  return [logBytesMax, historyBytesMax];
}

test("log and history get a tenth of the volume each, within bounds, unless they are set", () => {
  assert.deepEqual(shares(10 * GIB), [GIB, GIB]);
  assert.deepEqual(shares(1000 * GIB), [4 * GIB, 100 * GIB]);
  assert.deepEqual(shares(100 * MIB), [32 * MIB, 16 * MIB]);
  assert.deepEqual(shares(10 * GIB, 5 * MIB, 7 * MIB), [5 * MIB, 7 * MIB]);
});
