/**
 * The lessor, as in etcd's server/lease/lessor.go. Only the leader expires leases, and it renews
 * them in memory. It starts when it has applied an entry of its own term. A lease that an earlier
 * leader may have renewed gets its full TTL again, so it can't expire early. A lease that is known
 * to be idle continues its countdown (checkpoints.ts), so it does expire.
 */
import { type Command, isGuest, type LeaseRef } from "../../kv/index.ts";
import type { RaftStatus } from "../../raft/index.ts";
import type { LeaseCounts } from "../api.ts";
import type { Applied, LeaseQuery, OtherShards, StateSummary } from "../ports.ts";
import type { LeaseRow, StateReader } from "../state-reader.ts";
import { LeaseCheckpoints } from "./checkpoints.ts";
import { LeaseTimers } from "./timers.ts";

export interface LessorPorts {
  readonly reader: Pick<StateReader, "lease" | "leases">;
  /** A longer gap between two ticks means that the process was paused, ms. */
  readonly pauseMs: number;
  monotonicMs(): number;
  status(): Pick<RaftStatus, "role" | "term">;
  /** Resolves when no other node has led since the call, and what was committed is applied. */
  confirm(): Promise<unknown>;
  propose(command: Command): Promise<unknown>;
  /** Deleting keys takes some disk space. Leases don't expire while there is none. */
  takesExpiry(): boolean;
  readonly otherShards?: OtherShards | undefined;
}

/** Leases that are read at each tick after an election. */
const LOADED_PER_TICK = 1000;
/** Expired leases whose ends are proposed at once. Applying them takes some 20 ms. */
const ENDING_MAX = 256;
/** A guest's lease is checked at least this often, because a revocation may have missed it. */
const GUEST_CHECK_MS = 10_000;

interface Tenure {
  readonly term: number;
  readonly timers: LeaseTimers;
  readonly checkpoints: LeaseCheckpoints;
  /** The state when this leader began. */
  readonly start: Pick<StateSummary, "appliedIndex" | "leaseClockMs" | "settings">;
  /** Where reading the state goes on; null: all leases are known. */
  loadFrom: bigint | null;
  ending: number;
}

export class Lessor {
  readonly #ports: LessorPorts;
  readonly #counts = { granted: 0, expired: 0, revoked: 0, renewed: 0 };
  #tenure: Tenure | null = null;

  constructor(ports: LessorPorts) {
    this.#ports = ports;
  }

  /** Leases that this node watches as their leader. */
  get size(): number {
    return this.#tenure?.timers.size ?? 0;
  }

  get counts(): LeaseCounts {
    return { ...this.#counts };
  }

  applied({ summary, leases }: Applied): void {
    for (const { type } of leases) this.#counts[type] += 1;
    const { role, term } = this.#ports.status();
    if (role !== "leader" || summary.appliedTerm !== term) return;
    // An import sets the remaining times in the state, so the timers start over after each step.
    const importStep = this.#tenure?.start.settings.import?.sequence;
    // So do they after a demotion, which rejects expiries.
    const isSame =
      importStep === summary.settings.import?.sequence &&
      this.#tenure?.start.settings.demotedAt === summary.settings.demotedAt;
    if (this.#tenure?.term !== term || !isSame) {
      // These changes may be of earlier terms. Only the state shows whether their leases are idle.
      this.#tenure = this.#beginTenure(summary);
      return;
    }
    if (leases.length === 0) return;
    const { timers, checkpoints } = this.#tenure;
    timers.advance(this.#ports.monotonicMs());
    for (const change of leases) {
      checkpoints.forget(change.lease);
      if (change.type === "granted") timers.begin(change.lease, change);
      else timers.end(change.lease);
    }
  }

  tick(): void {
    const tenure = this.#present();
    if (tenure === null) {
      this.#tenure = null;
      return;
    }
    const { settings } = tenure.start;
    if (settings.import?.isActive === true || settings.demotedAt !== undefined) return;
    const nowMs = this.#ports.monotonicMs();
    tenure.timers.advance(nowMs);
    this.#load(tenure);
    const endingMax = this.#ports.takesExpiry() ? ENDING_MAX - tenure.ending : 0;
    for (const lease of tenure.timers.pass(nowMs, endingMax)) this.#end(tenure, lease);
    tenure.checkpoints.tick();
  }

  /**
   * Renews leases, or only reports their remaining time.
   * @returns what each has left, ms; 0: it doesn't exist. null: this node doesn't lead
   */
  async respond(queries: readonly LeaseQuery[]): Promise<readonly number[] | null> {
    const tenure = this.#present();
    if (tenure === null) return null;
    // A process that was paused may wrongly believe that it's still the leader.
    await this.#ports.confirm();
    if (this.#present() !== tenure) return null;
    const { timers, checkpoints } = tenure;
    timers.advance(this.#ports.monotonicMs());
    const renewed: bigint[] = [];
    const remaining = queries.map(({ lease, renews }) => {
      if (this.#ports.otherShards !== undefined && this.#isGuest(lease)) return 0;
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
    const timers = new LeaseTimers(this.#ports.monotonicMs(), this.#ports.pauseMs);
    const checkpoints = new LeaseCheckpoints({
      term,
      clockStartMs,
      elapsedMs: () => timers.elapsedMs,
      propose: (command) => this.#ports.propose(command),
    });
    return { term, timers, checkpoints, start, loadFrom: 0n, ending: 0 };
  }

  #present(): Tenure | null {
    const { role, term } = this.#ports.status();
    return role === "leader" && this.#tenure?.term === term ? this.#tenure : null;
  }

  #load(tenure: Tenure): void {
    if (tenure.loadFrom === null) return;
    const leases = this.#ports.reader.leases(tenure.loadFrom, LOADED_PER_TICK);
    for (const row of leases) {
      if (!tenure.timers.has(row.id)) this.#adopt(tenure, row);
    }
    const last = leases.at(-1);
    tenure.loadFrom = last === undefined || leases.length < LOADED_PER_TICK ? null : last.id + 1n;
  }

  /** The state is read at least up to what was applied, so a lease that has ended isn't there. */
  #loadOne(tenure: Tenure, lease: bigint): void {
    const found = tenure.loadFrom === null ? undefined : this.#ports.reader.lease(lease);
    if (found !== undefined) this.#adopt(tenure, found);
  }

  #adopt({ timers, checkpoints, start }: Tenure, row: LeaseRow): void {
    const { id: lease, grantedAt, idleSinceMs } = row;
    if (idleSinceMs === null) timers.begin(lease, row);
    else timers.begin(lease, row, idleSinceMs - start.leaseClockMs);
    // The reader can be ahead of `applied`, and show a lease of this leader.
    if (grantedAt > start.appliedIndex) return;
    checkpoints.inherit({ lease, grantedAt }, { isMarked: idleSinceMs !== null });
  }

  #end(tenure: Tenure, lease: bigint): void {
    const { term, timers } = tenure;
    const grantedAt = timers.grantedAt(lease);
    const row = this.#ports.reader.lease(lease);
    const weight = row?.weight ?? 1;
    // Other writes wait while keys are deleted, so large leases take turns with them.
    if (weight > 1 && tenure.ending >= ENDING_MAX) {
      timers.retry(lease);
      return;
    }
    tenure.ending += weight;
    const ended = (): void => {
      tenure.ending -= weight;
    };
    // Whether a failed one is in the log is unknown, so the lease can't be renewed any more.
    const ending =
      row !== undefined && isGuest(row)
        ? this.#checkGuest(timers, { lease, grantedAt })
        : this.#ports.propose({ type: "expireLease", lease, term, grantedAt });
    ending.then(ended, () => {
      ended();
      timers.retry(lease);
    });
  }

  #isGuest(lease: bigint): boolean {
    const row = this.#ports.reader.lease(lease);
    return row !== undefined && isGuest(row);
  }

  async #checkGuest(timers: LeaseTimers, guest: LeaseRef): Promise<void> {
    const { lease, grantedAt } = guest;
    const { otherShards } = this.#ports;
    // A node that doesn't route can't ask. A guest on shard 0 is a lease that has ended there.
    const isHome = this.#tenure?.start.settings.sharding?.shard === 0;
    const remainingMs = (await otherShards?.remainingMs(lease)) ?? (isHome ? 0 : GUEST_CHECK_MS);
    if (remainingMs === 0) {
      await this.#ports.propose({ type: "shard", step: { type: "endGuest", ...guest } });
    } else if (timers.has(lease) && timers.grantedAt(lease) === grantedAt) {
      timers.begin(lease, { ttlMs: Math.min(remainingMs, GUEST_CHECK_MS), grantedAt });
    }
  }
}
