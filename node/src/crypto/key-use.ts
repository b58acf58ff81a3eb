/**
 * A file in the data directory that records which keys the data may be encrypted with. A key's ID
 * is durably recorded before the key encrypts anything, so startup detects a missing key without
 * reading any value. All keys of a loaded ring are recorded, not only the active one, because a
 * replica stores values from its peers, which may have loaded a newer ring first.
 *
 * The file is provisional until the ring is known to be the cluster's. Until then, a different ring
 * replaces it: a node that has joined with the wrong ring must be able to get the right one.
 *
 * Lines of text are appended and synced: a header with the ring's ID, then `+ id fingerprint`, `-
 * id` and `confirmed`, each with the CRC-32 of the text before it. An unterminated last line is a
 * torn write and is dropped. Any other damage is rejected.
 */
import {
  closeSync,
  existsSync,
  fsyncSync,
  ftruncateSync,
  openSync,
  readFileSync,
  renameSync,
  writeSync,
} from "node:fs";
import { dirname } from "node:path";
import { crc32 } from "node:zlib";
import { CryptoError } from "./crypto-error.ts";
import { fingerprint, type KeyRing, missingKeys } from "./key-ring.ts";
import { syncDirectory } from "./private-file.ts";

const HEADER = "kvcluster-keys-in-use 1";
const CONFIRMED = "confirmed";

export class KeyUse {
  readonly #path: string;
  #ringId: string | null = null;
  #isConfirmed = false;
  /** The fingerprint of each recorded key, by key ID. */
  readonly #noted = new Map<string, string>();
  readonly #retired = new Set<string>();

  /**
   * Reads the key-use file, if it exists.
   * @throws CryptoError KEY_USE_DAMAGED
   */
  constructor(path: string) {
    this.#path = path;
    if (existsSync(path)) this.#read();
  }

  /** Records which encryption keys a restored node uses, so that it can't start with others. */
  static record(path: string, ring: KeyRing): void {
    const keyUse = new KeyUse(path);
    keyUse.note(ring);
    keyUse.confirm();
  }

  get ids(): ReadonlySet<string> {
    return new Set(this.#noted.keys());
  }

  get isConfirmed(): boolean {
    return this.#isConfirmed;
  }

  /** Durably records that this node's key ring has been confirmed to be the cluster's. */
  confirm(): void {
    if (this.#isConfirmed) return;
    this.#append(line(CONFIRMED));
    this.#isConfirmed = true;
  }

  /** Returns an error if a ring can't decrypt everything that may be stored here, or null. */
  #mismatch(ring: KeyRing): CryptoError | null {
    if (this.#ringId === null) return null;
    if (ring.id !== this.#ringId) {
      const which = `the data is encrypted with ring ${this.#ringId}, this is ring ${ring.id}`;
      return new CryptoError("KEY_RING_CHANGED", which);
    }
    const missing = missingKeys(ring, this.#noted.keys());
    if (missing.length > 0) {
      return new CryptoError(
        "KEY_MISSING",
        `ring ${ring.id} lacks ${missing.length === 1 ? "key" : "keys"} ${missing.join(", ")}, ` +
          "which the data may be encrypted with; put it back (it need not be active)",
      );
    }
    for (const [id, known] of this.#noted) {
      if (fingerprint(ring, id) !== known) {
        const which = `key ${id} of ring ${ring.id} is not the key that the data is encrypted with`;
        return new CryptoError("KEY_RING_CHANGED", which);
      }
    }
    return null;
  }

  /**
   * Durably records the IDs of a key ring's encryption keys that aren't recorded yet.
   * @param sealing the key of the ring that encrypts values from now on
   * @throws CryptoError KEY_RING_CHANGED or KEY_MISSING, if it differs from the cluster's ring
   */
  note(ring: KeyRing, sealing: string = ring.active): void {
    const mismatch = this.#mismatch(ring);
    if (mismatch !== null && this.#isConfirmed) throw mismatch;
    if (mismatch !== null || this.#ringId === null) this.#create(ring.id);
    const present = [ring.active, sealing];
    const added = [...ring.keys.keys()].filter(
      (id) => !this.#noted.has(id) && (present.includes(id) || !this.#retired.has(id)),
    );
    if (added.length === 0) return;
    const lines = added.map((id) => [id, fingerprint(ring, id)] as const);
    this.#append(lines.map(([id, print]) => line(`+ ${id} ${print}`)).join(""));
    for (const [id, print] of lines) {
      this.#noted.set(id, print);
      this.#retired.delete(id);
    }
  }

  /**
   * Allows rings without this key from now on. Call it only when no value in the cluster uses the
   * key: a rotation has finished on every member, and the log before it is deleted. The key is
   * recorded again if it becomes the active key or the cluster's encryption key.
   */
  retire(id: string): void {
    if (!this.#noted.has(id)) return;
    this.#append(line(`- ${id}`));
    this.#noted.delete(id);
    this.#retired.add(id);
  }

  /** Writes a temporary file and renames it, so that a crash never leaves a partial file. */
  #create(ringId: string): void {
    const beside = `${this.#path}.new`;
    const file = openSync(beside, "w", 0o600);
    try {
      writeSync(file, line(`${HEADER} ${ringId}`));
      fsyncSync(file);
    } finally {
      closeSync(file);
    }
    renameSync(beside, this.#path);
    syncDirectory(dirname(this.#path));
    this.#ringId = ringId;
    this.#noted.clear();
    this.#retired.clear();
  }

  #append(text: string): void {
    const file = openSync(this.#path, "a");
    try {
      writeSync(file, text);
      fsyncSync(file);
    } finally {
      closeSync(file);
    }
  }

  #read(): void {
    const text = readFileSync(this.#path, "latin1");
    const wholeBytes = text.lastIndexOf("\n") + 1;
    if (wholeBytes < text.length) this.#cutTornTail(wholeBytes);
    const lines = text.slice(0, wholeBytes).split("\n").slice(0, -1);
    for (const [at, whole] of lines.entries()) {
      const content = checked(whole);
      if (content === null || !this.#take(content, at === 0)) {
        const where = `keys-in-use note ${this.#path}: line ${at + 1} is damaged`;
        throw new CryptoError("KEY_USE_DAMAGED", where);
      }
    }
    if (lines.length === 0) {
      const what = `keys-in-use note ${this.#path}: the file is unexpectedly empty`;
      throw new CryptoError("KEY_USE_DAMAGED", what);
    }
  }

  #take(content: string, isHeader: boolean): boolean {
    const words = content.split(" ");
    if (isHeader) {
      const [name, version, ringId] = words;
      if (`${name} ${version}` !== HEADER || ringId === undefined) return false;
      this.#ringId = ringId;
      return true;
    }
    if (content === CONFIRMED) {
      this.#isConfirmed = true;
      return true;
    }
    const [sign, id, print] = words;
    if (id === undefined) return false;
    if (sign === "-") {
      this.#retired.add(id);
      return this.#noted.delete(id);
    }
    if (sign !== "+" || print === undefined) return false;
    this.#retired.delete(id);
    this.#noted.set(id, print);
    return true;
  }

  #cutTornTail(wholeBytes: number): void {
    const file = openSync(this.#path, "r+");
    try {
      ftruncateSync(file, wholeBytes);
      fsyncSync(file);
    } finally {
      closeSync(file);
    }
  }
}

function checksum(content: string): string {
  return crc32(content).toString(16).padStart(8, "0");
}

function line(content: string): string {
  return `${content} ${checksum(content)}\n`;
}

/** Returns a line without its checksum, or null if the checksum doesn't match. */
function checked(whole: string): string | null {
  const at = whole.lastIndexOf(" ");
  const content = whole.slice(0, Math.max(at, 0));
  return checksum(content) === whole.slice(at + 1) ? content : null;
}
