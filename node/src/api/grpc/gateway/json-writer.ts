/**
 * Converts a response from Protocol Buffers to JSON as its bytes arrive, in constant memory.
 * Libraries convert whole messages, and one message can hold a whole range of the store.
 *
 * Both formats omit default values, so each field on the wire becomes one field in JSON.
 */
import { definitionOf, type JsonField, type JsonSchema, schemaOf } from "./schema.ts";

/** A message whose conversion has begun but isn't finished. */
interface OpenMessage {
  readonly schema: JsonSchema;
  /** Offset of the message's end in the whole response. */
  readonly end: number;
  readonly written: JsonField[];
}

/** Seven bytes of a varint have 49 bits, which a double holds exactly. */
const EXACT_VARINT_BYTES = 7;

function closingOf({ written }: OpenMessage): string {
  return written.at(-1)?.isRepeated ? "]}" : "}";
}

/** Returns the JSON text that precedes a value of the field. */
function beginValue({ written }: OpenMessage, field: JsonField): string {
  const last = written.at(-1);
  if (last === field && field.isRepeated) return ",";
  if (written.includes(field)) throw new Error(`a response has ${field.name} in two places`);
  written.push(field);
  const comma = last?.isRepeated ? "]," : ",";
  return `${last === undefined ? "" : comma}"${field.protoName}":${field.isRepeated ? "[" : ""}`;
}

/** Converts one message. Its input can be split anywhere. */
export class JsonWriter {
  #message: OpenMessage;
  readonly #parents: OpenMessage[] = [];
  #opening = "{";
  #input: Buffer = Buffer.alloc(0);
  /** The offset in the whole protobuf response of the chunk that is being converted. */
  #offset = 0;
  #at = 0;
  /** Remaining length of the `bytes` value that is being converted, or null outside of one. */
  #valueBytes: number | null = null;

  constructor(codec: object) {
    this.#message = { schema: schemaOf(codec), end: Number.POSITIVE_INFINITY, written: [] };
  }

  /** The text that completes the JSON once all bytes have been pushed. */
  get closing(): string {
    return this.#opening + closingOf(this.#message);
  }

  /** Returns the JSON for the next bytes of the message. */
  push(bytes: Uint8Array): string {
    this.#input = Buffer.concat([this.#input.subarray(this.#at), bytes]);
    this.#offset += this.#at;
    this.#at = 0;
    let json = this.#opening;
    this.#opening = "";
    for (;;) {
      const start = this.#at;
      const next = this.#next();
      if (next === null) {
        this.#at = start;
        return json;
      }
      json += next;
    }
  }

  /** Converts the next piece of input to JSON text. Returns null if it needs more input. */
  #next(): string | null {
    if (this.#valueBytes !== null) return this.#nextBase64(this.#valueBytes);
    const message = this.#message;
    if (this.#offset + this.#at === message.end) {
      this.#message = this.#parents.pop() ?? message;
      return closingOf(message);
    }
    const tag = this.#readVarint();
    const number = this.#readVarint();
    if (tag === null || number === null) return null;
    const field = message.schema.byNumber.get(Number(tag) >>> 3);
    if (field === undefined) throw new Error(`a response has the unknown tag ${tag}`);
    const value = this.#nextValue(field, number);
    return value === null ? null : beginValue(message, field) + value;
  }

  /**
   * Converts a protobuf field's value to JSON.
   * @param number its varint value, or its length
   */
  #nextValue(field: JsonField, number: number | bigint): string | null {
    switch (field.type) {
      case "int64":
        return `"${typeof number === "bigint" ? BigInt.asIntN(64, number) : number}"`;
      case "uint64":
        return `"${number}"`;
      case "uint32":
        return String(number);
      case "bool":
        return String(number !== 0);
      case "enum": {
        const named = Object.entries(definitionOf(field)).find(([, value]) => value === number);
        return named === undefined ? String(number) : `"${named[0]}"`;
      }
      case "string": {
        const start = this.#at;
        this.#at += Number(number);
        if (this.#at > this.#input.length) return null;
        return JSON.stringify(this.#input.toString("utf8", start, this.#at));
      }
      case "bytes":
        this.#valueBytes = Number(number);
        return '"';
      case "message": {
        const end = this.#offset + this.#at + Number(number);
        this.#parents.push(this.#message);
        this.#message = { schema: schemaOf(definitionOf(field)), end, written: [] };
        return "{";
      }
    }
  }

  #nextBase64(leftBytes: number): string | null {
    const start = this.#at;
    const available = this.#input.length - start;
    const isLast = leftBytes <= available;
    // Until the value's end, encode only groups of three bytes, which need no base64 padding.
    const bytes = isLast ? leftBytes : available - (available % 3);
    if (bytes === 0 && !isLast) return null;
    this.#at += bytes;
    this.#valueBytes = isLast ? null : leftBytes - bytes;
    return this.#input.toString("base64", start, this.#at) + (isLast ? '"' : "");
  }

  #readVarint(): number | bigint | null {
    const start = this.#at;
    let value = 0;
    for (let scale = 1; ; scale *= 0x80) {
      const byte = this.#input[this.#at];
      if (byte === undefined) return null;
      this.#at += 1;
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) break;
    }
    if (this.#at - start <= EXACT_VARINT_BYTES) return value;
    const bytes = this.#input.subarray(start, this.#at);
    return bytes.reduceRight((sum, byte) => (sum << 7n) | BigInt(byte & 0x7f), 0n);
  }
}
