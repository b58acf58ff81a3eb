/** Runs the writer in a process of its own, whose standard output the test controls. */
import assert from "node:assert/strict";
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, openSync, readFileSync } from "node:fs";
import { text } from "node:stream/consumers";
import { type TestContext, test } from "node:test";
import { makeDirectory } from "../../testing/auth/auth.ts";
import { LOG_BYTES_MAX } from "./standard-output.ts";

const LINE_BYTES = 1024;
const LINES = (2 * LOG_BYTES_MAX) / LINE_BYTES;
/** A script that overfills the output queue, then tells the test that it's still running. */
const FLOOD = `
  for (let i = 0; i < ${LINES}; i += 1) output.write("x".repeat(${LINE_BYTES - 1}) + "\\n");
  setImmediate(() => process.send("running"));
  process.on("message", () => process.exit(0));`;

function run(t: TestContext, script: string, stdout: "pipe" | number = "pipe"): ChildProcess {
  const program = `
    import { StandardOutput } from "${import.meta.resolve("./standard-output.ts")}";
    const output = StandardOutput.open();
    ${script}`;
  const child = spawn(process.execPath, ["--input-type=module", "--eval", program], {
    stdio: ["ignore", stdout, "inherit", "ipc"],
  });
  t.after(() => child.kill("SIGKILL"));
  return child;
}

test("a pipe that is unread or closed stops neither the process nor its exit", async (t) => {
  for (const isClosed of [false, true]) {
    const child = run(t, FLOOD);
    if (isClosed) child.stdout?.destroy();
    await once(child, "message");
    child.send("exit");
    assert.deepEqual(await once(child, "exit"), [0, null]);
  }
});

test("log lines beyond the limit are dropped and counted, but audit lines aren't", async (t) => {
  const child = run(
    t,
    `${FLOOD}
    output.onDropped = (lines) => {
      output.write(lines + " dropped\\n");
      process.exit(0);
    };
    output.writeAll(Buffer.from("audit\\n"));`,
  );
  await once(child, "message");
  const lines = (await text(child.stdout ?? assert.fail())).split("\n");
  assert.deepEqual(lines.slice(LINES / 2), ["audit", `${LINES / 2} dropped`, ""]);
  assert.ok(lines.slice(0, LINES / 2).every(({ length }) => length === LINE_BYTES - 1));
});

test("the last log line before the process exits is written if the output is a file", async (t) => {
  using directory = makeDirectory();
  const path = directory.write("log", "");
  const file = openSync(path, "a");
  const script = `
    await output.writeAll(Buffer.from("first\\n"));
    output.write("last\\n");
    process.exit(1);`;
  await once(run(t, script, file), "exit");
  closeSync(file);
  assert.equal(readFileSync(path, "utf8"), "first\nlast\n");
});
