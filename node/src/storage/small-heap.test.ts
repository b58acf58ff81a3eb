/**
 * Tests that the writer thread's small heap suffices for any log entry. Every node must apply the
 * whole log, so an entry that exhausted the heap would crash it on every start.
 */
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { bytesOf, ORIGIN } from "../../testing/storage/storage.ts";
import { type Command, encodeCommand } from "../kv/index.ts";
import { type Entry, toLogIndex, toTerm } from "../raft/index.ts";
import { openDataDir } from "./data-dir/data-dir.ts";
import { openStorage } from "./open-storage.ts";

/** The smallest heap size that can be configured. */
const HEAP_BYTES = 16 * 1024 * 1024;
const addresses = { peerAddress: "127.0.0.1:5101", clientAddress: "http://127.0.0.1:5001" };

function keyOf(n: number): Uint8Array {
  return bytesOf(`key ${n}`);
}

function entryOf(command: Command, at: number): Entry {
  const index = toLogIndex(2 + at);
  const data = encodeCommand({ origin: ORIGIN + 1, sequence: index, timestampMs: 1 }, command);
  return { index, term: toTerm(1), type: "command", data };
}

/** Applies all commands with one request. Rejects if the writer thread fails. */
async function applyAtOnce(commands: readonly Command[]): Promise<void> {
  const parent = await mkdtemp(join(tmpdir(), "kv-small-heap-"));
  const directory = openDataDir(join(parent, "node-1"), { name: "node-1" });
  directory.bootstrap(addresses);
  const { promise: applied, resolve, reject } = Promise.withResolvers<unknown>();
  const silent = { onTiming: () => undefined, onNotice: () => undefined };
  try {
    const options = {
      directory,
      origin: ORIGIN,
      heapBytes: HEAP_BYTES,
      onFatal: reject,
      ...silent,
    };
    const { storage, close } = await openStorage(options);
    storage.append({ hardState: null, entries: commands.map(entryOf) }, () => undefined);
    storage.apply(toLogIndex(1 + commands.length), resolve);
    await applied;
    await close();
  } finally {
    directory.close();
    await rm(parent, { recursive: true });
  }
}

test("a small heap suffices to apply a backlog of tens of thousands of small entries", async () => {
  const condition = { type: "none" } as const;
  const deletes = Array.from({ length: 60_000 }, (_, n) => ({
    type: "delete" as const,
    key: keyOf(n),
    condition,
  }));
  await applyAtOnce(deletes);
});

test("a small heap suffices to apply a range delete of many small keys", async () => {
  const count = 40_000;
  const perBatch = 500;
  const puts = Array.from({ length: count / perBatch }, (_, batch) => ({
    type: "batch" as const,
    operations: Array.from({ length: perBatch }, (_, n) => ({
      type: "put" as const,
      key: keyOf(batch * perBatch + n),
      value: new Uint8Array(0),
    })),
  }));
  const everything = { start: new Uint8Array(0), end: new Uint8Array(0) };
  await applyAtOnce([
    ...puts,
    { type: "deleteRange", ...everything, keysMax: count, bytesMax: 2 ** 24 },
  ]);
});

test("applying 60,000 commands that are all rejected doesn't run out of memory on a small heap", async () => {
  const rejections = Array.from({ length: 60_000 }, (_, n) => ({
    type: "idempotent" as const,
    mark: { id: bytesOf(`${n}`.padStart(16)), fingerprint: new Uint8Array(16) },
    command: { type: "reject" as const, code: "LEASE_NOT_FOUND" as const },
  }));
  await applyAtOnce(rejections);
});
