/**
 * When the leases of a leader expire. Pure: the clock is an input. Time passes here only while the
 * node runs: a process that was stopped hasn't heard the renewals that clients sent meanwhile, so a
 * pause makes every lease longer. A lease that isn't renewed costs nothing until it's due.
 */

/** A lease expires at most this much too late. */
const SLOT_MS = 100;

interface Timer {
  readonly ttlMs: number;
  readonly grantedAt: number;
  endsAtMs: number;
  /** Its end may be in the log, so it can't be renewed any more. */
  hasExpired: boolean;
  /** The slot in which it's checked next; null while its expiry is being proposed. */
  slot: number | null;
}

export class LeaseTimers {
  readonly #pauseMs: number;
  readonly #timers = new Map<bigint, Timer>();
  /** Leases by the number of the slot at whose start they're checked. */
  readonly #slots = new Map<number, Set<bigint>>();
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
    { ttlMs, grantedAt }: Pick<Timer, "ttlMs" | "grantedAt">,
    fromMs: number = this.#elapsedMs,
  ): void {
    this.end(lease);
    const endsAtMs = fromMs + ttlMs;
    const timer = { ttlMs, grantedAt, endsAtMs, hasExpired: false, slot: null };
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

  /** Lets time pass. @returns leases that expire now; above `max`, others may still be renewed */
  pass(nowMs: number, max: number): readonly bigint[] {
    this.advance(nowMs);
    const expired: bigint[] = [];
    for (
      const last = Math.floor(this.#elapsedMs / SLOT_MS);
      this.#first <= last;
      this.#first += 1
    ) {
      for (const lease of this.#slots.get(this.#first) ?? []) {
        if (expired.length >= max) return expired;
        if (this.#expire(lease, this.#first)) expired.push(lease);
      }
    }
    return expired;
  }

  /** The end of a lease that `pass` returned didn't get into the log: returns it again. */
  retry(lease: bigint): void {
    const timer = this.#timers.get(lease);
    if (timer?.slot === null) this.#schedule(lease, timer);
  }

  #expire(lease: bigint, slot: number): boolean {
    const timer = this.#timers.get(lease);
    if (timer === undefined) throw new Error(`lease ${lease} is in slot ${slot}, but has no timer`);
    this.#remove(lease, slot);
    timer.slot = null;
    timer.hasExpired = timer.endsAtMs <= this.#elapsedMs;
    if (!timer.hasExpired) this.#schedule(lease, timer);
    return timer.hasExpired;
  }

  #schedule(lease: bigint, timer: Timer): void {
    timer.slot = Math.max(this.#first, Math.ceil(timer.endsAtMs / SLOT_MS));
    const leases = this.#slots.get(timer.slot);
    if (leases === undefined) this.#slots.set(timer.slot, new Set([lease]));
    else leases.add(lease);
  }

  #remove(lease: bigint, slot: number): void {
    const leases = this.#slots.get(slot);
    leases?.delete(lease);
    if (leases?.size === 0) this.#slots.delete(slot);
  }
}
