/** Tests that this code reads what every release wrote, and keeps its names. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { programOf } from "../../program.test-kit.ts";
import { scenario, type TestArchive, wipe } from "../archive/archive.test-kit.ts";
import { writeSecretly } from "../harness/key-ring.test-kit.ts";
import { eventually, WAIT_MS } from "../harness/polling.test-kit.ts";
import { ShardedStore } from "../harness/sharded-store.test-kit.ts";
import { type Exchange, readExchange } from "./exchange.test-kit.ts";
import {
  type Expected,
  FIXTURES,
  fakeKeyRing,
  fixedAddresses,
  RECOVERY_KEY,
  readKeys,
  readState,
  releases,
  type StoreState,
  USER,
  unpack,
} from "./fixtures.test-kit.ts";
import { stableNames } from "./stable-names.test-kit.ts";

/** Without automatic compaction, the fixtures' history doesn't expire as they get older. */
const settings = { compaction: { retentionRevisions: 0 } };

/** Starts one node for each shard, on a copy of the fixture's data directory. */
async function startOnData(archive: TestArchive, shards: number): Promise<ShardedStore> {
  const { directory } = archive;
  const dataDirs = Object.fromEntries(
    ["node-1", "s1-node-1"].map((name) => [name, join(directory, name)]),
  );
  const network = fixedAddresses(directory);
  const store = new ShardedStore(shards, { nodes: 1, settings, network, dataDirs });
  archive.clusters.push(...store.shards);
  writeSecretly(store.shard(0).secrets.keyRing, fakeKeyRing(2));
  for (const shard of store.shards) await shard.addProcess();
  await store.shard(0).areReady(store.nodes);
  return store;
}

async function restoreBackup(store: ShardedStore, file: string): Promise<void> {
  const members = store.nodes.map(({ name, peerAddress }) => `${name}=${peerAddress}`);
  const sharded = ["--shards", members.join(), "--restore-time", new Date().toISOString()];
  const tool = [programOf("node/src/bin/backup-tool.ts"), "restore-snapshot", file];
  for (const node of store.nodes) {
    await wipe(node);
    const flags = ["--config", node.configFile, ...(members.length > 1 ? sharded : [])];
    await promisify(execFile)(process.execPath, [...tool, ...flags], { env: {} });
  }
  for (const node of store.nodes) node.start();
  await store.shard(0).areReady(store.nodes);
}

/** Checks what every restore keeps. Only the store's revision may be another one. */
function assertHolds(found: StoreState, { revision: _, ...expected }: StoreState): void {
  assert.deepEqual(found.contents, expected.contents);
  assert.partialDeepStrictEqual(found, expected);
}

/** Checks that a store has the fixture's state, and that its user and its leases still work. */
async function assertServes(store: ShardedStore, expected: StoreState): Promise<void> {
  const client = store.client({ timeoutMs: WAIT_MS });
  assertHolds(await readState(client), expected);
  const headers = { "content-type": "application/json" };
  const request = { method: "POST", headers, body: JSON.stringify(USER) };
  const login = await fetch(`${store.nodes[0]?.clientAddress}/v1/login`, request);
  assert.equal(login.status, 200, await login.text());
  assert.ok((await client.put("log/new", "")).revision > expected.revision);
  for (const { id } of expected.leases) await client.leases.revoke(id);
  await eventually("no key has a lease", async () => !(await readKeys(client)).leaseIds.length);
}

test("the version in package.json has fixtures, and each earlier one has a commit", () => {
  const manifest = join(import.meta.dirname, "../../../package.json");
  const { version } = JSON.parse(readFileSync(manifest, "utf8"));
  assert.ok(releases().includes(version), `${version} has no fixtures: run make fixtures`);
  const file = join(import.meta.dirname, "../upgrade/releases.json");
  const commits = JSON.parse(readFileSync(file, "utf8"));
  for (const release of releases().filter((one) => one !== version))
    assert.ok(release in commits, `add the commit of ${release} to ${file}`);
});

for (const release of releases()) {
  for (const [fixture, shards] of Object.entries({ unsharded: 1, sharded: 2 })) {
    scenario(`${release}: the ${fixture} data starts, and its backup restores`, async (archive) => {
      const { latest, past } = unpack<Expected>(release, fixture, archive.directory);
      const store = await startOnData(archive, shards);
      const client = store.client({ timeoutMs: WAIT_MS });
      const { contents, records } = await readKeys(client, { revision: past.revision });
      assert.deepEqual([contents, records], [past.contents, past.records]);
      await assertServes(store, latest);
      await restoreBackup(store, join(archive.directory, "backup.kvsnap"));
      await assertServes(store, latest);
    });
  }

  scenario(`${release}: the archive restores`, async (archive) => {
    const site = await archive.blank({ settings: { ...settings, backup: { url: "" } } });
    const { latest, past } = unpack<Expected>(release, "archive", archive.directory);
    writeFileSync(archive.recoveryKey, RECOVERY_KEY);
    assert.deepEqual(await archive.dump(), latest.contents);
    await archive.restore(site, "--to", past.revision);
    assertHolds(await readState(site.client), past);
  });

  scenario(`${release}: the messages between peers mean the same`, async ({ directory }) => {
    const { handshake, connections } = unpack<Exchange>(release, "peers", directory);
    const found = await readExchange(directory);
    assert.deepEqual(found.handshake, handshake);
    for (const [name, messages] of Object.entries(connections)) {
      assert.equal(found.connections[name]?.length, messages.length, name);
      for (const [at, message] of messages.entries())
        assert.partialDeepStrictEqual(found.connections[name]?.[at], message);
    }
    const text = JSON.stringify(connections);
    const kinds = ["requestVote", "appendEntries", "forward", "propose", "prepare", "response"];
    for (const kind of kinds) assert.ok(text.includes(`"${kind}"`), `no ${kind} was recorded`);
  });

  test(`${release}: no stable name was removed`, () => {
    const names = new Set(stableNames());
    const promised = readFileSync(join(FIXTURES, release, "names.txt"), "utf8").trimEnd();
    const missing = promised.split("\n").filter((name) => !names.has(name));
    assert.deepEqual(missing, [], `docs/compatibility.md promises to keep ${missing.join(", ")}`);
  });
}
