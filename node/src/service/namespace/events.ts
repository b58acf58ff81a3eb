/**
 * Translates watch events for a client in a namespace. The APIs cache an event's encoding by the
 * object that they get, so each namespace has its own object for a change.
 */
import type { KeyOfRange } from "../kv/read-view.ts";
import type { AppliedEvent, Change, ClientChange } from "../watch/changes.ts";
import type { Namespace } from "./namespace.ts";

const views = new WeakMap<Namespace, WeakMap<Change, ClientChange>>();

/** Returns a change as a client sees it. All watches of a namespace get the same object. */
export function changeIn(namespace: Namespace | null, change: Change): ClientChange {
  if (namespace === null) return change;
  const own = views.get(namespace) ?? new WeakMap();
  views.set(namespace, own);
  const view = own.get(change) ?? new ChangeView(namespace, change);
  own.set(change, view);
  return view;
}

/** Returns events that were just applied as a client sees them. */
export function eventsIn(
  namespace: Namespace | null,
  events: readonly AppliedEvent[],
): readonly AppliedEvent[] {
  if (namespace === null) return events;
  return events.map(({ key, current, previous, ...event }) => ({
    ...event,
    key: namespace.fromKey(key),
    current: current && namespace.fromRow(current),
    previous: previous && namespace.fromRow(previous),
  }));
}

/** A change as a namespace sees it. It keeps no key, as it lasts as long as the cached change. */
class ChangeView implements ClientChange {
  readonly type: Change["type"];
  readonly revision: Change["revision"];
  readonly created: boolean;
  readonly shards: number;
  readonly #namespace: Namespace;
  readonly #change: Change;

  constructor(namespace: Namespace, change: Change) {
    this.type = change.type;
    this.revision = change.revision;
    this.created = change.created;
    this.shards = change.shards;
    this.#namespace = namespace;
    this.#change = change;
  }

  get key(): Uint8Array {
    return this.#namespace.fromKey(this.#change.key);
  }

  async current(): Promise<KeyOfRange | null> {
    const row = await this.#change.current();
    return row && this.#namespace.fromRow(row);
  }

  async previous(): Promise<KeyOfRange | null> {
    const row = await this.#change.previous();
    return row && this.#namespace.fromRow(row);
  }
}
