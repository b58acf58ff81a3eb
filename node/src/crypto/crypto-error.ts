/** Errors of keys and encrypted values, with stable codes. */

export type CryptoErrorCode =
  /** The key ring file cannot be read. */
  | "KEY_RING_UNREADABLE"
  /** The key ring file can be read or written by others than its owner. */
  | "KEY_RING_PERMISSIONS"
  /** The key ring file is not what the format says. */
  | "KEY_RING_INVALID"
  /** The key ring has a key that the key service has yet to decrypt: try again soon. */
  | "KEY_WRAPPED"
  /** The key service doesn't respond, or rejects. */
  | "KEY_SERVICE_UNAVAILABLE"
  /** The ring, or the key under a known id, isn't the one that encrypted the data. */
  | "KEY_RING_CHANGED"
  /** Data is sealed with a key that the ring does not have; the message names its id. */
  | "KEY_MISSING"
  /** The ring lacks the key that the cluster seals with, or no such key is known yet. */
  | "SEALING_KEY_MISSING"
  /** The record of the keys in use is damaged before its end. */
  | "KEY_USE_DAMAGED"
  /** A sealed value is shorter than its own header says. */
  | "RECORD_TRUNCATED"
  /** A sealed value has a format that this version does not know. */
  | "RECORD_VERSION"
  /** A sealed value is not authentic: damaged, moved to another key name, or of another ring. */
  | "RECORD_REJECTED";

/** The message never holds key material, a value or a key name. */
export class CryptoError extends Error {
  override readonly name = "CryptoError";
  readonly code: CryptoErrorCode;

  constructor(code: CryptoErrorCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
  }
}
