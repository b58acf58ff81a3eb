/** Keeps moving ranges between the shards of a store, also while its nodes fail. */
import assert from "node:assert/strict";
import { KVClientError, type KVStoreClient } from "@kvcluster/client";
import type { MoveStatus } from "@kvcluster/protocol";
import type { Random } from "../../simulation/random.test-kit.ts";
import { eventually, pause } from "./polling.test-kit.ts";
import type { ShardedStore } from "./sharded-store.test-kit.ts";

const POLL_MS = 200;
/** The timeout of moving a range between shards, which may take several tries on a busy machine. */
const MOVE = { withinMs: 180_000 } as const;

/** The prefixes to move in turn, or a function that chooses the next one. */
type Prefixes = readonly string[] | (() => Promise<string>);

export class ConstantMoves implements AsyncDisposable {
  /** The number of moves that were seen to finish. */
  finished = 0;
  /** The running move, or else the last one. */
  latest: MoveStatus | null = null;
  readonly #clients: readonly KVStoreClient[];
  readonly #prefixes: Prefixes;
  readonly #random: Random;
  readonly #running: Promise<void>;
  #lastError = "";
  #requests = 0;
  #lastEnded: number | null = null;
  #isStopping = false;

  /** Starts the moves. Each goes to a random other shard. */
  constructor(store: ShardedStore, prefixes: Prefixes, random: Random) {
    this.#clients = store.nodes.map((node) => store.shard(0).at(node));
    this.#prefixes = prefixes;
    this.#random = random;
    this.#running = this.#run();
    // Suppress an unhandled rejection. The test gets the error when it waits for or stops moves.
    this.#running.catch(() => undefined);
  }

  /** Waits until this many more moves have finished. */
  async progresses(moves: number): Promise<void> {
    for (let left = moves; left > 0; left -= 1) {
      const before = this.finished;
      const next = eventually(
        "a move finishes",
        () => {
          if (this.#isStopping || this.finished > before) return true;
          return assert.fail(`the latest is ${JSON.stringify(this.latest)}. ${this.#lastError}`);
        },
        MOVE,
      );
      await Promise.race([this.#running, next]);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopping = true;
    await this.#running;
  }

  async #run(): Promise<void> {
    while (!this.#isStopping) {
      try {
        await this.#step();
      } catch (error) {
        if (!(error instanceof KVClientError) || error.code === "SHARDING_INVALID") throw error;
        this.#lastError = error.message;
      }
      await pause(POLL_MS);
    }
  }

  async #step(): Promise<void> {
    const { admin } = this.#random.pick(this.#clients);
    const { settled, shards, ranges, move, lastMove } = await admin.shards();
    const ended = lastMove?.id ?? 0;
    this.#lastEnded ??= ended;
    if (ended > this.#lastEnded && lastMove?.phase === "finished") this.finished += 1;
    this.#lastEnded = Math.max(this.#lastEnded, ended);
    this.latest = move ?? lastMove;
    if (!settled) return;
    const prefixes = this.#prefixes;
    const prefix =
      typeof prefixes === "function"
        ? await prefixes()
        : (prefixes[this.#requests % prefixes.length] ?? "");
    const owner = ranges.findLast(({ start }) => (start.key ?? "") <= prefix)?.shard;
    const targets = shards.filter(({ number }) => number !== owner);
    if (targets.length === 0) return;
    await admin.moveRange({ prefix, shard: this.#random.pick(targets).number });
    this.#requests += 1;
  }
}
