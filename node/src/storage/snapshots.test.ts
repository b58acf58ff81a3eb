// Tests what happens to an outgoing snapshot when an incoming one replaces the state.
import assert from "node:assert/strict";
import { test } from "node:test";
import { MemoryEngine } from "../../testing/mvcc/memory-engine.ts";
import {
  append,
  apply,
  exportFrom,
  installInto,
  newDisk,
  openOn,
  putEntries,
  type TestStorage,
} from "../../testing/storage/storage.ts";
import { SnapshotImport } from "../mvcc/index.ts";
import type { SnapshotSource } from "../replica/index.ts";

function storeWith(entries: number): TestStorage {
  const store = openOn(newDisk(1));
  append(store, putEntries(2, entries, { valueBytes: 30_000 }));
  apply(store, entries);
  return store;
}

function openExport(store: TestStorage): SnapshotSource {
  const sources: SnapshotSource[] = [];
  store.storage.openSnapshot((source) => sources.push(source));
  store.runtime.run();
  const [source] = sources;
  assert.ok(source !== undefined);
  return source;
}

function nextOf(store: TestStorage, source: SnapshotSource): Uint8Array | null | "aborted" {
  const read: (Uint8Array | null | "aborted")[] = [];
  source.next(
    (chunk) => read.push(chunk),
    () => read.push("aborted"),
  );
  store.runtime.run();
  assert.equal(read.length, 1);
  return read[0] ?? null;
}

test("a snapshot that a node is sending stays complete even if the node installs a newer snapshot meanwhile", () => {
  const store = storeWith(20);
  const source = openExport(store);
  const target = new SnapshotImport(new MemoryEngine(), source.metadata);
  const first = nextOf(store, source);
  assert.ok(first instanceof Uint8Array && target.write(first));
  assert.ok(installInto(store, exportFrom(storeWith(40))));
  for (let chunk = nextOf(store, source); chunk !== null; chunk = nextOf(store, source)) {
    assert.ok(chunk instanceof Uint8Array && target.write(chunk));
  }
  assert.equal(target.finish()?.appliedIndex, 20);
  source.close();
  store.runtime.run();
});

test("if a node installs two snapshots while sending one, the sending ends as aborted, not as complete", () => {
  const disk = newDisk(1);
  const store = openOn(disk);
  append(store, putEntries(2, 20, { valueBytes: 30_000 }));
  apply(store, 20);
  const source = openExport(store);
  assert.ok(nextOf(store, source) instanceof Uint8Array);
  assert.ok(installInto(store, exportFrom(storeWith(40))));
  assert.equal(disk.states.list().length, 2, "the replaced state is kept while it is read");
  assert.ok(installInto(store, exportFrom(storeWith(60))));
  assert.equal(nextOf(store, source), "aborted");
  source.close();
  store.runtime.run();
  assert.equal(disk.states.list().length, 1, "replaced states are removed");
});

test("a snapshot that doesn't fit on the disk is rejected, and the member keeps its state", () => {
  const disk = newDisk(1);
  const store = openOn(disk);
  append(store, putEntries(2, 20, { valueBytes: 30_000 }));
  apply(store, 20);
  const snapshot = exportFrom(storeWith(40));
  disk.states.availableBytes = 1000;
  assert.equal(installInto(store, snapshot), false);
  store.storage.excess();
  assert.equal(apply(store, 20)?.summary.appliedIndex, 20);
  disk.states.availableBytes = Number.POSITIVE_INFINITY;
  assert.ok(installInto(store, snapshot));
});
