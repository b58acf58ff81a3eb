/**
 * `make fixtures`: writes the fixtures of the version in package.json, with real nodes. It replaces
 * those of that version only with FORCE=1, and never touches those of another one.
 */
import { execFileSync } from "node:child_process";
import {
  cpSync,
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { hashPassword } from "../../../client/src/password.ts";
import { readRecipient } from "../../../node/src/backup/restore/maintenance.ts";
import type { Edit } from "../../simulation/mutants/mutant.test-kit.ts";
import { withMutatedCopy } from "../../simulation/mutants/mutated-copy.test-kit.ts";
import { archived, Site, TestArchive } from "../archive/archive.test-kit.ts";
import { sealWith, writeSecretly } from "../harness/key-ring.test-kit.ts";
import { eventually, WAIT_MS } from "../harness/polling.test-kit.ts";
import { bundleNode } from "../harness/release.test-kit.ts";
import { ShardedStore } from "../harness/sharded-store.test-kit.ts";
import { readExchange } from "./exchange.test-kit.ts";
import {
  type Expected,
  FIXTURES,
  fakeKeyRing,
  fixedAddresses,
  RECOVERY_KEY,
  readState,
  type StoreState,
  USER,
} from "./fixtures.test-kit.ts";
import { stableNames } from "./stable-names.test-kit.ts";

const root = join(import.meta.dirname, "../../..");
const { version } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
const target = join(FIXTURES, version);
if (existsSync(target) && process.env["FORCE"] !== "1") {
  const advice = "Raise the version first. If it isn't released yet, FORCE=1 replaces them.";
  console.error(`make fixtures: ${version} already has fixtures. ${advice}`);
  process.exit(1);
}

const work = mkdtempSync(join(tmpdir(), "kvcluster-fixtures-"));
process.on("exit", () => rmSync(work, { recursive: true, force: true }));

function directoryOf(name: string): string {
  mkdirSync(join(work, name), { recursive: true });
  return join(work, name);
}

function pack(fixture: string, expected: object): void {
  const directory = directoryOf(fixture);
  writeFileSync(join(directory, "expected.json"), JSON.stringify(expected));
  // RocksDB's own log describes the machine, and is never read.
  for (const log of globSync(join(directory, "**/LOG{,.old.*}"))) rmSync(log);
  const file = join(directoryOf("packed"), `${fixture}.tar.gz`);
  execFileSync("tar", ["-czf", file, "--numeric-owner", "-C", directory, "."]);
}

async function writeEachKind(site: Site, prefix: string): Promise<void> {
  const { client } = site;
  await client.put(`${prefix}large`, "x".repeat(5000));
  await client.batch([..."abcd"].map((value) => ({ type: "put", key: prefix + value, value })));
  await client.increment(`${prefix}counter`);
  await site.http("POST", "/v1/txn", {
    json: { success: [{ type: "delete", key: `${prefix}d` }] },
  });
  await client.delete(`${prefix}a`);
  await client.compact((await client.deleteRange({ prefix: `${prefix}b` })).revision);
  await site.http("PUT", `/v1/kv/${prefix}leased?ttl=3600000`, { key: prefix });
  await site.http("PUT", `/v1/kv/${prefix}expired?ttl=2000`);
  await eventually("it expires", async () => (await client.get(`${prefix}expired`)) === null);
}

async function addUser({ client }: Site): Promise<void> {
  const permissions = [{ key: "log/", prefix: true, verbs: ["read" as const] }];
  await client.admin.putRole("reader", { permissions });
  const passwords = [await hashPassword(USER.password)];
  await client.admin.putUser(USER.name, { passwords, roles: ["reader"] });
}

/** Restarts the nodes, with `between` while they're stopped. */
async function restart(store: ShardedStore, how: "kill" | "terminate", between = () => {}) {
  for (const node of store.nodes) await node[how]();
  between();
  for (const node of store.nodes) node.start();
  await store.shard(0).areReady(store.nodes);
}

/** Saves a backup and the data directories, whose last writes are only in the log. */
async function saveStore(store: ShardedStore, fixture: string): Promise<StoreState> {
  const client = store.client({ timeoutMs: WAIT_MS });
  const past = await readState(client);
  await restart(store, "terminate");
  const { id: lease } = await client.leases.grant({ ttlMs: 3_600_000 });
  const keys = ["full/c", "log/c"];
  await client.batch(keys.map((key) => ({ type: "put", key, value: fixture })));
  for (const key of keys) await client.put(`${key}/${fixture}`, "", { lease });
  const expected: Expected = { past, latest: await readState(client) };
  const directory = directoryOf(fixture);
  await writeFile(join(directory, "backup.kvsnap"), (await client.snapshot()).body);
  await restart(store, "kill", () => {
    for (const { name, dataDir } of store.nodes)
      cpSync(dataDir, join(directory, name), { recursive: true });
  });
  pack(fixture, expected);
  return expected.latest;
}

/** Runs one store through its life: a full backup, a key rotation, sharding and a demotion. */
async function writeStores(archive: TestArchive): Promise<void> {
  await archive.settings();
  writeFileSync(archive.recoveryKey, RECOVERY_KEY);
  const recoveryKeys = [(await readRecipient(archive.recoveryKey)).recipient];
  const backup = { intervalMs: 5000, checkpointMs: 10_000, recoveryKeys };
  const settings = await archive.settings({ backup, log: { segmentBytes: 65_536 } });
  const network = fixedAddresses(directoryOf("addresses"));
  const store = new ShardedStore(2, { nodes: 1, settings, network });
  archive.clusters.push(...store.shards);
  const home = store.shard(0);
  writeSecretly(home.secrets.keyRing, fakeKeyRing(1));
  await home.form();
  const site = new Site(home);
  await writeEachKind(site, "full/");
  await site.fullBackup();
  await writeEachKind(site, "log/");
  await addUser(site);
  for (const file of [site.node.keyRing, home.secrets.keyRing]) writeSecretly(file, fakeKeyRing(2));
  await sealWith(home, "fake-2");
  const past = await saveStore(store, "unsharded");
  await site.save("later");
  await store.shard(1).form();
  await store.configure();
  await store.move("log/", 1);
  const latest = await saveStore(store, "sharded");
  await site.client.admin.demoteCluster();
  await archived(site.client, 1, Date.now());
  for (const node of store.nodes) await node.kill();
  cpSync(archive.root, join(directoryOf("archive"), "bucket"), { recursive: true });
  pack("archive", { past, latest } satisfies Expected);
}

/** Makes a node save what each of its peer connections receives, in a file of its own. */
const recordsFrames: Edit = {
  file: "transport/connection/frame.ts",
  find: "  push(received: Uint8Array): void {\n",
  replace: `file = process.env.FIXTURE_DIRECTORY + "/" + crypto.randomUUID() + ".frames";
    push(received: Uint8Array): void {
      process.getBuiltinModule("node:fs").appendFileSync(this.file, received);\n`,
};

/** Records two shards: a join, an election, forwarded requests, and a move. */
async function writeExchange(program: string): Promise<void> {
  const directory = directoryOf("peers");
  const store = new ShardedStore(2, {
    nodesByShard: [2, 1],
    environment: { FIXTURE_DIRECTORY: directory },
    program,
    settings: { replica: { hashCheckMs: 1000 } },
  });
  const home = store.shard(0);
  writeSecretly(home.secrets.keyRing, fakeKeyRing(1));
  const exchange = async (): Promise<void> => {
    await store.start();
    const site = new Site(home);
    await writeEachKind(site, "log/");
    await store.move("log/", 1);
    await home.change("hand over", (admin) => admin.transferLeader("node-2"));
    await home.leader([home.node("node-2")]);
    await addUser(site);
    await writeEachKind(site, "log/2/");
    await site.client.batch(["a", "log/a"].map((key) => ({ type: "put", key, value: "both" })));
    await readState(store.via(0));
    await readState(store.via(1));
  };
  await store.check(exchange).finally(() => store.destroy());
  pack("peers", await readExchange(directory));
}

const archive = new TestArchive();
try {
  await writeStores(archive);
} catch (error) {
  for (const cluster of archive.clusters) cluster.showLogs();
  throw error;
} finally {
  await archive.destroy();
}
await withMutatedCopy([recordsFrames], "tested", async (copy) =>
  writeExchange(await bundleNode(copy)),
);
writeFileSync(join(directoryOf("packed"), "names.txt"), `${stableNames().join("\n")}\n`);
cpSync(directoryOf("packed"), target, { recursive: true });
console.log(`Wrote the fixtures of ${version}. Commit them with the release.`);
