/** A paced load of every kind of request, which checks what it reads. Its data doesn't grow. */
import assert from "node:assert/strict";
import { setMaxListeners } from "node:events";
import { KVClientError, type KVStoreClient, type Lease } from "@kvcluster/client";
import type { TestCluster } from "../../integration/harness/cluster.test-kit.ts";
import { lockWithEtcd } from "../../integration/harness/etcd-lock.test-kit.ts";
import { eventually, pause } from "../../integration/harness/polling.test-kit.ts";
import {
  LockContest,
  type TakeLock,
} from "../../integration/linearizability/lock-contest.test-kit.ts";

const COUNTERS = 20;
const IDLE_WATCHES = 200;
const LEASES = 30;
const VALUE_BYTES = 2000;
/** The load creates job keys in batches of 50, and deletes each batch 600 iterations later. */
const JOBS = { batch: 50, rounds: 600 };

interface Counter {
  readonly key: string;
  acknowledged: number;
  watched: number;
}

export class MixedLoad {
  /** The latencies of conditional puts in ms. The caller removes those that it has read. */
  readonly latencies: number[] = [];
  /** How many requests have failed despite the client's retries, by error code. */
  readonly errors: Map<string, number> = new Map();
  readonly violations: string[] = [];
  readonly counters: readonly Counter[] = Array.from({ length: COUNTERS }, (_, at) => ({
    key: `counters/${at}`,
    acknowledged: 0,
    watched: 0,
  }));
  readonly locks: LockContest;
  readonly #client: KVStoreClient;
  readonly #leases: Lease[] = [];
  readonly #loops: Promise<unknown>[] = [];
  readonly #watching = new AbortController();
  #isStopped = false;

  constructor(cluster: TestCluster) {
    const client = cluster.client();
    this.#client = client;
    setMaxListeners(0, this.#watching.signal);
    for (const counter of this.counters) {
      void this.#check(this.#watch(counter));
      this.#repeat(500, () => this.#increment(counter));
    }
    for (let at = 0; at < IDLE_WATCHES; at += 1) {
      void this.#check(this.#watch({ key: `idle/${at}`, acknowledged: 0, watched: 0 }));
    }
    this.#repeat(1000, (round) => this.#replaceJobs(round));
    this.#repeat(1000, (round) => this.#replaceLease(round));
    this.#repeat(1000, (round) => this.#watchExpiry(round));
    const overEtcd = cluster.nodes.map(({ etcdAddress: address }): TakeLock => {
      return async (name, options) =>
        lockWithEtcd(client, name, { ...options, address, token: await cluster.adminToken() });
    });
    this.locks = new LockContest([...overEtcd, (name, options) => client.lock(name, options)]);
  }

  /** Stops, and checks that the watches have seen every write and that all leases end. */
  async finish(): Promise<void> {
    this.violations.push(...(await this.locks.end()).map(({ message }) => message));
    this.#isStopped = true;
    await Promise.all(this.#loops);
    await Promise.all(this.#leases.map((lease) => lease.revoke()));
    await eventually("the watches catch up", () =>
      this.counters.every(({ watched, acknowledged }) => watched >= acknowledged),
    );
    await eventually("all leased keys are deleted", async () => {
      return (await this.#client.list({ prefix: "leased/" }).next()).done === true;
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopped = true;
    this.#watching.abort();
    await Promise.all([...this.#loops, this.locks.stop()]);
  }

  #check(task: Promise<void>): Promise<unknown> {
    return task.catch((error) => this.violations.push(`${error}`));
  }

  #repeat(intervalMs: number, act: (round: number) => Promise<void>): void {
    const loop = async (): Promise<void> => {
      for (let round = 0; !this.#isStopped; round += 1) {
        await act(round).catch((error: unknown) => {
          if (!(error instanceof KVClientError)) throw error;
          this.errors.set(error.code, (this.errors.get(error.code) ?? 0) + 1);
        });
        await pause(intervalMs - (performance.now() % intervalMs));
      }
    };
    this.#loops.push(this.#check(loop()));
  }

  async #increment(counter: Counter): Promise<void> {
    const entry = await this.#client.get(counter.key);
    const count = Number(entry?.text() ?? 0);
    assert.ok(count >= counter.acknowledged, `${counter.key} has lost a write`);
    const condition = entry === null ? { ifAbsent: true } : { ifRevision: entry.modRevision };
    const startedMs = performance.now();
    await this.#client.put(counter.key, `${count + 1}`.padEnd(VALUE_BYTES), condition);
    this.latencies.push(performance.now() - startedMs);
    counter.acknowledged = count + 1;
  }

  async #watch(counter: Counter): Promise<void> {
    const { key } = counter;
    const watch = this.#client.watch({ key, revision: 1, signal: this.#watching.signal });
    for await (const { changes } of watch) {
      for (const change of changes) {
        const count = Number(change.entry?.text());
        assert.equal(count, ++counter.watched, `the watch of ${key} is out of sequence`);
      }
    }
  }

  /** Uses keys as a job queue, so that listing its head has to skip all tombstones so far. */
  async #replaceJobs(round: number): Promise<void> {
    const prefixOf = (number: number): string => `jobs/${`${number}`.padStart(9, "0")}/`;
    const keys = Array.from({ length: JOBS.batch }, (_, at) => `${prefixOf(round)}${at}`);
    await this.#client.batch(keys.map((key) => ({ type: "put", key, value: key.padEnd(200) })));
    const end = prefixOf(Math.max(0, round - JOBS.rounds));
    await this.#client.deleteRange({ start: "jobs/", end });
    await this.#client.pages({ prefix: "jobs/" }).next();
  }

  async #replaceLease(round: number): Promise<void> {
    if (this.#leases.length >= LEASES) await this.#leases.shift()?.revoke();
    const lease = await this.#client.lease({ ttlMs: 20_000 });
    this.#leases.push(lease);
    await this.#client.put(`leased/held/${round}`, "", { lease: lease.id });
  }

  /** Watches a key expire. Each such watch opens and closes a connection. */
  async #watchExpiry(round: number): Promise<void> {
    const key = `leased/expiring/${round}`;
    const { revision } = await this.#client.put(key, "", { ttlMs: 2000 });
    const signal = AbortSignal.timeout(60_000);
    for await (const _ of this.#client.watch({ key, revision, only: "delete", signal })) return;
    assert.fail(`${key} didn't expire`);
  }
}
