/** Reads, compares and writes the keys of a store that has etcd's API. */
import {
  type KeyValue,
  RangeRequest_SortOrder as Order,
  RangeRequest,
  RangeResponse,
  type RequestOp,
  RangeRequest_SortTarget as Target,
  TxnRequest,
  TxnResponse,
} from "@kvcluster/protocol/etcd";
import { show } from "../session.ts";
import { type EtcdClient, EtcdError } from "./etcd-client.ts";

/** Target size of a page. The number of keys is estimated from the previous page. */
const PAGE_BYTES = 1024 * 1024;
/** Maximum keys per page. Values may suddenly get large, and etcd holds a page in memory. */
const PAGE_KEYS_MAX = 500;
const KEY_OVERHEAD_BYTES = 48;
const FIRST_PAGE_KEYS = 16;
/** etcd's default limits for a transaction. */
const TRANSACTION_OPERATIONS_MAX = 128;
const TRANSACTION_BYTES_MAX = 1024 * 1024;
/** Maximum attempts of a transaction that fails because a lease of its keys has ended. */
const LEASE_TRIES_MAX = 16;

const nothing = new Uint8Array(0);

/** The keys with `start` ≤ key < `end`. An `end` of one zero byte means no upper bound. */
export interface Range {
  readonly start: Uint8Array;
  readonly end: Uint8Array;
}

/** Returns the range of the keys with a prefix. The empty prefix gives all keys. */
export function rangeOfPrefix(prefix: Uint8Array): Range {
  const end = Buffer.from(prefix);
  for (let at = end.length - 1; at >= 0; at -= 1) {
    const byte = end[at] ?? 0;
    if (byte === 0xff) continue;
    end[at] = byte + 1;
    return { start: prefix, end: end.subarray(0, at + 1) };
  }
  return { start: prefix.length === 0 ? new Uint8Array(1) : prefix, end: new Uint8Array(1) };
}

interface PageLimits {
  readonly limit: number;
  readonly revision: bigint;
}

function toRangeRequest({ start, end }: Range, at: PageLimits): RangeRequest {
  return {
    key: start,
    rangeEnd: end,
    limit: BigInt(at.limit),
    revision: at.revision,
    sortOrder: Order.NONE,
    sortTarget: Target.KEY,
    serializable: false,
    keysOnly: false,
    countOnly: false,
    minModRevision: 0n,
    maxModRevision: 0n,
    minCreateRevision: 0n,
    maxCreateRevision: 0n,
  };
}

function readPage(client: EtcdClient, range: Range, at: PageLimits): Promise<RangeResponse> {
  const request = toRangeRequest(range, at);
  return client.call("etcdserverpb.KV/Range", [RangeRequest, RangeResponse], request);
}

function transact(client: EtcdClient, branches: Partial<TxnRequest>): Promise<TxnResponse> {
  const request = { compare: [], success: [], failure: [], ...branches };
  return client.call("etcdserverpb.KV/Txn", [TxnRequest, TxnResponse], request);
}

/**
 * Reads one key.
 * @param revision 0 for the newest
 */
export function readKey(
  client: EtcdClient,
  key: Uint8Array,
  revision: bigint,
): Promise<RangeResponse> {
  return readPage(client, { start: key, end: nothing }, { limit: 1, revision });
}

export function isInRange(key: Uint8Array, { start, end }: Range): boolean {
  const isOpen = end.length === 1 && end[0] === 0;
  return Buffer.compare(key, start) >= 0 && (isOpen || Buffer.compare(key, end) < 0);
}

/** Returns a key as a string that sorts like its bytes. */
export function nameOf({ key }: Pick<KeyValue, "key">): string {
  return Buffer.from(key.buffer, key.byteOffset, key.length).toString("latin1");
}

/** Returns the record of a deleted key, in the form that etcd's events have. */
export function deletionOf(key: Uint8Array): KeyValue {
  return { key, value: nothing, createRevision: 0n, modRevision: 0n, version: 0n, lease: 0n };
}

/** Estimates the size of these keys and values in a message. */
export function bytesOf(kvs: readonly KeyValue[]): number {
  return kvs.reduce(
    (sum, { key, value }) => sum + KEY_OVERHEAD_BYTES + key.length + value.length,
    1,
  );
}

/**
 * Yields a range's keys.
 * @param revision 0 reads each page at the newest revision
 */
export async function* readKeys(
  client: EtcdClient,
  range: Range,
  revision: bigint,
): AsyncGenerator<KeyValue, void, void> {
  let { start } = range;
  let limit = FIRST_PAGE_KEYS;
  for (;;) {
    let page: RangeResponse;
    try {
      page = await readPage(client, { ...range, start }, { limit, revision });
    } catch (error) {
      if (!(error instanceof EtcdError && error.isTooLong) || limit === 1) throw error;
      limit = Math.ceil(limit / 4);
      continue;
    }
    yield* page.kvs;
    const last = page.kvs.at(-1);
    if (!page.more || last === undefined) return;
    start = Buffer.concat([last.key, new Uint8Array(1)]);
    const fitting = Math.ceil((page.kvs.length * PAGE_BYTES) / bytesOf(page.kvs));
    limit = Math.min(fitting, 4 * limit, PAGE_KEYS_MAX);
  }
}

/** A put or a delete of one key in the target. */
export type Write =
  | {
      readonly type: "put";
      readonly kv: Pick<KeyValue, "key" | "value" | "lease">;
      /** The key's create revision in the source store, if this put creates the key. */
      readonly createdAt: bigint | null;
    }
  | { readonly type: "delete"; readonly key: Uint8Array };

/** A key in the source and in the target; null where it's missing. */
export interface Pair {
  readonly key: Uint8Array;
  readonly original: KeyValue | null;
  readonly copy: KeyValue | null;
}

/** Reports whether two keys have the same value and lease. */
export function hasSameContent(one: KeyValue, other: KeyValue): boolean {
  return one.lease === other.lease && Buffer.compare(one.value, other.value) === 0;
}

/** Reports whether two keys have the same value, lease, revisions and version. */
export function isIdentical(one: KeyValue, other: KeyValue): boolean {
  const fields = ["createRevision", "modRevision", "version"] as const;
  return fields.every((field) => one[field] === other[field]) && hasSameContent(one, other);
}

/** Pairs up the equal keys of two lists that are in key order. */
export async function* pairKeys(
  source: AsyncIterator<KeyValue, void>,
  target: AsyncIterator<KeyValue, void>,
): AsyncGenerator<Pair, void, void> {
  let [ours, theirs] = [await source.next(), await target.next()];
  for (;;) {
    const order = orderOf(ours, theirs);
    const original = ours.done || order > 0 ? null : ours.value;
    const copy = theirs.done || order < 0 ? null : theirs.value;
    const key = (original ?? copy)?.key;
    if (key === undefined) return;
    yield { key, original, copy };
    if (original !== null) ours = await source.next();
    if (copy !== null) theirs = await target.next();
  }
}

/** Compares two lists' next keys: negative if `ours` comes first, positive if `theirs` does. */
function orderOf(
  ours: IteratorResult<KeyValue, void>,
  theirs: IteratorResult<KeyValue, void>,
): number {
  if (ours.done) return 1;
  return theirs.done ? -1 : Buffer.compare(ours.value.key, theirs.value.key);
}

function toOperation(write: Write): RequestOp {
  return write.type === "delete"
    ? {
        request: {
          $case: "requestDeleteRange",
          value: { key: write.key, rangeEnd: nothing, prevKv: false },
        },
      }
    : {
        request: {
          $case: "requestPut",
          value: { ...write.kv, prevKv: false, ignoreValue: false, ignoreLease: false },
        },
      };
}

function keyOf(write: Write): Uint8Array {
  return write.type === "delete" ? write.key : write.kv.key;
}

function sizeOf(write: Write): number {
  return keyOf(write).length + (write.type === "delete" ? 0 : write.kv.value.length);
}

function explain(error: unknown, writes: readonly Write[]): unknown {
  if (!(error instanceof EtcdError)) return error;
  const [first = "", last = ""] = [writes.at(0), writes.at(-1)].map(
    (one) => one && show(keyOf(one)),
  );
  const keys = writes.length === 1 ? first : `${writes.length} keys from ${first} to ${last}`;
  return new EtcdError(error.status, `${error.message}: ${keys}`, { cause: error });
}

/**
 * Batches writes to the target store into few transactions. Keys that the source created in
 * different revisions get separate transactions, which preserves their order of creation.
 */
export class Writer {
  readonly #client: EtcdClient;
  readonly #copyLease: (id: bigint) => Promise<boolean>;
  /** The pending writes, by key, because a transaction can't write a key twice. */
  #waiting = new Map<string, Write>();
  #bytes = 0;
  /** The revision at which the source store created the keys in the pending transaction. */
  #createdAt: bigint | null = null;

  /**
   * Creates a writer.
   * @param copyLease copies a lease to the target; false if it has ended
   */
  constructor(client: EtcdClient, copyLease: (id: bigint) => Promise<boolean>) {
    this.#client = client;
    this.#copyLease = copyLease;
  }

  async add(writes: readonly Write[]): Promise<void> {
    const bytes = writes.reduce((sum, write) => sum + sizeOf(write), 0);
    const fits = this.#hasRoom(writes.length, bytes) && writes.every((one) => this.#canJoin(one));
    if (!fits) await this.flush();
    for (const write of writes) {
      if (!this.#hasRoom(1, sizeOf(write)) || !this.#canJoin(write)) await this.flush();
      this.#waiting.set(nameOf({ key: keyOf(write) }), write);
      if (write.type === "put") this.#createdAt ??= write.createdAt;
      this.#bytes += sizeOf(write);
    }
  }

  async flush(): Promise<void> {
    const writes = [...this.#waiting.values()];
    this.#waiting = new Map();
    this.#bytes = 0;
    this.#createdAt = null;
    await this.#commit(writes);
  }

  async #commit(all: readonly Write[]): Promise<void> {
    for (let [tries, writes] = [1, all]; writes.length > 0; tries += 1) {
      try {
        await transact(this.#client, { success: writes.map(toOperation) });
        return;
      } catch (error) {
        const isWithoutLease = error instanceof EtcdError && error.isWithoutLease;
        if (!isWithoutLease || tries === LEASE_TRIES_MAX) throw explain(error, writes);
        writes = await this.#withoutEnded(writes);
      }
    }
  }

  /** Replaces the puts whose leases have ended in the meantime with deletes. */
  async #withoutEnded(writes: readonly Write[]): Promise<readonly Write[]> {
    const checked: Write[] = [];
    for (const write of writes) {
      const lease = write.type === "put" ? write.kv.lease : 0n;
      const isGone = lease !== 0n && !(await this.#copyLease(lease));
      checked.push(isGone ? { type: "delete", key: keyOf(write) } : write);
    }
    return checked;
  }

  /** Whether a write can join the pending transaction and keep the keys' order of creation. */
  #canJoin(write: Write): boolean {
    if (write.type === "delete" || write.createdAt === null) return true;
    const isSameRevision = this.#createdAt === null || this.#createdAt === write.createdAt;
    return isSameRevision && !this.#waiting.has(nameOf(write.kv));
  }

  #hasRoom(operations: number, bytes: number): boolean {
    return (
      this.#waiting.size === 0 ||
      (this.#waiting.size + operations <= TRANSACTION_OPERATIONS_MAX &&
        this.#bytes + bytes <= TRANSACTION_BYTES_MAX)
    );
  }
}
