/**
 * Encrypts an object like a value (AES-256-GCM with a salted subkey), with its path in place of the
 * key name. So a changed, truncated or renamed object fails to open.
 *
 *   "KVA" · version u8 · ring ID length u8 · ring ID · as in crypto/value-cipher.ts
 */
import { ArchiveError } from "../../archive/index.ts";
import { CryptoError, type KeyRing, keyIdOf, ValueCipher } from "../../crypto/index.ts";

const MAGIC = "KVA";
const VERSION = 1;
const RING_AT = MAGIC.length + 2;

export interface KeyName {
  readonly ringId: string;
  readonly keyId: string;
}

const ciphers = new WeakMap<KeyRing, ValueCipher>();

function cipherOf(ring: KeyRing): ValueCipher {
  // No ring ID has a slash, so no value that a client stores is a valid object.
  const cipher = ciphers.get(ring) ?? new ValueCipher({ ...ring, id: `${ring.id}/archive` });
  ciphers.set(ring, cipher);
  return cipher;
}

/** @throws CryptoError KEY_MISSING */
export function sealObject(
  { ring, keyId }: { readonly ring: KeyRing; readonly keyId: string },
  path: string,
  plain: Uint8Array,
): Uint8Array {
  const cipher = cipherOf(ring);
  cipher.sealWith(keyId);
  const header = [Buffer.from(MAGIC), Buffer.of(VERSION, ring.id.length), Buffer.from(ring.id)];
  return Buffer.concat([...header, cipher.seal(Buffer.from(path), plain)]);
}

/**
 * @param findRing returns a ring with the key, or throws
 * @throws ArchiveError ARCHIVE_DAMAGED, NEWER_VERSION
 */
export async function openObject(
  findRing: (key: KeyName) => Promise<KeyRing>,
  path: string,
  sealed: Uint8Array,
): Promise<Uint8Array> {
  const bytes = Buffer.from(sealed.buffer, sealed.byteOffset, sealed.length);
  const damaged = (): Error => new ArchiveError("ARCHIVE_DAMAGED", `${path} is damaged`);
  const [version = 0, ringBytes = 0] = bytes.subarray(MAGIC.length, RING_AT);
  if (bytes.toString("latin1", 0, MAGIC.length) !== MAGIC || version < VERSION) throw damaged();
  if (version > VERSION)
    throw new ArchiveError(
      "NEWER_VERSION",
      `${path} has format ${version}, and needs a newer KVCluster`,
    );
  const record = bytes.subarray(RING_AT + ringBytes);
  try {
    const key = {
      ringId: bytes.toString("latin1", RING_AT, RING_AT + ringBytes),
      keyId: keyIdOf(record),
    };
    if (!/^[\w.-]+$/.test(key.ringId + key.keyId)) throw damaged();
    return cipherOf(await findRing(key)).open(Buffer.from(path), record);
  } catch (error) {
    throw error instanceof CryptoError && error.code.startsWith("RECORD_") ? damaged() : error;
  }
}

export function keyMissing({ ringId, keyId }: KeyName, advice: string): ArchiveError {
  return new ArchiveError(
    "ARCHIVE_KEY_MISSING",
    `the archive needs key ${keyId} of ring ${ringId}: ${advice}`,
  );
}
