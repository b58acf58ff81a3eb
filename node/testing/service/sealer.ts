import { createCipheriv, createDecipheriv, createHmac, randomBytes } from "node:crypto";
import type { Sealer } from "../../src/service/sealer.ts";

/** Returns an AES-256-GCM cipher with the key's name as additional data, as in crypto/. */
export function makeSealer(): Sealer {
  const secret = randomBytes(32);
  const fingerprint = (parameters: string, body: Uint8Array): Uint8Array =>
    createHmac("sha256", secret).update(parameters).update(body).digest().subarray(0, 16);
  return {
    fingerprint,
    isFingerprintOf: (made, parameters, body) =>
      Buffer.compare(made, fingerprint(parameters, body)) === 0,
    seal: (key, value) => {
      const nonce = randomBytes(12);
      const cipher = createCipheriv("aes-256-gcm", secret, nonce).setAAD(key);
      return Buffer.concat([nonce, cipher.update(value), cipher.final(), cipher.getAuthTag()]);
    },
    open: (key, sealed) => {
      const tag = sealed.subarray(sealed.length - 16);
      const decipher = createDecipheriv("aes-256-gcm", secret, sealed.subarray(0, 12));
      decipher.setAAD(key).setAuthTag(tag);
      const text = decipher.update(sealed.subarray(12, sealed.length - 16));
      return Buffer.concat([text, decipher.final()]);
    },
  };
}
