/**
 * Takes a snapshot of all shards at one revision: pause shard 0, which stops all writes, open a
 * snapshot on each shard, and resume. A `resume` succeeds only if the pause has lasted until then, so
 * safety depends on no clock. Any node can coordinate this. If it dies, shard 0 ends the pause.
 */
import { isSharded, type ShardState } from "../../kv/index.ts";
import { codeOf, type Deadline, ReplicaError, sleep, tolerate } from "../../replica/index.ts";
import type { ShardsOptions } from "../ports.ts";
import { freezeMsOf } from "../ports.ts";
import { first } from "../routing/reads.ts";
import { stateOf, type Topology } from "../routing/topology.ts";
import type { ShardClient } from "../rpc/shard-client.ts";
import { TICK_MS } from "../tasks.ts";
import { RemoteSnapshot } from "./remote-snapshot.ts";

/** How many times the time limit for pausing writes during a backup may double after timeouts. */
const PAUSE_DOUBLINGS_MAX = 3;
/** A backup's time limit for pausing writes is reset after this long without a timeout. */
const DOUBLED_MS = 60_000;

/** A snapshot of the whole store, with one open part per shard. The caller must close each. */
export interface StoreSnapshot {
  /** The cluster ID of shard 0. The log position is also that of shard 0. */
  readonly clusterId: string;
  readonly index: number;
  readonly term: number;
  readonly revision: number;
  /** Each shard's sharding state at the moment of the backup, indexed by shard number. */
  readonly states: readonly ShardState[];
  readonly parts: readonly Pick<RemoteSnapshot, "next" | "close">[];
}

export class Backups {
  readonly #options: ShardsOptions;
  readonly #topology: Topology;
  /** The revision at which a backup paused the store, and when that was first seen. */
  #paused = { revision: 0, seenMs: 0 };
  /** How often this node recently timed out a backup's pause of writes, and when it last did. */
  #overdue = { count: 0, atMs: 0 };

  constructor(options: ShardsOptions, topology: Topology) {
    this.#options = options;
    this.#topology = topology;
  }

  /** Reports whether the local replica currently holds all of the store's data. */
  hasWholeStore(): boolean {
    const { own } = this.#topology;
    own.refresh();
    return !isSharded(stateOf(own));
  }

  /**
   * Opens a snapshot of all shards. Returns null if the local replica has the whole store.
   * @throws ReplicaError SHARD_UNAVAILABLE, NOT_BOOTSTRAPPED, OVERLOADED
   */
  async open(deadline: Deadline): Promise<StoreSnapshot | null> {
    const { runtime } = this.#options;
    const topology = this.#topology;
    while (!this.hasWholeStore()) {
      const { own, shards } = topology;
      if (!shards.includes(own))
        throw new ReplicaError("NOT_BOOTSTRAPPED", `shard ${own.number} isn't part of a store`);
      // Check that all shards are up first, so that none pauses for a backup that must fail.
      await Promise.all(shards.map((shard) => shard.sync(deadline)));
      const startedMs = runtime.monotonicMs();
      try {
        return await this.#attempt(deadline);
      } catch (error) {
        tolerate(error);
        // Wait as long as the failed backup attempt took, so writes pause at most half the time.
        const restMs = Math.max(TICK_MS, runtime.monotonicMs() - startedMs);
        if (deadline.leftMs < restMs + freezeMsOf(this.#options)) throw error;
        await sleep(runtime, restMs);
      }
    }
    return null;
  }

  /** Resumes writes if a backup has paused them for too long. Returns whether it did so. */
  async endOverduePause(): Promise<boolean> {
    const { own } = this.#topology;
    const nowMs = this.#options.runtime.monotonicMs();
    const revision = stateOf(own).pausedAt;
    if (revision !== this.#paused.revision) this.#paused = { revision, seenMs: nowMs };
    const { seenMs } = this.#paused;
    const count = seenMs - this.#overdue.atMs < DOUBLED_MS ? this.#overdue.count : 0;
    const limitMs = freezeMsOf(this.#options) * 2 ** Math.min(count, PAUSE_DOUBLINGS_MAX);
    if (revision === 0 || nowMs - seenMs <= limitMs || !(await resume(own, revision))) return false;
    this.#overdue = { count: count + 1, atMs: nowMs };
    return true;
  }

  async #attempt(deadline: Deadline): Promise<StoreSnapshot> {
    const { home } = this.#topology;
    if (stateOf(home).pausedAt > 0) throw busy();
    const paused = await home.step({ type: "pause" }, deadline).catch((error: unknown) => {
      // Report a pause with an unknown outcome as an unavailable shard. It expires by itself.
      throw codeOf(error) === "OUTCOME_UNKNOWN" ? home.unavailable("it didn't pause") : error;
    });
    if (paused.type === "failed") throw busy();
    const parts: RemoteSnapshot[] = [];
    const opening = Promise.allSettled([this.#open(paused.revision, parts, deadline)]);
    const [opened] = (await this.#whilePaused(paused.revision, opening)) ?? [];
    const hasLasted = await resume(home, paused.revision);
    if (opened?.status === "fulfilled" && hasLasted) return opened.value;
    void opening.then(() => {
      for (const part of parts) part.close();
    });
    if (opened?.status === "rejected") throw opened.reason;
    throw ended();
  }

  /**
   * Waits for a task.
   * @returns null if the pause ends first, which leaves time for a retry
   */
  async #whilePaused<T>(revision: number, task: Promise<T>): Promise<T | null> {
    const { home, changed } = this.#topology;
    let result: T | null = null;
    while (result === null && stateOf(home).pausedAt === revision)
      result = await Promise.race([task, changed.wait().then(() => null)]);
    return result;
  }

  /** Opens a snapshot on each shard, and adds it to `parts` for the caller to close. */
  async #open(
    revision: number,
    parts: RemoteSnapshot[],
    deadline: Deadline,
  ): Promise<StoreSnapshot> {
    const { shards, home } = this.#topology;
    // Wait for the writes that had their revisions before the pause, and for the decisions.
    await Promise.all(shards.map((shard) => shard.sync(deadline)));
    if (stateOf(home).pausedAt !== revision) throw ended();
    const states = shards.map(stateOf);
    for (const shard of shards)
      parts.push(new RemoteSnapshot(this.#options.runtime, shard, revision));
    const opened = await Promise.all(parts.map((part) => part.open(deadline)));
    return { ...first(opened), clusterId: home.clusterId, revision, states, parts };
  }
}

function ended(): ReplicaError {
  return new ReplicaError("OVERLOADED", "the pause ended before all shards had opened a snapshot");
}

function busy(): ReplicaError {
  return new ReplicaError("OVERLOADED", "another backup is starting");
}

/**
 * Ends a shard's write pause for a backup.
 * @returns whether the pause was surely still active
 */
async function resume(shard: ShardClient, revision: number): Promise<boolean> {
  const result = await shard.step({ type: "resume", revision }).catch(tolerate);
  return result?.type === "settings";
}
