/** The events of a watch. Their values are read and decrypted only when an encoder needs them. */

import {
  type EventPosition,
  type KvRecord,
  type Revision,
  type StoredEvent,
  toRevision,
  valueBytes,
} from "../../kv/index.ts";
import type { AppliedChanges, GetResult, ReplicaPort } from "../../replica/index.ts";
import { ApiError } from "../api-error.ts";
import { type KeyOfRange, toRow } from "../kv/read-view.ts";
import type { Sealer } from "../sealer.ts";

export interface ChangeOptions {
  readonly events: ReplicaPort["events"];
  /** Reads the record of a changed key, at the change's revision or the one before it. */
  readonly read: (change: Change, revision: Revision) => Promise<GetResult>;
  /** Finds the record that a delete removed, unless `read` does. See deleted-records.ts. */
  readonly deleted?: { find(change: Change): Promise<KvRecord | undefined> };
  readonly sealer: Sealer;
  /** The shards that the events come from, as `ReplicaPort.shards`. */
  readonly shards?: number;
}

/** Converts a key to a Latin-1 string, which sorts alike but is smaller and compares faster. */
export function toOrder(key: Uint8Array): string {
  return Buffer.from(key.buffer, key.byteOffset, key.length).toString("latin1");
}

/** Converts a key from its sortable Latin-1 string back to bytes. */
export function fromOrder(order: string): Uint8Array {
  return Buffer.from(order, "latin1");
}

/** @param revision the oldest remaining revision */
export function compacted(revision: number): ApiError {
  return new ApiError("REVISION_COMPACTED", `revisions before ${revision} are compacted`, {
    revision,
  });
}

/** A put or delete of one key. All watches that match it share the object. */
export class Change {
  readonly type: "put" | "delete";
  /** The key as a sortable string. See `toOrder`. */
  readonly order: string;
  readonly revision: Revision;
  /** The change's position within its revision. */
  readonly sub: number;
  /** The revision of the key's previous version, or 0 if there was none. */
  readonly previousRevision: Revision;
  /** In a range delete, the key up to which one scan can prefetch the deleted values. */
  readAheadTo = "";
  readonly #options: ChangeOptions;
  #hasPrevious: boolean;

  /** Copies the event's fields, because its key would keep a whole storage block in memory. */
  constructor(event: EventPosition & StoredEvent, options: ChangeOptions) {
    this.type = event.type;
    this.order = toOrder(event.key);
    this.revision = event.revision;
    this.sub = event.sub;
    this.previousRevision = event.previousRevision;
    this.#options = options;
    this.#hasPrevious = !this.created;
  }

  get key(): Uint8Array {
    return fromOrder(this.order);
  }

  /** The shards that reading the change's values may wait for. */
  get shards(): number {
    return this.#options.shards ?? 0;
  }

  /** Whether the change created the key. */
  get created(): boolean {
    return this.type === "put" && this.previousRevision === 0;
  }

  /**
   * Returns the key after the change, or null if deleted.
   * @throws ApiError REVISION_COMPACTED
   */
  async current(): Promise<KeyOfRange | null> {
    if (this.type === "delete") return null;
    const found = await this.#at(this.revision);
    if (found !== "compacted") return found;
    const rest = await this.#options.events({ revision: this.revision, sub: 0 }, 0);
    // Throw REVISION_COMPACTED. The oldest revision that it reports must be after this one.
    throw compacted(rest.type === "compacted" ? rest.revision : this.revision + 1);
  }

  /** Returns the key before the change, or null if it didn't exist or was compacted. */
  async previous(): Promise<KeyOfRange | null> {
    if (!this.#hasPrevious) return null;
    const record = await this.#options.deleted?.find(this);
    if (record !== undefined) return this.#withRecord(record);
    const found = await this.#at(toRevision(this.revision - 1));
    return found === "compacted" ? null : found;
  }

  /** Copies the event without its previous value, which was compacted before the watch opened. */
  withoutPrevious(): Change {
    const change = new Change(this, this.#options);
    change.#hasPrevious = false;
    return change;
  }

  async #at(revision: Revision): Promise<KeyOfRange | "compacted" | null> {
    const result = await this.#options.read(this, revision);
    if (result.type === "failed") return "compacted";
    if (result.type === "absent") return null;
    return this.#withRecord(result.record);
  }

  #withRecord(record: KvRecord): KeyOfRange {
    const { key } = this;
    return { key, metadata: record, value: () => this.#options.sealer.open(key, record.value) };
  }
}

/** A change as an API encodes it. Its keys are relative to the client's namespace. */
export type ClientChange = Pick<
  Change,
  "type" | "key" | "revision" | "created" | "shards" | "current" | "previous"
>;

/** A put or delete whose records are in memory. */
export interface AppliedEvent {
  readonly type: "put" | "delete";
  readonly key: Uint8Array;
  readonly revision: Revision;
  /** Whether the change created the key. */
  readonly created: boolean;
  /** The key after the change, or null if it was deleted. */
  readonly current: KeyOfRange | null;
  /** The key before the change, or null if it didn't exist or the watch doesn't want it. */
  readonly previous: KeyOfRange | null;
}

/** Maximum size of the values that one watch is sent while they're applied. */
const APPLIED_BYTES_MAX = 64 * 1024;

/** Returns the events for changes, or null if they're large or need a value from the disk. */
export function toAppliedEvents(
  { list, source }: AppliedChanges,
  withPrevious: boolean,
  sealer: Sealer,
): readonly AppliedEvent[] | null {
  const events: AppliedEvent[] = [];
  let bytes = 0;
  for (const change of list) {
    const { type, key, revision, record, previousRevision } = change;
    bytes += key.length + (record?.value.length ?? 0);
    if (withPrevious && change.previous !== undefined) bytes += valueBytes(change.previous);
    if (bytes > APPLIED_BYTES_MAX) return null;
    const old = withPrevious ? source.previousOf(change) : undefined;
    if (old === null) return null;
    const current = record === undefined ? null : toRow(sealer, { key, record });
    const previous = old === undefined ? null : toRow(sealer, { key, record: old });
    events.push({ type, key, revision, created: previousRevision === 0, current, previous });
  }
  return events;
}
