import assert from "node:assert/strict";
import { test } from "node:test";
import { crc32 } from "node:zlib";
import { parseKeyRing } from "../../crypto/index.ts";
import { hasKey, keyMissing, openObject, sealObject } from "./object-cipher.ts";

/** Use a ring ID and a key ID of the maximum length. */
const [id, keyId] = ["r".repeat(64), "k".repeat(64)];
function ringOf(byte: number) {
  const keys = {
    [keyId]: Buffer.from(Array.from({ length: 32 }, (_, at) => at + byte)).toString("base64"),
  };
  return parseKeyRing(JSON.stringify({ version: 1, id, active: keyId, keys }), "ring");
}
const sealed = sealObject({ ring: ringOf(1), keyId }, "a/b", Uint8Array.of(1, 2, 3));
const right = ringOf(1);

function open(bytes: Uint8Array, path = "a/b", ring = right): Promise<Uint8Array> {
  return openObject(
    async (key) => (hasKey(ring, key) ? ring : Promise.reject(keyMissing(key, ""))),
    path,
    bytes,
  );
}

test("an encrypted backup object is reported as damaged if a bit is flipped, or its length or path has changed", async () => {
  assert.deepEqual([...(await open(sealed))], [1, 2, 3]);
  const damaged = { code: "ARCHIVE_DAMAGED" };
  for (const [at, byte] of sealed.entries()) {
    await assert.rejects(open(sealed.subarray(0, at)), damaged);
    for (let bit = 0; bit < 8; bit += 1)
      await assert.rejects(open(sealed.with(at, byte ^ (1 << bit))), damaged);
  }
  await assert.rejects(open(Uint8Array.of(...sealed, 0)), damaged);
  await assert.rejects(open(new Uint8Array(sealed.length)), damaged);
  await assert.rejects(open(sealed, "a/c"), damaged);
});

test("a backup object with a missing encryption key or a newer format gets a specific error, not ARCHIVE_DAMAGED", async () => {
  await assert.rejects(open(sealed, "a/b", ringOf(2)), { code: "ARCHIVE_KEY_MISSING" });
  const newer = Buffer.from("KVA\x02\0....");
  newer.writeUInt32BE(crc32(newer.subarray(0, 5)), 5);
  await assert.rejects(open(newer), { code: "NEWER_VERSION" });
});
