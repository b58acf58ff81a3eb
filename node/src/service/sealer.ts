/** The port through which values are encrypted before they are proposed and decrypted when read. */
import { ApiError } from "./api-error.ts";

/** Returns the memory into which a value of `bytes` bytes is decrypted. */
export type Allocate = (bytes: number) => Uint8Array;

/** Authenticated encryption of values. crypto/ implements it. All calls are synchronous. */
export interface Sealer {
  /**
   * Encrypts a value and binds it to its key, so that it can't be moved to another one.
   * @throws an error with the code SEALING_KEY_MISSING if this node lacks the cluster's current key
   */
  seal(key: Uint8Array, value: Uint8Array): Uint8Array;
  /**
   * Decrypts a value.
   * @param allocate may be called once for the result's memory, to save a copy
   * @throws Error if its encryption key is unknown or authentication fails
   */
  open(key: Uint8Array, sealed: Uint8Array, allocate?: Allocate): Uint8Array;
  /**
   * Returns a keyed 16-byte hash that reveals only whether two requests are the same.
   * @param parameters the request's method and parameters as a JSON array
   */
  fingerprint(parameters: string, body: Uint8Array): Uint8Array;
  /** Whether a request matches a stored keyed hash. Null if the hash's secret key was deleted. */
  isFingerprintOf(fingerprint: Uint8Array, parameters: string, body: Uint8Array): boolean | null;
}

/** Returns a function that decrypts a stored value, or throws ApiError VALUE_UNREADABLE. */
export function lazyValue(
  sealer: Sealer,
  key: Uint8Array,
  sealed: Uint8Array,
): (allocate?: Allocate) => Uint8Array {
  return (allocate) => {
    try {
      return sealer.open(key, sealed, allocate);
    } catch (cause) {
      throw new ApiError("VALUE_UNREADABLE", "a stored value could not be decrypted", { cause });
    }
  };
}
