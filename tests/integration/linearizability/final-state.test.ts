import assert from "node:assert/strict";
import { test } from "node:test";
import { findLostWrites } from "./final-state.test-kit.ts";
import type { NamedRecord, Operation, Request } from "./operation.test-kit.ts";

function put(value: string): Request {
  return {
    type: "put",
    key: "a",
    value,
    condition: { type: "none" },
  };
}

/** Builds an operation for a request. Without a revision, its outcome is unknown. */
function operation(request: Request, revision?: number): Operation {
  const outcome: Operation["outcome"] =
    revision === undefined
      ? { type: "unknown" }
      : { type: "ok", response: { type: "written", revision } };
  return { client: 0, request, calledAt: 0, returnedAt: 1, outcome };
}

function stateWith(value: string, modRevision: number): NamedRecord[] {
  return [{ key: "a", value, modRevision, createRevision: 2, version: 1 }];
}

const overwritten = [operation(put("new"), 4), operation(put("old"), 2)];

test("a key must hold its last acknowledged write", () => {
  assert.deepEqual(findLostWrites(overwritten, stateWith("new", 4)), []);
  for (const wrong of [stateWith("old", 2), stateWith("new", 5), []]) {
    assert.deepEqual(findLostWrites(overwritten, wrong), ["a"]);
  }
});

test("a deleted key must not come back", () => {
  const deleted = [...overwritten, operation({ type: "deletePrefix", prefix: "a" }, 5)];
  assert.deepEqual(findLostWrites(deleted, []), []);
  assert.deepEqual(findLostWrites(deleted, stateWith("new", 4)), ["a"]);
});

test("a key's final value may come from a write of unknown outcome, but only if no acknowledged write is newer", () => {
  const uncertain = [...overwritten, operation(put("maybe"))];
  assert.deepEqual(findLostWrites(uncertain, stateWith("maybe", 5)), []);
  assert.deepEqual(findLostWrites(uncertain, stateWith("maybe", 3)), ["a"]);
});
