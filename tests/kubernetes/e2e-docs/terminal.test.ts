/** Tests that the terminal which runs the docs' commands never misses a failure. */
import assert from "node:assert/strict";
import { tmpdir } from "node:os";
import { type TestContext, test } from "node:test";
import { Terminal } from "./terminal.test-kit.ts";

function open(t: TestContext): Terminal {
  const terminal = new Terminal(tmpdir(), process.env);
  t.after(() => terminal.close());
  return terminal;
}

test("the shell that runs documented commands fails if any part of a pipeline, list or loop fails", async (t) => {
  const terminal = open(t);
  for (const command of [
    "false && true",
    "false | cat",
    "export A=$(false)",
    "for i in 1 2; do [ $i = 2 ]; done",
    "echo a | grep b",
    "cat /missing/audit.log | grep b",
  ]) {
    await assert.rejects(terminal.run(command), /the command failed/, command);
  }
  await assert.rejects(terminal.run("echo $UNSET_BY_THE_PAGE"), /unbound variable/);
});

test("shell variables survive a Ctrl-C and a log search that finds nothing", async (t) => {
  const terminal = open(t);
  await terminal.run("A=1");
  await terminal.run("echo logs pod | grep error");
  await terminal.run("sh -c 'echo started; exec sleep 600'", { interrupt: /started/ });
  assert.equal(await terminal.run("echo $A"), "1\n");
});

test("a documented command that needs input runs on a terminal, and sees the variables that earlier commands set", async (t) => {
  const terminal = open(t);
  await terminal.run("A=1");
  assert.match(await terminal.run('[ -t 0 ] && read B && echo "$A$B"', { input: "it's" }), /1it's/);
  await assert.rejects(terminal.run("false", { input: "y" }), /the command failed/);
});
