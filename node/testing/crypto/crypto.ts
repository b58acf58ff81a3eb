import assert from "node:assert/strict";
import { CryptoError, type CryptoErrorCode } from "../../src/crypto/crypto-error.ts";

/** Encodes a text as UTF-8. */
export function bytes(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}

/** Returns a 32-byte key in base64 that depends only on the seed. */
export function key(seed: number): string {
  return Buffer.from(Array.from({ length: 32 }, (_, at) => (seed * 31 + at * 7) & 0xff)).toString(
    "base64",
  );
}

/** Asserts that `act` throws a CryptoError with this code and message. */
export function rejects(act: () => unknown, code: CryptoErrorCode, message?: RegExp): void {
  assert.throws(act, (error: unknown) => {
    assert.ok(error instanceof CryptoError, String(error));
    assert.equal(error.code, code);
    if (message !== undefined) assert.match(error.message, message);
    return true;
  });
}
