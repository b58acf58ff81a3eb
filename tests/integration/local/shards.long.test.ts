// `SHARDS=n make run`: one data directory grows and shrinks, with interruptions.
import assert from "node:assert/strict";
import { cpSync, existsSync, readdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { KVStoreClient } from "@kvcluster/client";
import { describeNode, readLaunchSettings } from "../../../local/src/launch-settings.ts";
import { makeDirectory } from "../../temporary-directory.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import { chooseShardedPorts, type LocalRun, run } from "./launched.test-kit.ts";

const data = makeDirectory();
const ports = await chooseShardedPorts();
const client = new KVStoreClient({
  endpoints: `http://127.0.0.1:${ports["BALANCER_PORT"]}`,
  auth: { tokenFile: join(data, "token") },
});
after(() => client.close());
// All keys are in one directory and start with a slash, and they must spread without any hint.
const keys = Array.from({ length: 120 }, (_, at) => `/app/${100 + at}/value`);
const valueFor = (key: string): string => key.repeat(1_000);

function start(shards = "", nodes = "1"): LocalRun {
  return run({ ...ports, KV_DATA: data, NODES: nodes, SHARDS: shards, SAMPLES: "1" });
}

async function verifyAndStop(launched: LocalRun, shards: number): Promise<void> {
  await launched.isUp();
  assert.doesNotMatch(launched.output, /unexpected response/);
  const entries = await Array.fromAsync(client.list());
  assert.deepEqual(
    entries.map((entry) => entry.text()),
    keys.map(valueFor),
  );
  const { ranges } = await client.admin.shards();
  assert.equal(new Set(ranges.map(({ shard }) => shard)).size, shards);
  assert.equal(readdirSync(data).filter((name) => name.startsWith("shard-")).length, shards - 1);
  assert.equal(await launched.interrupt(), 0);
}

async function killAt(launched: LocalRun, line: RegExp): Promise<void> {
  await launched.shows(line);
  launched.child.kill("SIGKILL");
  await launched.ended();
}

test("an interrupted growth to three shards is completed by a restart, even without the SHARDS variable", async () => {
  const first = start();
  await first.isUp();
  await client.batch(keys.map((key) => ({ type: "put", key, value: valueFor(key) })));
  await verifyAndStop(first, 1);
  await killAt(start("3"), /Bootstrapping a new cluster on s1-node-1/);
  const second = start();
  await second.shows(/shards from 1 to 3/);
  assert.equal(await second.interrupt(), 0);
  await verifyAndStop(start(), 3);
});

test("a shard that has lost its data isn't bootstrapped again", async () => {
  const [from, to] = [join(data, "shard-1"), join(data, "away")];
  renameSync(from, to);
  const launched = start("1");
  assert.equal(await launched.ended(), 1);
  assert.match(launched.output, /the data of every node of shard 1 is gone/);
  renameSync(from, join(data, "blank"));
  renameSync(to, from);
});

test("a shard that was removed from the shard map, but still has its data, can join again", async () => {
  await killAt(start("2"), /shards from 3 to 2/);
  // The nodes outlive the killed launcher, and finish moving all keys off shard 2.
  const endpoints = `http://127.0.0.1:${Number(ports["HTTP_PORT_BASE"]) + 1}`;
  await using node = new KVStoreClient({ endpoints, auth: { tokenFile: join(data, "token") } });
  await eventually("shard 2 has left", async () => (await node.admin.shards()).shards.length === 2);
  // The operator deletes a shard on these two reports.
  const { clientAddress } = describeNode(readLaunchSettings(ports, data), 1, 2);
  await using left = new KVStoreClient({
    endpoints: clientAddress,
    auth: { tokenFile: join(data, "token") },
  });
  await eventually("shard 2 is detached", async () => (await left.readiness()).detached === true);
  assert.equal((await left.status()).keys, 0);
  await verifyAndStop(start("3"), 3);
});

test("a local cluster can change its number of shards and its number of nodes in the same restart", () =>
  verifyAndStop(start("2", "2"), 2));

test("a local store shrinks from two shards to one, and then runs with sharding turned off", async () => {
  await killAt(start("1"), /shards from 2 to 1/);
  await verifyAndStop(start(), 1);
  await verifyAndStop(start(), 1);
  assert.doesNotMatch(readFileSync(join(data, "node-1/config.yaml"), "utf8"), /^sharding/m);
});

test("a shard with keys is kept if shard 0 goes back to before it joined", async () => {
  const [first, snapshot] = [join(data, "node-1"), makeDirectory()];
  cpSync(first, snapshot, { recursive: true });
  await verifyAndStop(start("2"), 2);
  rmSync(first, { recursive: true });
  cpSync(snapshot, first, { recursive: true });
  const launched = start("1");
  assert.equal(await launched.ended(), 1);
  assert.match(launched.output, /shard-1 is kept, because its shard may have keys.*rm -r /s);
  assert.ok(existsSync(join(data, "shard-1/node-1/data")));
});
