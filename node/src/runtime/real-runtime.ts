/**
 * The production timers, clocks, randomness and fatal error handler. The replica and the service
 * get them through a port, so that the simulator can replace them.
 */

import { randomBytes, randomUUID } from "node:crypto";
import { performance } from "node:perf_hooks";
import type { Runtime, ServiceRuntime } from "../replica/index.ts";
import { Deadline, soon } from "../replica/index.ts";

/** Runs tasks with the same period from one timer, because each wake-up costs CPU time. */
function sharedIntervals(): Runtime["every"] {
  const byPeriod = new Map<number, { timer: NodeJS.Timeout; tasks: Set<() => void> }>();
  const start = (ms: number) => {
    const tasks = new Set<() => void>();
    const timer = setInterval(() => {
      for (const task of tasks) task();
    }, ms).unref();
    return { timer, tasks };
  };
  return (ms, task) => {
    const interval = byPeriod.get(ms) ?? start(ms);
    const own = (): void => task();
    byPeriod.set(ms, interval);
    interval.tasks.add(own);
    return () => {
      if (!interval.tasks.delete(own) || interval.tasks.size > 0) return;
      clearInterval(interval.timer);
      byPeriod.delete(ms);
    };
  };
}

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
    every: sharedIntervals(),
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
