/**
 * Re-encryption of all values with the cluster's current key, as part of the replicated state. The
 * leader reads and encrypts, and all members apply the same bytes. A key must never count as done
 * while its value could still use an older encryption key.
 */
import type {
  ClusterSettings,
  Command,
  KvRecord,
  Reencryption,
  Revision,
  StoredRecord,
} from "./types.ts";
import { toRevision } from "./types.ts";

/** The offset of the key ID in an encrypted value (crypto/value-cipher.ts), after its length. */
const ID_AT = 2;

export type ReencryptCommand = Extract<Command, { readonly type: "reencrypt" }>;

/** What a re-encryption command reads: its log entry's index and time, and the current state. */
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

/** Yields a command's re-encrypted values to store, or none if the command is outdated. */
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
    // Don't begin re-encryption if it has already begun, or the cluster has no encryption key.
    if (settings.reencryption !== undefined || settings.sealingKey === null) return undefined;
    const next = new Uint8Array(0);
    return { startedAt: index, keysDone: 0, next, revision: toRevision(0), endedAtMs: 0 };
  }
  const { reencryption } = settings;
  if (reencryption === undefined || !isNext(settings, command)) return undefined;
  // Copy the next key's bytes, because they're a view that keeps a whole log block in memory.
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

/** Returns a re-encryption status of "done", for a store that has no values to re-encrypt. */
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

function isNext(settings: ClusterSettings, { startedAt, from }: ReencryptCommand): boolean {
  const { reencryption, ledger } = settings;
  // A part that was prepared earlier may still store a value with the old key.
  if (ledger?.parts.some(({ index }) => index < startedAt)) return false;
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
