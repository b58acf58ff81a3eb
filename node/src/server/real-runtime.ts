/**
 * The production `Runtime`: timers, clocks, randomness and fatal errors. The simulator has a fake
 * one, so the replica must never read a clock in any other way.
 */
import { performance } from "node:perf_hooks";
import type { Runtime } from "../replica/index.ts";

/** @param onFatal reports and ends the process; it must not return. */
export function createRealRuntime(onFatal: (error: Error) => never): Runtime {
  return {
    defer: (task) => {
      setImmediate(task);
    },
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
