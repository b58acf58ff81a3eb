import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryEngine } from "../../../testing/mvcc/memory-engine.ts";
import { bytes, EVERYTHING, readerOf } from "../../../testing/mvcc/state.ts";
import { StorageError, type StorageErrorCode } from "../../mvcc/errors.ts";
import { CurrentReader } from "./current-reader.ts";

/** Returns the errors that are reported when reads fail with this error code. */
async function reportedAfter(code: StorageErrorCode): Promise<readonly StorageErrorCode[]> {
  const reported: StorageErrorCode[] = [];
  const reader = new CurrentReader((error) => reported.push(error.code));
  const engine = new MemoryEngine();
  const fail = (): never => {
    throw new StorageError(code, "pread: Input/output error");
  };
  const broken = new Proxy(engine, {
    get: (target, name) => (name === "path" ? target.path : fail),
  });
  reader.switchTo(readerOf(broken), () => undefined);
  assert.throws(() => reader.getMany([bytes("a")]), { code });
  await assert.rejects(reader.scan(EVERYTHING), { code });
  return reported;
}

test("a read error is reported as damage, unless the state was merely closed", async () => {
  assert.deepEqual(await reportedAfter("IO"), ["IO", "IO"]);
  assert.deepEqual(await reportedAfter("CORRUPT"), ["CORRUPT", "CORRUPT"]);
  assert.deepEqual(await reportedAfter("CLOSED"), []);
});
