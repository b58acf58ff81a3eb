/**
 * Shares a node's time between clients, without any configured limit. A client that is alone, or
 * that does little, never waits here. The work of a busy client waits in its own lane, and the
 * lanes are served round-robin, a little in each turn of the event loop.
 *
 * That alone would leave a quiet client behind the hundreds of requests that were already let into
 * the log. So while one is active, two more rules apply to the lanes:
 * - Each has a window of requests in progress. It grows while the event loop has time to spare, so
 *   a slow disk or a distant member doesn't cost throughput.
 * - They pause while the quiet client's request is served, but for half of the time at most.
 *
 * docs/adr/0017-admission.md explains the rules.
 */

import { Cancellation, nextTurn, type ServiceRuntime } from "../../replica/index.ts";
import { addWait, Rate } from "../limits/rate.ts";

/** A client counts as active for this long after its last message. */
export const ACTIVE_MS = 250;
/** Busy clients stay throttled for up to this long while a low-traffic client's request runs. */
const WAITING_MS_MAX = 2000;
/** Work is measured in units: a message costs one, plus one per this many bytes. */
const BYTES_PER_UNIT = 8192;
/**
 * A request above this size can take many milliseconds to decode. So it always waits in the fair
 * queue, which starts only one such request per turn of the event loop.
 */
export const LARGE_REQUEST_BYTES = 16_384;
/** One time slice of a range scan counts as much client traffic as this many small messages. */
const SLICE_UNITS = 8;
/** A cost that marks large requests and scan steps. One client per loop turn may start those. */
const LONG = Number.POSITIVE_INFINITY;
/** The traffic rate below which a client gets priority. One small message counts as one unit. */
export const QUIET = { unitsPerSecond: 1000, burstMs: 24, memoryMs: 100 } as const;
/** The lowest concurrency limit of a busy client, with and without a quiet client active. */
export const WINDOW_MIN = { besideQuiet: 8, amongBusy: 128 } as const;
/** A request stops counting against its client's concurrency limit after this long. */
export const WINDOW_MS = 20;
/** Raise busy clients' concurrency by `factor` per interval, if the event loop isn't too busy. */
const GROWTH = { intervalMs: 50, utilizationMax: 0.6, factor: 1.25 } as const;
export const PAUSE = { msMax: 10, msPerSecond: 500, burstMs: 50 } as const;

/** The fair queue's state for one client. */
export interface Lane {
  /** Measures the client's traffic, to decide whether it gets priority as a quiet client. */
  readonly rate: Rate;
  /** The calls that count against the client's concurrency limit, with their start times. */
  running: Map<Cancellation, number> | null;
  /** The last event loop turn in which the client started a large request or part of a scan. */
  lastLongTurn: number;
}

interface QueuedWork {
  readonly units: number;
  readonly call: Cancellation;
  readonly end: () => void;
}

/** One client's waiting work, by kind, so that new requests can't block those in progress. */
type Queues = Readonly<Record<"requests" | "messages" | "slices", Set<QueuedWork>>>;

/** A scheduling decision: the client to serve, its queues, and the waiting calls to start. */
type Choice = readonly [Lane, Queues, readonly QueuedWork[]];

function unitsOf(bytes: number): number {
  return 1 + bytes / BYTES_PER_UNIT;
}

/** Schedules clients' work. Methods return a promise to await, or undefined to go ahead. */
export class FairQueue {
  /** The one queue in which all clients without any permission wait together. */
  readonly anonymous: Lane;
  readonly #runtime: ServiceRuntime;
  /** The clients with waiting work. The first one is served next. */
  readonly #waiting = new Map<Lane, Queues>();
  /** The quiet clients that busy ones pause for, each with the start time of its only request. */
  readonly #urgent = new Map<Lane, number>();
  readonly #pauses: Rate;
  #pausedAtMs: number | null = null;
  #stopTimer: (() => void) | undefined;
  #isDue = false;
  #longTurns = 0;
  /** The most recently active client. Used to detect whether a client has the node to itself. */
  #last: Lane | null = null;
  #lastAtMs = Number.NEGATIVE_INFINITY;
  #otherAtMs = Number.NEGATIVE_INFINITY;
  /** For each low-traffic client: its latest request, and until when it counts as active. */
  readonly #quiet = new Map<Lane, { readonly call: Cancellation; untilMs: number }>();
  #window: number = WINDOW_MIN.besideQuiet;
  /** The event loop load since busy clients' concurrency limit was last adjusted. */
  #period = { startMs: 0, busyMs: 0, wasFull: false };

  constructor(runtime: ServiceRuntime) {
    this.#runtime = runtime;
    this.anonymous = this.createLane();
    this.#pauses = new Rate(runtime, PAUSE.burstMs, PAUSE.msPerSecond);
  }

  /** Whether any client has work waiting in the fair queue. */
  get isContended(): boolean {
    return this.#waiting.size > 0;
  }

  createLane(): Lane {
    const rate = new Rate(this.#runtime, QUIET.burstMs, QUIET.unitsPerSecond);
    return { rate, running: null, lastLongTurn: 0 };
  }

  /** Records that a latency-sensitive client is active, so that other clients leave it time. */
  noteActive(lane: Lane): void {
    if (lane !== this.#last) [this.#last, this.#otherAtMs] = [lane, this.#lastAtMs];
    this.#lastAtMs = this.#runtime.monotonicMs();
  }

  /** Waits for a request's turn. It counts against its client's concurrency until it ends. */
  startRequest(lane: Lane, call: Cancellation, bytes: number): Promise<void> | undefined {
    const isLarge = bytes > LARGE_REQUEST_BYTES;
    if (!isLarge && this.#isFree(lane)) return undefined;
    const nowMs = this.#runtime.monotonicMs();
    const units = unitsOf(bytes);
    const running = windowOf(lane, nowMs);
    if (!this.#isQuiet(lane, units) || isLarge || running.size >= this.#windowAt(nowMs))
      return this.#wait(lane, "requests", { call, units: isLarge ? LONG : units });
    if (running.size === 0) {
      this.#urgent.set(lane, nowMs);
      this.#quiet.delete(lane);
      this.#quiet.set(lane, { call, untilMs: nowMs + WAITING_MS_MAX });
    }
    running.set(call, nowMs);
    return undefined;
  }

  /** Stops counting a call against its client's concurrency limit, if it was counted. */
  endRequest(lane: Lane, call: Cancellation): void {
    if (this.#urgent.size > 0) this.#urgent.delete(lane);
    const quiet = this.#quiet.get(lane);
    if (quiet?.call === call) quiet.untilMs = this.#runtime.monotonicMs() + ACTIVE_MS;
    if (lane.running?.delete(call)) this.#schedule();
  }

  /** Stops pausing busy clients for a quiet one, as it waits for a resource that they may hold. */
  noteBlocked(lane: Lane): void {
    if (this.#urgent.delete(lane)) this.#schedule();
  }

  /** Waits for a client's turn in the fair queue to process or send one stream message. */
  nextMessage(lane: Lane, call: Cancellation, bytes: number): Promise<void> | undefined {
    const units = unitsOf(bytes);
    if (this.#isFree(lane) || this.#isQuiet(lane, units)) return undefined;
    return this.#wait(lane, "messages", { call, units });
  }

  /** Waits for a client's turn to run the next step of a range scan, at least one loop turn. */
  nextSlice(lane: Lane): Promise<void> {
    if (this.#isFree(lane) || this.#isQuiet(lane, SLICE_UNITS)) return nextTurn(this.#runtime);
    return this.#wait(lane, "slices", { call: new Cancellation(), units: LONG });
  }

  #isFree(lane: Lane): boolean {
    return !this.isContended && this.#isAlone(lane, this.#runtime.monotonicMs());
  }

  #isAlone(lane: Lane, nowMs: number): boolean {
    if (this.#quiet.size > 0 && this.#hasQuiet(nowMs, lane)) return false;
    return nowMs - (lane === this.#last ? this.#otherAtMs : this.#lastAtMs) >= ACTIVE_MS;
  }

  /** Adds work to a client's rate, and reports whether the client still counts as low-traffic. */
  #isQuiet(lane: Lane, units: number): boolean {
    const excessMs = lane.rate.waitMs(units);
    if (lane.rate.waitMs() < QUIET.memoryMs) lane.rate.add(Math.min(units, QUIET.memoryMs));
    return excessMs <= 0 && !this.#waiting.has(lane);
  }

  #hasQuiet(nowMs: number, except: Lane | null = null): boolean {
    for (const [lane, { untilMs }] of this.#quiet) {
      if (nowMs >= untilMs) this.#quiet.delete(lane);
      else if (lane !== except) return true;
    }
    return false;
  }

  #windowMinAt(nowMs: number): number {
    return this.#hasQuiet(nowMs) ? WINDOW_MIN.besideQuiet : WINDOW_MIN.amongBusy;
  }

  #windowAt(nowMs: number): number {
    return Math.max(this.#window, this.#windowMinAt(nowMs));
  }

  #wait(lane: Lane, queue: keyof Queues, waiter: Omit<QueuedWork, "end">): Promise<void> {
    const queues = this.#waiting.get(lane) ?? {
      requests: new Set(),
      messages: new Set(),
      slices: new Set(),
    };
    this.#waiting.set(lane, queues);
    this.#urgent.delete(lane);
    this.#quiet.delete(lane);
    this.#schedule();
    return addWait(queues[queue], waiter.call, (end) => ({ ...waiter, end }));
  }

  #schedule(): void {
    if (this.#isDue || !this.isContended) return;
    this.#isDue = true;
    this.#runtime.defer(() => {
      this.#isDue = false;
      this.#serve();
    });
  }

  #serve(): void {
    this.#stopTimer?.();
    const nowMs = this.#runtime.monotonicMs();
    const pauseMs = this.#pauseMs(nowMs);
    if (pauseMs === 0 && this.#serveLanes(nowMs)) this.#schedule();
    else if (this.isContended)
      this.#stopTimer = this.#runtime.after(pauseMs || WINDOW_MS / 4, () => this.#serve());
  }

  /** Returns how long busy clients must wait so that a low-traffic client is served first. */
  #pauseMs(nowMs: number): number {
    if (this.#pausedAtMs !== null)
      this.#pauses.add(Math.min(nowMs - this.#pausedAtMs, PAUSE.msMax));
    this.#pausedAtMs = null;
    for (const [lane, startedMs] of this.#urgent) {
      const leftMs = startedMs + PAUSE.msMax - nowMs;
      if (leftMs <= 0) this.#urgent.delete(lane);
      else if (this.#pauses.waitMs() > 0) return 0;
      else {
        this.#pausedAtMs = nowMs;
        return leftMs;
      }
    }
    return 0;
  }

  /** Starts clients' queued work for one event loop turn. Returns false if none could start. */
  #serveLanes(nowMs: number): boolean {
    this.#adjustWindow(nowMs);
    const blocked: [Lane, Queues][] = [];
    let [units, hasServed] = [0, this.#serveLong(nowMs)];
    // A served client with more work moves to the map's end, so this loop visits it again.
    for (const [lane, queues] of this.#waiting) {
      if (units >= this.#windowMinAt(nowMs)) break;
      this.#waiting.delete(lane);
      const waiters = this.#nextOf(lane, queues, nowMs).filter((one) => one.units !== LONG);
      start([lane, queues, waiters], nowMs);
      hasServed ||= waiters.length > 0;
      if (!this.#isAlone(lane, nowMs)) for (const waiter of waiters) units += waiter.units;
      if (Object.values(queues).every(({ size }) => size === 0)) continue;
      if (waiters.length > 0) this.#waiting.set(lane, queues);
      else blocked.push([lane, queues]);
    }
    for (const [lane, queues] of blocked) this.#waiting.set(lane, queues);
    return hasServed;
  }

  /** Starts a large request or scan step for the client that least recently had one started. */
  #serveLong(nowMs: number): boolean {
    let next: Choice | null = null;
    for (const [lane, queues] of this.#waiting) {
      if (next !== null && lane.lastLongTurn >= next[0].lastLongTurn) continue;
      const waiters = this.#nextOf(lane, queues, nowMs).filter(({ units }) => units === LONG);
      if (waiters.length > 0) next = [lane, queues, waiters];
    }
    if (next === null) return false;
    this.#longTurns += 1;
    next[0].lastLongTurn = this.#longTurns;
    start(next, nowMs);
    return true;
  }

  /** Returns a client's next waiting message and scan step, and request if its limit allows. */
  #nextOf(
    lane: Lane,
    { requests, messages, slices }: Queues,
    nowMs: number,
  ): readonly QueuedWork[] {
    const hasRoom =
      windowOf(lane, nowMs).size < this.#windowAt(nowMs) || this.#isAlone(lane, nowMs);
    this.#period.wasFull ||= !hasRoom && requests.size > 0;
    const [[request], [message], [slice]] = [hasRoom ? requests : [], messages, slices];
    return [request, message, slice].filter((one) => one !== undefined);
  }

  #adjustWindow(nowMs: number): void {
    const { startMs, busyMs, wasFull } = this.#period;
    if (nowMs - startMs < GROWTH.intervalMs) return;
    this.#period = { startMs: nowMs, busyMs: this.#runtime.busyMs(), wasFull: false };
    const utilization = (this.#period.busyMs - busyMs) / (nowMs - startMs);
    const grows = wasFull && utilization < GROWTH.utilizationMax;
    const window = grows ? this.#window * GROWTH.factor : this.#window / GROWTH.factor;
    this.#window = Math.max(WINDOW_MIN.besideQuiet, window);
  }
}

function start([lane, { requests }, waiters]: Choice, nowMs: number): void {
  for (const waiter of waiters) {
    if (requests.has(waiter)) lane.running?.set(waiter.call, nowMs);
    waiter.end();
  }
}

/** Returns a client's calls in progress, dropping those too old to count against its limit. */
function windowOf(lane: Lane, nowMs: number): Map<Cancellation, number> {
  lane.running ??= new Map();
  for (const [call, startedMs] of lane.running) {
    if (nowMs - startedMs < WINDOW_MS) break;
    lane.running.delete(call);
  }
  return lane.running;
}
