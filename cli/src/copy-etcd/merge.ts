/**
 * Merges a key range into a store that has revisions of its own, through etcd's API. Keys are
 * created in their original order, on which locks, elections and queues depend. Nothing is stored
 * between two runs: each one compares the stores and writes what differs.
 */
import { pause } from "@kvcluster/client/internal";
import type { KeyValue } from "@kvcluster/protocol/etcd";
import { type Compared, type Copy, ROUNDS_MAX } from "./copy.ts";
import { type EtcdClient, mapCalls } from "./etcd-client.ts";
import {
  hasSameContent,
  nameOf,
  pairKeys,
  readKey,
  readKeys,
  type Write,
  Writer,
} from "./etcd-keys.ts";
import { LeaseCopies } from "./lease-copies.ts";
import type { LiveSource } from "./live-source.ts";
import { isHistoryGap } from "./source.ts";

/** Maximum number of compare-and-repair passes over the keys until both stores are equal. */
const PASSES_MAX = 8;
const RENEWAL_INTERVAL_MS = 500;
/** Maximum bytes of source values cached until they're copied. Others are read a second time. */
const HELD_BYTES_MAX = 64 * 1024 * 1024;

export interface MergeOptions {
  readonly source: LiveSource;
  readonly target: EtcdClient;
  /** Whether to delete the keys that only the target has. */
  readonly deletes: boolean;
  /** Called for each key that was compared. */
  readonly onKey: () => Promise<void>;
}

/** A key's create revisions in the source and in the target. */
export interface Creation {
  readonly original: bigint;
  /** The key's create revision in the target store, or null if it hasn't been copied there. */
  readonly copy: bigint | null;
}

/**
 * Counts how many keys, from the first, the target store created in the same order as the source.
 * @param keys sorted by their create revision in the source
 */
export function countInOrder(keys: readonly Creation[]): number {
  let [groupStart, before, latest] = [0, 0n, 0n];
  for (const [at, { original, copy }] of keys.entries()) {
    if (original !== keys[groupStart]?.original) [groupStart, before] = [at, latest];
    if (copy === null || copy <= before) return groupStart;
    if (copy > latest) latest = copy;
  }
  return keys.length;
}

interface Listed extends Creation {
  readonly key: Uint8Array;
  readonly lease: bigint;
  readonly isSame: boolean;
  readonly value: Uint8Array | null;
}

export class Merge implements Copy {
  readonly #options: MergeOptions;
  readonly #leases: LeaseCopies;
  /** Keys seen in the source in this run. If one vanishes there, it's deleted in the target. */
  readonly #copied = new Set<string>();
  #revision = 0n;
  #changed = 0;

  constructor(options: MergeOptions) {
    this.#options = options;
    this.#leases = new LeaseCopies(options.source.client, options.target);
  }

  get revision(): bigint {
    return this.#revision;
  }

  /** Renews the copied leases while their originals exist, until the signal fires. */
  async keepLeases(signal: AbortSignal): Promise<void> {
    const repeat = async (task: () => Promise<void>): Promise<void> => {
      while (!signal.aborted) {
        await task();
        await pause(RENEWAL_INTERVAL_MS, signal);
      }
    };
    await Promise.all([
      repeat(() => this.#leases.renew(performance.now())),
      repeat(() => this.#leases.revokeEnded()),
    ]);
  }

  /** Throws if the source is empty, as `--delete-others` would delete all the target's keys. */
  async assertSourceHasKeys(): Promise<void> {
    const { done } = await this.#options.source.keys(0n).next();
    if (done !== true) return;
    throw new Error("the source has no such keys, and --delete-others would delete the target's");
  }

  /** Compares the stores and writes the differences, including any that `follow` has missed. */
  async synchronize(): Promise<Compared> {
    for (let round = 0; round < ROUNDS_MAX; round += 1) {
      try {
        return await this.#converge(await this.#options.source.newestRevision());
      } catch (error) {
        // Retry if the source compacted the revision being read. Keys already copied are kept.
        if (!isHistoryGap(error)) throw error;
      }
    }
    throw new Error(
      "the source compacts faster than it can be read: pause that, and run this again",
    );
  }

  async follow(signal: AbortSignal): Promise<void> {
    const writer = this.#createWriter();
    try {
      for await (const changes of this.#options.source.changes(this.#revision + 1n, signal)) {
        for (const kvs of changes.revisions) await this.#replay(writer, kvs);
        await writer.flush();
        this.#revision = changes.upTo;
      }
    } catch (error) {
      if (!isHistoryGap(error)) throw error;
    }
  }

  async finish(): Promise<Compared> {
    const compared = await this.synchronize();
    const unused = await this.#options.source.leases([]);
    await mapCalls(unused, ({ ID }) => this.#hasLease(ID));
    return compared;
  }

  async #converge(revision: bigint): Promise<Compared> {
    for (let pass = 0; pass < PASSES_MAX; pass += 1) {
      const [changed, { gaps }] = [this.#changed, this.#leases];
      const writer = this.#createWriter();
      const { listed, ...others } = await this.#list(writer, revision);
      await this.#write(writer, listed, revision);
      if (this.#changed !== changed || this.#leases.gaps !== gaps) continue;
      this.#revision = revision;
      return { revision, keys: listed.length, changed, ...others };
    }
    throw new Error(
      `the stores still differ after ${PASSES_MAX} passes: stop the target's writers`,
    );
  }

  /** Lists the source's keys in creation order, and deletes the target's obsolete keys. */
  async #list(writer: Writer, revision: bigint) {
    const { source, target, deletes, onKey } = this.#options;
    const listed: Listed[] = [];
    let [heldBytes, additional] = [0, 0];
    let firstAdditional: Uint8Array | null = null;
    for await (const pair of pairKeys(source.keys(revision), readKeys(target, source.range, 0n))) {
      const { key, original, copy } = pair;
      await onKey();
      if (original !== null) this.#copied.add(nameOf(pair));
      // A key whose lease has ended counts as deleted in the source.
      if (original !== null && (await this.#hasLease(original.lease))) {
        const one = toListed(original, copy, heldBytes < HELD_BYTES_MAX);
        heldBytes += one.value?.length ?? 0;
        listed.push(one);
      } else if (!deletes && !this.#copied.has(nameOf(pair))) {
        additional += 1;
        firstAdditional ??= key;
      } else if (copy !== null) {
        await this.#add(writer, [{ type: "delete", key }]);
      }
    }
    listed.sort((one, other) => Number(one.original - other.original));
    return { listed, additional, firstAdditional };
  }

  async #write(writer: Writer, listed: readonly Listed[], revision: bigint): Promise<void> {
    const inOrder = countInOrder(listed);
    for (const [at, { key, lease, value: held, original, copy, isSame }] of listed.entries()) {
      if (at < inOrder && isSame) continue;
      const value = held ?? (await this.#readValue(key, revision));
      if (at >= inOrder && copy !== null) await this.#add(writer, [{ type: "delete", key }]);
      const createdAt = at < inOrder ? null : original;
      await this.#add(writer, [{ type: "put", kv: { key, value, lease }, createdAt }]);
    }
    await writer.flush();
  }

  async #readValue(key: Uint8Array, revision: bigint): Promise<Uint8Array> {
    const [kv] = (await readKey(this.#options.source.client, key, revision)).kvs;
    if (kv === undefined) throw new Error(`the source's revision ${revision} has changed`);
    return kv.value;
  }

  async #replay(writer: Writer, kvs: readonly KeyValue[]): Promise<void> {
    const writes: Write[] = [];
    for (const kv of kvs) {
      // Replay a put as a delete if its lease has ended, since the source will delete the key too.
      if (kv.version > 0n && (await this.#hasLease(kv.lease))) {
        this.#copied.add(nameOf(kv));
        writes.push({ type: "put", kv, createdAt: kv.version === 1n ? kv.createRevision : null });
      } else {
        this.#copied.delete(nameOf(kv));
        writes.push({ type: "delete", key: kv.key });
      }
    }
    await this.#add(writer, writes);
  }

  #add(writer: Writer, writes: readonly Write[]): Promise<void> {
    this.#changed += writes.length;
    return writer.add(writes);
  }

  /** Creates a batching writer for the target store, with no pending writes of earlier tasks. */
  #createWriter(): Writer {
    return new Writer(this.#options.target, (lease) =>
      this.#leases.copyAgain(lease, performance.now()),
    );
  }

  async #hasLease(lease: bigint): Promise<boolean> {
    return lease === 0n || (await this.#leases.copy(lease, performance.now()));
  }
}

/** Builds a record of a key to merge. Copies its bytes so that the whole response can be freed. */
function toListed(original: KeyValue, copy: KeyValue | null, hasRoom: boolean): Listed {
  const isSame = copy !== null && hasSameContent(original, copy);
  return {
    key: Buffer.from(original.key),
    lease: original.lease,
    value: hasRoom && !isSame ? Buffer.from(original.value) : null,
    original: original.createRevision,
    copy: copy?.createRevision ?? null,
    isSame,
  };
}
