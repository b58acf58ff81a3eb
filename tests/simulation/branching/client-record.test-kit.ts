/**
 * Records what the clients of one site have seen. Each write creates a new key, so a state shows
 * exactly which writes it has, and which history it belongs to.
 */
import type { RestoreTarget } from "@kvcluster/protocol";
import { fromBound } from "../../../node/src/kv/index.ts";
import type { StateReader } from "../../../node/src/replica/index.ts";

/** A store's contents, as a map from each key to the revision at which it was written. */
export type Contents = ReadonlyMap<string, number>;

/** The test's two key prefixes: one for each shard, or both on a store's only shard. */
export const PREFIXES = ["p/a/", "p/b/"] as const;

interface Write {
  readonly revision: number;
  /** When a client sent the write, and when it first saw it applied, by the store's clock. */
  readonly sentMs: number;
  readonly seenMs: number;
}

export class ClientRecord {
  readonly writes: Map<string, Write> = new Map();
  /** The send time of each write that may still take effect. */
  readonly #expected = new Map<string, number>();

  /** Creates the record for a store that starts with these keys. */
  static of(contents: Contents): ClientRecord {
    const record = new ClientRecord();
    for (const [key, revision] of contents)
      record.writes.set(key, { revision, sentMs: 0, seenMs: 0 });
    return record;
  }

  /** Copies the record of client writes for a cloned store, which may lack any of them. */
  fork(): ClientRecord {
    const record = new ClientRecord();
    for (const [key, { sentMs }] of this.writes) record.expect(key, sentMs);
    for (const [key, sentMs] of this.#expected) record.expect(key, sentMs);
    return record;
  }

  expect(key: string, sentMs: number): void {
    this.#expected.set(key, sentMs);
  }

  /** Stops expecting a write, because it was rejected. */
  forget(key: string): void {
    this.#expected.delete(key);
  }

  /** Reads a replica's state, as a watcher would see it. */
  observe(reader: StateReader, seenMs: number): void {
    if (this.#expected.size === 0) return;
    const expected = [...this.#expected];
    const records = reader.getMany(expected.map(([key]) => fromBound(key)));
    for (const [at, [key, sentMs]] of expected.entries()) {
      const revision = records[at]?.modRevision;
      if (revision === undefined) continue;
      this.writes.set(key, { revision, sentMs, seenMs });
      this.#expected.delete(key);
    }
  }

  /** The keys that clients have seen, but that `contents` lack. */
  missingFrom(contents: Contents): readonly string[] {
    return [...this.writes.keys()].filter((key) => !contents.has(key));
  }

  /** Describes how restored keys differ from the clients' writes up to `target`. Empty if equal. */
  compare(contents: Contents, target: Exclude<RestoreTarget, { type: "latest" }>): string {
    for (const [key, revision] of contents) {
      const write = this.writes.get(key);
      if (write?.revision !== revision) return `${key} at ${revision} is from another history`;
      if (target.type === "time" ? write.sentMs > target.timeMs : revision > target.revision)
        return `${key} is from after the point`;
    }
    for (const [key, { revision, seenMs }] of this.writes) {
      const isDue = target.type === "time" ? seenMs <= target.timeMs : revision <= target.revision;
      if (isDue && !contents.has(key)) return `${key} at ${revision} is missing`;
    }
    return "";
  }
}
