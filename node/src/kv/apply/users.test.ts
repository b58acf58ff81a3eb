import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryNode } from "../../../testing/service/memory-node.ts";
import type { Command } from "../types.ts";

/** Returns a command whose users look as if the key with this one-letter ID encrypted them. */
function setUsers(version: number, keyId: string, isResealed = false): Command {
  return { type: "setUsers", version, sealed: Buffer.from(`\x01\x01${keyId}`), isResealed };
}

test("users change only from their latest version, with the current key, in a writable store", async () => {
  const { memory } = new MemoryNode();
  const outcomeOf = async (command: Command): Promise<string> => {
    const result = await memory.propose(command);
    return result.type === "failed" ? result.code : "OK";
  };
  const settings = { featureVersion: 1, sealingKey: { id: "b", fingerprint: "f" } };
  const { configurationIndex } = memory.store;
  assert.equal(await outcomeOf(setUsers(0, "a")), "OK");
  assert.equal(await outcomeOf(setUsers(0, "a")), "CONFLICT");
  await outcomeOf({ type: "changeSettings", settings, configurationIndex });
  await outcomeOf({ type: "beginReencryption" });
  assert.equal(await outcomeOf(setUsers(1, "a")), "SEALING_KEY_REPLACED");
  await outcomeOf({ type: "archive", step: { type: "demote" } });
  assert.equal(await outcomeOf(setUsers(1, "b")), "DEMOTED");
  assert.equal(await outcomeOf(setUsers(1, "b", true)), "OK");
  assert.equal(memory.reader.users()?.at(-1), "b".charCodeAt(0));
});
