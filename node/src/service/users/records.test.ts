import assert from "node:assert/strict";
import { test } from "node:test";
import { findFloor, withFloors } from "./records.ts";

test("floors beyond the size limit are merged, and still hide their history", () => {
  const all = Array.from({ length: 4000 }, (_, at) => ({
    prefix: `t${at}/`,
    kept: [],
    revision: at + 2,
  }));
  const floors = withFloors(withFloors([], all.slice(0, 3000)), all.slice(3000));
  const floorOf = (key: string, at: number) =>
    findFloor(floors, [{ start: Buffer.from(key), end: null }], at);
  assert.ok(floors.length < 2000);
  for (const at of [0, 2000, 3999]) assert.notEqual(floorOf(`t${at}/a`, at + 1), null);
  assert.equal(floorOf("other", 3000), null);
});

test("the reads of a transaction don't each compare all of its ranges with all floors", () => {
  const floors = Array.from({ length: 100 }, (_, at) => ({
    prefix: `t${at}/`,
    kept: [],
    revision: 9,
  }));
  let uses = 0;
  const ranges = Array.from({ length: 100 }, () => ({
    get start() {
      uses += 1;
      return Buffer.from("other");
    },
    end: null,
  }));
  for (const _ of ranges) assert.equal(findFloor(floors, ranges, 1), null);
  assert.equal(uses, ranges.length);
  assert.equal(findFloor([...floors, { prefix: "o", kept: [], revision: 10 }], ranges, 1), 10);
});
