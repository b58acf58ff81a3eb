/** The messages of `kvclusterpb.Import`, which etcd doesn't have (docs/adr/0011-import.md). */
import { KeyValue } from "./etcd-messages.ts";
import {
  bool,
  int64,
  type MessageOf,
  message,
  nested,
  oneof,
  repeated,
  text,
  uint32,
} from "./message-codec.ts";

/** Request of `Import/Progress`, and response of `Import/Apply`. */
export const Empty = message({});

/** A lease with its times in seconds, as etcd stores it (`leasepb.Lease`). */
export const LeaseRecord = message({
  ID: int64(1),
  /** The lease's time to live in seconds. 0 means that the lease has ended. */
  TTL: int64(2),
  remainingTTL: int64(3),
});
export type LeaseRecord = MessageOf<typeof LeaseRecord>;

/** The keys to import. A version of 0 deletes the key, as in etcd's events. */
const kvs = repeated(nested(1, () => KeyValue));
const Load = message({ kvs });
const Replay = message({ kvs, revision: int64(2) });
const Leases = message({ leases: repeated(nested(1, () => LeaseRecord)) });

/** Request of `Import/Apply`: one step of importing etcd's data, such as loading keys. */
export const ImportRequest = message({
  /** A random ID of the sending process. */
  run: text(1),
  /** The request's sequence number within the import, one more than the previous request's. */
  sequence: int64(2),
  step: oneof({
    begin: text(3),
    rebase: int64(4),
    load: nested(5, () => Load),
    replay: nested(6, () => Replay),
    leases: nested(7, () => Leases),
    finish: nested(8, () => Empty),
  }),
});
export type ImportRequest = MessageOf<typeof ImportRequest>;

/** Response of `Import/Progress`: the store's revision, and its latest import. */
export const ImportProgress = message({
  storeRevision: int64(1),
  /** The source of the latest import. Empty if there was none. */
  source: text(2),
  sequence: int64(3),
  isActive: bool(4),
  isLoading: bool(5),
  /** The latest imported revision, and how many of its changes the store has. */
  revision: int64(6),
  changes: uint32(7),
});
export type ImportProgress = MessageOf<typeof ImportProgress>;
