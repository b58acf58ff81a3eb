// Tests the order of the storage's writes, with power cuts at each step on a simulated disk.
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { isLong } from "../../../tests/budget.test-kit.ts";
import { seededRandom } from "../../../tests/seeded-random.test-kit.ts";
import { SimulatedDisk } from "../../testing/storage/simulated-disk.ts";
import { SimulatedCrash } from "../../testing/storage/simulated-files.ts";
import {
  append,
  apply,
  compact,
  exportFrom,
  hashAfter,
  installInto,
  newDisk,
  openOn,
  putEntries,
  putEntry,
  REQUEST,
  read,
  type TestStorage,
} from "../../testing/storage/storage.ts";
import { type Entry, toLogIndex } from "../raft/index.ts";

/** Reopens the storage after a power cut. The power may fail again while it opens. */
function reopen(disk: SimulatedDisk, random: () => number): TestStorage {
  for (;;) {
    disk.crash();
    if (random() < 0.3) disk.files.crashAfter(1 + Math.floor(random() * 4));
    try {
      return openOn(disk);
    } catch (error) {
      if (!(error instanceof SimulatedCrash)) throw error;
    }
  }
}

describe("creating a new cluster is atomic, even if the power fails", () => {
  it("a power cut during bootstrap leaves either a blank node or a complete member", () => {
    const found = new Set<string>();
    for (let operation = 1; operation <= 24; operation += 1) {
      for (let seed = 1; seed <= 10; seed += 1) {
        const disk = new SimulatedDisk(seededRandom(seed * 100 + operation));
        disk.files.crashAfter(operation);
        try {
          disk.bootstrap(REQUEST);
        } catch (error) {
          assert.ok(error instanceof SimulatedCrash);
        }
        disk.crash();
        const identity = disk.identity();
        found.add(identity === null ? "blank" : "member");
        if (identity === null) disk.bootstrap(REQUEST);
        const { restore } = openOn(disk).recovered;
        assert.equal(restore.lastIndex, 1);
        assert.equal(restore.id, 1);
        assert.deepEqual(restore.configurationEntries, [putEntry(1)]);
      }
    }
    assert.deepEqual([...found].sort(), ["blank", "member"]);
  });
});

interface Expected {
  /** The entries whose appends were acknowledged. */
  entries: Entry[];
  /** An append that was not acknowledged yet when the power failed. */
  pending: readonly Entry[];
  applied: number;
  term: number;
}

/** Makes one random request, and records what was acknowledged in `expected`. */
function work(test: TestStorage, expected: Expected, random: () => number): void {
  const choice = random();
  const last = expected.entries.length;
  if (choice < 0.55) {
    const isConflict = random() < 0.2 && last > expected.applied + 1;
    const from = isConflict
      ? expected.applied + 1 + Math.floor(random() * (last - expected.applied))
      : 0;
    const first = isConflict ? from : last + 1;
    if (isConflict || random() < 0.1) expected.term += 1;
    const options = { term: expected.term, valueBytes: Math.floor(random() * 400) };
    const fresh = putEntries(first, first + Math.floor(random() * 6), options);
    expected.pending = fresh;
    // Apply some durable entries while the append is being synced.
    const index = Math.min(expected.applied + Math.floor(random() * 3), first - 1);
    if (index > expected.applied) {
      test.storage.apply(toLogIndex(index), () => {
        expected.applied = index;
      });
    }
    if (!append(test, fresh, expected.term)) return;
    expected.entries = replaced(expected.entries, fresh);
    expected.pending = [];
  } else if (choice < 0.85 && last > expected.applied) {
    const index = expected.applied + 1 + Math.floor(random() * (last - expected.applied));
    const applied = apply(test, index);
    if (applied !== undefined) expected.applied = index;
  } else if (expected.applied > 0) {
    compact(test, Math.ceil(random() * expected.applied));
  }
}

function replaced(entries: readonly Entry[], fresh: readonly Entry[]): Entry[] {
  return [...entries.slice(0, (fresh[0]?.index ?? entries.length + 1) - 1), ...fresh];
}

function textOf(entries: readonly Entry[]): string {
  return entries.map(({ index, term, data }) => `${index}/${term}/${data.length}`).join(" ");
}

/** Checks that the log has all acknowledged entries, and that the state matches the log. */
function checkRecovered(test: TestStorage, expected: Expected): void {
  const { restore, summary } = test.recovered;
  const base = restore.compactedIndex;
  const found = read(test, base + 1, restore.lastIndex) ?? [];
  const before = expected.entries.slice(
    0,
    (expected.pending[0]?.index ?? expected.entries.length + 1) - 1,
  );
  const allowed = [expected.entries, replaced(expected.entries, expected.pending), before];
  const texts = allowed.map((entries) => textOf(entries.slice(base)));
  assert.ok(texts.includes(textOf(found)), `${textOf(found)} is none of\n${texts.join("\n")}`);
  assert.ok(base <= expected.applied);
  expected.entries = [...expected.entries.slice(0, base), ...found];
  expected.pending = [];
  assert.equal(summary.hash, hashAfter(expected.entries, summary.appliedIndex));
  // Entries may have been applied although the power cut lost their response.
  expected.applied = Math.max(expected.applied, summary.appliedIndex);
  assert.equal(
    apply(test, expected.applied)?.summary.hash,
    hashAfter(expected.entries, expected.applied),
  );
}

describe("storage across power cuts", () => {
  it("acknowledged entries survive power cuts, and the log and the state stay consistent", () => {
    const seeds = isLong ? 60 : 12;
    let crashes = 0;
    for (let seed = 1; seed <= seeds; seed += 1) {
      const random = seededRandom(seed);
      const disk = newDisk(seed * 31);
      const expected: Expected = { entries: [putEntry(1)], pending: [], applied: 0, term: 1 };
      let test = openOn(disk);
      for (let round = 0; round < 8; round += 1) {
        disk.files.crashAfter(1 + Math.floor(random() * 40));
        for (let n = 0; n < 60 && !test.isDown(); n += 1) work(test, expected, random);
        test.kill();
        crashes += 1;
        test = reopen(disk, random);
        checkRecovered(test, expected);
      }
    }
    assert.equal(crashes, 8 * seeds);
  });
});

/** Returns a leader's entries and its snapshot at entry 40 of term 3. */
function leader(): { entries: readonly Entry[]; snapshot: ReturnType<typeof exportFrom> } {
  const test = openOn(newDisk(5));
  const entries = [putEntry(1), ...putEntries(2, 40, { term: 3 })];
  append(test, entries.slice(1), 3);
  apply(test, 40);
  return { entries, snapshot: exportFrom(test) };
}

describe("installing a received snapshot on a simulated disk", () => {
  it("installing a snapshot replaces the state and the log", () => {
    const { entries, snapshot } = leader();
    const disk = newDisk(6);
    const test = openOn(disk);
    append(test, putEntries(2, 9, { term: 2 }), 2);
    apply(test, 5);
    assert.ok(installInto(test, snapshot));
    assert.ok(append(test, putEntries(41, 45, { term: 3 }), 3));
    assert.equal(apply(test, 42)?.summary.appliedIndex, 42);
    const after = reopen(disk, () => 1);
    const { restore, summary } = after.recovered;
    assert.deepEqual([restore.compactedIndex, restore.compactedTerm], [40, 3]);
    assert.equal(restore.lastIndex, 45);
    assert.equal(
      summary.hash,
      hashAfter([...entries, ...putEntries(41, 45, { term: 3 })], summary.appliedIndex),
    );
  });

  it("installing a snapshot keeps the log if it has the snapshot's last entry", () => {
    const { entries, snapshot } = leader();
    const disk = newDisk(6);
    const test = openOn(disk);
    append(test, [...entries.slice(1), ...putEntries(41, 50, { term: 3 })], 3);
    assert.ok(installInto(test, snapshot));
    const { restore, summary } = reopen(disk, () => 1).recovered;
    assert.deepEqual([restore.compactedIndex, restore.lastIndex], [0, 50]);
    assert.equal(summary.appliedIndex, 40);
  });

  it("a damaged or incomplete snapshot is rejected and changes nothing", () => {
    const { snapshot } = leader();
    const damaged = snapshot.chunks.map((chunk) => chunk.slice());
    const [first] = damaged;
    if (first !== undefined) first[20] = (first[20] ?? 0) ^ 1;
    for (const chunks of [damaged, snapshot.chunks.slice(0, -1), []]) {
      const disk = newDisk(6);
      const test = openOn(disk);
      append(test, putEntries(2, 9, { term: 2 }), 2);
      apply(test, 5);
      assert.equal(installInto(test, { ...snapshot, chunks }), false);
      assert.ok(append(test, putEntries(10, 11, { term: 2 }), 2));
      const { restore, summary } = reopen(disk, () => 1).recovered;
      assert.equal(restore.lastIndex, 11);
      assert.ok(summary.appliedIndex <= 5);
    }
  });
});

describe("power cuts while a snapshot is being installed", () => {
  it("a snapshot is installed completely or not at all, whenever the power fails", () => {
    const { entries, snapshot } = leader();
    const outcomes = new Set<string>();
    for (let operation = 1; operation <= 30; operation += 1) {
      for (let seed = 1; seed <= 12; seed += 1) {
        const disk = newDisk(seed * 1000 + operation);
        const test = openOn(disk);
        const own = [putEntry(1), ...putEntries(2, 9, { term: 2 })];
        append(test, own.slice(1), 2);
        apply(test, 5);
        disk.files.crashAfter(operation);
        const isReported = installInto(test, snapshot);
        test.kill();
        const { restore, summary } = reopen(disk, seededRandom(seed)).recovered;
        const isInstalled = summary.appliedIndex === 40;
        outcomes.add(`${isReported}/${isInstalled}`);
        assert.ok(isInstalled || !isReported, "what was reported is there");
        const last = isInstalled ? 40 : 9;
        assert.equal(restore.lastIndex, last);
        assert.equal(restore.compactedIndex, isInstalled ? 40 : 0);
        const history = isInstalled ? entries : own;
        assert.equal(summary.hash, hashAfter(history, summary.appliedIndex));
      }
    }
    assert.deepEqual([...outcomes].sort(), ["false/false", "false/true", "true/true"]);
  });
});
