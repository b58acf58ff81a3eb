// Tests which requests the main thread sends to the writer thread, and when.
import assert from "node:assert/strict";
import { test } from "node:test";
import { CONFIGURATION } from "../../../testing/storage/storage.ts";
import type { StoredReader } from "../../mvcc/index.ts";
import { toLogIndex, toTerm } from "../../raft/index.ts";
import type { ScanResult, SnapshotSink } from "../../replica/index.ts";
import { STORAGE_DEFAULTS } from "../options.ts";
import { WriterClient } from "./client.ts";
import type { WriterRequest } from "./messages.ts";

const metadata = {
  index: toLogIndex(9),
  term: toTerm(2),
  configuration: CONFIGURATION,
  configurationIndex: toLogIndex(1),
};
const summary = {
  appliedIndex: metadata.index,
  appliedTerm: metadata.term,
  revision: 0,
  compactRevision: 0,
  keys: 0,
  leases: 0,
  leaseClockMs: 0,
  hash: 0,
  checkpoint: null,
} as never;

/** Returns a reader whose scans finish only when the test resolves `page`. */
function readerWith(page: Promise<ScanResult>): StoredReader {
  return {
    getCached: () => null,
    getMany: () => [],
    events: () => assert.fail("not used"),
    getAt: () => assert.fail("not asked for"),
    scan: () => page,
    lease: () => assert.fail("not used"),
    leases: () => assert.fail("not used"),
    leasedKeys: () => assert.fail("not used"),
    idempotencyRecords: () => assert.fail("not used"),
    decisions: () => assert.fail("not used"),
    preparedPart: () => assert.fail("not used"),
    users: () => assert.fail("not used"),
    sizes: () => assert.fail("not used"),
    position: () => assert.fail("not used"),
    idempotencyRecord: () => assert.fail("not used"),
  };
}

test("installing a snapshot waits while a list request still reads the data that the previous snapshot replaced", async () => {
  const sent: WriterRequest["type"][] = [];
  const scheduled: (() => void)[] = [];
  const sentSoFar = (): readonly string[] => {
    for (const task of scheduled.splice(0)) task();
    return sent;
  };
  const closed: StoredReader[] = [];
  const list = Promise.withResolvers<ScanResult>();
  const [first, second] = [readerWith(list.promise), readerWith(list.promise)];
  const client = new WriterClient({
    files: { openDurable: () => assert.fail("not used") },
    limits: STORAGE_DEFAULTS,
    monotonicMs: () => 0,
    send: (requests) => sent.push(...requests.map(({ type }) => type)),
    schedule: (task) => scheduled.push(task),
    openReader: (_access, done) => done(second),
    closeReader: (reader) => closed.push(reader),
    onDamage: assert.fail,
    onFatal: assert.fail,
    onTiming: () => undefined,
    onNotice: () => undefined,
  });
  client.open(first);
  const running = client.reader.scan({} as never);
  const sinks: SnapshotSink[] = [];
  client.beginInstall(metadata, (sink) => sinks.push(sink));
  client.receive({ type: "done" });
  sinks[0]?.install(() => undefined);
  const access = { path: "state-2", handle: null };
  client.receive({ type: "installed", outcome: { summary, access } });
  client.beginInstall(metadata, (sink) => sinks.push(sink));
  assert.deepEqual(sentSoFar(), ["beginInstall", "install"]);
  assert.deepEqual(closed, []);

  list.resolve({ type: "failed", code: "REVISION_COMPACTED", revision: 0 } as never);
  await running;
  assert.deepEqual(closed, [first]);
  assert.deepEqual(sentSoFar(), ["beginInstall", "install", "releaseReplaced", "beginInstall"]);
  client.receive({ type: "done" });
  client.receive({ type: "done" });
  assert.equal(sinks.length, 2);
});
