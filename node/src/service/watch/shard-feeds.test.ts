import assert from "node:assert/strict";
import { test } from "node:test";
import { ALL_KEYS, type Interval } from "../../kv/index.ts";
import { realRuntime } from "../../runtime/index.ts";
import type { Watch } from "./cursor.ts";
import { WatchedRange } from "./range-index.ts";
import { ShardFeeds } from "./shard-feeds.ts";

function makeShard() {
  const followers = new Set<() => void>();
  const follow = (listener: () => void) => {
    followers.add(listener);
    return () => followers.delete(listener);
  };
  return { followers, follow, hurry: () => undefined, position: { revision: 1 } };
}

test("a watch switches to a new shard that reuses a removed shard's number, even if this node missed the removal", () => {
  const [removed, successor] = [makeShard(), makeShard()];
  const topology = {
    shards: [makeShard(), removed],
    listeners: new Set<(moved: readonly Interval[]) => void>(),
    holders: () => 0b11,
    route: () => [],
    membersOf: (): unknown => topology.shards,
  };
  const feeds = new ShardFeeds({
    shards: { topology, options: { runtime: realRuntime } },
    cacheBytes: 1024,
  } as never);
  const range = new WatchedRange({ start: new Uint8Array(0), end: new Uint8Array(0) }, null);
  const watch = { range, identity: {}, progress: 1, dispatcher: null, become: () => undefined };
  feeds.place(watch as unknown as Watch);
  topology.shards = topology.shards.with(1, successor);
  for (const listener of topology.listeners) listener([ALL_KEYS]);
  assert.deepEqual([removed.followers.size, successor.followers.size], [0, 1]);
  assert.equal(feeds.dispatchers.length, 1);
});
