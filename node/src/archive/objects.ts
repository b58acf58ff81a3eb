/** The contents of an archive's objects, before they are encrypted. */
import { ByteReader, type ByteWriter, bytes, type Format, list, or, u64 } from "../codec/index.ts";
import { readHeader } from "../kv/index.ts";
import { type Entry, entryTypeFormat, toLogIndex, toTerm } from "../raft/index.ts";
import type { Subject } from "./names.ts";
import { type Archive, ArchiveError } from "./ports.ts";

export const NO_BYTES: Uint8Array = new Uint8Array(0);

/** A part of a full backup: chunks of a snapshot (mvcc/snapshot/format.ts). */
export const partFormat: Format<readonly Uint8Array[]> = list(bytes);

const hashFormat = or(u64, null);

/** A segment is its entries (type, term, data), followed by the state hash if that is known. */
export function writeEntry(writer: ByteWriter, { type, term, data }: Entry): void {
  entryTypeFormat.write(writer, type);
  writer.u64(term).bytes(data);
}

export function finishSegment(writer: ByteWriter, hash: number | null): Uint8Array {
  hashFormat.write(writer, hash);
  return writer.finish();
}

export interface SegmentContents {
  readonly entries: readonly Entry[];
  /** The leader's state hash after the last entry. */
  readonly hash: number | null;
}

export function decodeSegment(plain: Uint8Array, first: number, last: number): SegmentContents {
  const reader = new ByteReader(plain);
  const entries: Entry[] = [];
  for (let index = first; index <= last; index += 1) {
    const type = entryTypeFormat.read(reader);
    entries.push({
      index: toLogIndex(index),
      type,
      term: toTerm(reader.u64()),
      data: reader.bytes(),
    });
  }
  return { entries, hash: hashFormat.read(reader) };
}

/** Returns the timestamp that the leader gave a log entry, or 0 if the entry isn't a command. */
export function timeOf({ type, data }: Entry): number {
  return type === "command" ? readHeader(data).timestampMs : 0;
}

/** A listed object is missing or fails its authentication. */
export class DamageError extends ArchiveError {
  readonly directory: string;
  /** The full backup or segment that the damaged object belongs to. */
  readonly subject: Subject;

  constructor(path: string, what: string, { id, index }: Subject) {
    super(
      "ARCHIVE_DAMAGED",
      `the object ${path} is ${what}: put it back, or restore another point`,
    );
    this.directory = path.slice(0, path.indexOf("/"));
    this.subject = { id, index };
  }
}

/**
 * Reads and decrypts an object, retrying once before it reports damage.
 * @throws ArchiveError
 */
export async function readObject(
  { store, cipher }: Archive,
  path: string,
  subject: Subject,
): Promise<Uint8Array> {
  for (let attempt = 0; attempt < 2; attempt += 1) {
    const sealed = await store.get(path);
    if (sealed === null) throw new DamageError(path, "missing", subject);
    try {
      return await cipher.open(path, sealed);
    } catch (error) {
      if (!(error instanceof ArchiveError && error.code === "ARCHIVE_DAMAGED")) throw error;
    }
  }
  throw new DamageError(path, "damaged", subject);
}
