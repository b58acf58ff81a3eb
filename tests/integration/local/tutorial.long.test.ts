/** Runs every command of docs/tutorial.md in order, against a cluster that `make run` starts. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { symlinkSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { readExamples, toPattern } from "../../documented-commands.test-kit.ts";
import { makeDirectory } from "../../temporary-directory.test-kit.ts";
import { chooseClusterPorts, type Environment, run } from "./launched.test-kit.ts";

interface Shell {
  readonly cwd: string;
  readonly env: Environment;
}

/** Runs a command and returns its output. A watch is stopped once it has printed `expected`. */
async function print(command: string, expected: RegExp, { cwd, env }: Shell): Promise<string> {
  // Reproduces what a terminal shows, which includes stderr and table output.
  const typed = `exec 2>&1\n${command.replaceAll("npx kv list", "npx kv list -o table")}`;
  const child = spawn("bash", ["-euo", "pipefail", "-c", typed], {
    cwd,
    env: { ...process.env, ...env },
    detached: true,
    stdio: ["ignore", "pipe", "inherit"],
  });
  let output = "";
  child.stdout.on("data", (chunk: Buffer) => {
    output += chunk.toString("utf8");
    const isWatch = command.startsWith("npx kv watch");
    if (isWatch && expected.test(output.trimEnd())) process.kill(-Number(child.pid), "SIGTERM");
  });
  await once(child, "close");
  return output.trimEnd();
}

test("every command of docs/tutorial.md prints what is shown", async () => {
  const cwd = makeDirectory();
  // This link lets `npx kv` find the command, as it does in a clone.
  symlinkSync(join(import.meta.dirname, "../../../node_modules"), join(cwd, "node_modules"));
  const local = run({ ...(await chooseClusterPorts()), KV_DATA: join(cwd, ".data") });
  await local.isUp();
  const env = { KV_ENDPOINTS: local.balancer, npm_config_update_notifier: "false" };
  const examples = readExamples("docs/tutorial.md");
  assert.ok(examples.length >= 7);
  for (const { location, command, expected } of examples) {
    const pattern = toPattern(expected);
    assert.match(await print(command, pattern, { cwd, env }), pattern, location);
  }
});
