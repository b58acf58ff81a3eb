/** Runs the same load on KVCluster and etcd in alternating rounds. */
import type { Both } from "./bench-context.ts";

export interface RoundsOptions<T, System> {
  /** The number of rounds for each store. */
  readonly rounds: number;
  /** Returns the value by which rounds are sorted to find the median. */
  readonly by: (one: T) => number;
  readonly measure: (running: System) => Promise<T>;
}

/**
 * Returns the median round, the lower one of an even count.
 * @throws Error without rounds
 */
export function medianRound<T>(rounds: readonly T[], by: (one: T) => number): T {
  const sorted = [...rounds].sort((a, b) => by(a) - by(b));
  const middle = sorted[(sorted.length - 1) >> 1];
  if (middle === undefined) throw new Error("no round was measured");
  return middle;
}

/** Measures both stores, alternating which runs first, and returns each store's median round. */
export async function inRounds<T, System>(
  { kvcluster, etcd }: Both<System>,
  { rounds, by, measure }: RoundsOptions<T, System>,
): Promise<Both<T>> {
  const ours: T[] = [];
  const theirs: T[] = [];
  for (let round = 0; round < rounds; round += 1) {
    const isOursFirst = round % 2 === 0;
    if (isOursFirst) ours.push(await measure(kvcluster));
    if (etcd !== null) theirs.push(await measure(etcd));
    if (!isOursFirst) ours.push(await measure(kvcluster));
  }
  return {
    kvcluster: medianRound(ours, by),
    etcd: etcd === null ? null : medianRound(theirs, by),
  };
}
