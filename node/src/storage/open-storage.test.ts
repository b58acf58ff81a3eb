// Tests the replica's storage on a real disk, with the writer thread, RocksDB and fdatasync.
import assert from "node:assert/strict";
import { readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, it } from "node:test";
import { bytesOf, hashAfter, ORIGIN, putEntries, putEntry } from "../../testing/storage/storage.ts";
import { type Command, encodeCommand } from "../kv/index.ts";
import type { StorageError } from "../mvcc/errors.ts";
import { type Entry, type SnapshotMetadata, toLogIndex } from "../raft/index.ts";
import type {
  Applied,
  ScanResult,
  SnapshotSink,
  SnapshotSource,
  StateSummary,
  Storage,
} from "../replica/index.ts";
import { type DataDir, openDataDir } from "./data-dir/data-dir.ts";
import { type OpenedStorage, openStorage } from "./open-storage.ts";
import type { StorageTiming } from "./writer/client.ts";

const ADDRESSES = { peerAddress: "127.0.0.1:5101", clientAddress: "http://127.0.0.1:5001" };

function appendTo(storage: Storage, entries: readonly Entry[]): Promise<void> {
  return new Promise((done) => storage.append({ hardState: null, entries }, done));
}

function applyTo(storage: Storage, index: number): Promise<Applied> {
  return new Promise((done) => storage.apply(toLogIndex(index), done));
}

function readFrom(storage: Storage, from: number, to: number): Promise<readonly Entry[]> {
  return new Promise((done) =>
    storage.readEntries(toLogIndex(from), toLogIndex(to), 1 << 20, done),
  );
}

function scanAll(storage: Storage): Promise<ScanResult> {
  return storage.reader.scan({
    start: bytesOf("key"),
    end: bytesOf("kez"),
    revision: null,
    limit: 1000,
    bytesMax: 1 << 20,
    keysOnly: false,
    countMax: 0,
  });
}

function entryOf(index: number, command: Command): Entry {
  const data = encodeCommand({ origin: ORIGIN, sequence: index, timestampMs: 1 }, command);
  return { ...putEntry(index), data };
}

/** Returns a command that puts the keys from "key 0" on. */
function putMany(keys: number): Command {
  const put = { type: "put", value: bytesOf("value"), condition: { type: "none" } } as const;
  const operations = Array.from({ length: keys }, (_, n) => ({ ...put, key: bytesOf(`key ${n}`) }));
  return { type: "batch", operations };
}

const DELETE_ALL: Command = {
  type: "deleteRange",
  start: bytesOf("key"),
  end: bytesOf("kez"),
  keysMax: 10_000,
  bytesMax: 1 << 30,
};

interface Opened extends OpenedStorage {
  readonly directory: DataDir;
  readonly timings: StorageTiming[];
}

/** @param onFatal handles an error of the writer thread; by default, the test run fails */
async function open(
  path: string,
  onFatal: (error: StorageError) => void = (error) => {
    throw error;
  },
): Promise<Opened> {
  const directory = openDataDir(path, { name: "node-1" });
  if (directory.identity === null) directory.bootstrap(ADDRESSES);
  const timings: StorageTiming[] = [];
  try {
    const opened = await openStorage({
      directory,
      origin: ORIGIN,
      onFatal,
      onTiming: (timing) => timings.push(timing),
      onNotice: () => undefined,
    });
    return { ...opened, directory, timings };
  } catch (error) {
    directory.close();
    throw error;
  }
}

async function close(opened: Opened): Promise<void> {
  await opened.close();
  opened.directory.close();
}

async function withDirectory(body: (path: string) => Promise<void>): Promise<void> {
  const parent = await mkdtemp(join(tmpdir(), "kv-storage-"));
  try {
    await body(join(parent, "node-1"));
  } finally {
    await rm(parent, { recursive: true });
  }
}

/** Exports a snapshot and returns all of its chunks. */
async function exportFrom(
  storage: Storage,
): Promise<{ metadata: SnapshotMetadata; chunks: Uint8Array[] }> {
  const source = await new Promise<SnapshotSource>((done) => storage.openSnapshot(done));
  const chunks: Uint8Array[] = [];
  for (;;) {
    const chunk = await new Promise<Uint8Array | null>((done) => source.next(done, assert.fail));
    if (chunk === null) break;
    chunks.push(chunk);
  }
  source.close();
  return { metadata: source.metadata, chunks };
}

describe("opening, writing and reopening a node's storage on a real disk", () => {
  it("storage bootstraps, appends, applies and reads, and continues after a restart", async () => {
    await withDirectory(async (path) => {
      const first = await open(path);
      assert.equal(first.recovered.restore.lastIndex, 1);
      assert.equal(first.recovered.restore.configurationEntries.length, 1);
      await appendTo(first.storage, [putEntry(2), putEntry(3, { origin: 5 })]);
      const applied = await applyTo(first.storage, 3);
      assert.equal(applied.summary.appliedIndex, 3);
      assert.deepEqual(applied.proposalResults, [
        { sequence: 2, result: { type: "put", revision: 2, created: true } },
      ]);
      const [found, none] = first.storage.reader.getMany([bytesOf("key 2"), bytesOf("no key")]);
      assert.deepEqual([found?.modRevision, found?.value.length, none], [2, 30, undefined]);
      await appendTo(first.storage, [putEntry(4)]);
      await close(first);

      const second = await open(path);
      const { restore, summary } = second.recovered;
      assert.equal(summary.appliedIndex, 3);
      assert.equal(restore.lastIndex, 4);
      assert.equal(restore.configuration.members[0]?.name, "node-1");
      const entries = await readFrom(second.storage, 2, 4);
      assert.deepEqual(entries, [putEntry(2), putEntry(3, { origin: 5 }), putEntry(4)]);
      assert.equal((await applyTo(second.storage, 4)).summary.keys, 3);
      await close(second);
    });
  });

  it("queued appends share one sync, and each gets exactly one response", async () => {
    await withDirectory(async (path) => {
      const opened = await open(path);
      const order: string[] = [];
      const { storage } = opened;
      await new Promise<void>((done) => {
        for (let index = 2; index <= 101; index += 1) {
          storage.append({ hardState: null, entries: [putEntry(index)] }, () => {
            order.push(`a${index}`);
          });
          storage.apply(toLogIndex(index), ({ proposalResults }) => {
            order.push(...proposalResults.map(({ sequence }) => `s${sequence}`));
            if (index === 101) done();
          });
        }
      });
      const expected = Array.from({ length: 100 }, (_, n) => n + 2);
      assert.deepEqual(order, [...expected.map((n) => `a${n}`), ...expected.map((n) => `s${n}`)]);
      const appends = opened.timings.filter(({ type }) => type === "append");
      assert.deepEqual(
        appends.map(({ entries }) => entries),
        [100],
      );
      await close(opened);
    });
  });
});

describe("exporting and installing Raft snapshots through the storage layer", () => {
  it("after a second snapshot install begins, chunks of the first are rejected and don't affect the second", async () => {
    await withDirectory(async (path) => {
      const leader = await open(`${path}-leader`);
      await appendTo(leader.storage, putEntries(2, 60, { valueBytes: 20_000 }));
      await applyTo(leader.storage, 60);
      const { metadata, chunks } = await exportFrom(leader.storage);
      await close(leader);

      const follower = await open(path);
      const { storage } = follower;
      const begin = () => new Promise<SnapshotSink>((done) => storage.beginInstall(metadata, done));
      const write = (to: SnapshotSink, chunk: Uint8Array) =>
        new Promise<boolean>((done) => to.write(chunk, done));
      const [first, second] = await Promise.all([begin(), begin()]);
      const [chunk, ...others] = chunks;
      assert.ok(chunk !== undefined && others.length > 0);
      assert.equal(await write(second, chunk), true);
      assert.equal(await write(first, chunk), false, "a late chunk would be out of order there");
      assert.equal(await new Promise((done) => first.install(done)), null);
      first.abort();
      for (const other of others) assert.equal(await write(second, other), true);
      const installed = await new Promise((done) => second.install(done));
      assert.notEqual(installed, null, "the late abort took the later installation away");
      await close(follower);
    });
  });

  it("installing a snapshot switches readers to the new state", async () => {
    await withDirectory(async (path) => {
      const leader = await open(`${path}-leader`);
      await appendTo(leader.storage, putEntries(2, 60, { valueBytes: 20_000 }));
      await applyTo(leader.storage, 60);
      const { metadata, chunks } = await exportFrom(leader.storage);
      const expected = await scanAll(leader.storage);

      const follower = await open(path);
      await appendTo(follower.storage, putEntries(2, 9));
      await applyTo(follower.storage, 4);
      const running = scanAll(follower.storage);
      const sink = await new Promise<SnapshotSink>((done) =>
        follower.storage.beginInstall(metadata, done),
      );
      for (const chunk of chunks) {
        assert.equal(await new Promise<boolean>((done) => sink.write(chunk, done)), true);
      }
      const installed = await new Promise<{ readonly summary: StateSummary } | null>((done) =>
        sink.install(done),
      );
      assert.deepEqual(installed?.summary, (await applyTo(leader.storage, 60)).summary);
      assert.deepEqual(await scanAll(follower.storage), expected);
      assert.equal((await running).type, "page");
      await appendTo(follower.storage, putEntries(61, 62));
      assert.equal((await applyTo(follower.storage, 62)).summary.appliedIndex, 62);
      await close(follower);
      await close(leader);

      const again = await open(path);
      assert.equal(again.recovered.restore.compactedIndex, 60);
      assert.equal(again.recovered.summary.appliedIndex, 62);
      const files = readdirSync(join(path, "member")).sort();
      assert.deepEqual(files, ["COPIED", "CURRENT", "identity.json", "log", "state-2"]);
      await close(again);
    });
  });
});

describe("how the storage layer reports damaged or inconsistent files", () => {
  it("opening storage rejects a damaged log and names the file", async () => {
    await withDirectory(async (path) => {
      const opened = await open(path);
      await appendTo(opened.storage, putEntries(2, 40));
      await appendTo(opened.storage, putEntries(41, 50));
      await close(opened);
      const directory = join(path, "member", "log");
      const segment = join(directory, readdirSync(directory)[0] ?? "");
      const bytes = readFileSync(segment);
      bytes[1000] = (bytes[1000] ?? 0) ^ 1;
      writeFileSync(segment, bytes);
      await assert.rejects(open(path), (error: StorageError) => {
        assert.equal(error.code, "CORRUPT");
        return error.message.includes(`${segment} at byte `);
      });
    });
  });

  it("storage is reported as corrupt if the applied state is ahead of the log, or is missing after a log trim", async () => {
    await withDirectory(async (path) => {
      const opened = await open(path);
      await appendTo(opened.storage, putEntries(2, 40));
      await applyTo(opened.storage, 40);
      await close(opened);
      const other = await open(`${path}-other`);
      await appendTo(other.storage, putEntries(2, 20));
      await close(other);
      renameSync(join(path, "member", "state-1"), join(path, "..", "kept"));
      await close(await open(path));
      rmSync(join(`${path}-other`, "member", "state-1"), { recursive: true });
      renameSync(join(path, "..", "kept"), join(`${path}-other`, "member", "state-1"));
      await assert.rejects(open(`${path}-other`), {
        code: "CORRUPT",
        message:
          /state-1 and .*log: the state has applied entry 40, but the log has entries 1 to 20/,
      });
    });
  });

  it("a writer thread failure is reported once, and no callback runs after it", async () => {
    await withDirectory(async (path) => {
      const fatal: StorageError[] = [];
      const { promise: failed, resolve } = Promise.withResolvers<void>();
      const opened = await open(path, (error) => {
        fatal.push(error);
        resolve();
      });
      opened.storage.append({ hardState: null, entries: [putEntry(9)] }, () => assert.fail());
      opened.storage.apply(toLogIndex(9), () => assert.fail());
      await failed;
      assert.match(fatal[0]?.message ?? "", /append at 9, the log can take entries at 1 to 2/);
      await opened.close();
      opened.directory.close();
      assert.equal(fatal.length, 1);
    });
  });
});

describe("storage on a real disk under a changing load", () => {
  it("storage reports progress during a large delete, but not during a small one", async () => {
    await withDirectory(async (path) => {
      const opened = await open(path);
      const { storage } = opened;
      try {
        const commands = [putMany(100), DELETE_ALL, putMany(5000), DELETE_ALL];
        await appendTo(
          storage,
          commands.map((command, n) => entryOf(2 + n, command)),
        );
        assert.equal((await applyTo(storage, 4)).summary.keys, 5000);
        assert.equal(storage.progressAtMs, Number.NEGATIVE_INFINITY);
        const startedMs = performance.now();
        assert.equal((await applyTo(storage, 5)).summary.keys, 0);
        assert.ok((storage.progressAtMs ?? 0) >= startedMs);
      } finally {
        await close(opened);
      }
    });
  });

  it("resizing the caches during writes changes no data, also after a restart", async () => {
    // Large puts overflow the small caches, and the other commands go to the writer thread.
    const entries = putEntries(2, 160, { valueBytes: 60_000 })
      .with(68, entryOf(70, DELETE_ALL))
      .with(88, entryOf(90, putMany(100)));
    const write = async ({ storage, sizeFor }: Opened, entry: Entry): Promise<void> => {
      const { index } = entry;
      await appendTo(storage, [entry]);
      const applied = applyTo(storage, index);
      if (index % 7 === 0) sizeFor(index % 2 === 0 ? "light" : "heavy");
      await applied;
      if (index % 11 === 0) sizeFor("light");
      const [record] = storage.reader.getMany([bytesOf(`key ${index % 17}`)]);
      assert.equal(record?.modRevision, index === 70 ? undefined : index);
    };
    await withDirectory(async (path) => {
      const first = await open(path);
      const log = [...(await readFrom(first.storage, 1, 1)), ...entries];
      try {
        for (const entry of entries) await write(first, entry);
      } finally {
        await close(first);
      }
      const second = await open(path);
      await close(second);
      assert.equal(second.recovered.summary.hash, hashAfter(log, log.length));
    });
  });
});
