/** One measure for requests of all sizes. */
import type { Usage } from "./load.ts";

/** Estimates the work for some requests, in units of one small request. */
export function workOf(usage: Omit<Usage, "ms" | "conflicts">): number {
  return usage.requests + usage.bytes / 8192 + usage.rows / 32 + 10 * usage.rangeMs;
}
