/** Lets a test run the service's periodic tasks, such as progress notifications, without waiting. */
import type { TestContext } from "node:test";
import { setImmediate } from "node:timers/promises";
import { realRuntime } from "../../src/runtime/index.ts";

/** Takes over the tasks that start from now on. The result runs those that are due within `ms`. */
export function mockPeriodicTasks(t: TestContext): (ms: number) => Promise<void> {
  const tasks = new Map<() => void, number>();
  t.mock.method(realRuntime, "every", (periodMs: number, task: () => void) => {
    tasks.set(task, periodMs);
    return () => tasks.delete(task);
  });
  return async (ms) => {
    for (const [task, periodMs] of tasks) for (let at = periodMs; at <= ms; at += periodMs) task();
    await setImmediate();
  };
}
