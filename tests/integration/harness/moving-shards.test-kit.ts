/**
 * Three shards that are cut at random keys and keep moving. The suites for an unsharded store run
 * on them unchanged, to show that no client can see the shards.
 */
import assert from "node:assert/strict";
import { isUtf8 } from "node:buffer";
import type { TestContext } from "node:test";
import type { KVStoreClient } from "@kvcluster/client";
import { seed } from "../../budget.test-kit.ts";
import { Random } from "../../simulation/random.test-kit.ts";
import { ConstantMoves } from "./constant-moves.test-kit.ts";
import { type ShardedOptions, ShardedStore } from "./sharded-store.test-kit.ts";

const SHARDS = 3;
/** How many keys of the workload are remembered as places to cut. */
const SAMPLE_KEYS = 200;
/** The longest prefix that is moved, in characters. */
const PREFIX_LENGTH_MAX = 128;

/** Gives each store of a process its own random choices. */
const random = new Random(seed);
let stores = 0;

export class MovingShards {
  readonly store: ShardedStore;
  readonly #cuts: readonly string[];
  readonly #random = random.fork(`store ${++stores}`);
  /** Keys that the workload has used. Some are kept after their deletion, as they may return. */
  #keys: readonly string[];
  #moves: ConstantMoves | null = null;
  #client: KVStoreClient | null = null;

  /** @param cuts prefixes of the workload's keys, which leave shard 0 before the workload starts */
  constructor(options: ShardedOptions, cuts: readonly string[]) {
    // Up to nine nodes share the machine, so they poll their files less often than in other tests.
    const auth = { reloadMs: 1000, ...options.settings?.["auth"] };
    this.store = new ShardedStore(SHARDS, { ...options, settings: { ...options.settings, auth } });
    this.#cuts = cuts;
    this.#keys = cuts;
  }

  get moves(): ConstantMoves {
    return this.#moves ?? assert.fail("the shards haven't started");
  }

  async start(): Promise<void> {
    const { store } = this;
    await store.start();
    for (const [at, prefix] of this.#cuts.entries())
      await store.move(prefix, 1 + (at % (SHARDS - 1)));
    const client = store.client();
    this.#client = client;
    const choose = () => this.#choosePrefix(client);
    this.#moves = new ConstantMoves(store, choose, this.#random.fork("targets"));
  }

  /**
   * Stops the moves. Fails if none can finish, or if a node has crashed.
   * @returns their number
   */
  async stop(): Promise<number> {
    const { moves } = this;
    if (moves.finished === 0) await moves.progresses(1);
    await moves[Symbol.asyncDispose]();
    for (const shard of this.store.shards) shard.assertNoUnexpectedEnd();
    return moves.finished;
  }

  async destroy(): Promise<void> {
    const stopping = this.#moves?.[Symbol.asyncDispose]();
    // Without a quorum, a request of the moves would wait for its whole timeout.
    this.#client?.abort();
    try {
      await stopping;
    } finally {
      await this.store.destroy();
    }
  }

  /** Runs a test from the start of the shards to their removal. */
  async run(t: TestContext, scenario: (store: ShardedStore) => Promise<void>): Promise<void> {
    try {
      await this.store.check(async () => {
        await this.start();
        await scenario(this.store);
        t.diagnostic(`${await this.stop()} moves`);
      });
    } finally {
      await this.destroy();
    }
  }

  /** Mostly returns a whole key, which cuts next to it. A shorter prefix joins ranges again. */
  async #choosePrefix(client: KVStoreClient): Promise<string> {
    const random = this.#random;
    const start = random.chance(0.5) ? "" : random.pick(this.#keys);
    const found = await sample(client, start);
    this.#keys = [...new Set([...found, ...this.#keys])].slice(0, SAMPLE_KEYS);
    const key = [...random.pick(this.#keys)].slice(0, PREFIX_LENGTH_MAX);
    return key.slice(0, random.chance(0.75) ? key.length : random.integer(1, key.length)).join("");
  }
}

/** Lists some keys from `start` on. It leaves out those that aren't text, as a move needs text. */
async function sample(client: KVStoreClient, start: string): Promise<readonly string[]> {
  const options = { ...(start !== "" && { start }), keysOnly: true, limit: SAMPLE_KEYS / 4 };
  const entries = await Array.fromAsync(client.list(options));
  return entries.filter(({ key }) => isUtf8(key)).map((entry) => entry.keyText());
}
