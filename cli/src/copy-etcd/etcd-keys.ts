/** Keys of a store with etcd's API: read in pages, compared and written. */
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
/** The next keys may have the longest values, and etcd has a whole page in memory. */
const PAGE_KEYS_MAX = 500;
const FIRST_PAGE_KEYS = 16;
/** etcd's own limits of a transaction, by default. */
const TRANSACTION_OPERATIONS_MAX = 128;
const TRANSACTION_BYTES_MAX = 1024 * 1024;
/** A transaction can lose a lease each time. */
const LEASE_TRIES_MAX = 16;

const nothing = new Uint8Array(0);

/** `start` ≤ key < `end`, which is one zero byte for "to the last key". */
export interface Range {
  readonly start: Uint8Array;
  readonly end: Uint8Array;
}

/** Keys with a prefix; every key for an empty one. */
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

async function readPage(
  client: EtcdClient,
  { start, end }: Range,
  at: { readonly limit: number; readonly revision: bigint },
): Promise<RangeResponse> {
  return await client.call("etcdserverpb.KV/Range", [RangeRequest, RangeResponse], {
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
  });
}

/** The newest revision of the store. Reads only in the range: other keys may be forbidden. */
export async function newestRevision(client: EtcdClient, range: Range): Promise<bigint> {
  const { header } = await readPage(client, range, { limit: 1, revision: 0n });
  return header?.revision ?? 0n;
}

function bytesOf(kvs: readonly KeyValue[]): number {
  return kvs.reduce((sum, { key, value }) => sum + key.length + value.length, 1);
}

/** @param revision 0: whatever is newest when a page is read */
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

/** What must be done to one key. */
export type Write =
  | { readonly type: "put"; readonly kv: Pick<KeyValue, "key" | "value" | "lease"> }
  | { readonly type: "delete"; readonly key: Uint8Array };

/** What the target has of a key. */
export type Comparison =
  | { readonly type: "same" | "missing" | "different"; readonly kv: KeyValue }
  | { readonly type: "additional"; readonly key: Uint8Array };

function isSame(one: KeyValue, other: KeyValue): boolean {
  return one.lease === other.lease && Buffer.compare(one.value, other.value) === 0;
}

/** Both have their keys in order. */
export async function* compareKeys(
  source: AsyncIterator<KeyValue, void>,
  target: AsyncIterator<KeyValue, void>,
): AsyncGenerator<Comparison, void, void> {
  let [ours, theirs] = [await source.next(), await target.next()];
  while (!ours.done || !theirs.done) {
    const order = orderOf(ours, theirs);
    if (!theirs.done && order > 0) yield { type: "additional", key: theirs.value.key };
    else if (!ours.done && order < 0) yield { type: "missing", kv: ours.value };
    else if (!ours.done && !theirs.done) {
      const [kv, other] = [ours.value, theirs.value];
      yield { type: isSame(kv, other) ? "same" : "different", kv };
    }
    if (order <= 0) ours = await source.next();
    if (order >= 0) theirs = await target.next();
  }
}

/** Which of them comes first: below 0 for ours, above for theirs. */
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

/** Writes in as few transactions as possible. Changes of one revision stay together if they fit. */
export class Writer {
  readonly #client: EtcdClient;
  readonly #copyLease: (id: bigint) => Promise<boolean>;
  /** By key, in hexadecimal: a transaction can't write a key twice. */
  #waiting = new Map<string, Write>();
  #bytes = 0;

  /** @param copyLease called if the target lacks a lease; false: it has ended in the source, too */
  constructor(client: EtcdClient, copyLease: (id: bigint) => Promise<boolean>) {
    this.#client = client;
    this.#copyLease = copyLease;
  }

  async add(writes: readonly Write[]): Promise<void> {
    const bytes = writes.reduce((sum, write) => sum + sizeOf(write), 0);
    if (!this.#hasRoom(writes.length, bytes)) await this.flush();
    for (const write of writes) {
      if (!this.#hasRoom(1, sizeOf(write))) await this.flush();
      this.#waiting.set(Buffer.from(keyOf(write)).toString("hex"), write);
      this.#bytes += sizeOf(write);
    }
  }

  async flush(): Promise<void> {
    let writes: readonly Write[] = [...this.#waiting.values()];
    this.#waiting = new Map();
    this.#bytes = 0;
    for (let tries = 1; writes.length > 0; tries += 1) {
      const request = { compare: [], success: writes.map(toOperation), failure: [] };
      const codecs = [TxnRequest, TxnResponse] as const;
      try {
        await this.#client.call("etcdserverpb.KV/Txn", codecs, request);
        return;
      } catch (error) {
        const isWithoutLease = error instanceof EtcdError && error.isWithoutLease;
        if (!isWithoutLease || tries === LEASE_TRIES_MAX) throw explain(error, writes);
        writes = await this.#withoutEnded(writes);
      }
    }
  }

  /** A lease can end while its keys wait here, and then they are gone as well. */
  async #withoutEnded(writes: readonly Write[]): Promise<readonly Write[]> {
    const checked: Write[] = [];
    for (const write of writes) {
      const lease = write.type === "put" ? write.kv.lease : 0n;
      const isGone = lease !== 0n && !(await this.#copyLease(lease));
      checked.push(isGone ? { type: "delete", key: keyOf(write) } : write);
    }
    return checked;
  }

  #hasRoom(operations: number, bytes: number): boolean {
    return (
      this.#waiting.size === 0 ||
      (this.#waiting.size + operations <= TRANSACTION_OPERATIONS_MAX &&
        this.#bytes + bytes <= TRANSACTION_BYTES_MAX)
    );
  }
}
