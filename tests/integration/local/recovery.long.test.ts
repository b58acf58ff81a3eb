/** A local cluster loses its quorum and recovers, while the launcher is killed at each step. */
import assert from "node:assert/strict";
import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { KVStoreClient } from "@kvcluster/client";
import { generateKeyRing } from "../../../node/src/crypto/index.ts";
import { makeDirectory } from "../../temporary-directory.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import { chooseClusterPorts, type Environment, isAlive, kv, run } from "./launched.test-kit.ts";

const KEYS = 50;

async function rejection(env: Environment): Promise<string> {
  const local = run(env);
  assert.equal(await local.ended(), 1, local.output);
  return local.output;
}

/** Stops node-2 of five nodes, writes keys, crashes all nodes, and wipes the data of three. */
async function loseQuorum(env: Environment, directory: string): Promise<void> {
  const local = run({ ...env, NODES: "5" });
  await local.isUp();
  const pids = [1, 2, 3, 4, 5].map((id) => local.pidOf(`node-${id}`));
  process.kill(local.pidOf("node-2"), "SIGSTOP");
  const endpoints = `http://127.0.0.1:${Number(env["HTTP_PORT_BASE"]) + 4}`;
  const limits = { timeoutMs: 60_000 };
  await using client = new KVStoreClient({ endpoints, auth: { token: local.token }, limits });
  for (let number = 0; number < KEYS; number += 1) await client.set(`orders/${number}`, "paid");
  // A linearizable read of the last key shows that node-4 has all writes.
  assert.equal((await client.get(`orders/${KEYS - 1}`))?.text(), "paid");
  local.child.kill("SIGKILL");
  await local.ended();
  for (const pid of pids) process.kill(pid, "SIGKILL");
  await eventually("the nodes have ended", () => !pids.some(isAlive));
  for (const name of ["node-1/data", "node-3", "node-5/data"]) {
    rmSync(join(directory, name), { recursive: true });
  }
}

async function checkSalvagedFile(directory: string): Promise<void> {
  const file = join(makeDirectory(), "salvaged.kvsnap");
  const survivor = join(directory, "node-4/data");
  assert.equal((await kv(["snapshot", "salvage", survivor, join(survivor, "file")])).code, 2);
  const salvaged = await kv(["snapshot", "salvage", survivor, file, "--json"]);
  assert.equal(JSON.parse(salvaged.stdout.toString()).keys, KEYS, salvaged.stderr);
  assert.deepEqual(readdirSync(join(file, "..")), ["salvaged.kvsnap"]);
  assert.match((await kv(["snapshot", "verify", file])).stderr, /needs --key-ring/);
  const ring = join(directory, "secrets/key-ring.json");
  const stdin = readFileSync(file);
  const verified = await kv(["snapshot", "verify", "-", "--key-ring", ring], { stdin });
  assert.match(verified.stdout.toString(), new RegExp(`decryptedValues +${KEYS}`), verified.stderr);
}

test("RECOVER=1 rebuilds a local cluster from its most up-to-date node, even if it's killed midway and run again", async () => {
  const directory = join(makeDirectory(), "data");
  const env = { ...(await chooseClusterPorts()), KV_DATA: directory };
  const recovering = { ...env, RECOVER: "1", NODES: "3" };
  assert.match(await rejection(recovering), /nothing to recover: .* has no cluster/);
  await loseQuorum(env, directory);
  await checkSalvagedFile(directory);
  assert.match(await rejection(env), /3 of 5 voters.*Waiting won't help[\s\S]*RECOVER=1 make run/);

  for (const step of [/node-2: log up to/, /Recovering from node-4/, /Recovered 50 keys/]) {
    const killed = run(recovering);
    await killed.shows(step);
    killed.child.kill("SIGKILL");
    await killed.ended();
  }
  const local = run({ ...env, NODES: "3" });
  await local.isUp();
  await using client = new KVStoreClient({
    endpoints: local.balancer,
    auth: { token: local.token },
  });
  assert.equal((await client.status()).keys, KEYS);
  assert.equal((await client.get(`orders/${KEYS - 1}`))?.text(), "paid");
  assert.equal((await client.cluster()).members.length, 3);
  assert.equal(await local.interrupt(), 0, local.output);
  assert.equal(readdirSync(join(directory, "removed")).length, 5);

  rmSync(join(directory, "node-3/data"), { recursive: true });
  assert.match(
    await rejection(recovering),
    /nothing to recover: a majority of voters has its data/,
  );
});

test("a restored node rejects another key ring, and then accepts its own", async () => {
  const [old, restored] = [join(makeDirectory(), "old"), join(makeDirectory(), "restored")];
  const env = { ...(await chooseClusterPorts()), NODES: "1" };
  const first = run({ ...env, KV_DATA: old });
  await first.isUp();
  await first.interrupt();
  cpSync(old, restored, { recursive: true });
  rmSync(join(restored, "node-1/data"), { recursive: true });
  const record = JSON.parse(readFileSync(join(restored, "cluster.json"), "utf8"));
  writeFileSync(join(restored, "cluster.json"), JSON.stringify({ ...record, clusterId: null }));
  const source = [
    "--salvage",
    join(old, "node-1/data"),
    "--config",
    join(old, "node-1/config.yaml"),
  ];
  const target = `--dataDir=${join(restored, "node-1/data")}`;
  const { code, stderr } = await kv(["snapshot", "restore", ...source, target]);
  assert.equal(code, 0, stderr);
  const ring = join(restored, "secrets/key-ring.json");
  writeFileSync(ring, generateKeyRing());
  assert.match(await rejection({ ...env, KV_DATA: restored }), /the data is encrypted with ring/);
  cpSync(join(old, "secrets/key-ring.json"), ring);
  await run({ ...env, KV_DATA: restored }).isUp();
});
