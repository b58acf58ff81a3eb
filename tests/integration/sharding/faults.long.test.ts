/**
 * Three shards of three real nodes under faults for MINUTES, while their ranges keep moving. It
 * runs in rounds (round.test-kit.ts), so a run of any length needs the memory of one.
 */
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { minutes, seed } from "../../budget.test-kit.ts";
import { Random } from "../../simulation/random.test-kit.ts";
import { ConstantMoves } from "../harness/constant-moves.test-kit.ts";
import { lockWithEtcd } from "../harness/etcd-lock.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import { ShardedStore } from "../harness/sharded-store.test-kit.ts";
import { hashesAgree } from "../harness/verify.test-kit.ts";
import { FaultNetwork } from "../linearizability/fault-network.test-kit.ts";
import { LOCK, type TakeLock } from "../linearizability/lock-contest.test-kit.ts";
import type { Operation } from "../linearizability/operation.test-kit.ts";
import { PlainClient } from "../linearizability/plain-client.test-kit.ts";
import { settings } from "../linearizability/site.test-kit.ts";
import { faultsBetweenShards, faultsWithinShard } from "./faults.test-kit.ts";
import { PREFIXES, Round, type RoundClients } from "./round.test-kit.ts";

/** The minimum counts for each round. A round below any of them has tested too little. */
const ROUND_MIN = { faults: 4, moves: 3, operations: 200, lists: 3, events: 90, locks: 1 };
/** A key prefix with so much data that a move copies it in batches. No value may be lost. */
const BULK = "bulk/";
const BULK_KEYS = Array.from({ length: 8 }, (_, at) => `${BULK}${at}`);
const bulkValue = (key: string): string => key.repeat(50_000);

const random = new Random(seed);
const network = new FaultNetwork();
// Uses the harness's longer election timeout, because nine nodes share the machine.
const store = new ShardedStore(3, {
  servesEtcd: true,
  network,
  settings: { ...settings, raft: {} },
});
after(async () => {
  await store.destroy();
  network.close();
});

/** Yields the kinds of faults in random order. Each comes once before any is repeated. */
function* deal<T>(kinds: Readonly<Record<string, T>>, from: Random): Generator<[string, T], never> {
  for (;;) yield* from.shuffle(Object.entries(kinds));
}
const within = deal(faultsWithinShard, random.fork("within"));
const between = deal(faultsBetweenShards, random.fork("between"));

async function connect(): Promise<RoundClients> {
  const grants = [{ prefix: "", verbs: ["read", "write"] }] as const;
  const token = store.shard(0).token("tests", grants, 86_400);
  const product = store.client();
  const watching = store.shards.map((shard) => shard.client());
  const locking = store.shards.flatMap((shard): TakeLock[] => {
    const [client, address] = [shard.client(), random.pick(shard.nodes).etcdAddress];
    return [
      (name, options) => client.lock(name, options),
      (name, options) => lockWithEtcd(product, name, { ...options, address, token }),
    ];
  });
  const plain = store.shards.map(({ nodes }) =>
    nodes.map(({ clientAddress }) => new PlainClient(clientAddress, () => token)),
  );
  return { plain, product, watching, locking };
}

async function recovered(): Promise<void> {
  for (const shard of store.shards) {
    shard.assertNoUnexpectedEnd();
    await shard.isComplete();
  }
  for (const node of store.nodes) {
    const client = store.shard(0).at(node);
    await eventually(`${node.name} reaches all shards`, async () =>
      (await client.admin.shards()).shards.every(({ available }) => available),
    );
  }
}

/** Injects faults in overlapping pairs, so the store is still recovering when the second hits. */
async function playFaults(round: Round, moves: ConstantMoves): Promise<number> {
  const productClient = (endpoints: readonly string[]) => store.shard(0).connect({ endpoints });
  const scene = { random, written: () => round.written, baseRevision: round.baseRevision };
  let faults = 0;
  while (faults < ROUND_MIN.faults) {
    for (const [name, fault] of [within.next().value, between.next().value]) {
      // Picks one of the shards that a move depends on: shard 0, the source or the target.
      const shard = random.pick([0, moves.latest?.from ?? 1, moves.latest?.to ?? 2]);
      console.log(`  shard ${shard}: ${name}`);
      await fault({
        ...scene,
        site: { store, cluster: store.shard(shard), network, productClient },
      });
      faults += 1;
    }
    await recovered();
    await moves.progresses(1);
  }
  return faults;
}

async function playRounds(clients: RoundClients): Promise<void> {
  const { product } = clients;
  const moving = [...PREFIXES, `${LOCK}/`, BULK];
  await using moves = new ConstantMoves(store, moving, random.fork("moves"));
  const unresolved = new Map<string, readonly Operation[]>();
  const totals: Record<string, number> = {};
  const endsAtMs = performance.now() + minutes * 60_000;
  for (let number = 1; performance.now() < endsAtMs; number += 1) {
    await using round = new Round(clients, random.fork(`round ${number}`));
    await round.start();
    const before = moves.finished;
    await product.compact(round.baseRevision - 1);
    await moves.progresses(1);
    const counts: Record<string, number> = {
      faults: await playFaults(round, moves),
      moves: moves.finished - before,
      ...(await round.check(unresolved)),
    };
    for (const key of BULK_KEYS)
      assert.ok((await product.get(key))?.text() === bulkValue(key), key);
    for (const [name, least] of Object.entries(ROUND_MIN)) {
      const count = counts[name] ?? 0;
      assert.ok(count >= least, `round ${number} had only ${count} ${name}`);
      totals[name] = (totals[name] ?? 0) + count;
    }
    const rssMiB = Math.round(process.memoryUsage.rss() / 2 ** 20);
    console.log(`seed ${seed}, after round ${number}: ${JSON.stringify({ ...totals, rssMiB })}`);
  }
}

test("reads, writes, lists, watches and locks stay correct during faults and moves of keys between shards", () =>
  store.check(async () => {
    await store.form();
    await store.configure();
    await recovered();
    const clients = await connect();
    for (const key of BULK_KEYS) await clients.product.put(key, bulkValue(key));
    await playRounds(clients);
    await store.settled();
    for (const shard of store.shards) await hashesAgree(shard);
  }));
