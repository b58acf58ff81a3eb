/** Header compression (RFC 7541). Reads all of it, and writes only uncompressed fields. */
import { ConnectionError, errorCodes, overloaded, ownCopy } from "./frames.ts";
import { decodeHuffman } from "./huffman.ts";

export interface HeaderField {
  readonly name: string;
  readonly value: string;
  /** It has only characters that HTTP/2 allows. Checked once, however often a client uses it. */
  readonly isValid: boolean;
}

const TABLE_BYTES_MAX = 4_096;
/** A field can take one byte to send, and much longer to check. gRPC's clients send a dozen. */
export const FIELDS_MAX = 128;
/** What a field counts in addition to its name and value (§4.1). */
const FIELD_OVERHEAD_BYTES = 32;
/** No index or length in a block of an allowed size needs more than four extra bytes. */
const INTEGER_SHIFT_MAX = 21;

const VALID_NAME = /^:?[!#$%&'*+.^_`|~0-9a-z-]+$/;
const INVALID_VALUE = /[\0\r\n]/;

function toField(name: string, value: string): HeaderField {
  return {
    name,
    value,
    isValid: VALID_NAME.test(name) && !INVALID_VALUE.test(value),
  };
}

function bytesOf({ name, value }: HeaderField): number {
  return name.length + value.length + FIELD_OVERHEAD_BYTES;
}

/** Appendix A. */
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
    return toField(name, value);
  });

function invalid(what: string): ConnectionError {
  return new ConnectionError(errorCodes.compression, `a header block has ${what}`);
}

/** Decodes the header blocks of one connection, in their order. */
export class HeaderDecoder {
  readonly #listBytesMax: number;
  /** The newest field is the last. */
  readonly #table: HeaderField[] = [];
  #tableBytes = 0;
  #tableBytesMax = TABLE_BYTES_MAX;
  /** Position in the block that is being decoded. */
  #at = 0;

  /** @param listBytesMax of the decoded fields of one block */
  constructor(listBytesMax: number) {
    this.#listBytesMax = listBytesMax;
  }

  /** @throws ConnectionError, because the table is unusable after a block that was read in part */
  decode(block: Buffer): readonly HeaderField[] {
    const fields: HeaderField[] = [];
    let listBytes = 0;
    this.#at = 0;
    while (this.#at < block.length) {
      const first = block[this.#at] ?? 0;
      if (first >>> 5 === 0b001) {
        if (fields.length > 0) throw invalid("a table size after a field");
        this.#resize(this.#integer(block, 5));
        continue;
      }
      const field = first >= 0x80 ? this.#find(this.#integer(block, 7)) : this.#literal(block);
      // One byte can stand for a field of 4 KiB.
      listBytes += bytesOf(field);
      if (listBytes > this.#listBytesMax) throw headersTooLong(this.#listBytesMax);
      if (fields.length === FIELDS_MAX)
        throw overloaded(`a request has over ${FIELDS_MAX} headers`);
      fields.push(field);
    }
    return fields;
  }

  #find(index: number): HeaderField {
    const field =
      index <= staticTable.length
        ? staticTable[index - 1]
        : this.#table[this.#table.length + staticTable.length - index];
    if (field === undefined) throw invalid(`the unknown index ${index}`);
    return field;
  }

  #literal(block: Buffer): HeaderField {
    const isKept = ((block[this.#at] ?? 0) & 0x40) !== 0;
    const index = this.#integer(block, isKept ? 6 : 4);
    const name = index === 0 ? this.#string(block) : this.#find(index).name;
    const field = toField(name, this.#string(block));
    if (isKept) {
      this.#table.push(field);
      this.#tableBytes += bytesOf(field);
      this.#evict();
    }
    return field;
  }

  #resize(bytesMax: number): void {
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

  #byte(block: Buffer): number {
    const byte = block[this.#at];
    if (byte === undefined) throw invalid("an incomplete field");
    this.#at += 1;
    return byte;
  }

  /** §5.1 */
  #integer(block: Buffer, prefixBits: number): number {
    const prefixMax = (1 << prefixBits) - 1;
    let value = this.#byte(block) & prefixMax;
    if (value < prefixMax) return value;
    for (let shift = 0; shift <= INTEGER_SHIFT_MAX; shift += 7) {
      const byte = this.#byte(block);
      value += (byte & 0x7f) << shift;
      if (byte < 0x80) return value;
    }
    throw invalid("a number that is too large");
  }

  /** §5.2 */
  #string(block: Buffer): string {
    const isHuffman = (block[this.#at] ?? 0) >= 0x80;
    const length = this.#integer(block, 7);
    const start = this.#at;
    this.#at += length;
    if (this.#at > block.length) throw invalid("an incomplete field");
    return isHuffman
      ? decodeHuffman(block.subarray(start, this.#at))
      : block.toString("latin1", start, this.#at);
  }
}

export function headersTooLong(bytesMax: number): ConnectionError {
  return overloaded(`a request's headers exceed ${bytesMax} bytes (limits.headerBytesMax)`);
}

function encodeString(text: string): Buffer {
  const length = [Math.min(text.length, 0x7f)];
  for (let rest = text.length - 0x7f; rest >= 0; rest = rest < 0x80 ? -1 : rest >>> 7) {
    length.push(rest < 0x80 ? rest : 0x80 | (rest & 0x7f));
  }
  return Buffer.concat([Buffer.from(length), Buffer.from(text, "latin1")]);
}

/** Sets the table's size to 0, which is right whatever size a client asks for (§4.2). */
const noTable = Buffer.from([0x20]);
const newName = Buffer.from([0]);

/** The block doesn't depend on a connection's state, so a constant can hold it. */
export function encodeHeaders(fields: Readonly<Record<string, string>>): Buffer {
  return ownCopy(
    noTable,
    ...Object.entries(fields).flatMap((field) => [newName, ...field.map(encodeString)]),
  );
}
