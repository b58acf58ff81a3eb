/**
 * The outer format of a backup file, for the node that writes it and for everything that reads it.
 *
 *   "KVBACKUP" · u8 version · u32 length · JSON header · (u32 length · chunk)* · end
 *   end: u32 0 · u64 bytes before the end · CRC-32 u32 of them
 *
 * In the backup of a sharded store, each chunk begins with its shard's number (u8), and the header
 * has the state of each shard.
 *
 * A file without the right end is not a backup, whatever else is in it. Numbers are big-endian.
 */

/** The first bytes of a backup file. */
export const BACKUP_MAGIC = "KVBACKUP";
/** The format version that nodes write. */
export const BACKUP_VERSION = 1;
/** The format version of a backup with several shards. */
export const BACKUP_VERSION_SHARDED = 2;
/** Maximum size of a backup file's header, which lists the key ranges of all shards. */
export const BACKUP_HEADER_BYTES_MAX: number = 32 * 1024 * 1024;
/** The size of the record that ends a backup file. */
export const BACKUP_END_BYTES = 16;

const BYTES_AT = 4;
const CRC_AT = 12;

/** Length and CRC-32 of everything before the end record. */
export interface BackupTotals {
  readonly bytes: number;
  readonly crc: number;
}

/** Encodes the record that ends a backup file, from the file's length and checksum. */
export function encodeBackupEnd({ bytes, crc }: BackupTotals): Uint8Array<ArrayBuffer> {
  const end = new Uint8Array(BACKUP_END_BYTES);
  const view = new DataView(end.buffer);
  view.setBigUint64(BYTES_AT, BigInt(bytes));
  view.setUint32(CRC_AT, crc);
  return end;
}

/** Reports whether `end` is the end record of a backup file with these totals. */
export function isBackupEnd(end: Uint8Array, totals: BackupTotals): boolean {
  const expected = encodeBackupEnd(totals);
  return end.length === expected.length && expected.every((byte, at) => byte === end[at]);
}
