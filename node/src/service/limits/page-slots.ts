/**
 * Bounds what list pages hold in memory while they are built: a few are built at a time, and other
 * requests wait for their turn in order. Building is work for one thread, so more at a time would
 * not be faster. A finished page counts as a response (response-limits.ts).
 */
import type { LimitsConfig } from "../../config/index.ts";
import { ApiError } from "../api-error.ts";

/** A page exists as rows, as decrypted values, as text and as bytes for a moment. */
const COPIES = 4;

/** How many pages of the largest size fit beside the responses that wait to be read. */
export function pageSlotsFor({ responseBytesMax, pageBytesMax }: LimitsConfig): number {
  return Math.max(1, Math.floor(responseBytesMax / (COPIES * pageBytesMax)));
}

export class PageSlots {
  #free: number;
  readonly #waiting: (() => void)[] = [];

  constructor(count: number) {
    this.#free = count;
  }

  /**
   * Builds a page when it's its turn.
   * @throws ApiError DEADLINE_EXCEEDED when the turn comes too late: its client no longer waits
   */
  async run<T>(deadlineMs: number, build: () => Promise<T>): Promise<T> {
    const startedMs = performance.now();
    if (this.#free > 0) this.#free -= 1;
    else await new Promise<void>((resolve) => this.#waiting.push(resolve));
    try {
      if (performance.now() - startedMs >= deadlineMs) {
        throw new ApiError("DEADLINE_EXCEEDED", "too many other lists were being read");
      }
      return await build();
    } finally {
      const next = this.#waiting.shift();
      if (next === undefined) this.#free += 1;
      else next();
    }
  }
}
