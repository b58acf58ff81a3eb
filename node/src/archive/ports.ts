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

/** Whether a put has failed for lack of space. Each server has its own words for that. */
export function isFull({ code, message }: { code: string; message: string }): boolean {
  // A message begins with the bucket's name or the directory's path.
  const reason = message.slice(message.indexOf(": ") + 1);
  return (
    /^(ENOSPC|EDQUOT|HTTP_507)$|Quota|StorageFull|InsufficientStorage/.test(code) ||
    /\bquota\b|cap exceeded|no space left|HTTP 507/i.test(reason)
  );
}

/** The contents of one directory, in any order. Names are relative to it, and have no slash. */
export interface Listing {
  readonly objects: readonly { readonly name: string; readonly bytes: number }[];
  /** May include some that have been emptied. */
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
  /** Returns null if the object doesn't exist. The caller owns the result's memory. */
  get(path: string): Promise<Uint8Array | null>;
  /** A directory that doesn't exist is empty. A bucket that doesn't exist is an error. */
  list(directory: string): Promise<Listing>;
  /** Succeeds if the object doesn't exist. */
  delete(path: string): Promise<void>;
}

/** Encrypts whole objects, and binds each to its path. */
export interface ObjectCipher {
  seal(path: string, plain: Uint8Array): Uint8Array;
  /**
   * May overwrite `sealed`.
   * @throws ArchiveError ARCHIVE_DAMAGED, ARCHIVE_KEY_MISSING, NEWER_VERSION
   */
  open(path: string, sealed: Uint8Array): Promise<Uint8Array>;
}

/** An archive, and the keys for its objects. */
export interface Archive {
  readonly store: ObjectStore;
  readonly cipher: ObjectCipher;
}

/** An encryption key in a form that outlives the key ring. */
export interface RecoverableKey {
  /** Changes with the key, and with whoever can decrypt it. */
  readonly name: string;
  encrypt(): Promise<Uint8Array>;
}
