/**
 * Builds one page of a scan within its limits, and counts the remaining keys if requested.
 *
 * With a delimiter, keys that share a prefix up to the delimiter form one group, like S3's
 * `CommonPrefixes`. The scan reads the first key of each group and seeks past the rest.
 */
import { prefixEnd, valueBytes, withValue } from "../../kv/index.ts";
import type { KeyGrouping, ScanRequest } from "../../replica/index.ts";
import type { RowSource } from "./cursors.ts";
import type { StoredRow } from "./records.ts";

/** Returns a key up to the first delimiter after the listed prefix, or null if it has none. */
export function groupOf(key: Uint8Array, grouping: KeyGrouping): Uint8Array | null {
  const { delimiter, prefixBytes } = grouping;
  const bytes = Buffer.from(key.buffer, key.byteOffset, key.length);
  const at = bytes.indexOf(delimiter, prefixBytes);
  // Copy the prefix, because the key may be a view of a whole batch of rows.
  return at === -1 ? null : Uint8Array.from(key.subarray(0, at + delimiter.length));
}

/** Returns the first key after all keys with the prefix `group`, or null if there is none. */
function afterGroup(group: Uint8Array): Uint8Array | null {
  const end = prefixEnd(group);
  return end.length === 0 ? null : end;
}

/** Seeking past all keys with a common prefix costs about as much as reading this many rows. */
const ROWS_PER_SKIP = 8;

const SLAB_BYTES_MAX = 64 * 1024;
const NO_VALUE = new Uint8Array(0);

interface Page {
  readonly rows: readonly StoredRow[];
  readonly groups: readonly Uint8Array[];
  readonly more: boolean;
  readonly count: number;
}

/** Reads a page in time slices, between which other work runs. */
export async function readPage(
  request: ScanRequest,
  rows: RowSource,
  {
    rowsPerSlice,
    endSlice,
  }: { readonly rowsPerSlice: number; readonly endSlice: () => Promise<void> },
): Promise<Page> {
  const page = new PageBuilder(request);
  let budget = rowsPerSlice;
  while (!page.isComplete) {
    const step = rows.next();
    if (step === null) break;
    budget = step === undefined ? 0 : budget - 1;
    const group = step && request.grouping ? groupOf(step.key, request.grouping) : null;
    if (group !== null) {
      page.addGroup(group);
      const next = afterGroup(group);
      if (next === null) break;
      if (rows.skipTo(next)) budget -= ROWS_PER_SKIP;
    } else if (step !== undefined) page.add(step);
    if (budget > 0) continue;
    await endSlice();
    budget = rowsPerSlice;
  }
  return page.finish();
}

class PageBuilder {
  readonly #request: ScanRequest;
  readonly #rows: StoredRow[] = [];
  readonly #groups: Uint8Array[] = [];
  #slab = NO_VALUE.buffer;
  #slabUsed = 0;
  #bytes = 0;
  #count = 0;
  #hasMore = false;

  constructor(request: ScanRequest) {
    this.#request = request;
  }

  /** Whether the page is complete, so that further rows can't change the response. */
  get isComplete(): boolean {
    return this.#hasMore && this.#count >= this.#request.countMax;
  }

  /** Adds the next row of the range to the page. */
  add(row: StoredRow): void {
    const { keysOnly, countMax } = this.#request;
    if (this.#count < countMax) this.#count += 1;
    const bytes = row.key.length + (keysOnly ? 0 : valueBytes(row.record));
    if (!this.#takes(bytes)) return;
    const value = keysOnly ? NO_VALUE : row.record.value && this.#copy(row.record.value);
    const record = value === null ? row.record : withValue(row.record, value);
    this.#rows.push({ key: this.#copy(row.key), record });
  }

  /** Copies bytes out of a row, so that the page doesn't keep the row's whole batch in memory. */
  #copy(bytes: Uint8Array): Uint8Array {
    if (this.#slabUsed + bytes.length > this.#slab.byteLength) {
      const doubled = Math.min(2 * this.#slab.byteLength, SLAB_BYTES_MAX);
      this.#slab = new ArrayBuffer(Math.max(doubled, bytes.length));
      this.#slabUsed = 0;
    }
    const copy = new Uint8Array(this.#slab, this.#slabUsed, bytes.length);
    copy.set(bytes);
    this.#slabUsed += bytes.length;
    return copy;
  }

  /** Adds the next group of keys with a common prefix to the page. */
  addGroup(group: Uint8Array): void {
    if (this.#takes(group.length)) this.#groups.push(group);
  }

  finish(): Page {
    return { rows: this.#rows, groups: this.#groups, more: this.#hasMore, count: this.#count };
  }

  #takes(bytes: number): boolean {
    if (this.#hasMore) return false;
    const { limit, bytesMax } = this.#request;
    const items = this.#rows.length + this.#groups.length;
    this.#hasMore = items >= limit || (items > 0 && this.#bytes + bytes > bytesMax);
    if (!this.#hasMore) this.#bytes += bytes;
    return !this.#hasMore;
  }
}
