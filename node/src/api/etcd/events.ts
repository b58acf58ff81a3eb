/** Changes as etcd's events. A small one is read and decrypted once for all of its watches. */
import { type Event, Event_EventType as EventType } from "@kvcluster/protocol/etcd";
import { LRUCache } from "lru-cache";
import type { Change } from "../../service/index.ts";
import { toKeyValue } from "./keys.ts";

const KEPT_EVENTS_MAX = 256;
const KEPT_EVENT_BYTES_MAX = 4_096;

const keptWithPrevious = new LRUCache<Change, Promise<Event>>({ max: KEPT_EVENTS_MAX });
const keptWithoutPrevious = new LRUCache<Change, Promise<Event>>({ max: KEPT_EVENTS_MAX });

async function toEvent(change: Change, withPrevious: boolean): Promise<Event> {
  const [current, previous] = [
    await change.current(),
    withPrevious ? await change.previous() : null,
  ];
  const prevKv = previous === null ? undefined : toKeyValue(previous);
  if (current !== null) return { type: EventType.PUT, kv: toKeyValue(current), prevKv };
  const { key, revision } = change;
  const none = { createRevision: 0n, version: 0n, value: new Uint8Array(0), lease: 0n };
  const kv = { ...none, key, modRevision: BigInt(revision) };
  return { type: EventType.DELETE, kv, prevKv };
}

function bytesOf({ kv, prevKv }: Event): number {
  return (kv?.key.length ?? 0) * 2 + (kv?.value.length ?? 0) + (prevKv?.value.length ?? 0);
}

/** @returns the event's size. A large event isn't kept here, so it's freed with the list. */
export async function addEvent(
  list: Event[],
  change: Change,
  withPrevious: boolean,
): Promise<number> {
  const kept = withPrevious ? keptWithPrevious : keptWithoutPrevious;
  const reading = kept.get(change) ?? toEvent(change, withPrevious);
  kept.set(change, reading);
  try {
    const event = await reading;
    const bytes = bytesOf(event);
    if (bytes > KEPT_EVENT_BYTES_MAX) kept.delete(change);
    list.push(event);
    return bytes;
  } catch (error) {
    kept.delete(change);
    throw error;
  }
}
