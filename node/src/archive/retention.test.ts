import assert from "node:assert/strict";
import { test } from "node:test";
import { SampleArchive } from "../../testing/archive/sample-archive.ts";
import { samplePath } from "./names.ts";
import { periodsOf } from "./periods.ts";
import { expire, obsoletePaths, planRetention } from "./retention.ts";

const POLICY = { retentionMs: 150, fullBackupsMin: 1, graceMs: 20 };

function fourBackups(): SampleArchive {
  const archive = new SampleArchive().fulls(10, 20, 30, 40);
  for (let first = 9; first < 45; first += 4) archive.log(first, first + 3);
  return archive;
}

/**
 * Runs a retention pass.
 * @returns the remaining periods, and the number of deleted objects
 */
async function pass(archive: SampleArchive, timeMs: number, fullBackupsMin = 1) {
  const { store } = archive;
  const { directories: partIds } = await store.list("a/parts");
  const catalog = await archive.catalog();
  const plan = planRetention(
    { ...catalog, partIds, isHome: true },
    { ...POLICY, fullBackupsMin },
    timeMs,
  );
  if (plan === null) return null;
  await expire(store, catalog, { ...plan, timeMs });
  const periods = periodsOf(await archive.catalog());
  let deleted = 0;
  for await (const path of obsoletePaths(store, catalog, plan)) {
    deleted += 1;
    await store.delete(path);
    assert.deepEqual(periodsOf(await archive.catalog()), periods, `${path} was advertised`);
  }
  return [periods.map(({ from, to }) => `${from.revision}-${to.revision}`).join(), deleted];
}

test("retention keeps the last backup before the retention window, and deletes older ones after a grace period", async () => {
  const archive = fourBackups();
  assert.deepEqual(await pass(archive, 400), ["20-44", 0]);
  assert.deepEqual(await pass(archive, 419), ["20-44", 0]);
  assert.deepEqual(await pass(archive, 420), ["20-44", 5]);
});

test("only usable backups count toward the minimum number that retention keeps", async () => {
  const archive = fourBackups().mark({ type: "damaged", timeMs: 0, id: "400.f", index: 40 });
  assert.deepEqual(await pass(archive, 9000, 2), ["20-44", 0]);
  assert.equal(await pass(new SampleArchive().log(1, 5), 9000), null);
});

test("retention keeps the backup and log files that last passed a restore test, but deletes expired ones after them", async () => {
  const tested = {
    type: "tested",
    timeMs: 1,
    id: "100.f",
    index: 16,
    durationMs: 1,
    error: "",
  } as const;
  const archive = fourBackups()
    .mark(tested)
    .mark({ ...tested, timeMs: 2, id: "200.f", error: "X" });
  assert.deepEqual(await pass(archive, 9000), ["10-16,40-44", 0]);
  assert.deepEqual(await pass(archive, 9020), ["10-16,40-44", 12]);
  assert.deepEqual(await pass(archive, 9040), ["10-16,40-44", 0]);
});

test("files of an unfinished backup are deleted after a grace period, but unrecognized files are kept", async () => {
  const archive = fourBackups().add("a/parts/100.x/0").add("a/parts/mine/0");
  assert.deepEqual(await pass(archive, 119), ["10-44", 0]);
  assert.deepEqual(await pass(archive, 120), ["10-44", 1]);
});

test("a removed shard's objects are deleted with the last backup that needs them", async () => {
  const archive = fourBackups().add("b/keys/k").add("c/keys/k");
  for (const [index, shards] of [
    [9, ["b", "c"]],
    [25, ["b"]],
  ] as const) {
    const since = { index, revision: index, timeMs: 0 };
    archive.add(samplePath("a", { ...since, since, shards }));
  }
  const keptAt = async (timeMs: number): Promise<boolean[]> => {
    await pass(archive, timeMs);
    return Promise.all(
      ["b", "c"].map(async (one) => (await archive.store.get(`${one}/keys/k`)) !== null),
    );
  };
  assert.deepEqual(await keptAt(500), [true, true]);
  assert.deepEqual(await keptAt(520), [true, false]);
});

test("retention keeps a backup's parts if a truncated listing could have hidden its manifest", async () => {
  assert.deepEqual(await pass(fourBackups().add("a/parts/500.x/0"), 9000, 4), ["10-44", 0]);
});

test("in a full bucket, expired objects are deleted at once, and the rest is kept", async () => {
  const tested = { timeMs: 1, id: "100.f", index: 16, durationMs: 1, error: "" };
  const archive = fourBackups()
    .mark({ type: "tested", ...tested })
    .mark({ type: "expired", timeMs: 8999, id: "200.f", index: 20 });
  const { directories: partIds } = await archive.store.list("a/parts");
  const facts = { ...(await archive.catalog()), partIds, isFull: true };
  const plan = planRetention(facts, POLICY, 9000) ?? assert.fail();
  for await (const path of obsoletePaths(archive.store, facts, plan))
    await archive.store.delete(path);
  const periods = periodsOf(await archive.catalog());
  const revisions = periods.flatMap(({ from, to }) => [from.revision, to.revision]);
  assert.deepEqual(revisions, [10, 16, 40, 44]);
  const { directories } = await archive.store.list("a/parts");
  assert.deepEqual(directories.toSorted(), ["100.f", "400.f"]);
});
