/**
 * A clock for tests whose clients and servers share one process. It follows real time, but one turn
 * of the event loop counts as at most 5 ms. An exchange over loopback takes a fixed number of
 * turns, so it can't miss a deadline because the machine is busy or the process was descheduled.
 *
 * It replaces `performance.now`, `setTimeout`, `setInterval` and `AbortSignal.timeout`. Timeouts of
 * sockets and `node:timers/promises` stay on real time. Don't combine it with `t.mock.timers`.
 */
import { after } from "node:test";

const TURN_MS_MAX = 5;
/** The longest delay that Node supports. With a longer one, a timer fires at once. */
const DELAY_MS_MAX = 2 ** 31 - 1;
/** How often a timer polls during its delay. With 50 polls, it fires at most 2% late. */
const CHECKS_PER_DELAY = 50;

const realTimers = { setTimeout, setInterval };
const realNow = performance.now.bind(performance);
const realSignalTimeout = AbortSignal.timeout;

type Callback = (...args: unknown[]) => void;

class LoopClock {
  #turnStartMs = realNow();
  #realTurnStartMs = this.#turnStartMs;
  #turnMsMax = TURN_MS_MAX;
  readonly #turns = realTimers.setInterval(() => this.#startTurn(), 1).unref();

  readonly now = (): number =>
    this.#turnStartMs + Math.min(realNow() - this.#realTurnStartMs, this.#turnMsMax);

  #startTurn(): void {
    this.#turnStartMs = this.now();
    this.#realTurnStartMs = realNow();
  }

  /** Schedules a callback on the test clock, using a real timer so that `clearTimeout` works. */
  schedule(run: () => void, delayMs: number, repeats: boolean): NodeJS.Timeout {
    const ms = delayMs >= 1 && delayMs <= DELAY_MS_MAX ? delayMs : 1;
    let dueMs = this.now() + ms;
    const check = (): void => {
      if (this.now() < dueMs) return void checkAgain();
      if (repeats) timer.refresh();
      run();
    };
    const timer = realTimers.setTimeout(check, Math.ceil(ms / CHECKS_PER_DELAY));
    const checkAgain = timer.refresh.bind(timer);
    timer.refresh = () => {
      dueMs = this.now() + ms;
      return checkAgain();
    };
    return timer;
  }

  /** Stops controlling the clock, so timers that outlive the test run in real time. */
  stop(): void {
    clearInterval(this.#turns);
    this.#startTurn();
    this.#turnMsMax = Number.POSITIVE_INFINITY;
  }
}

/** Installs the clock until the current test ends. Does nothing if it's installed already. */
export function useLoopClock(): void {
  if (Object.hasOwn(performance, "now")) return;
  const clock = new LoopClock();
  const timerFunction =
    (repeats: boolean) =>
    (run: Callback, ms = 1, ...args: unknown[]): NodeJS.Timeout =>
      clock.schedule(() => run(...args), ms, repeats);
  Object.assign(globalThis, { setTimeout: timerFunction(false), setInterval: timerFunction(true) });
  performance.now = clock.now;
  AbortSignal.timeout = (ms) => {
    const controller = new AbortController();
    const reason = new DOMException("The operation was aborted due to timeout", "TimeoutError");
    clock.schedule(() => controller.abort(reason), ms, false).unref();
    return controller.signal;
  };
  after(() => {
    clock.stop();
    Object.assign(globalThis, realTimers);
    Reflect.deleteProperty(performance, "now");
    AbortSignal.timeout = realSignalTimeout;
  });
}
