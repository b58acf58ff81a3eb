/** Header compression (RFC 7541). Decodes the full format, but encodes only uncompressed fields. */
import { ConnectionError, errorCodes, ownCopy } from "./frames.ts";
import { decodeHuffman } from "./huffman.ts";

const TABLE_BYTES_MAX = 4_096;
/** Maximum fields per block, as each is cheap to send but slow to check. gRPC needs a dozen. */
export const FIELDS_MAX = 128;
/** Longest encoded string that can fit in the table, as a Huffman code has at most 30 bits. */
const TABLE_STRING_BYTES_MAX = 4 * TABLE_BYTES_MAX;
/** Stands in for a string too long to keep. Adding it empties the HPACK table, as §4.4 demands. */
const skipped = " ".repeat(TABLE_BYTES_MAX);
const noBytes = Buffer.alloc(0);
/** Bytes that a field counts for in addition to its name and value (§4.1). */
const FIELD_OVERHEAD_BYTES = 32;
/** No index or length in a block of an allowed size needs more than four extra bytes. */
const INTEGER_SHIFT_MAX = 21;

const VALID_NAME = /^:?[!#$%&'*+.^_`|~0-9a-z-]+$/;
const INVALID_VALUE = /[\0\r\n]/;

export class HeaderField {
  readonly name: string;
  readonly value: string;
  #isValid: boolean | null = null;

  constructor(name: string, value: string) {
    this.name = name;
    this.value = value;
  }

  /** Whether the field has only characters that HTTP/2 allows. The result is cached. */
  get isValid(): boolean {
    this.#isValid ??= VALID_NAME.test(this.name) && !INVALID_VALUE.test(this.value);
    return this.#isValid;
  }
}

function bytesOf({ name, value }: HeaderField): number {
  return name.length + value.length + FIELD_OVERHEAD_BYTES;
}

/** HPACK's static table (RFC 7541, Appendix A). */
const staticTable: readonly HeaderField[] = `:authority|:method=GET|:method=POST|:path=/|
:path=/index.html|:scheme=http|:scheme=https|:status=200|:status=204|:status=206|:status=304|
:status=400|:status=404|:status=500|accept-charset|accept-encoding=gzip, deflate|accept-language|
accept-ranges|accept|access-control-allow-origin|age|allow|authorization|cache-control|
content-disposition|content-encoding|content-language|content-length|content-location|content-range|
content-type|cookie|date|etag|expect|expires|from|host|if-match|if-modified-since|if-none-match|
if-range|if-unmodified-since|last-modified|link|location|max-forwards|proxy-authenticate|
proxy-authorization|range|referer|refresh|retry-after|server|set-cookie|strict-transport-security|
transfer-encoding|user-agent|vary|via|www-authenticate`
  .split(/\|\n?/)
  .map((entry) => {
    const [name = "", value = ""] = entry.split("=");
    return new HeaderField(name, value);
  });

function invalid(what: string): ConnectionError {
  return new ConnectionError(errorCodes.compression, `a header block has ${what}`);
}

/**
 * Decodes the header blocks of one connection, in their order. It also reads a block that exceeds
 * the limits to its end, without keeping it, because later requests depend on the table.
 */
export class HeaderDecoder {
  readonly #listBytesMax: number;
  /** HPACK's dynamic table, with the newest field last. */
  readonly #table: HeaderField[] = [];
  #tableBytes = 0;
  #tableBytesMax = TABLE_BYTES_MAX;
  /** The fields of the current header block, or null once it exceeds a limit. */
  #fields: HeaderField[] | null = [];
  #listBytes = 0;
  #next: "field" | "name" | "value" = "field";
  /** The name of the current literal field, and whether the field goes into the table. */
  #name = "";
  #isKept = false;
  /** The bytes of an incomplete number or string, kept until the next fragment completes it. */
  #rest: Buffer = noBytes;
  /** Remaining bytes to skip of a string that is too long to keep. */
  #skipBytes = 0;
  /** Position in the bytes that are being decoded. */
  #at = 0;

  /**
   * Creates a decoder.
   * @param listBytesMax maximum decoded size of one header block
   */
  constructor(listBytesMax: number) {
    this.#listBytesMax = listBytesMax;
  }

  /**
   * Reads a fragment of a header block other than the last one.
   * @throws ConnectionError
   */
  push(fragment: Buffer): void {
    const bytes = this.#rest.length === 0 ? fragment : ownCopy(this.#rest, fragment);
    this.#at = 0;
    this.#skip(bytes, this.#skipBytes);
    let start = this.#at;
    while (start < bytes.length && this.#step(bytes)) start = this.#at;
    this.#rest = start < bytes.length ? ownCopy(bytes.subarray(start)) : noBytes;
  }

  /**
   * Reads the last fragment of a block. Returns null if its fields are too many or too long.
   * @throws ConnectionError
   */
  decode(fragment: Buffer): readonly HeaderField[] | null {
    this.push(fragment);
    if (this.#next !== "field" || this.#rest.length > 0 || this.#skipBytes > 0) {
      throw invalid("an incomplete field");
    }
    const fields = this.#fields;
    this.#fields = [];
    this.#listBytes = 0;
    return fields;
  }

  /** Reads a number or a string. Returns false if it's incomplete. */
  #step(bytes: Buffer): boolean {
    if (this.#next === "field") return this.#beginField(bytes);
    const text = this.#string(bytes);
    if (text === null) return false;
    if (this.#next === "name") {
      this.#name = text;
      this.#next = "value";
      return true;
    }
    const field = new HeaderField(this.#name, text);
    this.#name = "";
    this.#next = "field";
    this.#add(field);
    if (this.#isKept) {
      this.#table.push(field);
      this.#tableBytes += bytesOf(field);
      this.#evict();
    }
    return true;
  }

  /** Reads the start of a header field or a table size update (RFC 7541 §6). */
  #beginField(bytes: Buffer): boolean {
    const first = bytes[this.#at] ?? 0;
    // The highest set bit selects the kind of field, and the bits below it begin an integer.
    const prefixBits = Math.max(4, 31 - Math.clz32(first));
    const number = this.#integer(bytes, prefixBits);
    if (number === null) return false;
    if (prefixBits === 7) this.#add(this.#find(number));
    else if (prefixBits === 5) this.#resize(number);
    else {
      this.#isKept = prefixBits === 6;
      this.#next = number === 0 ? "name" : "value";
      if (number > 0) this.#name = this.#find(number).name;
    }
    return true;
  }

  #add(field: HeaderField): void {
    // Limit the decoded size, because one encoded byte can refer to a field of 4 KiB.
    this.#listBytes += bytesOf(field);
    if (this.#listBytes > this.#listBytesMax || this.#fields?.length === FIELDS_MAX) {
      this.#fields = null;
    }
    this.#fields?.push(field);
  }

  #find(index: number): HeaderField {
    const field =
      index <= staticTable.length
        ? staticTable[index - 1]
        : this.#table[this.#table.length + staticTable.length - index];
    if (field === undefined) throw invalid(`the unknown index ${index}`);
    return field;
  }

  #resize(bytesMax: number): void {
    if (this.#listBytes > 0) throw invalid("a table size after a field");
    if (bytesMax > TABLE_BYTES_MAX) throw invalid(`a table size above ${TABLE_BYTES_MAX}`);
    this.#tableBytesMax = bytesMax;
    this.#evict();
  }

  #evict(): void {
    while (this.#tableBytes > this.#tableBytesMax) {
      const oldest = this.#table.shift();
      if (oldest === undefined) throw new Error("an empty header table has a size");
      this.#tableBytes -= bytesOf(oldest);
    }
  }

  /** Decodes an integer (RFC 7541 §5.1). Returns null if it's incomplete. */
  #integer(bytes: Buffer, prefixBits: number): number | null {
    const prefixMax = (1 << prefixBits) - 1;
    let value = (bytes[this.#at] ?? 0) & prefixMax;
    this.#at += 1;
    if (value < prefixMax) return value;
    for (let shift = 0; shift <= INTEGER_SHIFT_MAX; shift += 7) {
      const byte = bytes[this.#at];
      if (byte === undefined) return null;
      this.#at += 1;
      value += (byte & 0x7f) << shift;
      if (byte < 0x80) return value;
    }
    throw invalid("a number that is too large");
  }

  /** Decodes a string (RFC 7541 §5.2). Returns null if it's incomplete. */
  #string(bytes: Buffer): string | null {
    const isHuffman = (bytes[this.#at] ?? 0) >= 0x80;
    const length = this.#integer(bytes, 7);
    if (length === null) return null;
    if (length > Math.max(this.#listBytesMax, TABLE_STRING_BYTES_MAX)) {
      this.#fields = null;
      this.#skip(bytes, length);
      return skipped;
    }
    const start = this.#at;
    this.#at += length;
    if (this.#at > bytes.length) return null;
    return isHuffman
      ? decodeHuffman(bytes.subarray(start, this.#at))
      : bytes.toString("latin1", start, this.#at);
  }

  #skip(bytes: Buffer, length: number): void {
    const present = Math.min(length, bytes.length - this.#at);
    this.#at += present;
    this.#skipBytes = length - present;
  }
}

function encodeString(text: string): Buffer {
  const length = [Math.min(text.length, 0x7f)];
  for (let rest = text.length - 0x7f; rest >= 0; rest = rest < 0x80 ? -1 : rest >>> 7) {
    length.push(rest < 0x80 ? rest : 0x80 | (rest & 0x7f));
  }
  return Buffer.concat([Buffer.from(length), Buffer.from(text, "latin1")]);
}

/** Sets the HPACK table's size to 0, which is valid whatever size a client allows (§4.2). */
const noTable = Buffer.from([0x20]);
const newName = Buffer.from([0]);

/** Encodes a header block. It doesn't depend on connection state, so it can be a constant. */
export function encodeHeaders(fields: Readonly<Record<string, string>>): Buffer {
  return ownCopy(
    noTable,
    ...Object.entries(fields).flatMap((field) => [newName, ...field.map(encodeString)]),
  );
}
