/** From a backup to a new cluster, as a user does it: under load, with more nodes and a new key. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { cpSync, existsSync, readFileSync, truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { KVStoreClient } from "@kvcluster/client";
import { makeDirectory } from "../../temporary-directory.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import {
  chooseClusterPorts,
  type Environment,
  kv,
  type LocalRun,
  run,
} from "./launched.test-kit.ts";

function clientOf(local: LocalRun): KVStoreClient {
  return new KVStoreClient({ endpoints: local.balancer, auth: { token: local.token } });
}

/** Writes one key after the other until it is asked to stop. */
class Writer {
  /** The revision of each acknowledged write, indexed by the number of its key. */
  readonly revisions: number[] = [];
  #isStopped = false;
  readonly #ended: Promise<void>;

  constructor(client: KVStoreClient) {
    this.#ended = this.#write(client);
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#ended;
  }

  async #write(client: KVStoreClient): Promise<void> {
    while (!this.#isStopped) {
      const number = this.revisions.length;
      const { revision } = await client.set(`load/${number}`, `value ${number}`);
      this.revisions.push(revision);
    }
  }
}

/** Adds a key to a ring and makes it the active one. */
function rotate(ringFile: string): void {
  const ring = JSON.parse(readFileSync(ringFile, "utf8"));
  ring.keys["key-2"] = randomBytes(32).toString("base64");
  writeFileSync(ringFile, JSON.stringify({ ...ring, active: "key-2" }));
}

async function backUpUnderLoad(
  env: Environment,
  file: string,
): Promise<{ readonly before: number; readonly revisions: readonly number[] }> {
  const local = run({ ...env, NODES: "1" });
  await local.isUp();
  await using client = clientOf(local);
  const writer = new Writer(client);
  await eventually("there are writes", () => writer.revisions.length >= 50);
  const before = writer.revisions.length;
  const kvEnv = { KV_ENDPOINTS: local.balancer, KV_TOKEN: local.token };
  const saved = await kv(["snapshot", "save", file], { env: kvEnv });
  assert.equal(saved.code, 0, saved.stderr);
  await writer.stop();
  assert.ok(writer.revisions.length > before, "the backup was not taken under load");
  assert.equal(await local.interrupt(), 0, local.output);
  return { before, revisions: writer.revisions };
}

async function assertRejected(file: string, ringFile: string): Promise<void> {
  const inspected = await kv(["snapshot", "inspect", file, "--json"]);
  assert.equal(inspected.code, 0, inspected.stderr);
  assert.deepEqual(JSON.parse(inspected.stdout.toString()).encryptionKeys, ["key-1"]);
  assert.equal((await kv(["snapshot", "verify", file, "--key-ring", ringFile])).code, 0);
  const incomplete = `${file}.incomplete`;
  cpSync(file, incomplete);
  truncateSync(incomplete, 5_000);
  const verified = await kv(["snapshot", "inspect", incomplete]);
  assert.equal(verified.code, 1);
  assert.match(verified.stderr, /the file is truncated/);
}

test("a cluster restored from a backup starts above every revision that clients have seen", async () => {
  const directory = makeDirectory();
  const env = await chooseClusterPorts();
  const [old, restored] = [join(directory, "old"), join(directory, "restored")];
  const file = join(directory, "backup");
  const { before, revisions } = await backUpUnderLoad({ ...env, KV_DATA: old }, file);
  await assertRejected(file, join(old, "secrets/key-ring.json"));

  const stranger = run({ ...env, KV_DATA: join(directory, "stranger"), RESTORE: file });
  assert.equal(await stranger.ended(), 1);
  assert.match(stranger.output, /use the key ring of the cluster that the data came from/);
  assert.equal(existsSync(join(directory, "stranger/node-1/data/member")), false);

  cpSync(join(old, "secrets"), join(restored, "secrets"), { recursive: true });
  rotate(join(restored, "secrets/key-ring.json"));
  const local = run({ ...env, KV_DATA: restored, RESTORE: file, NODES: "3" });
  await local.isUp();
  await using client = clientOf(local);
  for (let number = 0; number < before; number += 1) {
    const entry = await client.get(`load/${number}`);
    assert.equal(Buffer.from(entry?.value ?? []).toString(), `value ${number}`);
  }
  const lastSeen = revisions.at(-1) ?? 0;
  const conditional = await client.compareAndSet("load/0", lastSeen, { value: "wrong" });
  assert.equal(conditional.type, "conflict");
  assert.ok((await client.set("load/0", "new")).revision > lastSeen);
  const { clusterId, members } = await client.cluster();
  assert.equal(members.filter(({ role }) => role === "voter").length, 3);
  assert.equal(await local.interrupt(), 0, local.output);

  const repeat = ["snapshot", "restore", file, "--config", join(restored, "node-1/config.yaml")];
  assert.match((await kv(repeat)).stderr, /already belongs to node/);
  const resultFile = join(directory, "result.json");
  const repeated = await kv([...repeat, "--if-blank", "--result-file", resultFile]);
  assert.equal(repeated.code, 0, repeated.stderr);
  assert.equal(JSON.parse(readFileSync(resultFile, "utf8")).identity.clusterId, clusterId);
});
