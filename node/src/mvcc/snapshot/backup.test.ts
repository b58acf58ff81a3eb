/** A backup omits the history. These tests check that it omits nothing else. */
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import {
  applyAll,
  assertSame,
  bytes,
  commandEntry,
  configurationEntry,
  members,
  ORIGIN,
  put,
  readerOf,
  remove,
} from "../../../testing/mvcc/state.ts";
import { type Command, FEATURE_VERSION, toRevision } from "../../kv/index.ts";
import { ROCKS_DEFAULTS, RocksEngine } from "../../storage/engine/rocksdb.ts";
import type { Engine } from "../engine.ts";
import { StateMachine } from "../state-machine.ts";
import { SnapshotImport } from "./import.ts";
import { checkState, forceNewCluster } from "./restore.ts";

const LEASE = 7n;
const GRANT = { type: "grantLease", lease: LEASE, ttlMs: 5000, owner: "a", leasesMax: 9 } as const;
const RESTORED_REVISION = toRevision(1000);

interface Store {
  readonly engine: Engine;
  readonly state: StateMachine;
}

async function openEngine(t: TestContext): Promise<Engine> {
  const directory = mkdtempSync(join(tmpdir(), "kvcluster-backup-"));
  const engine = await RocksEngine.open(join(directory, "state"), ROCKS_DEFAULTS);
  t.after(async () => {
    await engine.close();
    rmSync(directory, { recursive: true });
  });
  return engine;
}

async function openStore(t: TestContext): Promise<Store> {
  const engine = await openEngine(t);
  const state = StateMachine.open(engine);
  state.apply([configurationEntry(1, members(1))], ORIGIN);
  return { engine, state };
}

/** Restores a backup of `source`, and runs the compaction that a restore leaves pending. */
async function restore(t: TestContext, source: Store): Promise<Store> {
  const engine = await openEngine(t);
  const backup = source.state.exportBackup();
  const target = new SnapshotImport(engine, null);
  for (let chunk = backup.next(); chunk !== null; chunk = backup.next()) {
    assert.ok(target.write(chunk));
  }
  backup.close();
  assert.deepEqual(target.finish(), source.state.summary);
  forceNewCluster(engine, { configuration: members(3), revision: RESTORED_REVISION });
  const state = StateMachine.open(engine);
  while (state.isCompactionPending) state.removeCompacted();
  await checkState(engine, () => undefined);
  return { engine, state };
}

/** Returns a value that is too large to be stored inside its record. */
function large(letter: string): string {
  return letter.repeat(2000);
}

/** Builds a command that attaches a key to the test lease and keeps its value (`ignore_value`). */
function attachLease(key: string): Command {
  const operation = { type: "put", key: bytes(key), value: bytes(""), lease: LEASE } as const;
  const success = [{ ...operation, returnsPrevious: false, keepsValue: true }];
  const limits = { keysMax: 10, bytesMax: 10_000 };
  return { type: "transaction", comparisons: [], success, failure: [], ...limits };
}

function reencrypt({ engine, state }: Store, newValues: Readonly<Record<string, string>>): void {
  const settings = { featureVersion: FEATURE_VERSION, sealingKey: { id: "k", fingerprint: "k" } };
  const change = { type: "changeSettings", settings, configurationIndex: 1 } as const;
  applyAll(state, change, { type: "beginReencryption" });
  const values = Object.entries(newValues).map(([name, value]) => {
    const [record] = readerOf(engine).getMany([bytes(name)]);
    assert.ok(record);
    return { key: bytes(name), modRevision: record.modRevision, value: bytes(value) };
  });
  const startedAt = state.summary.settings.reencryption?.startedAt ?? 0;
  applyAll(state, { type: "reencrypt", startedAt, from: bytes(""), next: null, keys: 3, values });
}

test("a backup has the current value of every key, however it was written", async (t) => {
  const source = await openStore(t);
  // Write the keys in descending order, so that values and records are stored in different orders.
  const keys = ["shrunk", "reencrypted", "recreated", "leased", "deleted"];
  applyAll(source.state, GRANT, ...keys.map((key) => put(key, large("o"))), put("grown", "o"));
  applyAll(source.state, attachLease("leased"), remove("deleted"), remove("recreated"));
  applyAll(source.state, put("recreated", large("c")));
  const reencrypted = { grown: large("g"), reencrypted: large("e"), shrunk: "s" };
  reencrypt(source, reencrypted);
  const { engine } = await restore(t, source);
  const expected = { ...reencrypted, leased: large("o"), recreated: large("c") };
  const names = Object.keys(expected).map(bytes);
  const records = readerOf(engine).getMany(names);
  assertSame(
    records.map((record) => record?.value),
    Object.values(expected).map(bytes),
  );
  assertSame(records, readerOf(source.engine).getMany(names));
});

test("a restored store has the leases, idempotency records and hash of its source", async (t) => {
  const source = await openStore(t);
  const mark = { id: new Uint8Array(16).fill(1), fingerprint: new Uint8Array(16).fill(2) };
  const command = { type: "delete", key: bytes("kept"), condition: { type: "none" } } as const;
  const retried = { type: "idempotent", mark, command } as const;
  applyAll(source.state, GRANT, put("leased", large("o")), attachLease("leased"), retried);
  applyAll(source.state, put("kept", large("k")));
  const { engine, state } = await restore(t, source);
  const window = { revision: RESTORED_REVISION, compactRevision: RESTORED_REVISION };
  assert.deepEqual(state.summary, { ...source.state.summary, ...window });
  const commands: Command[] = [retried, GRANT, { type: "revokeLease", lease: LEASE }];
  const entries = commands.map((one, at) => commandEntry(state.summary.appliedIndex + 1 + at, one));
  assert.deepEqual(
    state.apply(entries, ORIGIN).proposalResults.map(({ result }) => result),
    [
      { type: "repeated", revision: RESTORED_REVISION, record: 0 },
      { type: "failed", code: "LEASE_EXISTS", revision: RESTORED_REVISION, current: 0 },
      { type: "deleted", revision: RESTORED_REVISION + 1, count: 1 },
    ],
  );
  assert.equal(state.summary.keys, 1);
  assertSame(readerOf(engine).getMany([bytes("kept")])[0]?.value, bytes(large("k")));
});
