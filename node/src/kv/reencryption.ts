/**
 * Re-encryption of all values with the cluster's current key, as part of the replicated state. The
 * leader reads and encrypts, and all members apply the same bytes. A key must never count as done
 * while its value could still use an older encryption key.
 *
 *   state    version (1), started at u64, keys done u64, revision u64, ended at u64, next
 *   next     0 for none; or 1, then the key
 *   command  started at u64, keys u32, from, next, number of values u32, values
 *   value    key, modRevision u64, sealed value
 */
import { type ByteReader, type ByteWriter, DecodeError } from "../codec/index.ts";
import type {
  ClusterSettings,
  Command,
  KvRecord,
  ReencryptedValue,
  Reencryption,
  Revision,
  StoredRecord,
} from "./types.ts";
import { toRevision } from "./types.ts";

const FORMAT_VERSION = 1;
/** Minimum encoded size of a value: a key's length, one key byte, a revision and a length. */
const VALUE_BYTES_MIN = 17;
/** The offset of the key ID in an encrypted value (crypto/value-cipher.ts), after its length. */
const ID_AT = 2;

export type ReencryptCommand = Extract<Command, { readonly type: "reencrypt" }>;

/** The log entry that is being applied, and the state before it. */
export interface ReencryptionView {
  readonly index: number;
  readonly timestampMs: number;
  readonly revision: Revision;
  readonly settings: ClusterSettings;
  get(key: Uint8Array): StoredRecord | undefined;
}

/** Whether a value may be stored. Once a re-encryption has begun, it must use the current key. */
export function isSealedForNow(
  { sealingKey, reencryption }: ClusterSettings,
  value: Uint8Array,
): boolean {
  if (reencryption === undefined || sealingKey === null) return true;
  const { id } = sealingKey;
  if (value[ID_AT - 1] !== id.length) return false;
  for (let at = 0; at < id.length; at += 1) {
    if (value[ID_AT + at] !== id.charCodeAt(at)) return false;
  }
  return true;
}

/** Yields the re-encrypted values to store: none if another leader has done this part. */
export function* valuesInForce(
  view: ReencryptionView,
  command: ReencryptCommand,
): Iterable<{
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  readonly record: StoredRecord;
}> {
  if (!isNext(view.settings, command)) return;
  for (const { key, modRevision, value } of command.values) {
    const record = view.get(key);
    if (record?.modRevision === modRevision) yield { key, value, record };
  }
}

/** Returns the re-encryption's progress after a command, or undefined if it's unchanged. */
export function reencryptionAfter(
  { index, timestampMs, revision, settings }: Omit<ReencryptionView, "get">,
  command: ReencryptCommand | { readonly type: "beginReencryption" },
): Reencryption | undefined {
  if (command.type === "beginReencryption") {
    // Don't start again: all values written since the last start already use the current key.
    if (settings.reencryption !== undefined || settings.sealingKey === null) return undefined;
    const next = new Uint8Array(0);
    return { startedAt: index, keysDone: 0, next, revision: toRevision(0), endedAtMs: 0 };
  }
  const { reencryption } = settings;
  if (reencryption === undefined || !isNext(settings, command)) return undefined;
  // Copy the key, because the command is a view that would keep a whole log block in memory.
  const next = command.next === null ? null : new Uint8Array(command.next);
  const keysDone = reencryption.keysDone + command.keys;
  const isDone = next === null;
  return {
    ...reencryption,
    keysDone,
    next,
    ...(isDone ? { revision, endedAtMs: timestampMs } : {}),
  };
}

/** Returns a completed re-encryption for an empty store, so that its first key starts none. */
export function nothingToReencrypt({
  index,
  timestampMs,
}: Omit<ReencryptionView, "get">): Reencryption {
  return {
    ...{
      startedAt: index,
      keysDone: 0,
      next: null,
      revision: toRevision(0),
      endedAtMs: timestampMs,
    },
  };
}

function isNext({ reencryption }: ClusterSettings, { startedAt, from }: ReencryptCommand): boolean {
  return (
    reencryption?.startedAt === startedAt &&
    reencryption.next !== null &&
    reencryption.next.length === from.length &&
    reencryption.next.every((byte, at) => byte === from[at])
  );
}

/** Returns the record with its re-encrypted value. All other fields stay the same. */
export function withValue(record: StoredRecord, value: Uint8Array): KvRecord {
  const { modRevision, createRevision, version, lease } = record;
  return { modRevision, createRevision, version, lease, value };
}

export function writeReencryption(writer: ByteWriter, state: Reencryption): void {
  writer.u8(FORMAT_VERSION).u64(state.startedAt).u64(state.keysDone);
  writer.u64(state.revision).u64(state.endedAtMs);
  writeNext(writer, state.next);
}

/** Decodes the stored progress of a re-encryption. @throws DecodeError */
export function readReencryption(reader: ByteReader): Reencryption {
  const format = reader.u8();
  if (format !== FORMAT_VERSION) throw new DecodeError(`re-encryption of format ${format}`);
  const [startedAt, keysDone] = [reader.u64(), reader.u64()];
  const [revision, endedAtMs] = [toRevision(reader.u64()), reader.u64()];
  const next = readNext(reader);
  const copied = next === null ? null : new Uint8Array(next);
  return { startedAt, keysDone, revision, endedAtMs, next: copied };
}

export function reencryptBytes({ from, next, values }: ReencryptCommand): number {
  return values.reduce(
    (sum, { key, value }) => sum + VALUE_BYTES_MIN + key.length + value.length,
    32 + from.length + (next?.length ?? 0),
  );
}

export function writeReencrypt(writer: ByteWriter, command: ReencryptCommand): void {
  writer.u64(command.startedAt).u32(command.keys).bytes(command.from);
  writeNext(writer, command.next);
  writer.u32(command.values.length);
  for (const { key, modRevision, value } of command.values) {
    writer.bytes(key).u64(modRevision).bytes(value);
  }
}

/** Decodes a re-encryption command. @throws DecodeError */
export function readReencrypt(reader: ByteReader): ReencryptCommand {
  const [startedAt, keys, from] = [reader.u64(), reader.u32(), reader.bytes()];
  const next = readNext(reader);
  const count = reader.u32();
  // Check the count before allocating, so that a damaged one can't allocate gigabytes.
  if (count * VALUE_BYTES_MIN > reader.remaining) {
    throw new DecodeError(`${count} values do not fit in ${reader.remaining} bytes`);
  }
  const values: ReencryptedValue[] = [];
  for (let at = 0; at < count; at += 1) {
    const key = reader.bytes();
    if (key.length === 0) throw new DecodeError(`empty key before byte ${reader.offset}`);
    values.push({ key, modRevision: toRevision(reader.u64()), value: reader.bytes() });
  }
  return { type: "reencrypt", startedAt, from, next, keys, values };
}

function writeNext(writer: ByteWriter, next: Uint8Array | null): void {
  writer.u8(next === null ? 0 : 1);
  if (next !== null) writer.bytes(next);
}

function readNext(reader: ByteReader): Uint8Array | null {
  const flag = reader.u8();
  if (flag > 1) throw new DecodeError(`next key marked with ${flag}`);
  return flag === 0 ? null : reader.bytes();
}
