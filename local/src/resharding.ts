/**
 * Changes the number of shards: declares them, and reports the moves until they're done. The state
 * is in the store's shard map, so a start that was interrupted is simply repeated.
 */
import { KVClientError, type KVStoreClient } from "@kvcluster/client";
import type { ShardAddress, ShardsResponse } from "@kvcluster/protocol";
import { LaunchError } from "./launch-error.ts";
import { RECOVERY_ADVICE } from "./lost-quorum.ts";
import { keepTrying, Pending, poll, type WaitOptions } from "./waiting.ts";

/** How long a shard is kept after its keys have moved away, so watches get its last events. */
const RETAIN_MS = 2_000;
const POLL_MS = 200;
/** If changing the shard count makes no progress for this long, a hint is printed. */
const STALL_MS = 60_000;
/** How long the start waits to learn whether a lagging shard was rolled back. */
const ROLLED_BACK_MS = 30_000;
/** How often a request is tried after SHARDING_CONFLICT, which a restarting node can cause. */
const CONFLICTS_MAX = 150;

export interface ReshardingOptions extends WaitOptions {
  /** A client of just one node of shard 0, so that the shard map's version never decreases. */
  readonly client: KVStoreClient;
}

/** Changes the number of shards. Every method throws LaunchError on failure or interruption. */
export class Resharding {
  readonly #parts: ReshardingOptions;
  #declaredVersion = 0;

  constructor(parts: ReshardingOptions) {
    this.#parts = parts;
  }

  status(): Promise<ShardsResponse> {
    const { client, signal } = this.#parts;
    return this.#retry(() => client.admin.shards({ signal }));
  }

  /**
   * Returns the shards that report the loss of committed writes. Such a shard never reaches the
   * store's revision, so this waits until each shard has done one or the other, or time runs out.
   */
  async findRolledBack(): Promise<readonly number[]> {
    const { client, signal } = this.#parts;
    let target: number | undefined;
    let found: readonly number[] = [];
    const check = async (): Promise<true | null> => {
      const status = await this.#retry(() =>
        client.admin.shards({ signal }).catch(unlessRolledBack),
      );
      if (status === "rolledBack") {
        found = [0];
        return true;
      }
      const { shards, confirmed } = status;
      found = shards.flatMap(({ number, rolledBack }) => (rolledBack ? number : []));
      // A rolled-back shard 0 confirms nothing, and no other shard can be compared with it.
      if (!confirmed || found.includes(0)) return found.includes(0) || null;
      const wanted = target ?? Math.max(...shards.map(({ revision }) => revision));
      target = wanted;
      return shards.every(({ rolledBack, revision }) => rolledBack || revision >= wanted) || null;
    };
    const { type } = await poll(check, { everyMs: POLL_MS, withinMs: ROLLED_BACK_MS, signal });
    if (type === "aborted") throw new LaunchError("interrupted");
    return found;
  }

  /** Returns the shard count to use. A store that was demoted to read-only can't add shards. */
  async limit(wanted: number, present: number): Promise<number> {
    const { client, print, signal } = this.#parts;
    if (wanted <= present) return wanted;
    const { alarms = [] } = await this.#retry(() => client.status({ signal }));
    if (!alarms.some(({ code }) => code === "DEMOTED")) return wanted;
    print(`A read-only store can't get further shards. Set SHARDS=${wanted} after \`kv promote\`.`);
    return present;
  }

  /** Sets the store's list of shards, excluding shard 0, and keeps its hints. */
  async declare(shards: readonly ShardAddress[]): Promise<void> {
    const { client, print, signal } = this.#parts;
    const before = await this.status();
    const isSharded = before.shards.length > 1;
    const body = { shards, balance: before.balance || !isSharded, retainMs: RETAIN_MS };
    const declared = await this.#retry(() => client.admin.configureShards(body, { signal }));
    this.#declaredVersion = declared.version;
    if (before.shards.length === shards.length + 1) return;
    print(`Changing the number of shards from ${before.shards.length} to ${shards.length + 1}`);
  }

  /** Returns once the map has exactly `count` shards, and each has its share of the data. */
  async finish(count: number): Promise<void> {
    const { print, signal } = this.#parts;
    let shown = "";
    let hintAtMs = performance.now() + STALL_MS;
    const check = async (): Promise<true | null> => {
      const status = await this.status();
      const { shards, version } = status;
      // Ignore an outdated shard map, which a node that is still catching up may return.
      if (version < this.#declaredVersion) return null;
      if (shards.length === count && shards.every(({ phase }) => phase === "active")) return true;
      const line = describeProgress(status) ?? shown;
      if (line === shown && performance.now() < hintAtMs) return null;
      const hint = "Still waiting. Moves need free disk space; `kv shards` shows their state";
      print(line === shown ? hint : line);
      shown = line;
      hintAtMs = performance.now() + STALL_MS;
      return null;
    };
    const withinMs = Number.POSITIVE_INFINITY;
    const { type } = await poll(check, { everyMs: POLL_MS, withinMs, signal });
    if (type !== "found") throw new LaunchError("interrupted");
  }

  #retry<T>(call: () => Promise<T>): Promise<T> {
    let conflicts = 0;
    const tolerate = (error: unknown): Pending => {
      if (!(error instanceof KVClientError) || error.code !== "SHARDING_CONFLICT") throw error;
      conflicts += 1;
      if (conflicts < CONFLICTS_MAX) return new Pending(error.message);
      throw new LaunchError(`the shards can't be set up: ${error.message}`, { cause: error });
    };
    const limits = { ...this.#parts.limits, pollMs: POLL_MS };
    return keepTrying<T>(() => call().catch(tolerate), { ...this.#parts, limits });
  }
}

function unlessRolledBack(error: unknown): "rolledBack" {
  if (error instanceof KVClientError && error.code === "ROLLED_BACK") return "rolledBack";
  throw error;
}

export function describeRolledBack(shards: readonly number[]): string {
  return (
    `shard ${shards.join(", ")} has lost committed writes, as after a restore of older ` +
    "directories, so it serves nothing.\n" +
    RECOVERY_ADVICE
  );
}

/** Describes progress in steps of 10 %, to keep logs short. Returns null before any move. */
function describeProgress({ shards, ranges, move, lastMove }: ShardsResponse): string | null {
  const down = shards.find(({ available }) => !available);
  if (down !== undefined) return `Waiting for shard ${down.number}`;
  if (move !== null) {
    const { from, to, phase, copiedBytes, totalBytes } = move;
    const percent = 10 * Math.floor((10 * copiedBytes) / Math.max(1, totalBytes));
    const state = phase === "copying" ? `${percent} % copied` : phase;
    return `Moving a range from shard ${from} to shard ${to}: ${state}`;
  }
  const last = shards.at(-1);
  if (last?.phase === "draining" && !ranges.some(({ shard }) => shard === last.number)) {
    return `Shard ${last.number} is drained, and is leaving the store`;
  }
  return lastMove?.phase === "canceled" ? `A move was canceled: ${lastMove.cancelReason}` : null;
}
