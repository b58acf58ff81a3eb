/**
 * How much a test explores, and from which seed.
 *
 * `make test` and `make test-integration` use a fixed seed, so the same commit always runs the same
 * tests. `make test-long` runs every case, picks a new seed and prints it. `SEED=n` replays it.
 */

/** True in `make test-long`. */
export const isLong: boolean = process.env["TEST_BUDGET"] === "long";

/** The seed for every random choice that a test makes: a positive integer, 1 by default. */
export const seed: number = Number(process.env["SEED"] || 1);
if (!Number.isSafeInteger(seed) || seed < 1) throw new Error("SEED must be a positive integer");

/** Returns every item in `make test-long`. Otherwise returns every nth, offset by the seed. */
export function draw<T>(items: readonly T[], every: number): readonly T[] {
  if (isLong) return items;
  const first = seed % Math.min(every, items.length);
  return items.filter((_, at) => at % every === first);
}

/** Length of each open-ended search of `make test-long`, such as fuzzing. `MINUTES=n` sets it. */
export const minutes: number = Number(process.env["MINUTES"] || 2);
if (!(minutes > 0)) throw new Error("MINUTES must be a positive number");

/** Whether tests that have a report in docs/ rewrite it. `WRITE=1` turns this on. */
export const writesReports: boolean = Boolean(process.env["WRITE"]);
