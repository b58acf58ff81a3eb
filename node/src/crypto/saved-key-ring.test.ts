import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { stringify } from "yaml";
import { makeDirectory } from "../../../tests/temporary-directory.test-kit.ts";
import { generateKeyRing, type KeyRing, loadSavedKeyRing } from "./key-ring.ts";
import { WrappedKeys } from "./wrapped-keys.ts";

test("a saved key ring is read from a plain file, a Secret, or a list of Secrets", (t) => {
  const directory = makeDirectory(t);
  const load = (text: string): KeyRing => {
    writeFileSync(join(directory, "saved"), text, { mode: 0o644 });
    return loadSavedKeyRing(join(directory, "saved"), new WrappedKeys(null));
  };
  const ring = generateKeyRing();
  const secret = { kind: "Secret", data: { "key-ring.json": btoa(ring) } };
  const other = { kind: "Secret", data: { "jwt-secret": btoa("x") } };
  const documents = [
    secret,
    { kind: "Secret", stringData: { "key-ring.json": ring } },
    { kind: "List", items: [other, secret] },
  ];
  for (const text of [ring, JSON.stringify(secret), ...documents.map((one) => stringify(one))]) {
    assert.equal(load(text).id, JSON.parse(ring).id);
  }
  for (const document of [other, { kind: "List" }, { kind: "List", items: [secret, secret] }]) {
    const message = /has [02] Secrets with the key key-ring.json/;
    assert.throws(() => load(JSON.stringify(document)), { code: "KEY_RING_INVALID", message });
  }
});
