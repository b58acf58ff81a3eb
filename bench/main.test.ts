import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";

// CI runs no benchmark, so only this test finds code that tsc accepts but Node can't load.
test("the benchmark program loads, and lists its benchmarks when given an unknown name", () => {
  const args = [join(import.meta.dirname, "main.ts"), "--alone", "--only", "nothing"];
  const { stderr } = spawnSync(process.execPath, args, { encoding: "utf8" });
  assert.match(stderr, /--only takes go, .*, restore; not nothing/);
});
