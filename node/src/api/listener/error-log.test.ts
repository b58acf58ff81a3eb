import assert from "node:assert/strict";
import { test } from "node:test";
import { limitErrorLines } from "./error-log.ts";

test("a flood of failed requests adds few error lines", () => {
  const lines: object[] = [];
  const log = limitErrorLines({
    debug: () => undefined,
    error: (fields) => lines.push(fields),
  });
  for (let i = 0; i < 1000; i += 1) log.error({ i }, "request failed");
  assert.ok(lines.length >= 10 && lines.length < 1000, `${lines.length} lines`);
  assert.deepEqual(lines[0], { i: 0, suppressed: 0 });
});
