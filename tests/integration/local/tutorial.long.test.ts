/** Runs every command of docs/tutorial.md in order, against a cluster that `make run` starts. */
import assert from "node:assert/strict";
import { symlinkSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { readExamples, toPattern } from "../../documented-commands.test-kit.ts";
import { CTRL_C, onTerminal } from "../../pseudo-terminal.test-kit.ts";
import { makeDirectory } from "../../temporary-directory.test-kit.ts";
import { chooseClusterPorts, run } from "./launched.test-kit.ts";

test("every command of docs/tutorial.md prints on a terminal what is shown", async () => {
  const cwd = makeDirectory();
  // This link lets `npx kv` find the command, as it does in a clone.
  symlinkSync(join(import.meta.dirname, "../../../node_modules"), join(cwd, "node_modules"));
  const local = run({ ...(await chooseClusterPorts()), KV_DATA: join(cwd, ".data") });
  await local.isUp();
  const env = {
    ...process.env,
    npm_config_progress: "false",
    KV_ENDPOINTS: local.balancer,
    npm_config_update_notifier: "false",
  };
  const examples = readExamples("docs/tutorial.md");
  assert.ok(examples.length >= 7);
  for (const { location, command, expected } of examples) {
    const pattern = toPattern(expected);
    const reply = command.startsWith("npx kv watch") ? ([pattern, CTRL_C] as const) : undefined;
    const { code, screen } = await onTerminal(command, { cwd, env, reply });
    assert.match(screen.replace(/\s*\^C$/, ""), pattern, `${location}: ${screen}`);
    assert.notEqual(code, null, `${location} didn't end`);
  }
});
