/**
 * Sends puts and gets at a fixed rate to the upper half of the keys, and lists the lower half,
 * which is deleted later. No key is put twice, so every acknowledged put must remain.
 */
import assert from "node:assert/strict";
import { dirname } from "node:path/posix";
import type { KVStoreClient } from "@kvcluster/client";
import { forEachAtMost } from "../../integration/harness/polling.test-kit.ts";
import { KEYS, keyOf, VALUE_BYTES } from "./dataset.test-kit.ts";

export const PUTS_PER_SECOND = 100;
/** Requests per burst. The store batches a burst, which leaves CPU for the measured work. */
const BURST = 20;
/** The step between written keys. It's a prime, so that its multiples reach every key once. */
const STRIDE = 15_485_863;
const GETS_PER_BATCH = 64;

function keyOfPut(put: number): string {
  return keyOf(KEYS / 2 + ((put * STRIDE) % (KEYS / 2)));
}

function valueOfPut(put: number): string {
  return `${put % (KEYS / 2)}`.padEnd(VALUE_BYTES);
}

/** Groups puts into batches that stay within one directory, and so within one shard. */
function batchesOf(puts: readonly number[]): number[][] {
  const batches: number[][] = [];
  for (const group of Map.groupBy(puts, (put) => dirname(keyOfPut(put))).values()) {
    while (group.length > 0) batches.push(group.splice(-GETS_PER_BATCH));
  }
  return batches;
}

export class SteadyLoad {
  readonly errors: string[] = [];
  /** The numbers of the acknowledged puts, in the order of their responses. */
  readonly acknowledged: number[] = [];
  /** The latencies of the acknowledged puts in ms, counted from when each was due. */
  readonly latencies: number[] = [];
  readonly #pending = new Set<Promise<unknown>>();
  #timer: NodeJS.Timeout | undefined;

  start(client: KVStoreClient): void {
    let [put, dueMs] = [0, performance.now()];
    this.#timer = setInterval(() => {
      for (; dueMs <= performance.now(); dueMs += (1000 * BURST) / PUTS_PER_SECOND) {
        for (let n = 0; n < BURST; n += 1) this.#begin(client, put++, dueMs);
      }
    }, 5);
  }

  async stop(): Promise<void> {
    clearInterval(this.#timer);
    await Promise.all(this.#pending);
  }

  /** Reads the acknowledged puts back, or some of them. */
  async verify(client: KVStoreClient, puts: readonly number[] = this.acknowledged): Promise<void> {
    await forEachAtMost(batchesOf(puts), 8, async (batch) => {
      const gets = batch.map((put) => ({ type: "get", key: keyOfPut(put) }) as const);
      const { results } = await client.txn({ do: gets });
      const values = results.map((result) => result.type === "get" && result.entries[0]?.text());
      assert.deepEqual(values, batch.map(valueOfPut), `from ${gets[0]?.key}`);
    });
  }

  #begin(client: KVStoreClient, put: number, dueMs: number): void {
    this.#track("put", async () => {
      await client.put(keyOfPut(put), valueOfPut(put));
      this.acknowledged.push(put);
      this.latencies.push(performance.now() - dueMs);
    });
    this.#track("get", async () => assert.ok(await client.get(keyOfPut(put + KEYS / 4))));
    if (put % (5 * PUTS_PER_SECOND) > 0) return;
    this.#track("list", () => client.pages({ prefix: "data/" }).next());
  }

  #track(name: string, request: () => Promise<unknown>): void {
    const pending = request()
      .catch((error) => this.errors.push(`${name}: ${new Date().toISOString()} ${error}`))
      .finally(() => this.#pending.delete(pending));
    this.#pending.add(pending);
  }
}
