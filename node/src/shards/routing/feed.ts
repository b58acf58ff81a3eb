/**
 * The events of a set of shards, merged in the order of their revisions. An event can be read once
 * every shard has closed its revision, so the feed asks those that lag to do so.
 */
import {
  type EventPosition,
  KEY_ORDER_SUB,
  type Revision,
  toBound,
  toRevision,
} from "../../kv/index.ts";
import type { EventsResult } from "../../replica/index.ts";
import type { ShardClient } from "../rpc/shard-client.ts";
import { READ_MS } from "../tasks.ts";
import { highestRevision, type ShardSet, type Topology } from "./topology.ts";

type Event = Extract<EventsResult, { readonly type: "events" }>["events"][number];

/** How many of the latest large lease ends a feed remembers the order of events for. */
const ORDERS_MAX = 8;
const ORDER_READ_BYTES = 1024 * 1024;

export class Feed {
  readonly #topology: Topology;
  readonly #shards: readonly ShardClient[];
  /** The oldest revision that this feed can serve. Older events may be on a removed shard. */
  readonly #floor: number;
  readonly #stops: readonly (() => void)[];
  /** For lease ends that are too large for one read: the stored `sub`s in the order of the keys. */
  readonly #orders = new Map<number, Uint32Array>();

  /** Opens a merged event feed of some shards. It calls `onRevision` whenever they advance. */
  constructor(topology: Topology, set: ShardSet, onRevision: (revision: number) => void) {
    this.#topology = topology;
    this.#shards = topology.membersOf(set);
    this.#floor = topology.floor;
    const update = (): void => {
      onRevision(this.revision);
      this.#align();
    };
    this.#stops = this.#shards.map((shard) => shard.follow(update));
    this.#align();
  }

  /** The lowest revision among the feed's shards. All events up to it can be read. */
  get revision(): number {
    return Math.min(...this.#shards.map(({ position }) => position.revision));
  }

  /** Whether this event feed must be replaced, because a shard was removed since it opened. */
  get isOutdated(): boolean {
    const { floor, shards } = this.#topology;
    return floor > this.#floor || this.#shards.some((shard) => !shards.includes(shard));
  }

  /**
   * Reads watch events from the shards and merges them.
   * @param from must not be in the future
   */
  async events(from: EventPosition, bytesMax: number): Promise<EventsResult> {
    if (from.revision < this.#floor)
      return { type: "compacted", revision: toRevision(this.#floor) };
    if (from.sub >= KEY_ORDER_SUB) return await this.#readLeaseEnd(from, bytesMax);
    const page = await this.#read(from, bytesMax);
    if (page.type === "compacted") return page;
    if (page.next.sub === 0) return { ...page, events: inKeyOrder(page.events) };
    if (page.next.sub < KEY_ORDER_SUB) return page;
    return await this.#readLeaseEnd({ revision: from.revision, sub: KEY_ORDER_SUB }, bytesMax);
  }

  /** Reads a part of a large lease end. Its positions count the events in the order of the keys. */
  async #readLeaseEnd({ revision, sub }: EventPosition, bytesMax: number): Promise<EventsResult> {
    const order = this.#orders.get(revision) ?? (await this.#readOrder(revision));
    if (!(order instanceof Uint32Array)) return order;
    const rest = order.subarray(sub - KEY_ORDER_SUB);
    const page = await this.#read({ revision, sub: rest[0] ?? KEY_ORDER_SUB }, bytesMax);
    if (page.type === "compacted") return page;
    const end = page.events.findIndex((event, at) => event.sub !== rest[at]);
    const events = page.events
      .slice(0, end < 0 ? undefined : end)
      .map((event, at) => ({ ...event, sub: sub + at }));
    const after = { revision: toRevision(revision + 1), sub: 0 };
    const next = events.length < rest.length ? { revision, sub: sub + events.length } : after;
    // An event can vanish only when its shard forgets a compacted tenure.
    if (next.sub === sub) return { type: "compacted", revision: after.revision };
    return { type: "events", events, next };
  }

  async #readOrder(revision: Revision): Promise<Uint32Array | EventsResult> {
    const keys: { readonly key: string; readonly sub: number }[] = [];
    for (let from = { revision, sub: KEY_ORDER_SUB }; from.revision === revision; ) {
      const page = await this.#read(from, ORDER_READ_BYTES);
      if (page.type === "compacted") return page;
      for (const event of page.events)
        if (event.revision === revision) keys.push({ key: toBound(event.key), sub: event.sub });
      from = page.next;
    }
    const order = Uint32Array.from(keys.sort(byKey), ({ sub }) => sub);
    this.#orders.set(revision, order);
    for (const old of [...this.#orders.keys()].slice(0, -ORDERS_MAX)) this.#orders.delete(old);
    return order;
  }

  /** Merges the shards' events by their stored positions. */
  async #read(from: EventPosition, bytesMax: number): Promise<EventsResult> {
    const deadline = this.#topology.deadline(READ_MS);
    const request = { from, bytesMax: Math.ceil(bytesMax / this.#shards.length) };
    const reads = this.#shards.map((one) =>
      one.call("events", { ...request, closed: one.position.revision }, deadline),
    );
    return mergeEvents(from, await Promise.all(reads));
  }

  close(): void {
    for (const stop of this.#stops) stop();
  }

  #align(): void {
    const revision = highestRevision(this.#shards);
    for (const shard of this.#shards) shard.hurry(revision);
  }
}

function byPosition(one: EventPosition, other: EventPosition): number {
  return one.revision - other.revision || one.sub - other.sub;
}

function byKey(one: { readonly key: string }, other: { readonly key: string }): number {
  return one.key < other.key ? -1 : 1;
}

/** Merges several shards' events in order, as whole revisions or a part of `from`'s revision. */
function mergeEvents(from: EventPosition, results: readonly EventsResult[]): EventsResult {
  const compacted = results.filter((one) => one.type === "compacted");
  if (compacted.length > 0) return compacted.reduce((a, b) => (a.revision > b.revision ? a : b));
  const parts = results.filter((one) => one.type === "events");
  const next = parts.map((one) => one.next).reduce((a, b) => (byPosition(a, b) < 0 ? a : b));
  const events = parts
    .flatMap((one) => one.events)
    .filter((event) => byPosition(event, next) < 0)
    .sort(byPosition);
  if (next.revision <= from.revision) return { type: "events", events, next };
  const whole = events.filter(({ revision }) => revision < next.revision);
  return { type: "events", events: whole, next: { revision: next.revision, sub: 0 } };
}

/** Sorts the events of each lease's end by key, as an unsharded store has them. */
function inKeyOrder(events: readonly Event[]): readonly Event[] {
  if (!events.some(({ sub }) => sub >= KEY_ORDER_SUB)) return events;
  return [...Map.groupBy(events, ({ revision }) => revision).values()].flatMap((group) => {
    if (group.some(({ sub }) => sub < KEY_ORDER_SUB)) return group;
    return group
      .map((event) => ({ event, key: toBound(event.key) }))
      .sort(byKey)
      .map(({ event }, at) => ({ ...event, sub: KEY_ORDER_SUB + at }));
  });
}
