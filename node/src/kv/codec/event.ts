/**
 * The binary format of the events that watches read, indexed by (revision, sub) like etcd's `key`
 * bucket. An event has the superseded revision, so that `prev_kv` is found without a search.
 *
 *   event  version (1), type (1 put, 2 delete), previousRevision u64 (0: the key did not exist),
 *          then the raw key up to the end
 *   block  version (1), then for each event u32 length, its key as in engine-layout.ts, the event
 *
 * A block holds consecutive events and has the key of the last one, so a seek to an event finds its
 * block. Block boundaries aren't replicated.
 */
import { ByteReader, DecodeError } from "../../codec/index.ts";
import { decodeEventKey, EVENT_KEY_BYTES, type EventPosition } from "../engine-layout.ts";
import type { Revision } from "../types.ts";
import { toRevision } from "../types.ts";
import { readU64, type Scratch, writeU64 } from "./record.ts";

const FORMAT_VERSION = 1;
const TYPE_NUMBERS = { put: 1, delete: 2 } as const;
const HEADER_BYTES = 10;

/** The format version of an event block, which is its first byte. */
export const EVENT_BLOCK_FORMAT = 1;
/** The size of the length prefix of each event in a block. */
export const EVENT_LENGTH_BYTES = 4;

/** An event as stored, without its revision. */
export interface StoredEvent {
  readonly type: "put" | "delete";
  readonly key: Uint8Array;
  /** The modRevision of the record that this event superseded, or 0 if it created the key. */
  readonly previousRevision: Revision;
}

export function eventBytes(key: Uint8Array): number {
  return HEADER_BYTES + key.length;
}

/**
 * Encodes an event into the buffer at offset `at`.
 * @returns the offset after it
 */
export function writeEvent(scratch: Scratch, at: number, event: StoredEvent): number {
  scratch.bytes[at] = FORMAT_VERSION;
  scratch.bytes[at + 1] = TYPE_NUMBERS[event.type];
  writeU64(scratch.view, at + 2, event.previousRevision);
  scratch.bytes.set(event.key, at + HEADER_BYTES);
  return at + eventBytes(event.key);
}

/**
 * Decodes one stored event.
 * @throws DecodeError if the bytes aren't an event
 */
export function decodeEvent(bytes: Uint8Array): StoredEvent {
  if (bytes.length <= HEADER_BYTES || bytes[0] !== FORMAT_VERSION) {
    throw new DecodeError(`${bytes.length} bytes of format ${bytes[0]} are no event`);
  }
  const view = new DataView(bytes.buffer, bytes.byteOffset, HEADER_BYTES);
  return {
    type: eventType(bytes[1]),
    key: bytes.subarray(HEADER_BYTES),
    previousRevision: toRevision(readU64(view, 2)),
  };
}

/**
 * Decodes a block's events in order. Their keys are views of the input.
 * @throws DecodeError
 */
export function decodeEventBlock(bytes: Uint8Array): readonly (EventPosition & StoredEvent)[] {
  const reader = new ByteReader(bytes);
  const format = reader.u8();
  if (format !== EVENT_BLOCK_FORMAT) throw new DecodeError(`event block of format ${format}`);
  const events = [];
  while (reader.remaining > 0) {
    const event = reader.bytes();
    const { revision, sub } = decodeEventKey(event.subarray(0, EVENT_KEY_BYTES));
    const { type, key, previousRevision } = decodeEvent(event.subarray(EVENT_KEY_BYTES));
    events.push({ revision, sub, type, key, previousRevision });
  }
  return events;
}

function eventType(number: number | undefined): StoredEvent["type"] {
  if (number === TYPE_NUMBERS.put) return "put";
  if (number === TYPE_NUMBERS.delete) return "delete";
  throw new DecodeError(`unknown event type ${number}`);
}
