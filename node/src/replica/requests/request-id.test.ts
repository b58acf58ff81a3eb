import assert from "node:assert/strict";
import { test } from "node:test";
import { requestKind, toRequestId } from "./pending-requests.ts";

test("a request ID reveals whether it's for a proposal, a read or an admin request, for any 48-bit counter", () => {
  for (const kind of ["proposal", "read", "admin"] as const) {
    for (const count of [0, 1, 2 ** 32, 2 ** 48 - 1]) {
      const id = toRequestId(kind, count);
      assert.ok(Number.isSafeInteger(id));
      assert.equal(requestKind(id), kind);
    }
  }
});

test("a number that isn't a valid request ID throws a RangeError", () => {
  assert.throws(() => requestKind(1.5), RangeError);
});
