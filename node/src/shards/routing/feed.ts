/**
 * The events of a set of shards, merged in the order of their revisions. An event can be read once
 * every shard has closed its revision, so the feed asks those that lag to do so.
 */
import { type EventPosition, KEY_ORDER_SUB, toBound, toRevision } from "../../kv/index.ts";
import type { EventsResult } from "../../replica/index.ts";
import type { ShardClient } from "../rpc/shard-client.ts";
import { READ_MS } from "../tasks.ts";
import { highestRevision, type ShardSet, type Topology } from "./topology.ts";

type Event = Extract<EventsResult, { readonly type: "events" }>["events"][number];

export class Feed {
  readonly #topology: Topology;
  readonly #shards: readonly ShardClient[];
  /** The oldest revision that this feed can serve. Older events may be on a removed shard. */
  readonly #floor: number;
  readonly #stops: readonly (() => void)[];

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

  /** Reads watch events from the shards and merges them. @param from must not be in the future */
  async events(from: EventPosition, bytesMax: number): Promise<EventsResult> {
    if (from.revision < this.#floor)
      return { type: "compacted", revision: toRevision(this.#floor) };
    const deadline = this.#topology.deadline(READ_MS);
    const request = { from, bytesMax: Math.ceil(bytesMax / this.#shards.length) };
    const reads = this.#shards.map((one) =>
      one.call("events", { ...request, closed: one.position.revision }, deadline),
    );
    return mergeEvents(await Promise.all(reads));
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

/** Merges several shards' events in revision order, as whole revisions or one partial revision. */
export function mergeEvents(results: readonly EventsResult[]): EventsResult {
  const compacted = results.filter((one) => one.type === "compacted");
  if (compacted.length > 0) return compacted.reduce((a, b) => (a.revision > b.revision ? a : b));
  const parts = results.filter((one) => one.type === "events");
  const next = parts.map((one) => one.next).reduce((a, b) => (byPosition(a, b) < 0 ? a : b));
  const events = parts
    .flatMap((one) => one.events)
    .filter((event) => byPosition(event, next) < 0)
    .sort(byPosition);
  const whole = events.filter(({ revision }) => revision < next.revision);
  if (whole.length === 0) return { type: "events", events, next };
  return { type: "events", events: inKeyOrder(whole), next: { revision: next.revision, sub: 0 } };
}

/** Sorts the events of each lease's end by key, as an unsharded store has them. */
function inKeyOrder(events: readonly Event[]): readonly Event[] {
  if (!events.some(({ sub }) => sub >= KEY_ORDER_SUB)) return events;
  return [...Map.groupBy(events, ({ revision }) => revision).values()].flatMap((group) => {
    if (group.some(({ sub }) => sub < KEY_ORDER_SUB)) return group;
    return group
      .map((event) => ({ event, key: toBound(event.key) }))
      .sort((one, other) => (one.key < other.key ? -1 : 1))
      .map(({ event }, at) => ({ ...event, sub: KEY_ORDER_SUB + at }));
  });
}
