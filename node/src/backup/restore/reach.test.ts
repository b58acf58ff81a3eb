import assert from "node:assert/strict";
import { test } from "node:test";
import type { RestoreTarget } from "@kvcluster/protocol";
import { MemoryStore } from "../../../testing/archive/memory-store.ts";
import { begin } from "../../../testing/archive/sample-archive.ts";
import { awaitTime, findOwnTimeline } from "./reach.ts";

function sourceOf(store: MemoryStore, target: RestoreTarget) {
  return { store, target, timeline: null, warn: () => undefined };
}

test("a cluster restores from its own backups or its ancestors', never from those of a copy that was made from it", async () => {
  const store = new MemoryStore();
  begin("a", 1, { store });
  begin("b", 20, { parent: "a", store });
  begin("d", 25, { parent: "b", store });
  const find = (target: RestoreTarget, own = "b", isOptional = false) =>
    findOwnTimeline(sourceOf(store, target), own, isOptional);
  assert.equal(await find({ type: "latest" }), "b");
  assert.equal(await find({ type: "revision", revision: 33 }), "b");
  assert.equal(await find({ type: "time", timeMs: 50 }), "a");
  assert.equal(await find({ type: "latest" }, "f", true), null);
  await assert.rejects(find({ type: "latest" }, "f"), { code: "TIMELINE_NOT_FOUND" });
});

test("a restore to a very recent time waits for the archive to reach that time, but only for a limited time", async () => {
  const waitedMs = async (timeMs: number, startMs: number, isAlive: boolean): Promise<number> => {
    const archive = begin("a", 1, { store: new MemoryStore() });
    let nowMs = startMs;
    const sleep = (ms: number): Promise<void> => {
      nowMs += ms;
      if (isAlive && nowMs >= 4000) archive.log(11, 11, { timeMs: nowMs });
      return Promise.resolve();
    };
    await awaitTime(sourceOf(archive.store, { type: "time", timeMs }), { now: () => nowMs, sleep });
    return nowMs - startMs;
  };
  assert.equal(await waitedMs(100, 1000, true), 0);
  assert.equal(await waitedMs(500, 1000, true), 3000);
  assert.equal(await waitedMs(500, 1000, false), 70_000);
  assert.equal(await waitedMs(90_000, 100_000, false), 0);
  assert.equal(await waitedMs(2000, 1000, true), 0);
});
