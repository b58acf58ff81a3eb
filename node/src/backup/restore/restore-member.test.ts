// Tests that a restore creates a new cluster or changes nothing. Real disk and RocksDB.
import assert from "node:assert/strict";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { crc32 } from "node:zlib";
import { encodeBackupEnd } from "@kvcluster/protocol";
import { makeDirectory } from "../../../../tests/temporary-directory.test-kit.ts";
import { MemoryEngine } from "../../../testing/mvcc/memory-engine.ts";
import { commandEntry } from "../../../testing/mvcc/state.ts";
import { bytesOf, ORIGIN, putEntries, putEntry } from "../../../testing/storage/storage.ts";
import { ByteWriter } from "../../codec/index.ts";
import { type Command, toRevision } from "../../kv/index.ts";
import { StateMachine } from "../../mvcc/index.ts";
import { type Entry, toLogIndex } from "../../raft/index.ts";
import type { Applied } from "../../replica/index.ts";
import { openDataDir } from "../../storage/data-dir/data-dir.ts";
import { type OpenedStorage, openStorage } from "../../storage/open-storage.ts";
import { BackupError } from "./backup-reader.ts";
import { type RestoreSource, restoreMember } from "./restore-member.ts";

const ENTRIES = 100;
const BUMP = 1_000_000;
const SOURCE = {
  peerAddress: "127.0.0.1:5101",
  clientAddress: "http://127.0.0.1:5001",
  revisionAfter: (revision: number) => revision + BUMP,
  onValue: () => undefined,
  beforeCommit: () => undefined,
};

function textOf(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString();
}

function commandEntries(first: number, commands: readonly Command[]): readonly Entry[] {
  return commands.map((command, at) => commandEntry(first + at, command));
}

/** The backup of a store with 17 keys that were written several times. */
function makeBackup(...more: readonly Command[]): Buffer {
  const state = StateMachine.open(new MemoryEngine());
  state.apply([putEntry(1), ...putEntries(2, ENTRIES, { valueBytes: 9_000 })], ORIGIN);
  state.apply(commandEntries(ENTRIES + 1, more), ORIGIN);
  const snapshot = state.exportBackup();
  const out = new ByteWriter().raw(bytesOf("KVBACKUP")).u8(1).text('{"clusterId":"c"}');
  for (let chunk = snapshot.next(); chunk !== null; chunk = snapshot.next()) out.bytes(chunk);
  const body = out.finish();
  return Buffer.concat([body, encodeBackupEnd({ bytes: body.length, crc: crc32(body) })]);
}

async function* inPieces(bytes: Uint8Array): AsyncGenerator<Uint8Array, void> {
  for (let at = 0; at < bytes.length; at += 50_000) yield bytes.subarray(at, at + 50_000);
}

function sourceOf(bytes: Uint8Array): RestoreSource {
  return {
    ...SOURCE,
    from: { type: "backup", bytes: inPieces(bytes) },
  };
}

/** Opens a restored node's log and state, passes them to a callback, and closes them. */
async function useStorage(
  path: string,
  body: (opened: OpenedStorage) => Promise<void>,
): Promise<void> {
  const directory = openDataDir(path, { name: "node-1" });
  const listeners = { onFatal: assert.fail, onTiming: () => undefined, onNotice: assert.fail };
  const opened = await openStorage({ directory, origin: ORIGIN, ...listeners });
  await body(opened);
  await opened.close();
  directory.close();
}

async function write({ storage }: OpenedStorage, entry: Entry): Promise<Applied> {
  await new Promise<void>((done) => storage.append({ hardState: null, entries: [entry] }, done));
  return new Promise((done) => storage.apply(toLogIndex(entry.index), done));
}

test("a restored node is a new cluster whose revisions are ahead of the backup's", async () => {
  const path = join(makeDirectory(), "node-1");
  const directory = openDataDir(path, { name: "node-1" });
  const restored = await restoreMember(directory, sourceOf(makeBackup()));
  directory.close();
  const revision = ENTRIES + BUMP;
  assert.deepEqual([restored.keys, restored.revision], [17, revision]);
  await useStorage(path, async (opened) => {
    const { restore, summary } = opened.recovered;
    assert.deepEqual([summary.revision, summary.compactRevision], [revision, revision]);
    assert.equal(restore.compactedIndex, ENTRIES, "who joins must get the state");
    assert.deepEqual(
      restore.configuration.members.map(({ id, name }) => [id, name]),
      [[restored.identity.nodeId, "node-1"]],
    );
    const { reader } = opened.storage;
    const key = bytesOf("key 15");
    const [record] = reader.getMany([key]);
    assert.deepEqual([record?.modRevision, record?.value.length], [ENTRIES, 9_000]);
    const past = reader.getAt(key, toRevision(ENTRIES));
    assert.equal(past.type === "failed" && past.code, "REVISION_COMPACTED");
    const applied = await write(opened, putEntry(ENTRIES + 1));
    assert.equal(applied.summary.revision, revision + 1);
  });
  await useStorage(path, async ({ recovered }) => {
    assert.equal(recovered.summary.revision, revision + 1);
  });
});

test("leases are restored with their keys, and the next leader starts their timers", async () => {
  const lease = 2n ** 64n - 1n;
  const owned = { ttlMs: 5000, owner: "me" };
  const [key, value] = [bytesOf("leased"), bytesOf("v")];
  const condition = { type: "none" } as const;
  const backup = makeBackup(
    { type: "grantLease", lease, ...owned, leasesMax: 9 },
    { type: "put", key, value, lease, condition },
  );
  const path = join(makeDirectory(), "node-1");
  const directory = openDataDir(path, { name: "node-1" });
  await restoreMember(directory, sourceOf(backup));
  directory.close();
  await useStorage(path, async (opened) => {
    const { reader } = opened.storage;
    assert.equal(opened.recovered.summary.leases, 1);
    assert.deepEqual(reader.leases(1n, 9), [
      { id: lease, ...owned, grantedAt: ENTRIES + 1, idleSinceMs: null },
    ]);
    assert.deepEqual(reader.leasedKeys(lease, new Uint8Array(0), 9).map(textOf), ["leased"]);
    const [end] = commandEntries(ENTRIES + 3, [{ type: "revokeLease", lease }]);
    assert.ok(end !== undefined);
    const { leases } = await write(opened, end);
    assert.deepEqual(leases, [{ type: "revoked", lease }]);
    assert.deepEqual(reader.getMany([key]), [undefined]);
  });
});

test("restoring a damaged, incomplete or non-backup file leaves the node blank", async () => {
  const path = join(makeDirectory(), "node-1");
  const backup = makeBackup();
  const directory = openDataDir(path, { name: "node-1" });
  const flipped = (at: number): Buffer => {
    const damaged = Buffer.from(backup);
    damaged[at] = (damaged[at] ?? 0) ^ 1;
    return damaged;
  };
  const middle = Math.floor(backup.length / 2);
  const rejected = [
    ...[0, 3, 20, middle, backup.length - 16, backup.length - 1].map((at) =>
      backup.subarray(0, at),
    ),
    ...[0, 8, 14, middle, backup.length - 1].map(flipped),
    Buffer.concat([backup, Buffer.of(0)]),
    Buffer.alloc(100_000, "<html>"),
  ];
  for (const [at, bytes] of rejected.entries()) {
    await assert.rejects(restoreMember(directory, sourceOf(bytes)), BackupError, `file ${at}`);
    assert.equal(directory.identity, null);
    assert.equal(existsSync(join(path, "member.new")), false);
  }
  directory.close();
});

test("restoring a value that can't be decrypted leaves the node blank", async () => {
  const path = join(makeDirectory(), "node-1");
  const directory = openDataDir(path, { name: "node-1" });
  let values = 0;
  const onValue = (): void => {
    values += 1;
    if (values === 10) throw new Error("no key");
  };
  await assert.rejects(restoreMember(directory, { ...sourceOf(makeBackup()), onValue }), /no key/);
  assert.equal(directory.identity, null);
  assert.equal(existsSync(join(path, "member.new")), false);
  directory.close();
});

test("a restore that a crash interrupted can be repeated, one that succeeded can't", async () => {
  const path = join(makeDirectory(), "node-1");
  openDataDir(path, { name: "node-1" }).close();
  mkdirSync(join(path, "member.new", "state-1"), { recursive: true });
  writeFileSync(join(path, "member.new", "state-1", "000004.log"), "half a write");
  const directory = openDataDir(path, { name: "node-1" });
  assert.equal((await restoreMember(directory, sourceOf(makeBackup()))).keys, 17);
  await assert.rejects(restoreMember(directory, sourceOf(makeBackup())), {
    code: "ALREADY_BOOTSTRAPPED",
  });
  directory.close();
});
