import assert from "node:assert/strict";
import { test } from "node:test";
import { describeStandby } from "./standby-status.ts";

test("a standby reports how far it has caught up, and warns if the archive stops growing", () => {
  const point = { revision: 7, timeMs: 0 };
  assert.equal(describeStandby([point, null], 0).state, "behind");
  assert.match(describeStandby([point], 60_000).line, /caught up .* revision 7 \(\S+\)$/);
  assert.match(describeStandby([point], 3_600_000).line, /stopped growing/);
});
