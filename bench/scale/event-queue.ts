/** A simulation's event queue: a binary heap, ordered by time and then by order of scheduling. */

export interface ScheduledEvent {
  atUs: number;
  readonly order: number;
  run: (() => void) | null;
}

function isBefore(a: ScheduledEvent, b: ScheduledEvent): boolean {
  return a.atUs < b.atUs || (a.atUs === b.atUs && a.order < b.order);
}

/** The microtask turns after each event, enough for the replica's longest promise chain. */
const MICROTASK_TURNS = 8;

export class EventQueue {
  readonly #heap: ScheduledEvent[] = [];
  #order = 0;
  #nowUs = 0;
  #leaptUs = 0;
  #steps = 0;

  /** The simulated time since the start, in µs. */
  get nowUs(): number {
    return this.#nowUs;
  }

  /** The total idle time that was skipped instead of simulated, in µs. */
  get leaptUs(): number {
    return this.#leaptUs;
  }

  /** The number of events that have run. */
  get steps(): number {
    return this.#steps;
  }

  /**
   * Advances the clock and postpones all scheduled events by the same time. Use it only on an idle
   * system, whose behavior doesn't change over time.
   */
  leap(byUs: number): void {
    this.#nowUs += byUs;
    this.#leaptUs += byUs;
    for (const event of this.#heap) event.atUs += byUs;
  }

  /** Schedules an event after a delay, and returns a function that cancels the event. */
  schedule(delayUs: number, run: () => void): () => void {
    const atUs = this.#nowUs + Math.max(0, Math.round(delayUs));
    const event: ScheduledEvent = { atUs, order: this.#order, run };
    this.#order += 1;
    this.#push(event);
    return () => {
      event.run = null;
    };
  }

  /** Returns the time of the next event, or null if none is scheduled. */
  nextAtUs(): number | null {
    while (this.#heap[0]?.run === null) this.#pop();
    return this.#heap[0]?.atUs ?? null;
  }

  /** Runs the next event. Returns false if none is scheduled. */
  step(): boolean {
    if (this.nextAtUs() === null) return false;
    const event = this.#pop();
    if (event === undefined) return false;
    this.#nowUs = event.atUs;
    this.#steps += 1;
    event.run?.();
    return true;
  }

  /**
   * Runs events until `isDone` returns true.
   * @throws Error if that takes longer than `forUs`
   */
  async runUntil(isDone: () => boolean, forUs: number): Promise<void> {
    const endUs = this.#nowUs + forUs;
    while (!isDone()) {
      const atUs = this.nextAtUs();
      if (atUs === null || atUs > endUs) {
        throw new Error(`not done after ${forUs / 1000} simulated ms: ${isDone}`);
      }
      await this.#stepAndSettle();
    }
  }

  /** Advances the simulated time, and runs the events that become due. */
  async pass(forUs: number): Promise<void> {
    const endUs = this.#nowUs + forUs;
    while ((this.nextAtUs() ?? Number.POSITIVE_INFINITY) <= endUs) await this.#stepAndSettle();
    this.#nowUs = endUs;
  }

  async #stepAndSettle(): Promise<void> {
    this.step();
    for (let turn = 0; turn < MICROTASK_TURNS; turn += 1) await undefined;
  }

  #push(event: ScheduledEvent): void {
    const heap = this.#heap;
    let at = heap.length;
    while (at > 0) {
      const parent = (at - 1) >> 1;
      const above = heap[parent];
      if (above === undefined || !isBefore(event, above)) break;
      heap[at] = above;
      at = parent;
    }
    heap[at] = event;
  }

  #pop(): ScheduledEvent | undefined {
    const heap = this.#heap;
    const first = heap[0];
    const last = heap.pop();
    if (first === undefined || last === undefined || heap.length === 0) return first;
    let at = 0;
    for (;;) {
      let child = at * 2 + 1;
      const left = heap[child];
      if (left === undefined) break;
      const right = heap[child + 1];
      if (right !== undefined && isBefore(right, left)) child += 1;
      const smaller = heap[child];
      if (smaller === undefined || !isBefore(smaller, last)) break;
      heap[at] = smaller;
      at = child;
    }
    heap[at] = last;
    return first;
  }
}
