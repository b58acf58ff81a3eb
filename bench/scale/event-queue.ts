/** What will happen, by simulated time in µs and then in order of scheduling: a binary heap. */

export interface ScheduledEvent {
  atUs: number;
  readonly order: number;
  run: (() => void) | null;
}

function isBefore(a: ScheduledEvent, b: ScheduledEvent): boolean {
  return a.atUs < b.atUs || (a.atUs === b.atUs && a.order < b.order);
}

/** The driver's promises chain so deep at most between two events. */
const MICROTASK_TURNS = 8;

export class EventQueue {
  readonly #heap: ScheduledEvent[] = [];
  #order = 0;
  #nowUs = 0;
  #leaptUs = 0;
  #steps = 0;

  /** Simulated time since the start, µs. */
  get nowUs(): number {
    return this.#nowUs;
  }

  /** Simulated time that was leapt over, µs; part of `nowUs`. */
  get leaptUs(): number {
    return this.#leaptUs;
  }

  /** Events so far. */
  get steps(): number {
    return this.#steps;
  }

  /**
   * Time passes in which nothing happens: all that is scheduled stays as far ahead as it is. Only
   * for a system at rest, whose next minute is like the last one.
   */
  leap(byUs: number): void {
    this.#nowUs += byUs;
    this.#leaptUs += byUs;
    for (const event of this.#heap) event.atUs += byUs;
  }

  /** @returns a function that cancels it */
  schedule(delayUs: number, run: () => void): () => void {
    const atUs = this.#nowUs + Math.max(0, Math.round(delayUs));
    const event: ScheduledEvent = { atUs, order: this.#order, run };
    this.#order += 1;
    this.#push(event);
    return () => {
      event.run = null;
    };
  }

  /** Time of the next event; null when there is none. */
  nextAtUs(): number | null {
    while (this.#heap[0]?.run === null) this.#pop();
    return this.#heap[0]?.atUs ?? null;
  }

  /** Runs the next event. False: there is none. */
  step(): boolean {
    if (this.nextAtUs() === null) return false;
    const event = this.#pop();
    if (event === undefined) return false;
    this.#nowUs = event.atUs;
    this.#steps += 1;
    event.run?.();
    return true;
  }

  /** Lets things happen until `isDone`. @throws Error when it takes longer than `forUs` */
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

  /** Lets so much time pass. */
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
