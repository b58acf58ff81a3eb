// Tests on a real disk that recovering a stopped member applies its log and changes no file.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import * as fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { commandEntry } from "../../../testing/mvcc/state.ts";
import { ORIGIN, putEntries, putEntry } from "../../../testing/storage/storage.ts";
import { restoreMember } from "../../backup/restore/restore-member.ts";
import { StateMachine } from "../../mvcc/index.ts";
import { type Entry, toLogIndex, toTerm } from "../../raft/index.ts";
import { ROCKS_DEFAULTS, RocksEngine } from "../engine/rocksdb.ts";
import { realFiles } from "../files.ts";
import { openStorage } from "../open-storage.ts";
import { openDataDir } from "./data-dir.ts";
import { writeCurrent, writeDivergence } from "./member-files.ts";
import { inspectDataDirectory, StoppedMember } from "./stopped-member.ts";

const ADDRESSES = { peerAddress: "127.0.0.1:5101", clientAddress: "http://127.0.0.1:5001" };
const PUTS = putEntries(2, 60, { valueBytes: 3000 });

function temporary(t: TestContext): string {
  const parent = fs.mkdtempSync(join(tmpdir(), "kv-salvage-"));
  t.after(() => fs.rmSync(parent, { recursive: true }));
  return join(parent, "data");
}

/** Creates a member's data directory with these log entries, applied up to index 20. */
async function makeMember(t: TestContext, ...groups: (readonly Entry[])[]): Promise<string> {
  const path = temporary(t);
  const directory = openDataDir(path, { name: "node-1" });
  directory.bootstrap(ADDRESSES);
  const listeners = { onFatal: assert.fail, onTiming: () => undefined, onNotice: assert.fail };
  const { storage, close } = await openStorage({ directory, origin: ORIGIN, ...listeners });
  for (const entries of groups) {
    const hardState = { currentTerm: toTerm(9), votedFor: null };
    await new Promise<void>((done) => storage.append({ hardState, entries }, done));
  }
  await new Promise((done) => storage.apply(toLogIndex(20), done));
  await close();
  directory.close();
  return path;
}

function fingerprintOf(path: string): readonly string[] {
  return ["", ...fs.readdirSync(path, { recursive: true, encoding: "utf8" }).sort()].map((name) => {
    const stats = fs.statSync(join(path, name));
    const bytes = stats.isFile() ? fs.readFileSync(join(path, name)) : "";
    return `${name} ${stats.mtimeMs} ${createHash("sha256").update(bytes).digest("hex")}`;
  });
}

/** Recovers a stopped member's data, and asserts that its directory is unchanged in any case. */
async function salvage(t: TestContext, path: string) {
  const before = fingerprintOf(path);
  let member: StoppedMember | null = null;
  try {
    member = StoppedMember.open(path);
    assert.ok(member !== null);
    return await member.salvage(temporary(t), async (engine, found) => ({
      ...found,
      ...StateMachine.open(engine).summary,
    }));
  } finally {
    member?.close();
    assert.deepEqual(fingerprintOf(path), before);
  }
}

function editSegment(path: string, edit: (bytes: Buffer) => void): void {
  const [name = ""] = fs.readdirSync(join(path, "member/log"));
  const bytes = fs.readFileSync(join(path, "member/log", name));
  edit(bytes);
  fs.writeFileSync(join(path, "member/log", name), bytes);
}

test("recovering a stopped member's data applies its whole log, except entries that a later leader replaced", async (t) => {
  const replacing = putEntries(50, 55, { term: 3 });
  const path = await makeMember(t, PUTS, replacing);
  const found = await salvage(t, path);
  assert.deepEqual([found.lastTerm, found.lastIndex, found.unconfirmedEntries], [3, 55, 35]);
  assert.deepEqual([found.appliedTerm, found.revision, found.keys], [3, 55, 17]);
  const { clusterId } = found;
  const summary = { clusterId, name: "node-1", lastTerm: 3, lastIndex: 55, tornBytes: 0 };
  assert.deepEqual(inspectDataDirectory(path), { state: "member", ...summary });
});

test("a state that was never synced is rebuilt from the log", async (t) => {
  const path = await makeMember(t, PUTS);
  const { hash } = await salvage(t, path);
  fs.rmSync(join(path, "member/state-1/DURABLE"));
  const found = await salvage(t, path);
  assert.deepEqual([found.unconfirmedEntries, found.revision, found.hash], [60, 60, hash]);
});

test("a torn write at the end of the log is ignored and left in place", async (t) => {
  const path = await makeMember(t, PUTS.slice(0, -1), PUTS.slice(-1));
  editSegment(path, (bytes) => bytes.fill(0, bytes.findLastIndex((byte) => byte !== 0) - 1500));
  fs.writeFileSync(join(path, "member/log/next.log.tmp"), "left by a crash");
  const found = await salvage(t, path);
  assert.deepEqual([found.lastIndex, found.revision, found.tornBytes > 0], [59, 59, true]);
});

test("recovering a stopped member's data reports damage instead of silently returning less data", async (t) => {
  const intact = await makeMember(t, PUTS.slice(0, 30), PUTS.slice(30, 40), PUTS.slice(40));
  const damages: readonly ((path: string) => void)[] = [
    (path) => editSegment(path, (bytes) => bytes.fill(0, 100_000, 102_000)),
    (path) => fs.rmSync(join(path, "member/log"), { recursive: true }),
    (path) => fs.writeFileSync(join(path, "member/identity.json"), "{"),
    (path) => {
      const divergence = { index: toLogIndex(1024), expected: 1, actual: 2 };
      writeDivergence(realFiles, join(path, "member"), divergence);
    },
  ];
  for (const damage of damages) {
    const path = temporary(t);
    fs.cpSync(intact, path, { recursive: true });
    damage(path);
    await assert.rejects(salvage(t, path), { code: "CORRUPT", message: /salvage another member/ });
    assert.equal(inspectDataDirectory(path).state, "damaged");
  }
});

test("recovery rejects a stopped member's data if it doesn't match a state hash that is recorded in its log", async (t) => {
  const check = commandEntry(1025, { type: "verifyHash", index: 1024, hash: 1 });
  const path = await makeMember(t, [...putEntries(2, 1024), check]);
  await assert.rejects(salvage(t, path), { code: "CORRUPT", message: /diverged .* entry 1024/ });
});

test("recovery from a stopped member's disk uses a received snapshot only once the CURRENT file points to it", async (t) => {
  const path = await makeMember(t, PUTS);
  const engine = await RocksEngine.open(join(path, "member/state-2"), ROCKS_DEFAULTS);
  const state = StateMachine.open(engine);
  state.apply([putEntry(1), ...putEntries(2, 90, { term: 4 })], ORIGIN);
  state.sync();
  await engine.close();
  assert.equal((await salvage(t, path)).revision, 60);
  const pendingSnapshot = { index: 90, term: 4 };
  writeCurrent(realFiles, join(path, "member"), { state: "state-2", pendingSnapshot });
  const found = await salvage(t, path);
  assert.deepEqual([found.lastTerm, found.lastIndex, found.revision], [4, 90, 90]);
  fs.rmSync(join(path, "member/state-2"), { recursive: true });
  assert.equal(inspectDataDirectory(path).state, "damaged");
});

test("data can't be recovered from a running member, and no node can start on a directory during recovery", (t) => {
  const path = temporary(t);
  const directory = openDataDir(path, { name: "node-1" });
  directory.bootstrap(ADDRESSES);
  assert.throws(() => inspectDataDirectory(path), { code: "LOCKED" });
  directory.close();
  const member = StoppedMember.open(path);
  assert.throws(() => openDataDir(path, { name: "node-1" }), { code: "LOCKED" });
  member?.close();
  openDataDir(path, { name: "node-1" }).close();
});

test("inspecting a data directory without member data reports it as blank, but fails if it has unrelated files", (t) => {
  const path = temporary(t);
  assert.deepEqual(inspectDataDirectory(path), { state: "blank" });
  assert.throws(() => inspectDataDirectory(join(path, "typo")), { code: "IO" });
  openDataDir(path, { name: "node-1" }).close();
  fs.mkdirSync(join(path, "member.new"));
  assert.deepEqual(inspectDataDirectory(path), { state: "blank" });
  fs.writeFileSync(join(path, "config.yaml"), "");
  assert.throws(() => inspectDataDirectory(path), { code: "FOREIGN_DIRECTORY" });
  fs.mkdirSync(join(path, "data/member"), { recursive: true });
  assert.throws(() => inspectDataDirectory(path), { message: /: use .*\/data$/ });
});

test("restoring from a stopped member's data leaves the new node empty if any value fails its check", async (t) => {
  const member = StoppedMember.open(await makeMember(t, PUTS));
  assert.ok(member !== null);
  const path = temporary(t);
  const directory = openDataDir(path, { name: "new-1" });
  const sizes: number[] = [];
  const source = {
    ...ADDRESSES,
    from: { type: "member", member } as const,
    revisionAfter: (revision: number) => revision + 1000,
    onValue: (_key: Uint8Array, sealed: Uint8Array) => sizes.push(sealed.length),
    beforeCommit: () => undefined,
  };
  const onValue = (): never => assert.fail("wrong key");
  await assert.rejects(restoreMember(directory, { ...source, onValue }), /wrong key/);
  assert.deepEqual(fs.readdirSync(path).sort(), ["FORMAT", "LOCK", "LOCK.owner"]);
  const { identity, keys, revision } = await restoreMember(directory, source);
  member.close();
  assert.deepEqual([keys, revision, sizes], [17, 1060, Array(17).fill(3000)]);
  assert.notEqual(identity.clusterId, member.identity.clusterId);
  const listeners = { onFatal: assert.fail, onTiming: () => undefined, onNotice: assert.fail };
  const { recovered, close } = await openStorage({ directory, origin: ORIGIN, ...listeners });
  await close();
  directory.close();
  assert.deepEqual(
    recovered.restore.configuration.members.map(({ name }) => name),
    ["new-1"],
  );
});
