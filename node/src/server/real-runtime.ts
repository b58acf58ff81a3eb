/**
 * The production timers, clocks, randomness and fatal error handler. The replica must get the time
 * only from here, so that the simulator can replace it.
 */

import { performance } from "node:perf_hooks";
import type { Runtime } from "../replica/index.ts";
import { soon } from "../replica/index.ts";

/** Runs tasks with the same period from one timer, because each wake-up costs CPU time. */
function sharedIntervals(): Runtime["every"] {
  const byPeriod = new Map<number, { timer: NodeJS.Timeout; tasks: Set<() => void> }>();
  const start = (ms: number) => {
    const tasks = new Set<() => void>();
    const timer = setInterval(() => {
      for (const task of tasks) task();
    }, ms);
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

/** Creates the real timers and clocks. @param onFatal must end the process, and never return */
export function createRealRuntime(onFatal: (error: Error) => never): Runtime {
  return {
    defer: (task) => {
      setImmediate(task);
    },
    soon,
    every: sharedIntervals(),
    after: (ms, task) => {
      const timer = setTimeout(task, ms);
      return () => clearTimeout(timer);
    },
    monotonicMs: () => performance.now(),
    wallMs: () => Date.now(),
    random: () => Math.random(),
    fatal: onFatal,
  };
}
