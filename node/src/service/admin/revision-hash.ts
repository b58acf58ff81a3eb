/**
 * Hashes the keys that exist at a revision, for etcd's `HashKV`. The hash covers what a client can
 * read: keys, decrypted values, revisions, versions and leases. So it doesn't depend on how far a
 * member has come with a re-encryption or a compaction. Unlike etcd's, it omits older versions.
 */
import { createHash } from "node:crypto";
import { nextKey, type Revision } from "../../kv/index.ts";
import { throwIfCanceled } from "../context.ts";
import { rejectionOf } from "../kv/writes.ts";
import type { TaskQueue } from "../limits/scheduler.ts";
import type { ClientPort } from "../replica/client-port.ts";
import { lazyValue, type Sealer } from "../sealer.ts";

/** Page settings for hashing all keys. The scan may read compacted history that is retained. */
const PAGE = {
  limit: 1000,
  bytesMax: 1024 * 1024,
  keysOnly: false,
  countMax: 0,
  window: "retained",
} as const;

interface HashPorts {
  readonly replica: ClientPort;
  readonly sealer: Sealer;
  readonly tasks: TaskQueue;
}

/**
 * Hashes all keys and values at a revision, and returns the first 32 bits of the SHA-256.
 * @throws ApiError REVISION_COMPACTED, REVISION_IN_FUTURE, VALUE_UNREADABLE
 */
export async function hashRevision(revision: Revision, ports: HashPorts): Promise<number> {
  const hash = createHash("sha256");
  const end = new Uint8Array(0);
  for (let start: Uint8Array = end; ; ) {
    throwIfCanceled(ports.replica.context.deadline);
    const page = await ports.replica.scan({ ...PAGE, start, end, revision });
    if (page.type === "failed") throw rejectionOf(page.code, page.revision);
    await ports.tasks.map(page.rows, ({ key, record }) => {
      const value = lazyValue(ports.sealer, key, record.value)();
      const { createRevision, modRevision, version, lease } = record;
      const fields = [key.length, value.length, createRevision, modRevision, version, lease];
      hash.update(`${fields.join()};`).update(key).update(value);
    });
    const last = page.rows.at(-1);
    if (!page.more || last === undefined) return hash.digest().readUInt32BE();
    start = nextKey(last.key);
    ports.replica.countRead(PAGE.bytesMax);
  }
}
