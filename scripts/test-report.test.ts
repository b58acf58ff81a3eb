import assert from "node:assert/strict";
import { mkdtempDisposableSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { run, test } from "node:test";
import { type Report, repeatFailures, report, slowestFiles, totalsLine } from "./test-report.ts";

/** Runs files with these contents as the real runner would, and returns totals and output. */
async function runFiles(contents: readonly string[]): Promise<{ totals: Report; text: string }> {
  using temporary = mkdtempDisposableSync(join(tmpdir(), "kvcluster-report-"));
  const files = contents.map((content, i) => {
    const path = join(temporary.path, `case-${i}.test.mjs`);
    writeFileSync(path, `import { after, describe, test } from "node:test";\n${content}\n`);
    return path;
  });
  let text = "";
  const out = { write: (chunk: string) => (text += chunk) };
  // Unset this variable, because node:test won't run files from inside another test.
  delete process.env["NODE_TEST_CONTEXT"];
  const only = files.length === 1 ? files[0] : undefined;
  const totals = await report(run({ files }), { root: temporary.path, out, only });
  return { totals, text };
}

test("passes, failures and skips are counted once, however deeply they are nested", async () => {
  const nested = `describe("a parent test with subtests", () => {
    test("a subtest that passes", () => {});
    test("a subtest that fails", () => { throw new Error("printed in full"); });
    test("a subtest that is skipped", { skip: "no disk" }, () => {});
  });`;
  const { totals, text } = await runFiles([nested, `test("a test that passes", () => {});`]);
  const { failures, files, ...counts } = totals;
  assert.equal(files.filter(({ durationMs }) => durationMs > 0).length, 2);
  assert.deepEqual(counts, { tests: 4, pass: 2, fail: 1, skipped: 1 });
  assert.equal(failures.length, 1);
  assert.ok(text.includes(failures[0] ?? "none"));
  assert.match(
    text,
    /✖ a subtest that fails\n {2}at case-0\.test\.mjs:\d+\n[\s\S]*printed in full/,
  );
  assert.match(text, /a subtest that is skipped \(skipped: no disk\)/);
  assert.match(text, /✔ case-1\.test\.mjs \(1 test, /);
});

test("a file without tests and a file that crashes are failures", async () => {
  const { totals, text } = await runFiles(["", `throw new Error("at the top");`]);
  const { failures, files, ...counts } = totals;
  assert.equal(files.filter(({ durationMs }) => durationMs > 0).length, 2);
  assert.deepEqual(counts, { tests: 2, pass: 0, fail: 2, skipped: 0 });
  assert.equal(failures.length, 2);
  assert.match(failures.join(""), /case-0\.test\.mjs contains no test/);
  assert.match(failures.join(""), /at case-1\.test\.mjs/);
  assert.match(text, /case-0\.test\.mjs contains no test/);
  assert.match(text, /at the top/);
});

test("tests that a file declares through another module are counted for that file", async () => {
  const { totals } = await runFiles([
    `import { writeFileSync } from "node:fs";
    const part = new URL("part.mjs", import.meta.url);
    writeFileSync(part, 'import { test } from "node:test"; test("an imported test passes", () => {});');
    await import(part);`,
  ]);
  assert.equal(totalsLine(totals), "tests 1 pass 1 fail 0 skipped 0");
});

test("a file that exits with code 0 before its last test is a failure", async () => {
  const { totals, text } = await runFiles([
    `test("the first test passes", () => {});
    test("a test exits the process", () => new Promise(() => setTimeout(() => process.exit(0), 100)));
    test("a test after the exit never runs", () => {});`,
  ]);
  assert.equal(totals.fail, 1);
  assert.match(text, /case-0\.test\.mjs (exited before its tests had ended|contains no test)/);
});

test("a top-level after hook that throws is a failure", async () => {
  const { totals, text } = await runFiles([
    `after(() => { throw new Error("left behind"); }); test("the only test passes", () => {});`,
  ]);
  assert.equal(totalsLine(totals), "tests 2 pass 1 fail 1 skipped 0");
  assert.match(text, /case-0\.test\.mjs failed in a top-level hook\n.*left behind/);
});

test("a run that starts no file is a failure", async () => {
  assert.equal((await runFiles([])).totals.fail, 1);
});

test("the summary repeats the first lines of each failure, and counts what it omits", () => {
  const long = ["", "✖ long", ...Array.from({ length: 30 }, (_, i) => `  line ${i}`)].join("\n");
  const repeated = repeatFailures(["\n✖ short\n  at a.test.ts:1\n\n", long]);
  assert.match(repeated, /^✖ short\n {2}at a\.test\.ts:1\n\n✖ long\n/);
  assert.match(repeated, /line 14\n {2}\(15 more lines above\)\n$/);
});

test("the report's last line has the totals in a machine-readable format", () => {
  const line = totalsLine({ tests: 3, pass: 1, fail: 1, skipped: 1 });
  assert.equal(line, "tests 3 pass 1 fail 1 skipped 1");
});

test("the ten slowest files are listed, the slowest first", () => {
  const files = Array.from({ length: 12 }, (_, i) => ({ path: `${i}.ts`, durationMs: i * 1_500 }));
  const rows = slowestFiles(files).split("\n").slice(1);
  assert.deepEqual([rows.length, rows[0], rows[9]], [10, "    16.5 s  11.ts", "     3.0 s  2.ts"]);
});
