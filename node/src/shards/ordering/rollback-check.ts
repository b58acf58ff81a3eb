/**
 * Finds out on a node of shard 0 whether that shard has lost committed writes. It has if another
 * shard has a revision from it that it lacks after a read barrier. Shard 0 must then give out no
 * revision, because clients may have seen it with other contents.
 *
 * A store with an archive isn't checked. Its shard 0 compares itself with the archive, and branches.
 */
import { Deadline, ReplicaError, type ShardPosition, tolerate } from "../../replica/index.ts";
import type { ShardsOptions } from "../ports.ts";
import { rolledBack } from "../rpc/calls.ts";
import type { ShardClient } from "../rpc/shard-client.ts";
import { BACKGROUND_MS, type Signal, TICK_MS } from "../tasks.ts";

/** What a node knows about the store's shards. `Topology` provides it. */
export interface KnownShards {
  readonly home: ShardClient;
  readonly shards: readonly ShardClient[];
  readonly isDetached: boolean;
  readonly changed: Signal;
}

/**
 * Returns a shard's revision if it must have come from shard 0, or else 0. A shard skips revisions
 * by itself only in a recovery or a branch, and then compacts at the new revision.
 */
export function grantedOf(position: Pick<ShardPosition, "revision" | "compactRevision">): number {
  return position.revision > position.compactRevision ? position.revision : 0;
}

export class RollbackCheck {
  /** It stays true until the node restarts, because the end of a lease still takes a revision. */
  isRolledBack = false;
  readonly #options: ShardsOptions;
  readonly #known: () => KnownShards;
  /** How long this node has been running as a part of a sharded store. */
  #runningMs = 0;
  /** Whether the first comparison with the other shards is done. */
  #hasPassed = false;
  #isComparing = false;

  constructor(options: ShardsOptions, known: () => KnownShards) {
    this.#options = options;
    this.#known = known;
  }

  /**
   * Reports whether a call may take a revision without `admit`.
   * @param granted a revision that the caller has received from shard 0, or 0
   */
  isOpen(granted: number): boolean {
    if (this.#options.shard > 0) return true;
    if (this.isRolledBack) return false;
    if (granted > 0 && granted > this.#state().revision) return !this.#isChecked();
    return this.#hasPassed || this.#known().shards.length < 2 || !this.#isChecked();
  }

  /**
   * Compares this replica with the other shards. After a start, it first waits for their leaders,
   * for up to an election timeout.
   * @throws ReplicaError SHARD_UNAVAILABLE if shard 0 is rolled back, or as a read barrier
   */
  async admit(granted: number, deadline: Deadline): Promise<void> {
    while (this.#isWaiting()) {
      if (deadline.hasPassed)
        throw new ReplicaError("DEADLINE_EXCEEDED", "shard 0 is starting; nothing was changed");
      await this.#known().changed.wait();
    }
    await this.#compare(Math.max(granted, this.#highestGranted()), deadline);
    if (this.isRolledBack) throw rolledBack(0);
    this.#hasPassed = true;
  }

  /** On the leader, repeats the comparison, because a shard that knows more may start later. */
  tick(): void {
    const { shard, driver, runtime } = this.#options;
    if (shard > 0 || this.#known().shards.length < 2 || !this.#isChecked()) return;
    this.#runningMs += TICK_MS;
    if (this.#isComparing || driver().position().raft.role !== "leader") return;
    this.#isComparing = true;
    void this.#compare(this.#highestGranted(), new Deadline(runtime, BACKGROUND_MS))
      .catch(tolerate)
      .finally(() => {
        this.#isComparing = false;
      });
  }

  async #compare(granted: number, deadline: Deadline): Promise<void> {
    if (this.isRolledBack || granted <= this.#state().revision) return;
    await this.#options.port(null).readBarrier(deadline.leftMs);
    // After the barrier, this node has applied all that any member had applied before it.
    const { revision } = this.#state();
    if (this.isRolledBack || granted <= revision || !this.#isChecked()) return;
    this.isRolledBack = true;
    const revisions = { shard: 0, revision, lostRevision: granted };
    this.#options.log.warn(revisions, "this shard has lost committed writes: recover it");
  }

  /** A salvaged shard 0 isn't checked until the recovery has raised its revision. */
  #isChecked(): boolean {
    return this.#state().settings.archive === undefined && !this.#known().isDetached;
  }

  #isWaiting(): boolean {
    if (this.#hasPassed || this.isRolledBack || !this.#isChecked()) return false;
    if (this.#runningMs >= this.#options.electionTimeoutMs) return false;
    return this.#others().some(({ leader, isDown }) => leader === null && !isDown);
  }

  #highestGranted(): number {
    return Math.max(0, ...this.#others().map(({ position }) => grantedOf(position)));
  }

  #others(): readonly ShardClient[] {
    return this.#known().shards.slice(1);
  }

  #state() {
    return this.#options.driver().position().state;
  }
}
