/**
 * The leader's lease timers. They're pure: the clock is an input. Time only counts while the node
 * runs, because a paused process has missed the renewals that clients sent meanwhile. So a pause
 * extends every lease. A lease that isn't renewed costs nothing until it's due.
 */
import { creatorOf } from "../../kv/index.ts";

/** The resolution of the lease timers. A lease expires at most this much too late. */
const SLOT_MS = 100;

/** Groups lease timers: by the time interval of their next check or, once due, by client. */
type Slot = number | string;

interface Timer {
  readonly ttlMs: number;
  readonly grantedAt: number;
  readonly creator: string;
  endsAtMs: number;
  /** Whether the lease's expiry may be in the log, so that it can't be renewed any more. */
  hasExpired: boolean;
  /** The bucket of timers in which the lease waits for its next check. Null while expiring. */
  slot: Slot | null;
}

export class LeaseTimers {
  readonly #pauseMs: number;
  readonly #timers = new Map<bigint, Timer>();
  readonly #slots = new Map<Slot, Set<bigint>>();
  /** The clients whose leases may be due to expire, in the order in which they take turns. */
  readonly #due = new Set<string>();
  /** The earliest time interval for which lease expiry checks may still be scheduled. */
  #first = 0;
  #elapsedMs = 0;
  #lastMs: number;

  /**
   * Creates lease timers.
   * @param pauseMs the most that one clock reading can advance them
   */
  constructor(nowMs: number, pauseMs: number) {
    this.#lastMs = nowMs;
    this.#pauseMs = pauseMs;
  }

  get size(): number {
    return this.#timers.size;
  }

  has(lease: bigint): boolean {
    return this.#timers.has(lease);
  }

  /** Returns the log index at which a lease was granted. The lease must have a timer. */
  grantedAt(lease: bigint): number {
    const timer = this.#timers.get(lease);
    if (timer === undefined) throw new Error(`lease ${lease} has no timer`);
    return timer.grantedAt;
  }

  /** The time since the lease timers were created, excluding pauses of this process. */
  get elapsedMs(): number {
    return this.#elapsedMs;
  }

  /** Advances the clock. Call it before starting or renewing a lease, or it would expire early. */
  advance(nowMs: number): void {
    this.#elapsedMs += Math.min(Math.max(0, nowMs - this.#lastMs), this.#pauseMs);
    this.#lastMs = nowMs;
  }

  /**
   * Starts a lease's timer.
   * @param fromMs when the TTL starts, on the timers' clock
   */
  begin(
    lease: bigint,
    { ttlMs, grantedAt, owner = "" }: Pick<Timer, "ttlMs" | "grantedAt"> & { owner?: string },
    fromMs: number = this.#elapsedMs,
  ): void {
    this.end(lease);
    const endsAtMs = fromMs + ttlMs;
    const creator = creatorOf(owner).creator ?? "";
    const timer = { ttlMs, grantedAt, creator, endsAtMs, hasExpired: false, slot: null };
    this.#timers.set(lease, timer);
    this.#schedule(lease, timer);
  }

  end(lease: bigint): void {
    const timer = this.#timers.get(lease);
    if (timer === undefined) return;
    this.#timers.delete(lease);
    if (timer.slot !== null) this.#remove(lease, timer.slot);
  }

  /**
   * Renews a lease.
   * @returns its full TTL, or 0 if it doesn't exist or has expired
   */
  renew(lease: bigint): number {
    const timer = this.#timers.get(lease);
    if (timer === undefined || timer.hasExpired) return 0;
    // Only update the deadline. The lease moves to a later slot when its current slot is due.
    timer.endsAtMs = this.#elapsedMs + timer.ttlMs;
    return timer.ttlMs;
  }

  /** Returns a lease's remaining ms without renewing it, or 0 if it's missing or expired. */
  remainingMs(lease: bigint): number {
    const timer = this.#timers.get(lease);
    if (timer === undefined || timer.hasExpired) return 0;
    const leftMs = Math.max(1, Math.floor(timer.endsAtMs - this.#elapsedMs));
    // Never report more time left than the TTL, which rounding of a huge TTL could cause.
    return Math.min(timer.ttlMs, leftMs);
  }

  /**
   * Advances the clock, and returns up to `max` leases that expire now. Clients take turns, so one
   * client's backlog doesn't delay the release of another's lock. The rest can be renewed.
   */
  pass(nowMs: number, max: number): readonly bigint[] {
    this.advance(nowMs);
    for (; this.#first <= Math.floor(this.#elapsedMs / SLOT_MS); this.#first += 1) {
      for (const lease of this.#slots.get(this.#first) ?? []) {
        const timer = this.#takeIfDue(lease, this.#first);
        if (timer === null) continue;
        this.#add(lease, timer, timer.creator);
        this.#due.add(timer.creator);
      }
    }
    const expired: bigint[] = [];
    const share = Math.ceil(max / this.#due.size);
    // Expire an equal share of each client's due leases, so that no client delays the others.
    for (const slot of this.#due) {
      if (expired.length >= max) break;
      const end = Math.min(max, expired.length + share);
      for (const lease of this.#slots.get(slot) ?? []) {
        const timer = this.#takeIfDue(lease, slot);
        if (timer === null) continue;
        timer.hasExpired = true;
        if (expired.push(lease) >= end) break;
      }
      this.#due.delete(slot);
      if (this.#slots.has(slot)) this.#due.add(slot);
    }
    return expired;
  }

  /** Schedules a lease to expire again, because the proposal of its expiry failed. */
  retry(lease: bigint): void {
    const timer = this.#timers.get(lease);
    if (timer?.slot === null) this.#schedule(lease, timer);
  }

  /** Removes and returns a lease's timer if it has run out. Reschedules a renewed lease's. */
  #takeIfDue(lease: bigint, slot: Slot): Timer | null {
    const timer = this.#timers.get(lease);
    if (timer === undefined) throw new Error(`lease ${lease} is in slot ${slot}, but has no timer`);
    this.#remove(lease, slot);
    timer.slot = null;
    if (timer.endsAtMs <= this.#elapsedMs) return timer;
    this.#schedule(lease, timer);
    return null;
  }

  #schedule(lease: bigint, timer: Timer): void {
    this.#add(lease, timer, Math.max(this.#first, Math.ceil(timer.endsAtMs / SLOT_MS)));
  }

  #add(lease: bigint, timer: Timer, slot: Slot): void {
    timer.slot = slot;
    this.#slots.set(slot, (this.#slots.get(slot) ?? new Set<bigint>()).add(lease));
  }

  #remove(lease: bigint, slot: Slot): void {
    const leases = this.#slots.get(slot);
    leases?.delete(lease);
    if (leases?.size === 0) this.#slots.delete(slot);
  }
}
