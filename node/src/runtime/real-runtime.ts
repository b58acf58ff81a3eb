/**
 * The production timers, clocks, randomness and fatal error handler. The replica and the service
 * get them through a port, so that the simulator can replace them.
 */

import { randomBytes, randomUUID } from "node:crypto";
import { performance } from "node:perf_hooks";
import type { ServiceRuntime } from "../replica/index.ts";
import { Deadline, soon } from "../replica/index.ts";
import { Ticker } from "./ticker.ts";

/**
 * Creates the real timers and clocks.
 * @param onFatal must end the process, and never return
 */
export function createRealRuntime(onFatal: (error: Error) => never): ServiceRuntime {
  return {
    defer: (task) => {
      setImmediate(task);
    },
    soon,
    every: new Ticker().every,
    after: (ms, task, kind) => {
      const timer = setTimeout(task, ms);
      if (kind === "background") timer.unref();
      return () => clearTimeout(timer);
    },
    monotonicMs: () => performance.now(),
    wallMs: () => Date.now(),
    random: () => Math.random(),
    randomBytes: (length) => randomBytes(length),
    randomUuid: () => randomUUID(),
    busyMs: () => performance.eventLoopUtilization().active,
    fatal: onFatal,
  };
}

/** The real runtime for code that has no fatal errors of its own to report. */
export const realRuntime: ServiceRuntime = createRealRuntime((error) => {
  throw error;
});

/** Returns a deadline on the real clock, for code that doesn't run in the simulator. */
export function deadlineIn(timeoutMs: number): Deadline {
  return new Deadline(realRuntime, timeoutMs);
}
