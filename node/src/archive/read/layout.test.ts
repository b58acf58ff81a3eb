import assert from "node:assert/strict";
import { test } from "node:test";
import type { RestoreTarget } from "@kvcluster/protocol";
import { SampleArchive, timelineAt } from "../../../testing/archive/sample-archive.ts";
import {
  ALL_KEYS,
  firstShardState,
  type ShardMap,
  type ShardState,
  toRevision,
} from "../../kv/index.ts";
import { readLayout } from "./layout.ts";
import { Timelines } from "./timelines.ts";

const NAMES = ["a", "b", "c"];
const FIRST: RestoreTarget = { type: "revision", revision: 1 };
const owned = [{ ...ALL_KEYS, since: 1, source: 0, restsUntilMs: 0 }];

function mapOf(count: number): ShardMap {
  const shards = NAMES.slice(0, count).map((clusterId) => ({ clusterId }));
  return { version: count, shards, prefixes: [""] } as unknown as ShardMap;
}

/** Restores shards that have these final states. Shard 0 reaches `revision` at the target. */
async function layoutOf(states: readonly Partial<ShardState>[], target = FIRST, revision = 1) {
  const archive = new SampleArchive();
  for (const name of NAMES) new SampleArchive(name, archive.store).fulls(1).log(2, 3).sample(1, []);
  return await readLayout({
    archive,
    store: await new Timelines(archive.store).read(timelineAt("a", 0)),
    target,
    replay: ({ directory }) => {
      const shard = NAMES.indexOf(directory);
      const sharding = { ...firstShardState(shard, mapOf(3)), owned: [], ...states[shard] };
      const settings = { featureVersion: 1, sealingKey: null, sharding };
      return Promise.resolve({ revision: toRevision(revision), settings });
    },
  });
}

test("a restore has the shards that shard 0 lists at the target revision", async () => {
  const layout = await layoutOf([{ map: mapOf(2) }, { owned }, {}]);
  assert.deepEqual(
    layout.map(({ state }) => state?.owned.length),
    [0, 1],
  );
});

test("a restore fails if no shard has a complete copy of some keys", async () => {
  await assert.rejects(layoutOf([{}, {}, {}]), { code: "ARCHIVE_GAP" });
});

test("a restore to a time takes all shards to shard 0's revision then, or to the nearest one that all have", async () => {
  for (const [atTime, revision] of [
    [0, 1],
    [2, 2],
    [4, 3],
  ]) {
    const layout = await layoutOf([{ owned }], { type: "time", timeMs: 20 }, atTime);
    assert.deepEqual(
      layout.map(({ target }) => target),
      NAMES.map(() => ({ type: "revision", revision })),
    );
  }
});
