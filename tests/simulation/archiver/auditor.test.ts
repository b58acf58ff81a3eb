import assert from "node:assert/strict";
import { test } from "node:test";
import { isRoundedDown } from "./auditor.test-kit.ts";

test("a status may report an earlier end time than the archive has, and no other difference", () => {
  const [from, to] = [10, 20].map((revision) => ({ revision, timeMs: 100 * revision }));
  assert.ok(from && to);
  const accepts = (fields: object) => isRoundedDown({ from, to, ...fields }, { from, to });
  for (const timeMs of [1500, 2000]) assert.ok(accepts({ to: { ...to, timeMs } }));
  for (const wrong of [{ timeMs: 2001 }, { revision: 21 }, { revision: 19 }])
    assert.ok(!accepts({ to: { ...to, ...wrong } }));
  for (const wrong of [{ timeMs: 999 }, { revision: 9 }])
    assert.ok(!accepts({ from: { ...from, ...wrong } }));
});
