// Tests that a diverged replica remembers its divergence, whenever the power fails.
import assert from "node:assert/strict";
import { test } from "node:test";
import type { SimulatedDisk } from "../../../testing/storage/simulated-disk.ts";
import {
  append,
  apply,
  exportFrom,
  hashAfter,
  installInto,
  newDisk,
  ORIGIN,
  openOn,
  putEntries,
  putEntry,
  type TestStorage,
} from "../../../testing/storage/storage.ts";
import { encodeCommand } from "../../kv/index.ts";
import { type Entry, toLogIndex } from "../../raft/index.ts";
import type { HashReport, SnapshotSource } from "../../replica/index.ts";

const CHECKPOINT = 1024;
const VERDICT = CHECKPOINT + 1;
const entries = putEntries(1, CHECKPOINT);
const actual = hashAfter(entries, CHECKPOINT);
const expected = (actual ^ 1) >>> 0;

function verifyWith(hash: number): Entry {
  return {
    ...putEntry(VERDICT),
    data: encodeCommand(
      { origin: ORIGIN, sequence: VERDICT, timestampMs: 1 },
      { type: "verifyHash", index: CHECKPOINT, hash },
    ),
  };
}

const divergence = { index: CHECKPOINT, expected, actual };

/** Returns a store whose next entry to apply will reveal that its state has diverged. */
function beforeVerdict(seed: number): {
  readonly disk: SimulatedDisk;
  readonly store: TestStorage;
} {
  const disk = newDisk(seed);
  const store = openOn(disk);
  append(store, [...entries.slice(1), verifyWith(expected)]);
  apply(store, CHECKPOINT);
  return { disk, store };
}

test("after any crash, a replica's state hash mismatch is either recorded on disk or detected again by log replay", () => {
  const found = new Set<string>();
  for (let seed = 0; seed < 40; seed += 1) {
    const { disk, store } = beforeVerdict(seed);
    disk.files.crashAfter(1 + (seed % 10));
    apply(store, VERDICT);
    store.kill();
    disk.crash();
    const reopened = openOn(disk);
    const { recovered } = reopened;
    found.add(recovered.divergence === null ? "open" : "convicted");
    if (recovered.divergence === null) {
      assert.ok(recovered.summary.appliedIndex < VERDICT, `seed ${seed}: acquitted by a crash`);
      assert.deepEqual(apply(reopened, VERDICT)?.divergence, divergence);
    } else {
      assert.deepEqual(recovered.divergence, divergence);
    }
  }
  assert.deepEqual([...found].sort(), ["convicted", "open"]);
});

test("a replica whose state hash diverged sends no snapshot, and stays marked as corrupt after installing one", () => {
  const { disk, store } = beforeVerdict(1);
  const healthy = exportFrom(store);
  const sources: SnapshotSource[] = [];
  store.storage.openSnapshot((source) => sources.push(source));
  store.runtime.run();
  apply(store, VERDICT);
  const ends: string[] = [];
  sources[0]?.next(
    () => ends.push("chunk"),
    () => ends.push("aborted"),
  );
  store.runtime.run();
  assert.deepEqual(ends, ["aborted"]);
  sources[0]?.close();
  store.runtime.run();
  assert.ok(installInto(store, healthy));
  store.kill();
  assert.deepEqual(openOn(disk).recovered.divergence, divergence);
});

function reportAt(store: TestStorage, index: number): HashReport | null {
  const reports: (HashReport | null)[] = [];
  store.storage.hashAt(toLogIndex(index), (report) => reports.push(report));
  store.runtime.run();
  return reports[0] ?? null;
}

test("a replica reports its state hash only for a checkpoint index that it has already applied", () => {
  const { store } = beforeVerdict(1);
  const reports = [CHECKPOINT, CHECKPOINT - 1, 2 * CHECKPOINT].map((at) => reportAt(store, at));
  assert.deepEqual(reports, [{ hash: actual, isCopy: false }, null, null]);
});

test("a state installed from a snapshot counts as unverified until its hash matches at a later log entry", () => {
  const { store: sender } = beforeVerdict(1);
  const disk = newDisk(2);
  const receiver = openOn(disk);
  assert.ok(installInto(receiver, exportFrom(sender)));
  receiver.kill();
  const reopened = openOn(disk);
  assert.deepEqual(reportAt(reopened, CHECKPOINT), { hash: actual, isCopy: true });
  append(reopened, [verifyWith(actual)]);
  assert.equal(apply(reopened, VERDICT)?.divergence, null);
  assert.deepEqual(reportAt(reopened, CHECKPOINT), { hash: actual, isCopy: false });
});
