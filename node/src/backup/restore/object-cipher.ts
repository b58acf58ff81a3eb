/**
 * Encrypts an object like a value (AES-256-GCM with a salted subkey), with its path in place of the
 * key name. So a changed, truncated or renamed object fails to open. The header's checksum and the
 * key's fingerprint tell damage from a newer format or a wrong key.
 *
 *   "KVA" · version u8 · length u8 · "RING KEY FINGERPRINT" · CRC32 · as in crypto/value-cipher.ts
 */
import { crc32 } from "node:zlib";
import { ArchiveError } from "../../archive/index.ts";
import { CryptoError, type KeyRing, keyOf, ValueCipher } from "../../crypto/index.ts";

const MAGIC = "KVA";
const VERSION = 1;
const NAME_AT = MAGIC.length + 2;
const CHECKSUM_BYTES = 4;

export interface KeyName {
  readonly ringId: string;
  readonly keyId: string;
  readonly fingerprint: string;
}

const derived = new WeakMap<KeyRing, { cipher: ValueCipher; names: readonly KeyName[] }>();

function derive(ring: KeyRing) {
  const found = derived.get(ring) ?? {
    // Encrypt backups under a distinct key ring ID, so a client's value can't pass as a backup.
    cipher: new ValueCipher({ ...ring, id: `${ring.id}/archive` }),
    names: [...ring.keys.keys()].map((keyId) => ({
      ringId: ring.id,
      keyId,
      fingerprint: keyOf(ring, keyId).fingerprint,
    })),
  };
  derived.set(ring, found);
  return found;
}

/** Returns a key's fingerprint, or "" if the ring has no such key. */
export function fingerprintOf(ring: KeyRing, keyId: string): string {
  return derive(ring).names.find((one) => one.keyId === keyId)?.fingerprint ?? "";
}

export function hasKey(ring: KeyRing, { keyId, fingerprint }: KeyName): boolean {
  return fingerprintOf(ring, keyId) === fingerprint;
}

function checksumOf(header: Uint8Array): Buffer {
  const checksum = Buffer.alloc(CHECKSUM_BYTES);
  checksum.writeUInt32BE(crc32(header));
  return checksum;
}

/**
 * Encrypts an archive object, and binds it to its path.
 * @throws CryptoError KEY_MISSING
 */
export function sealObject(
  { ring, keyId }: { readonly ring: KeyRing; readonly keyId: string },
  path: string,
  plain: Uint8Array,
): Uint8Array {
  const { cipher } = derive(ring);
  cipher.sealWith(keyId);
  const name = Buffer.from(`${ring.id} ${keyId} ${fingerprintOf(ring, keyId)}`);
  const header = Buffer.concat([Buffer.from(MAGIC), Buffer.of(VERSION, name.length), name]);
  return Buffer.concat([header, checksumOf(header), cipher.seal(Buffer.from(path), plain)]);
}

/**
 * Decrypts in place, so `sealed` is lost even if it fails.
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
  const [version = 0, nameBytes = 0] = bytes.subarray(MAGIC.length, NAME_AT);
  const header = bytes.subarray(0, NAME_AT + nameBytes);
  const recordAt = header.length + CHECKSUM_BYTES;
  if (!checksumOf(header).equals(bytes.subarray(header.length, recordAt))) throw damaged();
  if (version > VERSION) {
    const why = `${path} has format ${version}, and needs a newer KVCluster`;
    throw new ArchiveError("NEWER_VERSION", why);
  }
  const [, ringId, keyId, fingerprint] =
    /^([\w.-]+) ([\w.-]+) (\w+)$/.exec(header.toString("latin1", NAME_AT)) ?? [];
  if (!ringId || !keyId || !fingerprint) throw damaged();
  const { cipher } = derive(await findRing({ ringId, keyId, fingerprint }));
  const record = new Uint8Array(bytes.buffer, bytes.byteOffset + recordAt, bytes.length - recordAt);
  try {
    return cipher.open(Buffer.from(path), record, "in place");
  } catch (error) {
    throw error instanceof CryptoError ? damaged() : error;
  }
}

export function keyMissing({ ringId, keyId, fingerprint }: KeyName, advice: string): ArchiveError {
  const key = `key ${keyId} of ring ${ringId} (fingerprint ${fingerprint})`;
  return new ArchiveError("ARCHIVE_KEY_MISSING", `the archive needs ${key}: ${advice}`);
}
