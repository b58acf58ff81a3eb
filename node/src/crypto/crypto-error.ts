/** Errors of keys and encrypted values, with stable codes. */

export type CryptoErrorCode =
  /** The key ring file cannot be read. */
  | "KEY_RING_UNREADABLE"
  /** Users other than its owner can read or write the key ring file. */
  | "KEY_RING_PERMISSIONS"
  /** The key ring file is malformed. */
  | "KEY_RING_INVALID"
  /** The key ring has a key that the key service has yet to decrypt: try again soon. */
  | "KEY_WRAPPED"
  /** The key service doesn't respond, or rejects the request. */
  | "KEY_SERVICE_UNAVAILABLE"
  /** The ring, or the key under a known id, isn't the one that encrypted the data. */
  | "KEY_RING_CHANGED"
  /** Data is encrypted with a key that isn't in the ring. The message names the key's ID. */
  | "KEY_MISSING"
  /** The ring lacks the cluster's encryption key, or the node doesn't know that key yet. */
  | "SEALING_KEY_MISSING"
  /** The file that records the keys in use is damaged before its last line. */
  | "KEY_USE_DAMAGED"
  /** An encrypted value is shorter than its header says. */
  | "RECORD_TRUNCATED"
  /** An encrypted value has a format that this version doesn't know. */
  | "RECORD_VERSION"
  /** An encrypted value fails authentication: it's damaged, or from another key name or ring. */
  | "RECORD_REJECTED";

/** An encryption error. Its message never contains key material, a value or a key name. */
export class CryptoError extends Error {
  override readonly name = "CryptoError";
  readonly code: CryptoErrorCode;

  constructor(code: CryptoErrorCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
  }
}
