/** Decodes committed entries, in portions that fit in memory. */
import { DecodeError, NewerVersionError } from "../../codec/index.ts";
import { decodeCommand, keysRead, readsRange } from "../../kv/index.ts";
import type { Entry } from "../../raft/index.ts";
import { corrupt, newerVersion } from "../errors.ts";

type Decoded = ReturnType<typeof decodeCommand>;

function decodeEntry(entry: Entry): Decoded | null {
  return entry.type === "command" ? decodeFromLog(entry, decodeCommand) : null;
}

/** @throws StorageError CORRUPT, NEWER_VERSION */
export function decodeFromLog<T>(entry: Entry, decode: (bytes: Uint8Array) => T): T {
  try {
    return decode(entry.data);
  } catch (cause) {
    if (cause instanceof NewerVersionError) throw newerVersion(`log entry ${entry.index}`, cause);
    if (!(cause instanceof DecodeError)) throw cause;
    throw corrupt(
      `log entry ${entry.index} of term ${entry.term}`,
      `${entry.type} does not decode: ${cause.message}`,
      cause,
    );
  }
}

interface DecodedEntry {
  readonly entry: Entry;
  readonly decoded: Decoded | null;
}

/**
 * Cuts entries so that the records which a portion reads fit in memory: deletes are short, and one
 * message from the log can hold a hundred thousand. A range delete ends its portion.
 */
export function* portionsOf(entries: Iterable<Entry>, keysMax: number): Iterable<DecodedEntry[]> {
  let portion: DecodedEntry[] = [];
  let keys = 0;
  for (const entry of entries) {
    const decoded = decodeEntry(entry);
    portion.push({ entry, decoded });
    if (decoded === null) continue;
    // A command without keys takes memory, too.
    keys += readsRange(decoded.command) ? keysMax : Math.max(1, keysRead(decoded.command).length);
    if (keys < keysMax) continue;
    yield portion;
    portion = [];
    keys = 0;
  }
  if (portion.length > 0) yield portion;
}
