import assert from "node:assert/strict";
import { test } from "node:test";
import { type KeyRing, parseKeyRing } from "./key-ring.ts";
import { RequestFingerprints } from "./request-fingerprint.ts";

function ringOf(...names: readonly string[]): KeyRing {
  const keys = names.map((name) => [name, Buffer.from(name.padEnd(32, "x")).toString("base64")]);
  const ring = { version: 1, id: "ring", active: names[0], keys: Object.fromEntries(keys) };
  return parseKeyRing(JSON.stringify(ring), "ring.json");
}

const content = { parameters: '["PUT"]', body: Buffer.from("value") };

test("a request's fingerprint still matches that request after an encryption key rotation, and matches no other", () => {
  const fingerprints = new RequestFingerprints();
  const made = fingerprints.make(ringOf("old"), "old", content);
  assert.equal(made.length, 16);
  const rotated = ringOf("new", "old");
  assert.equal(fingerprints.matches(rotated, made, content), true);
  assert.equal(fingerprints.matches(rotated, made, { ...content, parameters: '["POST"]' }), false);
  assert.equal(fingerprints.matches(rotated, made, { ...content, body: Buffer.of(1) }), false);
  assert.notDeepEqual(fingerprints.make(rotated, "new", content), made);
  assert.equal(fingerprints.matches(ringOf("new"), made, content), null, "the key is gone");
});
