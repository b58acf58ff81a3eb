/**
 * Reads a bbolt file, etcd's storage format, without changing it. Numbers are little-endian
 * (go.etcd.io/bbolt, internal/common).
 *
 *   page     ID u64, flags u16, elements u16, overflow pages u32, then the elements
 *   meta     magic, version, page size, flags (u32 each), root bucket, free list u64, pages u64,
 *            transaction u64, FNV-1a of all that u64
 *   branch   key offset u32, key size u32, child page u64
 *   leaf     flags u32, key offset u32, key size u32, value size u32
 *   bucket   root page u64, sequence u64; if the root is 0, an inline page follows
 */
import { readSync } from "node:fs";

const MAGIC = 0xed0cdaed;
const VERSION = 2;
/** The size of a page header, of an element, and of a bucket header. */
const HEADER_BYTES = 16;
const META_BYTES = 64;
const BRANCH = 1;
const LEAF = 2;
const DEPTH_MAX = 32;
const PAGE_BYTES_MIN = 512;
/** Maximum size of a page. A leaf holds a few values, each at most as large as a request. */
const PAGE_BYTES_MAX = 512 * 1024 * 1024;

export interface BoltRow {
  readonly key: Buffer;
  readonly value: Buffer;
  /** The position of the value in the file. */
  readonly offset: number;
}

type Page = Pick<BoltRow, "value" | "offset">;

function check(isValid: boolean, problem: string): asserts isValid {
  if (!isValid) throw new Error(`the file isn't a valid etcd snapshot: ${problem}`);
}

function isMeta(meta: Buffer): boolean {
  let sum = 0xcbf29ce484222325n;
  for (const byte of meta.subarray(0, -8)) {
    sum = BigInt.asUintN(64, (sum ^ BigInt(byte)) * 0x100000001b3n);
  }
  const isKnown = meta.readUInt32LE(0) === MAGIC && meta.readUInt32LE(4) === VERSION;
  return isKnown && sum === meta.readBigUInt64LE(META_BYTES - 8);
}

/** Reads a bbolt file. All methods throw an Error if the file is malformed. */
export class BoltFile {
  readonly #descriptor: number;
  readonly #size: number;
  readonly #pageBytes: number;
  readonly #root: bigint;

  constructor(descriptor: number, size: number) {
    this.#descriptor = descriptor;
    this.#size = size;
    const first = this.read(HEADER_BYTES, META_BYTES);
    this.#pageBytes = first.readUInt32LE(8);
    check(isMeta(first) && this.#pageBytes >= PAGE_BYTES_MIN, "it has no bbolt header");
    const second = this.read(this.#pageBytes + HEADER_BYTES, META_BYTES);
    const isNewer = isMeta(second) && second.readBigUInt64LE(48) > first.readBigUInt64LE(48);
    this.#root = (isNewer ? second : first).readBigUInt64LE(16);
  }

  read(offset: number, length: number): Buffer {
    check(offset + length <= this.#size && length <= PAGE_BYTES_MAX, "a page is out of bounds");
    const bytes = Buffer.allocUnsafe(length);
    check(readSync(this.#descriptor, bytes, 0, length, offset) === length, "it was truncated");
    return bytes;
  }

  /** Yields the rows of a top-level bucket, in key order. */
  *rows(name: string): Generator<BoltRow, void, void> {
    const seen = new Set<number>();
    const bucket = [...this.#walk(this.#page(this.#root), seen, 0)].find(
      ({ key }) => `${key}` === name,
    );
    check(bucket !== undefined && bucket.value.length >= HEADER_BYTES, `it has no bucket ${name}`);
    const root = bucket.value.readBigUInt64LE(0);
    const inline = {
      value: bucket.value.subarray(HEADER_BYTES),
      offset: bucket.offset + HEADER_BYTES,
    };
    yield* this.#walk(root === 0n ? inline : this.#page(root), seen, 0);
  }

  #page(id: bigint): Page {
    const offset = Number(id) * this.#pageBytes;
    const pages = 1 + this.read(offset, HEADER_BYTES).readUInt32LE(12);
    return { value: this.read(offset, pages * this.#pageBytes), offset };
  }

  *#walk(
    { value: page, offset }: Page,
    seen: Set<number>,
    depth: number,
  ): Generator<BoltRow, void, void> {
    check(depth < DEPTH_MAX && !seen.has(offset), "its pages don't form a tree");
    seen.add(offset);
    check(page.length >= HEADER_BYTES, "a page has no header");
    const flags = page.readUInt16LE(8);
    const end = HEADER_BYTES * (1 + page.readUInt16LE(10));
    check((flags === BRANCH || flags === LEAF) && end <= page.length, "a page header is invalid");
    for (let at = HEADER_BYTES; at < end; at += HEADER_BYTES) {
      if (flags === BRANCH) {
        yield* this.#walk(this.#page(page.readBigUInt64LE(at + 8)), seen, depth + 1);
        continue;
      }
      const keyAt = at + page.readUInt32LE(at + 4);
      const valueAt = keyAt + page.readUInt32LE(at + 8);
      const valueEnd = valueAt + page.readUInt32LE(at + 12);
      check(valueEnd <= page.length, "a row is out of bounds");
      const [key, value] = [page.subarray(keyAt, valueAt), page.subarray(valueAt, valueEnd)];
      yield { key, value, offset: offset + valueAt };
    }
  }
}
