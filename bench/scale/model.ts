/** The simulated cluster's settings, and the assumed speeds of its network, disks and threads. */
import type { NodeId } from "../../node/src/raft/index.ts";
import type { ReplicaOptions, SealingKeys } from "../../node/src/replica/index.ts";
import { STORAGE_DEFAULTS, type StorageOptions } from "../../node/src/storage/options.ts";
import { splitmix } from "../../tests/simulation/random.test-kit.ts";

export interface Model {
  readonly nodes: number;
  /** The round-trip time between any two nodes in µs, without the time to transmit a message. */
  readonly roundTripUs: number;
  /** Every simulated replica's options, without the `origin` ID that each picks at random. */
  readonly options: Omit<ReplicaOptions, "origin">;
  /** The nodes' storage options. The default is `STORAGE`. */
  readonly storage?: StorageOptions;
  /** Returns a node's encryption keys. By default, the nodes encrypt nothing. */
  readonly keys?: (id: NodeId) => SealingKeys;
  readonly seed: number;
}

/** The mean of a message's exponentially distributed extra delay, as a share of the round trip. */
export const JITTER = 0.02;
/** Each node's outgoing bandwidth, which all its messages share: 1 Gbit/s. */
export const BYTES_PER_US = 125;
/** The fixed time of one log write with fdatasync. Its bytes add more time, at 200 MB/s. */
export const SYNC_US = 500;
export const DISK_BYTES_PER_US = 200;
/** The writer thread's time to apply one entry, as measured by `bench/state.ts`. */
export const APPLY_US = 25;
/** The time that a message takes between two threads of a node. */
export const HOP_US = 15;
/** The time from a callback to the next turn of the event loop. */
export const TURN_US = 20;

/** The default storage options, with smaller files and caches for short simulations. */
export const STORAGE: StorageOptions = {
  ...STORAGE_DEFAULTS,
  zeroFillBytes: 64 * 1024,
  recordCacheBytes: 64 * 1024,
  overlay: { ...STORAGE_DEFAULTS.overlay, filterBytes: 1024 },
};

/** Returns a deterministic splitmix generator of random numbers in [0, 1). */
export function seeded(seed: number): () => number {
  const next = splitmix(seed);
  return () => next() / 2 ** 32;
}
