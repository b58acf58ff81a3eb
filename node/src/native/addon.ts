/**
 * Loads the optional native add-on (addon.cc), which scripts/addon.ts builds. Without it, crypto/
 * and storage/engine/ do the same more slowly. Every function throws an Error for a bad argument.
 */
import module from "node:module";

/** The add-on's API version. Raise it with every change, so that an older build is ignored. */
const INTERFACE_VERSION = 7;

type Cipher = { readonly __native: "cipher" };
type Scan = { readonly __native: "scan" };
/** A table file that is being written. */
export type Table = { readonly __native: "table" };

/** Encrypts or decrypts one record. The arguments are the same as in `Gcm` (crypto/gcm.ts). */
type Crypt = (cipher: Cipher, ...buffers: [Uint8Array, Uint8Array, Uint8Array]) => boolean;

/** AES-256-GCM with a context that keeps the expanded key. */
export interface CipherAddon {
  readonly version: number;
  createCipher(key: Uint8Array): Cipher;
  readonly seal: Crypt;
  readonly open: Crypt;
}

/**
 * Reads RocksDB with one allocation for each call. `database` is the binding's handle, and must be
 * open. In a packed list, each item has a length prefix (int32, little-endian; -1: missing).
 */
export interface StorageAddon {
  /**
   * Reads many keys, packed in one buffer like the result. Stops after `msMax`, unless 0.
   * @returns the result's length if it fits in `target`, or else a new buffer
   */
  getMany(
    ...call: [database: bigint, keys: Uint8Array, msMax: number, target: Uint8Array]
  ): number | Buffer;
  /** Reads packed keys from the memtables and the block cache, up to the first that isn't there. */
  getCached(database: bigint, keys: Uint8Array): Buffer;
  /** Creates an iterator that stops before `end`. */
  openScan(database: bigint, end: Uint8Array, fillsCache: 0 | 1): Scan;
  seekScan(scan: Scan, key: Uint8Array): void;
  /** Returns alternating keys and values, packed. Stops after the row that exceeds `bytesMax`. */
  readScan(scan: Scan, rowsMax: number, bytesMax: number): Buffer;
  /** Skips up to `rowsMax` rows, and returns their number. */
  skipScan(scan: Scan, rowsMax: number): number;
  /** Advances a scan past a limited number of deleted rows. Returns false if more follow. */
  skipDeleted(scan: Scan): boolean;
  closeScan(scan: Scan): void;
  /** Writes a batch in RocksDB's own format. */
  write(database: bigint, batch: Uint8Array, syncs: 0 | 1): void;
  /**
   * Writes and syncs a table file with the database's options, in another thread.
   * @param rows alternating keys and values, packed and ascending; at least one row. It's copied.
   */
  writeTable(database: bigint, path: Uint8Array, rows: Uint8Array): Table;
  /** Waits until the file is written, and moves it into the database. */
  ingestTable(database: bigint, table: Table): void;
  /** Waits for the thread that writes the table file, and ignores its result. */
  closeTable(table: Table): void;
  /** Starts flushing the memtables. If `waits` is 1, it blocks until the flush is done. */
  startFlush(database: bigint, waits: 0 | 1): void;
  /** Sets the block cache's capacity, up to its initial one. Empties a cache that is far above it. */
  resizeCache(database: bigint, bytes: number): void;
  /** Returns how many blocks this thread has read from the block cache, or else from files. */
  countBlocks(fromCache: 0 | 1): number;
  /** Changes options (`name=value;name=value`) of a database that nothing has used yet. */
  reopen(database: bigint, options: Uint8Array): void;
}

/** Returns unused memory to the system. A function does nothing on a platform that lacks it. */
export interface MemoryAddon {
  /** Starts an incremental garbage collection that also shrinks the calling thread's heap. */
  shrinkHeap(): void;
  /** Releases the free pages that `malloc` has kept. */
  trim(): void;
}

/** The parts of the add-on. Each is null if it's unavailable. */
export interface Addon {
  readonly cipher: CipherAddon | null;
  readonly memory: MemoryAddon | null;
  readonly storage: StorageAddon | null;
  /** Why the add-on didn't load. Empty if it loaded. */
  readonly problem: string;
}

const NO_PARTS = { cipher: null, memory: null, storage: null };

function load(path: string): Addon {
  if (path === "off") return { ...NO_PARTS, problem: "KV_ADDON is off" };
  const requireHere = module.createRequire(import.meta.url);
  try {
    // The add-on links to this library by name, so it must be loaded first.
    requireHere("rocksdb/binding.js");
    const loaded: MemoryAddon & (CipherAddon | (CipherAddon & StorageAddon)) = requireHere(path);
    if (loaded.version !== INTERFACE_VERSION) throw new Error("it's outdated: run make build");
    const storage = "getMany" in loaded ? loaded : null;
    return { cipher: loaded, memory: loaded, storage, problem: "" };
  } catch (error) {
    return { ...NO_PARTS, problem: String(error).replace(/\n.*/s, "") };
  }
}

/** The loaded add-on. The environment variable `KV_ADDON` names another build, or is `off`. */
export const addon: Addon = load(
  process.env["KV_ADDON"] || `rocksdb/addon/${process.platform}-${process.arch}.node`,
);
