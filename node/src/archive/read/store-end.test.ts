import assert from "node:assert/strict";
import { test } from "node:test";
import { begin, SampleArchive } from "../../../testing/archive/sample-archive.ts";
import type { Command } from "../../kv/index.ts";
import { awaitEnd, type EndRequest, readEnd } from "./store-end.ts";
import { Timelines } from "./timelines.ts";

test("a shard is idle until shard 0 gives it a revision that its archive lacks", async () => {
  const target = { type: "latest" } as const;
  // Shard 0 has archived revision 10, and shard 1 revision 4. Each step ends at revision 8.
  const archive = begin("a", 1).sample(1, ["s"]);
  new SampleArchive("s", archive.store).fulls(1).log(2, 4);
  const store = await new Timelines(archive.store).select(null, target);
  for (const [step, revision] of [
    [{ type: "reserve", shard: 1, count: 0 }, 10],
    [{ type: "reserve", shard: 2, count: 2 }, 10],
    [{ type: "reserve", shard: 1, count: 2 }, 6],
    [{ type: "reserve", shard: 1, count: 6 }, 4],
    [{ type: "commit", shards: [2] }, 10],
    [{ type: "commit", shards: [1, 2] }, 7],
    [{ type: "handover", move: { from: 0, to: 1 } }, 7],
    [{ type: "handover", move: { from: 1, to: 0 } }, 7],
    [{ type: "reset" }, 7],
  ] as const) {
    const trace: EndRequest["trace"] = async (_catalog, _target, listener) =>
      listener(8, { type: "shard", step } as unknown as Command);
    const { periods } = await readEnd({ archive, target, trace }, store);
    assert.equal(periods.at(-1)?.to.revision, revision, JSON.stringify(step));
  }
});

/** Shard 0 archives a write at 100 s. Shard 1 archives an earlier one, and no more, at `uploadMs`. */
async function droppedAfterWait(replayMs: number, uploadMs: number) {
  const target = { type: "latest" } as const;
  const archive = begin("a", 1).sample(1, ["s"]);
  archive.log(11, 11, { timeMs: 99_900 }).log(12, 12, { timeMs: 100_000 });
  const shard = new SampleArchive("s", archive.store).fulls(1).log(2, 4);
  let nowMs = 100_000;
  const sleep = async (ms: number): Promise<void> => {
    nowMs += ms;
    if (nowMs >= uploadMs) shard.log(5, 11);
  };
  const trace: EndRequest["trace"] = (_catalog, _target, listener) => {
    listener(11, { type: "shard", step: { type: "reserve", shard: 1, count: 1 } } as Command);
    listener(12, { type: "put" } as Command);
    return sleep(replayMs);
  };
  const listed = await new Timelines(archive.store).select(null, target);
  const { end } = await awaitEnd({ archive, target, trace, sleep, nowMs: () => nowMs }, listed);
  return end?.dropped.map(({ lastRevision }) => lastRevision);
}

test("a running store's writes aren't a loss, however long the replay of shard 0 takes", async () => {
  assert.deepEqual(await droppedAfterWait(3_600_000, 101_000), []);
});

test("a restore waits a whole upload interval, also after a short burst of writes", async () => {
  assert.deepEqual(await droppedAfterWait(0, 160_000), []);
  assert.deepEqual(await droppedAfterWait(0, Number.POSITIVE_INFINITY), [12]);
});
