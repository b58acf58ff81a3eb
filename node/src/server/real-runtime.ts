/**
 * The production timers, clocks, randomness and fatal error handler. The replica must get the time
 * only from here, so that the simulator can replace it.
 */

import { performance } from "node:perf_hooks";
import type { Runtime } from "../replica/index.ts";
import { soon } from "../replica/index.ts";

/** Creates the real timers and clocks. @param onFatal must end the process, and never return */
export function createRealRuntime(onFatal: (error: Error) => never): Runtime {
  return {
    defer: (task) => {
      setImmediate(task);
    },
    soon,
    every: (ms, task) => {
      const timer = setInterval(task, ms);
      return () => clearInterval(timer);
    },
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
