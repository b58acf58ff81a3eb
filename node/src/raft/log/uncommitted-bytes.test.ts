import assert from "node:assert/strict";
import { test } from "node:test";
import { at } from "../../../testing/raft/test-entries.ts";
import { UncommittedBytes } from "./uncommitted-bytes.ts";

test("a batch stops counting as uncommitted bytes once its last entry is committed", () => {
  const uncommitted = new UncommittedBytes();
  uncommitted.add(at(1), 10, true);
  uncommitted.add(at(2), 10, false);
  uncommitted.add(at(3), 5, true);
  uncommitted.commit(at(1));
  assert.equal(uncommitted.total, 25);
  uncommitted.commit(at(2));
  assert.equal(uncommitted.total, 5);
  uncommitted.commit(at(9));
  assert.equal(uncommitted.total, 0);
});

test("bytes added to a batch after its earlier entries committed are still counted", () => {
  const uncommitted = new UncommittedBytes();
  uncommitted.add(at(1), 10, true);
  uncommitted.commit(at(1));
  uncommitted.add(at(2), 7, false);
  assert.equal(uncommitted.total, 7);
  uncommitted.commit(at(2));
  assert.equal(uncommitted.total, 0);
});
