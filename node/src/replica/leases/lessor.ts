/**
 * The lessor, as in etcd's server/lease/lessor.go. Only the leader expires leases, and it renews
 * them in memory. It starts when it has applied an entry of its own term. A lease that an earlier
 * leader may have renewed gets its full TTL again, so it can't expire early. A lease that is known
 * to be idle continues its countdown (checkpoints.ts), so it does expire.
 */
import { type Command, type CommandResult, holdsGuard, isParticipant } from "../../kv/index.ts";
import type { RaftStatus, Witness } from "../../raft/index.ts";
import type { LeaseCounts } from "../api.ts";
import type { Applied, LeaseQuery, StateSummary } from "../ports.ts";
import type { LeaseRow, StateReader } from "../state-reader.ts";
import { LeaseCheckpoints } from "./checkpoints.ts";
import { LeaseTimers } from "./timers.ts";

export interface LessorOptions {
  readonly reader: Pick<StateReader, "lease" | "leases">;
  /** A gap between two ticks above this many ms means that the process was paused. */
  readonly pauseMs: number;
  monotonicMs(): number;
  /** Returns how many ms this node has been unable to apply an entry that may be committed. */
  stalledMs(): number;
  status(): Pick<RaftStatus, "role" | "term">;
  /** Runs a ReadIndex, which confirms that this node still leads and has current state. */
  confirm(witness?: Witness): Promise<unknown>;
  propose(command: Command): Promise<CommandResult>;
  /** Reports whether the disk has space to delete keys. Leases don't expire without it. */
  takesExpiry(): boolean;
}

/** Number of leases that a new leader reads from storage per tick to start their timers. */
const LOADED_PER_TICK = 2000;
/** Maximum number of lease expiries in flight. Applying that many takes about 20 ms. */
const ENDING_MAX = 256;
/** Maximum number of such batches that a tick starts, each once the one before it is applied. */
const BATCHES_PER_TICK = 2;

interface Tenure {
  readonly term: number;
  readonly timers: LeaseTimers;
  readonly checkpoints: LeaseCheckpoints;
  /** The applied state at the moment when this node started managing leases as the leader. */
  readonly start: Pick<StateSummary, "appliedIndex" | "leaseClockMs" | "settings">;
  /** The next lease ID that a new leader reads to start its timer, or null when done. */
  loadFrom: bigint | null;
  ending: number;
}

export class Lessor {
  readonly #options: LessorOptions;
  readonly #counts = { granted: 0, expired: 0, revoked: 0, renewed: 0 };
  #tenure: Tenure | null = null;

  constructor(options: LessorOptions) {
    this.#options = options;
  }

  /** The number of leases whose timers this node keeps as the leader. */
  get size(): number {
    return this.#tenure?.timers.size ?? 0;
  }

  get counts(): LeaseCounts {
    return { ...this.#counts };
  }

  applied({ summary, leases }: Applied): void {
    for (const { type } of leases) this.#counts[type] += 1;
    const { role, term } = this.#options.status();
    // Only shard 0 has timers. The other shards' leases are copies, which end by its decisions.
    if (isParticipant(summary.settings.sharding)) {
      this.#tenure = null;
      return;
    }
    if (role !== "leader" || summary.appliedTerm !== term) return;
    // Restart the lease timers after each step of an etcd import, which can change TTLs.
    const importStep = this.#tenure?.start.settings.import?.sequence;
    // Restart the lease timers when the store enters or leaves read-only mode (no expiries).
    const isSame =
      importStep === summary.settings.import?.sequence &&
      this.#tenure?.start.settings.demotedAt === summary.settings.demotedAt;
    if (this.#tenure?.term !== term || !isSame) {
      // Reload all leases from the state, and ignore this batch's possibly outdated lease changes.
      this.#tenure = this.#beginTenure(summary);
      return;
    }
    if (leases.length === 0) return;
    const { timers, checkpoints } = this.#tenure;
    timers.advance(this.#options.monotonicMs());
    for (const change of leases) {
      checkpoints.forget(change.lease);
      if (change.type === "granted") timers.begin(change.lease, change);
      else timers.end(change.lease);
    }
  }

  tick(batches: number = BATCHES_PER_TICK): void {
    const tenure = this.#present();
    if (tenure === null) {
      this.#tenure = null;
      return;
    }
    const { settings } = tenure.start;
    if (settings.import?.isActive === true || settings.demotedAt !== undefined) return;
    // A leader that can't apply entries can't confirm renewals, so this time counts as a pause.
    if (this.#options.stalledMs() > this.#options.pauseMs) return;
    const nowMs = this.#options.monotonicMs();
    tenure.timers.advance(nowMs);
    this.#load(tenure);
    const endingMax = this.#options.takesExpiry() ? ENDING_MAX - tenure.ending : 0;
    for (const lease of tenure.timers.pass(nowMs, endingMax)) this.#end(tenure, lease, batches - 1);
    tenure.checkpoints.tick();
  }

  /**
   * Renews leases, or only reports their remaining time.
   * @param witness the follower that has sent the queries
   * @returns each lease's remaining ms (0 if it doesn't exist), or null if this node doesn't lead
   */
  async respond(
    queries: readonly LeaseQuery[],
    witness?: Witness,
  ): Promise<readonly number[] | null> {
    const tenure = this.#present();
    if (tenure === null) return null;
    // A process that was paused may wrongly believe that it's still the leader.
    await this.#options.confirm(witness);
    if (this.#present() !== tenure) return null;
    const { timers, checkpoints } = tenure;
    timers.advance(this.#options.monotonicMs());
    const renewed: bigint[] = [];
    const remaining = queries.map(({ lease, renews, grantedAt }) => {
      if (grantedAt !== undefined && !holdsGuard(this.#options.reader.lease(lease), grantedAt))
        return 0;
      if (!timers.has(lease)) this.#loadOne(tenure, lease);
      if (!renews) return timers.remainingMs(lease);
      const remainingMs = timers.renew(lease);
      if (remainingMs > 0) renewed.push(lease);
      return remainingMs;
    });
    await checkpoints.unmark(renewed);
    if (this.#present() !== tenure) return null;
    this.#counts.renewed += renewed.length;
    return remaining;
  }

  #beginTenure(start: StateSummary): Tenure {
    const { appliedTerm: term, leaseClockMs: clockStartMs } = start;
    const timers = new LeaseTimers(this.#options.monotonicMs(), this.#options.pauseMs);
    const checkpoints = new LeaseCheckpoints({
      term,
      clockStartMs,
      elapsedMs: () => timers.elapsedMs,
      propose: (command) => this.#options.propose(command),
    });
    return { term, timers, checkpoints, start, loadFrom: 0n, ending: 0 };
  }

  #present(): Tenure | null {
    const { role, term } = this.#options.status();
    return role === "leader" && this.#tenure?.term === term ? this.#tenure : null;
  }

  #load(tenure: Tenure): void {
    if (tenure.loadFrom === null) return;
    const leases = this.#options.reader.leases(tenure.loadFrom, LOADED_PER_TICK);
    for (const row of leases) {
      if (!tenure.timers.has(row.id)) this.#adopt(tenure, row);
    }
    const last = leases.at(-1);
    tenure.loadFrom = last === undefined || leases.length < LOADED_PER_TICK ? null : last.id + 1n;
  }

  /** Loads one lease on demand. The reader is up to date, so it never returns an ended lease. */
  #loadOne(tenure: Tenure, lease: bigint): void {
    const found = tenure.loadFrom === null ? undefined : this.#options.reader.lease(lease);
    if (found !== undefined) this.#adopt(tenure, found);
  }

  #adopt({ timers, checkpoints, start }: Tenure, row: LeaseRow): void {
    const { id: lease, grantedAt, idleSinceMs } = row;
    if (idleSinceMs === null) timers.begin(lease, row);
    else timers.begin(lease, row, idleSinceMs - start.leaseClockMs);
    // Skip leases that this leader granted: only inherited ones are tracked as possibly idle.
    if (grantedAt > start.appliedIndex) return;
    checkpoints.inherit({ lease, grantedAt }, { isMarked: idleSinceMs !== null });
  }

  #end(tenure: Tenure, lease: bigint, batchesLeft: number): void {
    const { term, timers } = tenure;
    const grantedAt = timers.grantedAt(lease);
    const row = this.#options.reader.lease(lease);
    const weight = row?.weight ?? 1;
    // Deleting a lease's keys blocks other writes, so leases with many keys expire one at a time.
    if (weight > 1 && tenure.ending >= ENDING_MAX) {
      timers.retry(lease);
      return;
    }
    tenure.ending += weight;
    // If the expiry fails, retry it and keep rejecting renewals, because it may still commit.
    const ended = (isRetried: boolean): void => {
      tenure.ending -= weight;
      if (isRetried) timers.retry(lease);
      else if (tenure.ending === 0 && batchesLeft > 0) this.tick(batchesLeft);
    };
    this.#options.propose({ type: "expireLease", lease, term, grantedAt }).then(
      (result) => ended(result.type === "failed" && result.code === "WRONG_SHARD"),
      () => ended(true),
    );
  }
}
