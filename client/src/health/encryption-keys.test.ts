import assert from "node:assert/strict";
import { test } from "node:test";
import type { ValueEncryption } from "@kvcluster/protocol";
import { describeRotation, describeUse, keyUses } from "./encryption-keys.ts";

function describeKeys(status: ValueEncryption): readonly string[][] {
  return keyUses(status).map((key) => [key.id, describeUse(key)]);
}

const keys = [
  { id: "k0", neededBy: [] },
  { id: "k1", neededBy: ["n1", "n3"] },
  { id: "k2", neededBy: ["n1", "n2", "n3"] },
  { id: "k3", neededBy: ["n1"] },
];
const status = {
  keys: 1000,
  sealingKey: "k2",
  pendingChanges: [{ change: "sealingKey", to: "k3", awaited: ["n2", "n3"] }],
  encryption: { keys, reencryptedKeys: 400, historyRevision: null },
} as const;

test("each encryption key is shown with its use", () => {
  assert.deepEqual(describeKeys(status), [
    ["k0", "can be deleted"],
    ["k1", "needed by n1, n3"],
    ["k2", "encrypts new values"],
    ["k3", "used once n2, n3 can follow"],
  ]);
});

test("an encryption key is shown even if it's the only one", () => {
  const shown = describeKeys({ keys: 1, sealingKey: "k1", pendingChanges: [] });
  assert.deepEqual(shown, [["k1", "encrypts new values"]]);
});

test("a key rotation is reported until no older key is needed", () => {
  const textOf = (changes: Partial<typeof status.encryption | object>): string | null =>
    describeRotation({ ...status, encryption: { ...status.encryption, ...changes } });
  assert.equal(textOf({ reencryptedKeys: null }), "Values will be encrypted again with k2 soon.");
  assert.equal(textOf({}), "400 of 1,000 values are encrypted with k2.");
  assert.match(textOf({ historyRevision: 70 }) ?? "", /^All values .* before revision 70 still/);
  const unreadable = { key: "app/x", reason: "it's damaged" };
  assert.match(textOf({ unreadable }) ?? "", /value of app\/x can't be decrypted \(it's damaged\)/);
  assert.equal(textOf({ keys: keys.filter(({ id }) => id !== "k1") }), null);
});
