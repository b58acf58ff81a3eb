import assert from "node:assert/strict";
import { test } from "node:test";
import { SampleArchive } from "../../../testing/archive/sample-archive.ts";
import { codeOf } from "../../replica/index.ts";
import { readLog } from "./downloads.ts";

/** Reads the entries 2 to 8. Returns their indexes, followed by the error code if it fails. */
async function read(archive: SampleArchive): Promise<string> {
  let found = "";
  try {
    for await (const { entries } of readLog(archive, await archive.catalog(), {
      after: 1,
      last: 8,
    }))
      found += entries.map(({ index }) => index).join("");
    return found;
  } catch (error) {
    return `${found} ${codeOf(error)}`;
  }
}

const start = (): SampleArchive => new SampleArchive().log(1, 4);

test("each log entry is read once, however segments overlap and whichever hours they're in", async () => {
  const archive = start().log(2, 3).log(3, 6, { timeMs: 1e9 }).log(3, 5).log(7, 8);
  assert.equal(await read(archive), "2345678");
});

test("a damaged log segment in the archive is an error only if no other segment contains the same entries", async () => {
  const archive = start().log(5, 6, { isDamaged: true }).log(7, 8);
  assert.equal(await read(archive), "234 ARCHIVE_DAMAGED");
  assert.equal(await read(archive.log(5, 7)), "2345678");
});

test("reading the archived log stops before a gap or a fork", async () => {
  assert.equal(await read(start().log(6, 8)), "234 ARCHIVE_GAP");
  assert.equal(await read(start().log(3, 8, { forkAt: 4 })), "23 ARCHIVE_FORKED");
});
