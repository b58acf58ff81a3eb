/** The calls of `KVStoreClient` on which locks, barriers, counters and caches are built. */
import type { PutResponse } from "@kvcluster/protocol";
import type { Bytes, Entry } from "../entries.ts";
import type { EntryPage } from "../http/decode-documents.ts";
import type { Lease, LeaseOptions } from "../lease.ts";
import type { CallOptions } from "../options.ts";
import type {
  CompareAndSetResult,
  Expiry,
  GetOptions,
  ListOptions,
  SetOptions,
} from "../requests.ts";
import type { RevisionChanges, WatchOptions } from "../watch.ts";

/** The client methods that these primitives need. `KVStoreClient` documents each of them. */
export interface Store {
  get(key: Bytes, options: GetOptions): Promise<Entry | null>;
  set(key: Bytes, value: Bytes, options: SetOptions): Promise<PutResponse>;
  compareAndSet(
    key: Bytes,
    expected: number | null,
    change: { readonly value: Bytes } & Expiry & CallOptions,
  ): Promise<CompareAndSetResult>;
  pages(options: ListOptions): AsyncIterable<EntryPage>;
  watch(options: WatchOptions): AsyncIterable<RevisionChanges>;
  lease(options: LeaseOptions): Promise<Lease>;
}
