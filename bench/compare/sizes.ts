/** The durations and sizes of the full benchmark, and of a quick run that only tests it. */

export interface Sizes {
  /** The duration of each measured load. */
  readonly seconds: number;
  readonly warmUpSeconds: number;
  /** How often each store runs each load. The median round is reported. */
  readonly rounds: number;
  /** The duration of the first warm-up after a cluster has started. */
  readonly firstSeconds: number;
  /** The number of keys in the benchmarks `million` and `restore`. */
  readonly manyKeys: number;
  /** The idle time before memory is measured, in which V8 and Go release unused memory. */
  readonly restSeconds: number;
  /** How often the benchmark `million` restarts a follower. */
  readonly restarts: number;
  /** How often the benchmark `failover` kills the leader. */
  readonly failovers: number;
  /** The number of API servers in the benchmark `control-planes`, and how long it measures. */
  readonly controlPlanes: { readonly tenants: number; readonly seconds: number };
}

export const FULL: Sizes = {
  seconds: 8,
  warmUpSeconds: 3,
  rounds: 3,
  firstSeconds: 15,
  manyKeys: 1_000_000,
  restSeconds: 90,
  restarts: 5,
  failovers: 11,
  controlPlanes: { tenants: 10, seconds: 45 },
};

export const QUICK: Sizes = {
  seconds: 1,
  warmUpSeconds: 0.5,
  rounds: 1,
  firstSeconds: 0.5,
  manyKeys: 5_000,
  restSeconds: 1,
  restarts: 1,
  failovers: 2,
  controlPlanes: { tenants: 2, seconds: 2 },
};
