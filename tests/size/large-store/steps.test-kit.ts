/** The operations that the large-store test performs, in order. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { rm } from "node:fs/promises";
import { promisify } from "node:util";
import { archived, wipe } from "../../integration/archive/archive.test-kit.ts";
import {
  readRing,
  rotate,
  sealWith,
  writeSecretly,
} from "../../integration/harness/key-ring.test-kit.ts";
import { environmentWith, MIB } from "../../integration/harness/memory-limit.test-kit.ts";
import { metric } from "../../integration/harness/metric.test-kit.ts";
import type { TestNode } from "../../integration/harness/node.test-kit.ts";
import { eventually } from "../../integration/harness/polling.test-kit.ts";
import { hashesAgree } from "../../integration/harness/verify.test-kit.ts";
import { programOf } from "../../program.test-kit.ts";
import { diskBytes } from "../harness/usage.test-kit.ts";
import { fill, KEYS, keyOf, LIVE_BYTES, putRate } from "./dataset.test-kit.ts";
import { MEMORY_MIB, PATIENTLY, type Site } from "./site.test-kit.ts";
import { PUTS_PER_SECOND } from "./steady-load.test-kit.ts";

export interface Step {
  readonly name: string;
  /** Whether the step stops the leader, which must cause one leader change. */
  readonly stopsLeader?: true;
  /** Runs the step, and returns a sentence for the report. */
  readonly run: (site: Site) => Promise<string>;
}

const FEW_KEYS = 10_000;
const KEYS_PER_DELETE = 2000;
const [ROUNDS, ROUND_MS] = [3, 15_000];

const gigabytes = (bytes: number): string => `${(bytes / 1e9).toFixed(1)} GB`;
const whole = (number: number): string => Math.round(number).toLocaleString("en");
const secondsSince = (ms: number): string => `${((performance.now() - ms) / 1000).toFixed(1)} s`;

async function fillOneNode(site: Site): Promise<string> {
  await fill(site.cluster, KEYS);
  const disk = gigabytes(await site.diskBytes());
  return `${whole(KEYS)} keys with ${gigabytes(LIVE_BYTES)} take ${disk} on disk`;
}

async function addMembers({ cluster }: Site): Promise<string> {
  while (cluster.nodes.length < 3) {
    await cluster.admit(await cluster.addProcess());
    await cluster.isComplete(PATIENTLY);
  }
  return "One after the other, each from a snapshot";
}

/** Compares two stores' put rates. They take turns, so that machine noise affects both. */
async function comparePuts(site: Site): Promise<string> {
  const small = site.addCluster({});
  const sums = { few: 0, hot: 0, all: 0 };
  try {
    await small.form();
    for (const cluster of [small, site.cluster]) await putRate(cluster, FEW_KEYS, ROUND_MS);
    for (let round = 0; round < ROUNDS; round += 1) {
      sums.few += await putRate(small, FEW_KEYS, ROUND_MS);
      sums.all += await putRate(site.cluster, KEYS, ROUND_MS);
      sums.hot += await putRate(site.cluster, FEW_KEYS, ROUND_MS);
    }
  } finally {
    await small.destroy();
  }
  const rate = (sum: number) => `${whole(sum / ROUNDS)}/s (**${(sum / sums.few).toFixed(2)} ×**)`;
  return (
    `A store with ${whole(FEW_KEYS)} keys: ${whole(sums.few / ROUNDS)}/s. This store, to as ` +
    `many keys: ${rate(sums.hot)}; to all keys: ${rate(sums.all)}`
  );
}

async function startLoad({ cluster, load }: Site): Promise<string> {
  load.start(cluster.client());
  await eventually("the load runs", () => load.acknowledged.length >= 20 * PUTS_PER_SECOND);
  return `${PUTS_PER_SECOND} puts and as many gets per second, from here on`;
}

async function killNodes(site: Site): Promise<string> {
  const restart = async (node: TestNode = assert.fail()): Promise<string> => {
    await node.kill();
    const startedMs = performance.now();
    await site.cluster.start(node);
    return secondsSince(startedMs);
  };
  const follower = await restart((await site.followers())[0]);
  const leader = await restart(await site.cluster.leader());
  return `A follower is ready after **${follower}**, the leader after **${leader}**`;
}

async function replaceMember(site: Site): Promise<string> {
  const { cluster } = site;
  const [node = assert.fail()] = await site.followers();
  await wipe(node);
  await cluster.client(cluster.others(node)).admin.removeMember(node.name);
  node.start();
  await cluster.admit(node);
  await cluster.isComplete(PATIENTLY);
  assert.equal(await metric(node, "kvcluster_snapshots_installed_total"), 1);
  return "From an empty directory to a voter, with one snapshot";
}

/** Compacts all history, and waits until no node's database is much larger than its live data. */
async function compact(site: Site, liveBytes: number): Promise<void> {
  await site.cluster.client().compact(await site.revision());
  for (const node of site.cluster.nodes) {
    const isSmall = async () =>
      (await metric(node, "kvcluster_db_size_bytes")) < 1.35 * liveBytes + 256 * MIB;
    await eventually(`${node.name} frees the space`, isSmall, { ...PATIENTLY, withinMs: 300_000 });
  }
}

async function compactHistory(site: Site): Promise<string> {
  await compact(site, LIVE_BYTES);
  return "At the latest revision";
}

async function rotateKey({ cluster }: Site): Promise<string> {
  const ring = rotate(readRing(await cluster.leader()));
  writeSecretly(cluster.secrets.keyRing, ring);
  for (const { keyRing } of cluster.nodes) writeSecretly(keyRing, ring);
  await sealWith(cluster, ring.active);
  for (const node of cluster.nodes) {
    const isDone = async () => (await metric(node, "kvcluster_keyring_older_keys_needed")) === 0;
    await eventually(`${node.name} retires the old key`, isDone, PATIENTLY);
  }
  return "Until no node needs the old key";
}

async function backUp(site: Site): Promise<string> {
  await site.roll({ backup: { url: site.archive.url, fullSchedule: "0 0 1 1 *" } });
  const { admin } = site.cluster.client();
  const isRestorable = async () => (await admin.backupStatus()).periods.length > 0;
  await eventually("the first full backup ends", isRestorable, PATIENTLY);
  return `A rolling restart, and a full backup of ${gigabytes(await diskBytes(site.archive.root))}`;
}

async function restore(site: Site): Promise<string> {
  const puts = site.load.acknowledged.slice(-50_000);
  await archived(site.cluster.client(), await site.revision());
  const copy = site.addCluster({ nodes: 1, shardOf: site.cluster, namePrefix: "restored-" });
  try {
    const node = await copy.addProcess();
    await wipe(node);
    const startedMs = performance.now();
    const tool = [process.execPath, programOf("node/src/bin/backup-tool.ts")];
    const [command = "", ...args] = [...site.addHost().enter, ...tool];
    args.push("restore", site.archive.url, "--config", node.configFile);
    await promisify(execFile)(command, args, { env: environmentWith(MEMORY_MIB) });
    await copy.start(node);
    const took = secondsSince(startedMs);
    assert.equal(await metric(node, "kvcluster_keys"), KEYS + 1);
    await site.load.verify(copy.client(), puts);
    return `A new node serves after ${took}, with all keys and the last ${whole(puts.length)} puts`;
  } finally {
    // Wipes the restored nodes asynchronously, so that the running load isn't blocked.
    await Promise.all(copy.nodes.map(wipe));
  }
}

async function prepareSharding(site: Site): Promise<string> {
  await site.roll({ sharding: { shard: 0 } });
  await rm(site.archive.root, { recursive: true, force: true });
  return "Turns backups off, and allows sharding";
}

async function deleteHalf(site: Site): Promise<string> {
  const client = site.cluster.client();
  const before = gigabytes(await site.diskBytes());
  for (let at = 0; at < KEYS / 2; at += KEYS_PER_DELETE) {
    const range = { start: keyOf(at), end: keyOf(at + KEYS_PER_DELETE) };
    assert.equal((await client.deleteRange(range)).deleted, KEYS_PER_DELETE);
  }
  const deletedMs = performance.now();
  await compact(site, LIVE_BYTES / 2);
  const after = `${gigabytes(await site.diskBytes())}, ${secondsSince(deletedMs)}`;
  return `${whole(KEYS_PER_DELETE)} keys at a time. From ${before} to ${after} after a compaction`;
}

async function moveRange(site: Site): Promise<string> {
  const settings = { sharding: { shard: 1 } };
  const target = site.addCluster({ shardOf: site.cluster, namePrefix: "s1-", settings });
  await target.form();
  const { clusterId, members } = await target.client().cluster();
  const addresses = members.map(({ name, peerAddress }) => ({ name, peerAddress }));
  const { admin } = site.cluster.client();
  const settles = () =>
    eventually("the shards settle", async () => (await admin.shards()).settled, PATIENTLY);
  const shards = [{ clusterId, members: addresses }];
  await admin.configureShards({ prefixes: ["data/"], shards, balance: false, retainMs: 0 });
  await settles();
  await admin.moveRange({ prefix: "data/9/", shard: 1 });
  await settles();
  assert.equal((await admin.shards()).lastMove?.phase, "finished");
  assert.equal(await metric(await target.leader(), "kvcluster_keys"), KEYS / 10);
  return `${whole(KEYS / 10)} keys with ${gigabytes(LIVE_BYTES / 10)}, to a new shard`;
}

async function verify({ cluster, load }: Site): Promise<string> {
  await load.stop();
  await load.verify(cluster.client());
  await hashesAgree(cluster);
  return `All ${whole(load.acknowledged.length)} acknowledged puts are there, and the hashes agree`;
}

export const steps: readonly Step[] = [
  { name: "Fill one node", run: fillOneNode },
  { name: "Add two members", run: addMembers },
  { name: "Put at full speed", run: comparePuts },
  { name: "Start the steady load", run: startLoad },
  { name: "Restart after kill -9", run: killNodes, stopsLeader: true },
  { name: "Replace a member", run: replaceMember },
  { name: "Compact", run: compactHistory },
  { name: "Rotate the key", run: rotateKey },
  { name: "Back up", run: backUp, stopsLeader: true },
  { name: "Restore", run: restore },
  { name: "Restart in turn", run: prepareSharding, stopsLeader: true },
  { name: "Delete half", run: deleteHalf },
  { name: "Move a range", run: moveRange },
  { name: "Verify", run: verify },
];
