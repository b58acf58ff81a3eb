/**
 * Loaded into a node before its program: reports each turn of the event loop that takes too long.
 * It counts the processor time of the thread, not the time that passes, because a busy machine
 * keeps any process waiting.
 */
import { isMainThread } from "node:worker_threads";

const SAMPLE_MS = 10;
const BLOCKED_MS_MAX = 100;
const REPORT = "the event loop was blocked for";

/** The Node option that preloads this file into a node. */
export const watchOption: string = `--import=${import.meta.url}`;

if (isMainThread && process.env["NODE_OPTIONS"]?.includes(watchOption)) {
  let last = process.threadCpuUsage();
  setInterval(() => {
    const now = process.threadCpuUsage();
    const busyMs = Math.round((now.user + now.system - last.user - last.system) / 1000);
    last = now;
    if (busyMs > BLOCKED_MS_MAX) console.error(`${REPORT} ${busyMs} ms at ${Date.now()}`);
  }, SAMPLE_MS).unref();
}

export interface Block {
  readonly atMs: number;
  readonly busyMs: number;
}

/** Parses the event loop stalls that a node has reported in its log. */
export function blocksIn(log: string): readonly Block[] {
  return [...log.matchAll(new RegExp(`${REPORT} (\\d+) ms at (\\d+)`, "g"))].map(
    ([, busy, at]) => ({
      atMs: Number(at),
      busyMs: Number(busy),
    }),
  );
}
