/** What the archive needs from outside: an object store and encryption. */

/** An expected failure. `code` is one of ours (docs/operations/archive.md), or the server's own. */
export class ArchiveError extends Error {
  override readonly name = "ArchiveError";
  readonly code: string;

  constructor(code: string, message: string, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
  }
}

/** Reports whether a put failed for lack of space, which each server phrases differently. */
export function isFull({ code, message }: { code: string; message: string }): boolean {
  // Strip the bucket's name or the directory's path from the start of the message.
  const reason = message.slice(message.indexOf(": ") + 1);
  return (
    /^(ENOSPC|EDQUOT|HTTP_507)$|Quota|StorageFull|InsufficientStorage/.test(code) ||
    /\bquota\b|cap exceeded|no space left|HTTP 507/i.test(reason)
  );
}

/** The contents of one directory, in any order. Names are relative to it, and have no slash. */
export interface Listing {
  readonly objects: readonly { readonly name: string; readonly bytes: number }[];
  /** The names of the subdirectories, possibly including some that have been emptied. */
  readonly directories: readonly string[];
}

/**
 * A bucket or a directory. Paths are relative to its prefix, with slashes only between their parts.
 * Every call ends within a time limit, and fails only with an ArchiveError. A put or a delete that
 * has failed may still take effect. Nothing depends on conditional writes or on a listing's order.
 */
export interface ObjectStore {
  /** Stores an object atomically and durably. */
  put(path: string, bytes: Uint8Array): Promise<void>;
  /** Downloads an object, or returns null if it doesn't exist. The caller owns the buffer. */
  get(path: string): Promise<Uint8Array | null>;
  /** Lists a directory. A missing directory is empty, but a missing bucket is an error. */
  list(directory: string): Promise<Listing>;
  /** Deletes an object. It also succeeds if the object doesn't exist. */
  delete(path: string): Promise<void>;
}

/** Encrypts whole objects, and binds each to its path. */
export interface ObjectCipher {
  seal(path: string, plain: Uint8Array): Uint8Array;
  /**
   * Decrypts an object, and may overwrite `sealed`.
   * @throws ArchiveError ARCHIVE_DAMAGED, ARCHIVE_KEY_MISSING, NEWER_VERSION
   */
  open(path: string, sealed: Uint8Array): Promise<Uint8Array>;
}

/** A backup archive: its object store, and the cipher that encrypts its objects. */
export interface Archive {
  readonly store: ObjectStore;
  readonly cipher: ObjectCipher;
}

/** An encrypted copy of an encryption key, archived in case the key ring is lost. */
export interface RecoverableKey {
  /** The key's object name. It changes if the key changes, or who can decrypt it. */
  readonly name: string;
  encrypt(): Promise<Uint8Array>;
}
