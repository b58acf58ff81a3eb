import assert from "node:assert/strict";
import { test } from "node:test";
import { type Command, toRevision } from "../kv/index.ts";
import { freeBytesFor, reserveBytes } from "./disk-guard.ts";

const MIB = 1024 ** 2;
const GIB = 1024 ** 3;
const key = Uint8Array.of(1);
const condition = { type: "none" } as const;

test("the reserve grows with the volume up to 1 GiB, unless there is none", () => {
  assert.equal(reserveBytes(64 * MIB, GIB), 64 * MIB);
  assert.equal(reserveBytes(64 * MIB, 10 * GIB), GIB / 2);
  assert.equal(reserveBytes(64 * MIB, 1000 * GIB), GIB);
  assert.equal(reserveBytes(5 * GIB, 1000 * GIB), 5 * GIB);
  assert.equal(reserveBytes(0, 1000 * GIB), 0);
});

test("on a disk that fills up puts are rejected first, then deletes, never a compaction", () => {
  const put = { type: "put", key, value: key } as const;
  const remove = { type: "delete", key } as const;
  const commands: readonly [Command, number][] = [
    [{ ...put, condition }, 100],
    [{ type: "batch", operations: [remove, put] }, 100],
    [{ type: "batch", operations: [remove] }, 25],
    [{ ...remove, condition }, 25],
    [{ type: "deleteRange", start: key, end: key, keysMax: 1 }, 25],
    [{ type: "compact", revision: toRevision(1) }, 0],
  ];
  for (const [command, bytes] of commands) assert.equal(freeBytesFor(command, 100), bytes);
});
