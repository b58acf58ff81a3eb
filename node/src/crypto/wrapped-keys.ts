/**
 * Keys in the key ring that an external key service has encrypted (envelope encryption). The
 * service decrypts each once. The key then stays in memory, so a running node doesn't need the
 * service. Decrypted keys must never be written anywhere.
 */
import { CryptoError } from "./crypto-error.ts";
import type { KeyService } from "./kms-plugin.ts";

/** The prefix of a KMS-wrapped key. The key service's response follows in base64. */
export const WRAPPED = "kms-v2:";
/** Maximum number of cached decrypted keys: enough for a full ring and its predecessor. */
const OPENED_MAX = 512;
const BASE64 = /^[A-Za-z0-9+/]+={0,2}$/;

/** Identifies a key in a key ring. */
export interface KeyRef {
  readonly ringId: string;
  readonly keyId: string;
}

export class WrappedKeys {
  readonly #service: KeyService | null;
  readonly #opened = new Map<string, Buffer>();
  #request: Promise<void> | null = null;
  /** Why the last request to the service failed, and for which key. */
  #failure: { readonly text: string; readonly error: CryptoError } | null = null;

  /**
   * Decrypts keys with a key management service.
   * @param service null if none is configured
   */
  constructor(service: KeyService | null) {
    this.#service = service;
  }

  /**
   * Returns a decrypted key. If it isn't cached yet, starts its decryption for a later call.
   * @throws CryptoError KEY_WRAPPED, KEY_SERVICE_UNAVAILABLE if the last request failed,
   * KEY_RING_INVALID
   */
  open(ref: KeyRef, text: string): Buffer {
    const { keyId, ringId } = ref;
    const plain = this.#opened.get(text);
    if (plain !== undefined) return unbind(ref, plain);
    if (this.#service === null) {
      const what = `key ${keyId} of ring ${ringId} is encrypted: set keyService.socket`;
      throw new CryptoError("KEY_RING_INVALID", what);
    }
    const encoded = text.slice(WRAPPED.length);
    if (!BASE64.test(encoded)) {
      const what = `key ${keyId} of ring ${ringId} must be ${WRAPPED} and base64`;
      throw new CryptoError("KEY_RING_INVALID", what);
    }
    const failure = this.#failure;
    this.#request ??= this.#decrypt(this.#service, ref, text);
    if (failure?.text === text) throw failure.error;
    throw new CryptoError("KEY_WRAPPED", `waiting for the key service to decrypt key ${keyId}`);
  }

  /**
   * Calls `use` repeatedly, until the key service has decrypted all the keys that it needs.
   * @throws what `use` throws, except KEY_WRAPPED
   */
  async whenOpened<T>(use: () => T): Promise<T> {
    for (;;) {
      try {
        return use();
      } catch (error) {
        if (!(error instanceof CryptoError) || error.code !== "KEY_WRAPPED") throw error;
        await this.#request;
      }
    }
  }

  async #decrypt(service: KeyService, ref: KeyRef, text: string): Promise<void> {
    try {
      const plain = await service.unwrap(Buffer.from(text.slice(WRAPPED.length), "base64"));
      // Validate the decrypted key before caching it, so that a bad KMS response can be retried.
      unbind(ref, Buffer.from(plain));
      const [oldest] = this.#opened.keys();
      if (this.#opened.size >= OPENED_MAX && oldest !== undefined) this.#opened.delete(oldest);
      this.#opened.set(text, Buffer.from(plain));
      this.#failure = null;
    } catch (cause) {
      const damaged = "an encrypted key can't be read by the key service's protocol";
      const isExpected = cause instanceof CryptoError;
      const error = isExpected ? cause : new CryptoError("KEY_RING_INVALID", damaged, { cause });
      this.#failure = { text, error };
    } finally {
      this.#request = null;
    }
  }
}

/**
 * Encrypts a key into its text for the key ring.
 * @throws CryptoError KEY_SERVICE_UNAVAILABLE
 */
export async function wrapKey(service: KeyService, ref: KeyRef, key: Uint8Array): Promise<string> {
  const wrapped = await service.wrap(Buffer.concat([nameOf(ref), key]));
  return WRAPPED + Buffer.from(wrapped).toString("base64");
}

/** Returns the IDs that are wrapped together with an encryption key, so it can't be relabeled. */
function nameOf({ ringId, keyId }: KeyRef): Buffer {
  return Buffer.from(`${ringId}\0${keyId}\0`);
}

function unbind(ref: KeyRef, plain: Buffer): Buffer {
  const name = nameOf(ref);
  if (plain.subarray(0, name.length).equals(name)) return Buffer.from(plain.subarray(name.length));
  const { ringId, keyId } = ref;
  const what = `key ${keyId} of ring ${ringId} was encrypted as another key`;
  throw new CryptoError("KEY_RING_INVALID", what);
}
