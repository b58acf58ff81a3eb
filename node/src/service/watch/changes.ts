/** The events of a watch. Their values are read and decrypted only when an encoder needs them. */
import {
  type EventPosition,
  type KvRecord,
  type Revision,
  type StoredEvent,
  toRevision,
} from "../../kv/index.ts";
import type { GetResult, ReplicaPort } from "../../replica/index.ts";
import { ApiError } from "../api-error.ts";
import type { KeyOfRange } from "../kv/read-view.ts";
import type { Sealer } from "../sealer.ts";

export interface ChangePorts {
  readonly events: ReplicaPort["events"];
  /** Reads a change's key from the retained history, at its revision or the one before. */
  readonly read: (change: Change, revision: Revision) => Promise<GetResult>;
  /** See deleted-records.ts. */
  readonly deleted: { find(change: Change): Promise<KvRecord | undefined> };
  readonly sealer: Sealer;
}

/** Strings of bytes sort like the bytes, take less memory, and are compared many times faster. */
export function toOrder(key: Uint8Array): string {
  return Buffer.from(key.buffer, key.byteOffset, key.length).toString("latin1");
}

/** The inverse of `toOrder`. */
export function fromOrder(order: string): Uint8Array {
  return Buffer.from(order, "latin1");
}

/** @param revision the oldest one that is left */
export function compacted(revision: number): ApiError {
  return new ApiError("REVISION_COMPACTED", `revisions before ${revision} are compacted`, {
    revision,
  });
}

/** A put or delete of one key. All watches that match it share the object. */
export class Change {
  readonly type: "put" | "delete";
  /** See `toOrder`. */
  readonly order: string;
  readonly revision: Revision;
  /** Its position within the revision. */
  readonly sub: number;
  /** The revision of the version that it replaced, or 0. */
  readonly previousRevision: Revision;
  /** A watch also gets the deletes that follow this one, up to this key (see `toOrder`). */
  readAheadTo = "";
  readonly #ports: ChangePorts;
  #hasPrevious: boolean;

  /** It doesn't keep the event, whose key is a view of a whole block. */
  constructor(event: EventPosition & StoredEvent, ports: ChangePorts) {
    this.type = event.type;
    this.order = toOrder(event.key);
    this.revision = event.revision;
    this.sub = event.sub;
    this.previousRevision = event.previousRevision;
    this.#ports = ports;
    this.#hasPrevious = !this.created;
  }

  get key(): Uint8Array {
    return fromOrder(this.order);
  }

  /** The key didn't exist before. */
  get created(): boolean {
    return this.type === "put" && this.previousRevision === 0;
  }

  /** As the change left it; null when it was deleted. @throws ApiError REVISION_COMPACTED */
  async current(): Promise<KeyOfRange | null> {
    if (this.type === "delete") return null;
    const found = await this.#at(this.revision);
    if (found !== "compacted") return found;
    const rest = await this.#ports.events({ revision: this.revision, sub: 0 }, 0);
    // Another member of a shard may have served this read, and retain more.
    throw compacted(rest.type === "compacted" ? rest.revision : this.revision + 1);
  }

  /** The key before the change; null when it didn't exist, or was compacted. */
  async previous(): Promise<KeyOfRange | null> {
    if (!this.#hasPrevious) return null;
    const record = await this.#ports.deleted.find(this);
    if (record !== undefined) return this.#withRecord(record);
    const found = await this.#at(toRevision(this.revision - 1));
    return found === "compacted" ? null : found;
  }

  /** The same change for a watch that began after what it replaced was compacted. */
  withoutPrevious(): Change {
    const change = new Change(this, this.#ports);
    change.#hasPrevious = false;
    return change;
  }

  async #at(revision: Revision): Promise<KeyOfRange | "compacted" | null> {
    const result = await this.#ports.read(this, revision);
    if (result.type === "failed") return "compacted";
    if (result.type === "absent") return null;
    return this.#withRecord(result.record);
  }

  #withRecord(record: KvRecord): KeyOfRange {
    const { key } = this;
    return { key, metadata: record, value: () => this.#ports.sealer.open(key, record.value) };
  }
}
