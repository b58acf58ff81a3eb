/**
 * When the leases of a leader expire. Pure: the clock is an input. Time passes here only while the
 * node runs: a process that was stopped hasn't heard the renewals that clients sent meanwhile, so a
 * pause makes every lease longer. A lease that isn't renewed costs nothing until it's due.
 */
import { creatorOf } from "../../kv/index.ts";

/** A lease expires at most this much too late. */
const SLOT_MS = 100;

/** The number of the interval at whose start a lease is checked, or its creator once it's due. */
type Slot = number | string;

interface Timer {
  readonly ttlMs: number;
  readonly grantedAt: number;
  readonly creator: string;
  endsAtMs: number;
  /** Its end may be in the log, so it can't be renewed any more. */
  hasExpired: boolean;
  /** The slot in which it's checked next; null while its expiry is being proposed. */
  slot: Slot | null;
}

export class LeaseTimers {
  readonly #pauseMs: number;
  readonly #timers = new Map<bigint, Timer>();
  readonly #slots = new Map<Slot, Set<bigint>>();
  /** The creators that may have leases that are due. The first one is served next. */
  readonly #due = new Set<string>();
  /** The first slot that may have leases. */
  #first = 0;
  #elapsedMs = 0;
  #lastMs: number;

  /** @param pauseMs what passes between two readings of the clock beyond this doesn't count */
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

  /** Of a lease that `pass` has just returned. */
  grantedAt(lease: bigint): number {
    const timer = this.#timers.get(lease);
    if (timer === undefined) throw new Error(`lease ${lease} has no timer`);
    return timer.grantedAt;
  }

  /** Time that has passed since these timers were made, without pauses. */
  get elapsedMs(): number {
    return this.#elapsedMs;
  }

  /** Sets the time. Call it before `begin` and `renew`, or a lease would end early. */
  advance(nowMs: number): void {
    this.#elapsedMs += Math.min(Math.max(0, nowMs - this.#lastMs), this.#pauseMs);
    this.#lastMs = nowMs;
  }

  /** @param fromMs when its time to live began, as `elapsedMs` counts; by default now */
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

  /** @returns what the lease has left now, its whole time; 0: it doesn't exist or has expired */
  renew(lease: bigint): number {
    const timer = this.#timers.get(lease);
    if (timer === undefined || timer.hasExpired) return 0;
    // It's moved to a later slot when its present one comes.
    timer.endsAtMs = this.#elapsedMs + timer.ttlMs;
    return timer.ttlMs;
  }

  /** As `renew`, and changes nothing. */
  remainingMs(lease: bigint): number {
    const timer = this.#timers.get(lease);
    if (timer === undefined || timer.hasExpired) return 0;
    const leftMs = Math.max(1, Math.floor(timer.endsAtMs - this.#elapsedMs));
    // The sum of a huge time to live and the time so far was rounded.
    return Math.min(timer.ttlMs, leftMs);
  }

  /**
   * Lets time pass, and returns up to `max` leases that expire now. Their creators take turns, so
   * one client's backlog doesn't delay the release of another's lock. The rest can be renewed.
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
    // The iteration also visits a slot that is added again, for another round.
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

  /** The end of a lease that `pass` returned didn't get into the log: returns it again. */
  retry(lease: bigint): void {
    const timer = this.#timers.get(lease);
    if (timer?.slot === null) this.#schedule(lease, timer);
  }

  /** Takes a lease out of its slot. If it was renewed, it gets a later one and null is returned. */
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
