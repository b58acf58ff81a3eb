/**
 * Fingerprints of requests with idempotency keys. They are equal for equal requests, and don't help
 * an attacker to guess values. Each identifies the key that made it, because the cluster may have
 * rotated its key before the request is retried.
 *
 *   start of the key's own fingerprint (4 bytes) · start of an HMAC of the request (12 bytes)
 */
import { createHmac, createSecretKey, hkdfSync, type KeyObject } from "node:crypto";
import { fingerprint, KEY_BYTES, type KeyRing } from "./key-ring.ts";

const TAG_BYTES = 4;
const BYTES = 16;

export interface RequestContent {
  /** The request's parameters as a JSON array, which can't be confused with the body's start. */
  readonly parameters: string;
  readonly body: Uint8Array;
}

interface Secret {
  readonly tag: Buffer;
  readonly secret: KeyObject;
}

export class RequestFingerprints {
  readonly #secrets = new WeakMap<KeyObject, Secret>();

  make(ring: KeyRing, keyId: string, { parameters, body }: RequestContent): Uint8Array {
    const { tag, secret } = this.#secretOf(ring, keyId);
    const made = Buffer.allocUnsafe(BYTES);
    made.set(tag);
    const digest = createHmac("sha256", secret).update(parameters).update(body).digest();
    made.set(digest.subarray(0, BYTES - TAG_BYTES), TAG_BYTES);
    return made;
  }

  /** Whether a stored fingerprint is this request's. Null if its encryption key is gone. */
  matches(ring: KeyRing, made: Uint8Array, content: RequestContent): boolean | null {
    const tag = made.subarray(0, TAG_BYTES);
    const keyId = [...ring.keys.keys()].find((id) => this.#secretOf(ring, id).tag.equals(tag));
    if (keyId === undefined) return null;
    return Buffer.compare(this.make(ring, keyId, content), made) === 0;
  }

  #secretOf(ring: KeyRing, keyId: string): Secret {
    const key = ring.keys.get(keyId);
    if (key === undefined) throw new RangeError(`the ring has no key ${keyId}`);
    const known = this.#secrets.get(key);
    if (known !== undefined) return known;
    const info = `kvcluster request fingerprint v1\0${ring.id}`;
    const made = {
      tag: Buffer.from(fingerprint(ring, keyId), "hex").subarray(0, TAG_BYTES),
      secret: createSecretKey(Buffer.from(hkdfSync("sha256", key, "", info, KEY_BYTES))),
    };
    this.#secrets.set(key, made);
    return made;
  }
}
