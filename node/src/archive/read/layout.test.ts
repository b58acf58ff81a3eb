import assert from "node:assert/strict";
import { test } from "node:test";
import { SampleArchive, timelineAt } from "../../../testing/archive/sample-archive.ts";
import {
  ALL_KEYS,
  firstShardState,
  type Move,
  type ShardMap,
  type ShardState,
} from "../../kv/index.ts";
import { readLayout } from "./layout.ts";
import { Timelines } from "./timelines.ts";

const NAMES = ["a", "b", "c"];
const owned = [{ ...ALL_KEYS, since: 1, source: 0, restsUntilMs: 0 }];

function mapOf(count: number): ShardMap {
  const shards = NAMES.slice(0, count).map((clusterId) => ({ clusterId }));
  return { version: count, shards, prefixes: [""] } as unknown as ShardMap;
}

function copying(move: Pick<Move, "id" | "from" | "to">): Partial<ShardState> {
  return { incoming: { move: { ...ALL_KEYS, ...move } } } as Partial<ShardState>;
}

/** Returns each shard's number of key ranges after restoring shards with these final states. */
async function rangeCounts(...states: readonly Partial<ShardState>[]): Promise<unknown> {
  const archive = new SampleArchive();
  for (const name of NAMES) new SampleArchive(name, archive.store).fulls(1).sample(1, []);
  const layout = await readLayout({
    archive,
    store: await new Timelines(archive.store).read(timelineAt("a", 0)),
    target: { type: "revision", revision: 1 },
    replay: ({ directory }) => {
      const shard = NAMES.indexOf(directory);
      return Promise.resolve({ ...firstShardState(shard, mapOf(3)), owned: [], ...states[shard] });
    },
  });
  return layout.map(({ state }) => state?.owned.length);
}

test("a shard that was added after the restore's target revision is included only if it owns a key range", async () => {
  assert.deepEqual(await rangeCounts({ map: mapOf(2) }, { owned }, {}), [0, 1]);
  assert.deepEqual(await rangeCounts({ map: mapOf(2) }, {}, { owned }), [0, 0, 1]);
});

test("a restore gives a half-moved key range to its destination shard, even if other shards have unfinished moves", async () => {
  const source = { decided: { move: 6, until: 1, atMs: 0 } };
  const target = copying({ id: 6, from: 0, to: 2 });
  for (const other of [copying({ id: 5, from: 0, to: 1 }), copying({ id: 7, from: 2, to: 1 })])
    assert.deepEqual(await rangeCounts(source, other, target), [0, 0, 1]);
});
