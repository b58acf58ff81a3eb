/** Runs the cipher's and engine's contract tests with each build of the add-on, and without it. */

import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { addon } from "../../../node/src/native/index.ts";
import { ROCKS_DEFAULTS, RocksEngine } from "../../../node/src/storage/engine/rocksdb.ts";
import { buildAddon } from "../../../scripts/addon.ts";
import { isLong } from "../../budget.test-kit.ts";

const cwd = join(import.meta.dirname, "../../../node/src");
const SUITES = [
  "crypto/gcm.test.ts",
  "crypto/value-cipher.test.ts",
  "storage/engine/rocksdb.test.ts",
];
const PRINT_PROBLEM = ["-p", "require('./native/index.ts').addon.problem"];

function run(args: readonly string[], env: NodeJS.ProcessEnv): string {
  const { status, stdout, stderr } = spawnSync(process.execPath, args, {
    cwd,
    env,
    timeout: 300_000,
  });
  assert.equal(status, 0, `${stdout}${stderr}`);
  return `${stdout}`.trim();
}

function assertContracts(env: NodeJS.ProcessEnv, problem: RegExp): void {
  assert.match(run(PRINT_PROBLEM, env), problem);
  for (const suite of SUITES) assert.match(run([suite], env), /pass [1-9]/);
}

test("make has built the native add-on, so the other tests use it", () => {
  assert.equal(addon.problem, "");
  assert.equal(addon.storage !== null, process.arch === "x64");
});

test("every function of the native add-on rejects arguments of the wrong type", () => {
  for (const [name, call] of Object.entries(addon.cipher ?? assert.fail(addon.problem))) {
    const hasNoParameters = name === "shrinkHeap" || name === "trim";
    if (hasNoParameters) continue;
    for (const wrong of [undefined, null, "text", {}, 1, -1n]) {
      // Its only parameter is a number.
      if (name === "countBlocks" && wrong === 1) continue;
      assert.throws(() => call(wrong, wrong, wrong, wrong), Error, name);
    }
  }
});

if (addon.storage !== null) {
  test("the native add-on's range scan accepts huge row limits, and an invalid scan leaves no iterator open", async () => {
    using directory = mkdtempDisposableSync(join(tmpdir(), "kvcluster-addon-"));
    const engine = await RocksEngine.open(directory.path, ROCKS_DEFAULTS);
    try {
      const range = { start: Uint8Array.of(1), end: Uint8Array.of(2), sharesMemory: true };
      const batch = engine.createBatch();
      batch.put(range.start, range.end);
      engine.write(batch, { sync: false });
      assert.equal(engine.iterate(range).skip(2 ** 32), 1);
      assert.equal(engine.iterate(range).next(Infinity).length, 1);
      assert.throws(() => engine.iterate({ ...range, start: new Uint8Array(0) }), /key is empty/);
    } finally {
      await engine.close();
    }
  });
}

test("the cipher's and engine's contract tests pass without the native add-on", () => {
  assertContracts({ KV_ADDON: "./missing.node" }, /Cannot find module/);
});

if (isLong) {
  test("the native add-on passes the contract tests under AddressSanitizer", () => {
    using directory = mkdtempDisposableSync(join(tmpdir(), "kvcluster-addon-"));
    const flags = ["-O1", "-g", "-fsanitize=address"];
    const env = {
      KV_ADDON: buildAddon(process.arch, join(directory.path, "addon.node"), flags),
      LD_PRELOAD: `${execFileSync("g++", ["-print-file-name=libasan.so"])}`.trim(),
      // Turn off leak detection, because Node doesn't free everything before it exits.
      ASAN_OPTIONS: "detect_leaks=0",
    };
    assertContracts(env, /^$/);
  });
}
