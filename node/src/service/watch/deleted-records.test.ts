import assert from "node:assert/strict";
import { test } from "node:test";
import { toRevision } from "../../kv/index.ts";
import type { Change } from "./changes.ts";
import { DeletedRecords } from "./deleted-records.ts";

test("a scan for deleted records on a hung shard doesn't hold up one on another shard", () => {
  const started: string[] = [];
  const records = new DeletedRecords(({ start }) => {
    started.push(Buffer.from(start).toString());
    return new Promise(() => undefined);
  });
  for (const [order, shards] of Object.entries({ a: 0b01, b: 0b01, c: 0b10 }))
    void records.find({ revision: toRevision(2), order, readAheadTo: "z", shards } as Change);
  assert.deepEqual(started, ["a", "c"]);
});
