/**
 * Transfers money between accounts on three shards for MINUTES, during kills, pauses and moves. The
 * total must be the same in every list, watch, backup and point-in-time restore.
 *
 * An account is the key `NAME/BALANCE`, so a backup can be checked without decrypting it.
 */
import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { after, test } from "node:test";
import { KVClientError, type KVStoreClient } from "@kvcluster/client";
import { scanBackup } from "../../../node/src/backup/restore/backup-reader.ts";
import { minutes, seed } from "../../budget.test-kit.ts";
import { Random } from "../../simulation/random.test-kit.ts";
import { archived, moment, TestArchive } from "../archive/archive.test-kit.ts";
import { ConstantMoves } from "../harness/constant-moves.test-kit.ts";
import { eventually, pause } from "../harness/polling.test-kit.ts";
import { ShardedStore } from "../harness/sharded-store.test-kit.ts";
import { hashesAgree } from "../harness/verify.test-kit.ts";

const ACCOUNTS = [..."abcdefghi"].map((name) => `${name}/`);
const OPENING_BALANCE = 100;
const TELLERS = 4;
/** How many revisions, and how many times, are restored from the archive. */
const RESTORES = 6;
/** The key that is written after the last transfer. */
const CLOSED = "closed";

const random = new Random(seed);
const archive = new TestArchive();
const store = new ShardedStore(3, { settings: await archive.settings() });
archive.clusters.push(...store.shards);
after(() => archive.destroy());

const counts = { transfers: 0, lists: 0, events: 0, backups: 0, faults: 0, restores: 0 };
/** The acknowledged transfers. */
const transfers: { readonly revision: number; readonly time: string }[] = [];
/** The last error of each kind of work, which explains why it doesn't resume. */
const problems = new Map<string, string>();
let isOpen = true;

type Work = "transfers" | "backups";

const text = (key: Uint8Array): string => Buffer.from(key).toString();
const balanceOf = (key: string): number => Number(key.slice(2));

function assertBalanced(keys: Iterable<string>, where: string): void {
  const sorted = [...keys].sort();
  const total = sorted.reduce((sum, key) => sum + balanceOf(key), 0);
  const found = { accounts: sorted.map((key) => key.slice(0, 2)), total };
  const expected = { accounts: ACCOUNTS, total: ACCOUNTS.length * OPENING_BALANCE };
  assert.deepEqual(found, expected, `${where} has ${sorted.join(" ")}`);
}

/** Repeats an action until the bank closes. A request may fail during a fault, but no check may. */
async function repeat(kind: Work, pauseMs: number, action: () => Promise<void>): Promise<void> {
  while (isOpen) {
    await action().catch((error: unknown) => {
      if (!(error instanceof KVClientError)) throw error;
      problems.set(kind, error.message);
    });
    await pause(pauseMs);
  }
}

async function transfer(client: KVStoreClient): Promise<void> {
  const acknowledged = Math.max(0, ...transfers.slice(-TELLERS).map(({ revision }) => revision));
  const { value: page } = await client.pages({}).next();
  const keys = page?.entries.map((entry) => entry.keyText()) ?? [];
  assertBalanced(keys, `the list at ${page?.revision}`);
  assert.ok((page?.revision ?? 0) >= acknowledged, "a list misses an acknowledged transfer");
  counts.lists += 1;
  const [from = "", to = ""] = random.shuffle(keys);
  const amount = random.integer(1, 20);
  const add = (key: string, delta: number) =>
    ({ type: "put", key: `${key.slice(0, 2)}${balanceOf(key) + delta}`, value: "" }) as const;
  const deletes = [from, to].map((key) => ({ type: "delete", key }) as const);
  const { succeeded, revision } = await client.txn({
    if: [from, to].map((key) => ({ key, exists: true })),
    do: [...deletes, add(from, -amount), add(to, amount)],
  });
  if (!succeeded) return;
  counts.transfers += 1;
  transfers.push({ revision, time: await moment() });
}

/**
 * Follows all changes from the first.
 * @returns the accounts after each revision
 */
async function follow(client: KVStoreClient): Promise<ReadonlyMap<number, readonly string[]>> {
  const history = new Map<number, readonly string[]>();
  const keys = new Set<string>();
  for await (const { revision, changes } of client.watch({ prefix: "", revision: 1 })) {
    if (changes.some(({ key }) => text(key) === CLOSED)) break;
    for (const { type, key } of changes)
      if (type === "put") keys.add(text(key));
      else assert.ok(keys.delete(text(key)), `${text(key)} is deleted twice`);
    assertBalanced(keys, `a watch at ${revision}`);
    history.set(revision, [...keys].sort());
    counts.events += changes.length;
  }
  return history;
}

async function backUp(client: KVStoreClient): Promise<void> {
  const { body } = await client.snapshot();
  // A fault may cut off the download.
  const bytes = await buffer(body).catch(() => null);
  if (bytes === null) return;
  const keys: string[] = [];
  const { revision } = await scanBackup(Readable.from([bytes]), (key) => keys.push(text(key)));
  assertBalanced(keys, `the backup at ${revision}`);
  counts.backups += 1;
}

/** Kills or pauses the leader or all nodes of a shard, and waits until all kinds of work resume. */
async function injectFault(moves: ConstantMoves): Promise<void> {
  const shard = random.pick(store.shards);
  const nodes = random.chance(0.7) ? [await shard.leader()] : shard.nodes;
  const isKill = random.chance(0.5);
  await Promise.all(nodes.map((node) => (isKill ? node.kill() : node.pause())));
  await pause(random.between(200, 5_000));
  for (const node of nodes) isKill ? node.start() : node.resume();
  counts.faults += 1;
  await shard.isComplete();
  for (const kind of ["transfers", "backups"] as const) {
    const before = counts[kind];
    await eventually(
      `${kind} resume`,
      () => counts[kind] > before || assert.fail(problems.get(kind)),
    );
  }
  await moves.progresses(1);
}

async function checkRestores(history: ReadonlyMap<number, readonly string[]>): Promise<void> {
  for (const { revision, time } of random.shuffle(transfers).slice(0, RESTORES)) {
    assert.deepEqual(Object.keys(await archive.dump(revision)), history.get(revision));
    assertBalanced(Object.keys(await archive.dump(time)), `the restore to ${time}`);
    counts.restores += 2;
  }
}

test("transfers between shards keep the total in every list, watch, backup and restore, during faults and moves", () =>
  store.check(async () => {
    await store.start();
    for (const [at, prefix] of ACCOUNTS.entries()) if (at % 3 > 0) await store.move(prefix, at % 3);
    const client = store.client();
    await client.batch(
      ACCOUNTS.map((name) => ({ type: "put", key: `${name}${OPENING_BALANCE}`, value: "" })),
    );
    await archived(client, (await client.status()).revision, Date.now());
    await using moves = new ConstantMoves(store, ACCOUNTS, random.fork("moves"));
    const watches = Promise.all(store.shards.map((shard) => follow(shard.client())));
    const tellers = Array.from({ length: TELLERS }, (_, at) => store.shard(at % 3).client());
    const endsAtMs = performance.now() + minutes * 60_000;
    const injectFaults = async (): Promise<void> => {
      while (isOpen && performance.now() < endsAtMs) await injectFault(moves);
    };
    const work = Promise.all([
      ...tellers.map((teller) => repeat("transfers", 50, () => transfer(teller))),
      repeat("backups", 1_000, () => backUp(client)),
      injectFaults().finally(() => {
        isOpen = false;
      }),
    ]);
    await Promise.race([work, watches]).finally(() => {
      isOpen = false;
    });
    await archived(client, (await client.put(CLOSED, "")).revision, Date.now());
    const [history = new Map(), ...others] = await watches;
    for (const other of others) assert.deepEqual(other, history);
    for (const { revision } of transfers) assert.ok(history.has(revision), `${revision} is lost`);
    await checkRestores(history);
    for (const shard of store.shards) await hashesAgree(shard);
    console.log(`seed ${seed}: ${JSON.stringify({ ...counts, moves: moves.finished })}`);
  }));
