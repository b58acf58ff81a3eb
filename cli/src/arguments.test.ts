/** Runs every command with every kind of invalid argument, and checks that no request is sent. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Command } from "commander";
import { startBackend } from "../../client/testing/http/backend.ts";
import { usableArguments, vary } from "../../client/testing/slots.ts";
import {
  commands,
  localCommands,
  testLocalCommands,
  toolCommands,
  unusable,
} from "../testing/arguments.ts";
import { kv } from "../testing/cli.ts";
import { exitCodes } from "./exit-codes.ts";
import { createProgram } from "./program.ts";

function namesOf(command: Command, path: string): string[] {
  return command.commands.flatMap((one) => {
    const name = `${path}${one.name()}`;
    const isGroup = one.commands.length > 0 && !["members", "shards", "tenants"].includes(name);
    return [...(isGroup ? [] : [name]), ...namesOf(one, `${name} `)];
  });
}

test("the argument tables in testing/cli/arguments.ts cover every kv command", () => {
  const { stdin, stdout, stderr } = process;
  const program = createProgram({ stdin, stdout, stderr, env: {} });
  const tested = Object.keys({ ...commands, ...localCommands, ...toolCommands });
  assert.deepEqual(namesOf(program, "").sort(), tested.sort());
});

/** The input for `kv import`, with enough lines for any starting line that the tests use. */
const imported = '{"type":"delete","key":"k"}\n'.repeat(3);

for (const [name, calls] of Object.entries(commands)) {
  test(`kv ${name} sends nothing when an argument is invalid`, async () => {
    const node = await startBackend("a");
    const env = { KV_ENDPOINTS: node.url, KV_TOKEN: "t", KV_TIMEOUT_MS: "60000" };
    const run = (args: readonly unknown[]) =>
      kv([...name.split(" "), ...args.map(String)], { env, stdin: imported });
    for (const args of calls) {
      // The fake backend's responses are invalid, so only check that it got a request.
      // Two commands first contact the new node that their argument names.
      if (name !== "members add" && name !== "shards recover") {
        const before = node.received.length;
        await run(usableArguments(args));
        assert.ok(node.received.length > before, "the usable arguments are usable");
      }
      const before = node.received.length;
      const shorter = args.length === 0 || typeof args[0] === "string" ? [] : [args.slice(0, -1)];
      const isOptional = ["leader transfer", "list", "watch", "tenants move"].includes(name);
      const missing = isOptional ? [] : shorter.map(usableArguments);
      const variations = [...vary(args, unusable).map((variation) => variation.args), ...missing];
      for (const variation of variations) {
        const { code, err } = await run(variation);
        const what = `kv ${name} ${JSON.stringify(variation)}: ${err}`;
        assert.equal(code, exitCodes.usage, what);
        assert.equal(node.received.length, before, what);
      }
    }
  });
}

testLocalCommands(localCommands);
