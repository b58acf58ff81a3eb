/** AES-256-GCM with one key (NIST SP 800-38D), by the native add-on or by node:crypto. */
import { createCipheriv, createDecipheriv, createSecretKey } from "node:crypto";
import type { CipherAddon } from "../native/index.ts";

export const NONCE_BYTES = 12;
export const TAG_BYTES = 16;
const ALGORITHM = "aes-256-gcm";
const TAG_LENGTH = { authTagLength: TAG_BYTES };

/**
 * An AES-GCM cipher. In its methods, `header` is the nonce followed by the additional data, and
 * `record` ends with a ciphertext as long as `plain`, followed by its tag.
 */
export interface Gcm {
  /** Encrypts `plain`, and writes the ciphertext and the tag to the end of `record`. */
  seal(header: Uint8Array, plain: Uint8Array, record: Uint8Array): void;
  /** Decrypts into `plain`. If authentication fails, zeroes `plain` and returns false. */
  open(header: Uint8Array, plain: Uint8Array, record: Uint8Array): boolean;
}

/**
 * Creates a cipher.
 * @param native null uses node:crypto, which expands the key for each value
 */
export function createGcm(key: Uint8Array, native: CipherAddon | null): Gcm {
  if (native === null) return createPortableGcm(key);
  const cipher = native.createCipher(key);
  return {
    seal: (header, plain, record) => native.seal(cipher, header, plain, record),
    open: (header, plain, record) => native.open(cipher, header, plain, record),
  };
}

function createPortableGcm(bytes: Uint8Array): Gcm {
  const key = createSecretKey(bytes);
  return {
    seal(header, plain, record) {
      const cipher = createCipheriv(ALGORITHM, key, header.subarray(0, NONCE_BYTES), TAG_LENGTH);
      const tagAt = record.length - TAG_BYTES;
      record.set(cipher.setAAD(header.subarray(NONCE_BYTES)).update(plain), tagAt - plain.length);
      cipher.final();
      record.set(cipher.getAuthTag(), tagAt);
    },
    open(header, plain, record) {
      const cipher = createDecipheriv(ALGORITHM, key, header.subarray(0, NONCE_BYTES), TAG_LENGTH);
      const tagAt = record.length - TAG_BYTES;
      cipher.setAAD(header.subarray(NONCE_BYTES)).setAuthTag(record.subarray(tagAt));
      plain.set(cipher.update(record.subarray(tagAt - plain.length, tagAt)));
      try {
        cipher.final();
        return true;
      } catch {
        plain.fill(0);
        return false;
      }
    },
  };
}
