/** The events of a watch. Their values are read and decrypted only when an encoder needs them. */
import { type EventPosition, type Revision, type StoredEvent, toRevision } from "../../kv/index.ts";
import type { EventsResult } from "../../replica/index.ts";
import { ApiError } from "../api-error.ts";
import type { KeyOfRange } from "../kv/keys.ts";
import type { ReplicaPort } from "../replica/port.ts";
import type { Sealer } from "../sealer.ts";

/** All changes of the revisions `from` to `upTo`, inclusive. */
export interface Changes {
  readonly from: Revision;
  readonly upTo: Revision;
  readonly list: readonly Change[];
}

interface ChangePorts {
  readonly replica: Pick<ReplicaPort, "events" | "getAt">;
  readonly sealer: Sealer;
}

/**
 * Strings of bytes sort like the bytes, and are compared many times faster. With a thousand
 * watches, most of the work for a put is to find those that it doesn't concern.
 */
export function toOrder(key: Uint8Array): string {
  return Buffer.from(key.buffer, key.byteOffset, key.length).toString("latin1");
}

/** @param revision the oldest one that is left */
export function compacted(revision: Revision): ApiError {
  return new ApiError("REVISION_COMPACTED", `revisions before ${revision} are compacted`, {
    revision,
  });
}

/** A put or delete of one key. All watches that match it share the object. */
export class Change {
  readonly type: "put" | "delete";
  readonly key: Uint8Array;
  /** See `toOrder`. */
  readonly order: string;
  readonly revision: Revision;
  /** The key didn't exist before. */
  readonly created: boolean;
  readonly #event: EventPosition & StoredEvent;
  readonly #ports: ChangePorts;
  #hasPrevious: boolean;

  constructor(event: EventPosition & StoredEvent, ports: ChangePorts) {
    this.type = event.type;
    this.key = event.key;
    this.order = toOrder(event.key);
    this.revision = event.revision;
    this.created = event.type === "put" && event.previousRevision === 0;
    this.#event = event;
    this.#ports = ports;
    this.#hasPrevious = !this.created;
  }

  /** As the change left it; null when it was deleted. @throws ApiError REVISION_COMPACTED */
  async current(): Promise<KeyOfRange | null> {
    if (this.type === "delete") return null;
    const found = await this.#at(this.revision);
    if (found !== "compacted") return found;
    const rest = await this.#ports.replica.events(this.revision, 0);
    if (rest.type === "compacted") throw compacted(rest.revision);
    throw new Error(`revision ${this.revision} of a change is compacted, and its events aren't`);
  }

  /** The key before the change; null when it didn't exist, or was compacted. */
  async previous(): Promise<KeyOfRange | null> {
    if (!this.#hasPrevious) return null;
    const found = await this.#at(toRevision(this.revision - 1));
    return found === "compacted" ? null : found;
  }

  /** The same change for a watch that began after what it replaced was compacted. */
  withoutPrevious(): Change {
    const change = new Change(this.#event, this.#ports);
    change.#hasPrevious = false;
    return change;
  }

  async #at(revision: Revision): Promise<KeyOfRange | "compacted" | null> {
    const { replica, sealer } = this.#ports;
    const { key } = this;
    const result = await replica.getAt(key, revision, "retained");
    if (result.type === "failed") return "compacted";
    if (result.type === "absent") return null;
    const { record } = result;
    return { key, metadata: record, value: () => sealer.open(key, record.value) };
  }
}

export function changesOf(
  { events, upTo }: Extract<EventsResult, { readonly type: "events" }>,
  from: Revision,
  ports: ChangePorts,
): Changes {
  return { from, upTo, list: events.map((event) => new Change(event, ports)) };
}
