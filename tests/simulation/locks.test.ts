/**
 * Clients compete for one lock while nodes die or are cut off, in simulated time. Each puts a key
 * with its lease into the queue, as the client library or etcd's Mutex does, and the oldest key
 * holds the lock. No two may hold it at once, and each holder must have a larger fencing token than
 * all before.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { VirtualCluster } from "../../bench/scale/virtual-cluster.ts";
import type { Command } from "../../node/src/kv/index.ts";
import type { Replica } from "../../node/src/replica/replica.ts";
import { isLong } from "../budget.test-kit.ts";
import { startTrio } from "./three-nodes.test-kit.ts";

const TTL_MS = 1000;
const DEADLINE_MS = 300;
const RENEWAL_MS = TTL_MS / 5;
const POLL_MS = 20;
const RIVALS = 4;
const DEATHS = isLong ? 18 : 6;

interface Waiter {
  readonly lease: bigint;
  readonly key: Uint8Array;
  /** The time until which the client may rely on its lease. */
  endsAtMs: number;
}

interface Holder {
  readonly token: number;
  readonly waiter: Waiter;
}

function etcdMutex(key: Uint8Array, lease: bigint): Command {
  const range = { start: key, end: null };
  return {
    ...{ type: "transaction", keysMax: 1000, bytesMax: 100_000 },
    comparisons: [{ range, target: "createRevision", operator: "=", operand: 0 }],
    success: [{ type: "put", key, value: key, lease, returnsPrevious: false }],
    failure: [],
  };
}

class Contest {
  readonly #trio: VirtualCluster;
  readonly #sleepers: { readonly atMs: number; readonly wake: () => void }[] = [];
  readonly #waiters: Waiter[] = [];
  #holder: Holder | null = null;
  #isOver = false;
  readonly tokens: number[] = [];
  readonly violations: string[] = [];

  constructor(trio: VirtualCluster) {
    this.#trio = trio;
  }

  get #nowMs(): number {
    return this.#trio.time.nowUs / 1000;
  }

  /** Lets time pass, and wakes the waiters. */
  async pass(ms: number): Promise<void> {
    for (const endMs = this.#nowMs + ms; this.#nowMs < endMs; ) {
      await this.#trio.time.pass(5000);
      const due = this.#sleepers.filter(({ atMs }) => atMs <= this.#nowMs);
      for (const sleeper of due) {
        this.#sleepers.splice(this.#sleepers.indexOf(sleeper), 1);
        sleeper.wake();
      }
    }
  }

  async end(rivals: readonly Promise<void>[]): Promise<void> {
    this.#isOver = true;
    let isDone = false;
    const done = Promise.all(rivals).then(() => {
      isDone = true;
    });
    while (!isDone) await this.pass(POLL_MS);
    await done;
  }

  /** Takes the lock repeatedly. Every third time, the client dies while holding it. */
  async compete(rival: number): Promise<void> {
    for (let round = 1; !this.#isOver; round += 1) {
      const waiter = await this.#queue(BigInt(rival * 1_000_000 + round));
      if (waiter === null) continue;
      const token = await this.#waitForLock(waiter);
      if (token === null) continue;
      this.#take({ token, waiter });
      await this.#keep(waiter, this.#nowMs + 3 * RENEWAL_MS);
      if (round % 3 === 0) continue;
      // The client stops using the lock before it revokes its lease.
      waiter.endsAtMs = Math.min(waiter.endsAtMs, this.#nowMs);
      await this.#ask((replica) =>
        replica.propose(
          { type: "revokeLease", lease: waiter.lease },
          replica.deadline(DEADLINE_MS),
        ),
      );
    }
  }

  #take(holder: Holder): void {
    const before = this.#holder;
    if (before !== null) {
      const leftMs = before.waiter.endsAtMs - this.#nowMs;
      if (leftMs > 0) this.violations.push(`${before.token} had ${leftMs} ms left`);
      if (holder.token <= before.token) {
        this.violations.push(`${holder.token} came after ${before.token}`);
      }
    }
    this.#holder = holder;
    this.tokens.push(holder.token);
  }

  async #queue(lease: bigint): Promise<Waiter | null> {
    const waiter = { lease, key: Buffer.from(`job/${lease}`), endsAtMs: this.#nowMs + TTL_MS };
    const { key } = waiter;
    const grant = { type: "grantLease", lease, ttlMs: TTL_MS, owner: "", leasesMax: 99 } as const;
    const granted = await this.#ask((replica) =>
      replica.propose(grant, replica.deadline(DEADLINE_MS)),
    );
    if (granted?.type !== "granted") return null;
    this.#waiters.push(waiter);
    const condition = { type: "absent" } as const;
    const put = { type: "put", key, value: key, lease, condition } as const;
    const command = lease % 2n === 0n ? put : etcdMutex(key, lease);
    const written = await this.#ask((replica) =>
      replica.propose(command, replica.deadline(DEADLINE_MS)),
    );
    return written === null || written.type === "failed" ? null : waiter;
  }

  /** Waits for the lock. @returns the fencing token, or null if the lease has ended */
  async #waitForLock(waiter: Waiter): Promise<number | null> {
    while (this.#nowMs < waiter.endsAtMs) {
      const queue = await this.#ask(async (replica) => {
        await replica.readBarrier(replica.deadline(DEADLINE_MS));
        return replica.reader.getMany(this.#waiters.map(({ key }) => key));
      });
      const own = queue?.[this.#waiters.indexOf(waiter)];
      const tokens = (queue ?? []).flatMap((record) =>
        record === undefined ? [] : [record.createRevision],
      );
      const isFirst = own !== undefined && own.createRevision === Math.min(...tokens);
      if (isFirst && this.#nowMs < waiter.endsAtMs) return own.createRevision;
      await this.#keep(waiter, this.#nowMs + POLL_MS);
    }
    return null;
  }

  /** Renews the lease whenever a fifth of its time has passed. */
  async #keep(waiter: Waiter, untilMs: number): Promise<void> {
    while (this.#nowMs < Math.min(untilMs, waiter.endsAtMs)) {
      const sentAtMs = this.#nowMs;
      if (waiter.endsAtMs - sentAtMs < TTL_MS - RENEWAL_MS) {
        const renewal = { lease: waiter.lease, renews: true };
        const leftMs = await this.#ask((replica) =>
          replica.lease(renewal, replica.deadline(DEADLINE_MS)),
        );
        if (leftMs !== null) waiter.endsAtMs = sentAtMs + leftMs;
      }
      await this.#sleep(POLL_MS);
    }
  }

  /** Sends a request to any live node. @returns null if the node rejects it or dies first */
  async #ask<T>(request: (replica: Replica) => Promise<T>): Promise<T | null> {
    const { living, random } = this.#trio;
    const at = living[Math.floor(random() * living.length)] ?? 0;
    const response = request(this.#trio.replica(at)).catch(() => null);
    return await Promise.race([response, this.#sleep(2 * DEADLINE_MS).then(() => null)]);
  }

  #sleep(ms: number): Promise<void> {
    return new Promise((wake) => this.#sleepers.push({ atMs: this.#nowMs + ms, wake }));
  }
}

test("a lock has one holder at a time while nodes fail, and its fencing tokens only increase", async (t) => {
  const trio = await startTrio();
  const contest = new Contest(trio);
  const rivals = Array.from({ length: RIVALS }, (_, at) => contest.compete(at + 1));
  for (let death = 0; death < DEATHS; death += 1) {
    await contest.pass(1500);
    const leader = trio.leader();
    if (leader === null) continue;
    if (death % 3 === 2) {
      const { raft } = trio.replica((leader + (death % 2)) % 3).status();
      trio.network.cutOff.add(raft.id);
      await contest.pass(1500);
      trio.network.cutOff.clear();
      continue;
    }
    trio.kill(leader, death % 2 === 0);
    await contest.pass(1500);
    trio.restart(leader);
  }
  await contest.end(rivals);
  assert.deepEqual(contest.violations, []);
  t.diagnostic(`${contest.tokens.length} holders`);
  assert.ok(contest.tokens.length >= 2 * DEATHS, `only ${contest.tokens.length} holders`);
});
