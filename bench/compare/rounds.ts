/** The same load on both systems in alternating rounds. */
import type { Both } from "./bench-context.ts";
import type { RunningSystem } from "./running-system.ts";

export interface RoundsOptions<T> {
  /** Of each system. */
  readonly rounds: number;
  /** By what the median round is found. */
  readonly by: (one: T) => number;
  readonly measure: (running: RunningSystem) => Promise<T>;
}

/**
 * The same system with its members counted from another one on. One connection goes to the first
 * member, and whether that one leads must not decide: over the rounds it is each of them.
 */
function startingAt(running: RunningSystem, round: number): RunningSystem {
  const { endpoints } = running.target;
  const first = round % endpoints.length;
  const rotated = [...endpoints.slice(first), ...endpoints.slice(0, first)];
  return { ...running, target: { ...running.target, endpoints: rotated } };
}

/** The turn in the middle; of an even number the lower. @throws Error of none */
export function medianRound<T>(rounds: readonly T[], by: (one: T) => number): T {
  const sorted = [...rounds].sort((a, b) => by(a) - by(b));
  const middle = sorted[(sorted.length - 1) >> 1];
  if (middle === undefined) throw new Error("no round was measured");
  return middle;
}

/** Ours, etcd's, etcd's, ours, …: each follows itself as often as the other. */
export async function inRounds<T>(
  { kvcluster, etcd }: Both<RunningSystem>,
  { rounds, by, measure }: RoundsOptions<T>,
): Promise<Both<T>> {
  const ours: T[] = [];
  const theirs: T[] = [];
  for (let round = 0; round < rounds; round += 1) {
    const isOursFirst = round % 2 === 0;
    const first = startingAt(kvcluster, round);
    if (isOursFirst) ours.push(await measure(first));
    if (etcd !== null) theirs.push(await measure(startingAt(etcd, round)));
    if (!isOursFirst) ours.push(await measure(first));
  }
  return {
    kvcluster: medianRound(ours, by),
    etcd: etcd === null ? null : medianRound(theirs, by),
  };
}
