/** Measures single puts, concurrent puts and elections in a simulated cluster. */
import { type Model, seeded } from "./model.ts";
import { VirtualCluster } from "./virtual-cluster.ts";

const VALUE_BYTES = 256;
const KEYS = 10_000;
/** The time limit for a measurement, in simulated µs. */
const PATIENCE_US = 600_000_000;

const value = new Uint8Array(VALUE_BYTES).fill(7);

function keyOf(number: number): string {
  return `scale-${String(number).padStart(8, "0")}`;
}

export interface Spread {
  readonly p50: number;
  readonly p99: number;
}

/** Returns the median and the 99th percentile of a list that isn't empty. */
export function spreadOf(values: readonly number[]): Spread {
  const sorted = [...values].sort((a, b) => a - b);
  const at = (share: number): number =>
    sorted[Math.min(sorted.length - 1, Math.floor(share * sorted.length))] ?? Number.NaN;
  return { p50: at(0.5), p99: at(0.99) };
}

/** The kind of node that receives the client's puts. */
export type Entrance = "leader" | "follower" | "any";

export interface LoadModel extends Model {
  readonly entrance: Entrance;
  /** The number of concurrent puts. A new put starts whenever one completes. */
  readonly inFlight: number;
  readonly puts: number;
  /** The number of puts that run before the measurement starts. */
  readonly warmUpPuts: number;
}

export interface LoadMeasure {
  /** The latency of a put, in ms. */
  readonly latency: Spread;
  readonly perSecond: number;
  /** The messages between nodes for each put, without heartbeats. */
  readonly messagesPerPut: number;
  readonly bytesPerPut: number;
  /** The log syncs for each put, summed over all nodes. */
  readonly syncsPerPut: number;
  /** The number of events that the simulation ran. */
  readonly steps: number;
}

interface Counters {
  readonly us: number;
  readonly messages: number;
  readonly bytes: number;
  readonly syncs: number;
}

function countersOf({ time, network, syncs }: VirtualCluster): Counters {
  return {
    us: time.nowUs,
    ...network.traffic,
    syncs,
  };
}

/** Measures puts of 256 bytes, with a fixed number of them in flight. */
export async function measureLoad(model: LoadModel): Promise<LoadMeasure> {
  const { entrance, inFlight, puts, warmUpPuts, nodes } = model;
  const cluster = new VirtualCluster(model);
  const leader = await cluster.elect();
  const chosen = (put: number): number => {
    if (entrance === "leader") return leader;
    return entrance === "follower" ? (leader + 1) % nodes : put % nodes;
  };
  const latencies: number[] = [];
  let begun = 0;
  let done = 0;
  let before: Counters | null = null;
  const run = async (): Promise<void> => {
    while (begun < warmUpPuts + puts) {
      begun += 1;
      const startUs = cluster.time.nowUs;
      await cluster.put(chosen(begun), keyOf(Math.floor(cluster.random() * KEYS)), value);
      done += 1;
      if (done === warmUpPuts) before = countersOf(cluster);
      else if (done > warmUpPuts) latencies.push((cluster.time.nowUs - startUs) / 1000);
    }
  };
  const failures: unknown[] = [];
  for (let slot = 0; slot < inFlight; slot += 1) run().catch((error) => failures.push(error));
  await cluster.time.runUntil(() => done >= warmUpPuts + puts || failures.length > 0, PATIENCE_US);
  if (failures.length > 0) throw failures[0];
  const after = countersOf(cluster);
  const from: Counters = before ?? { us: 0, messages: 0, bytes: 0, syncs: 0 };
  return {
    latency: spreadOf(latencies),
    perSecond: (puts * 1e6) / (after.us - from.us),
    messagesPerPut: (after.messages - from.messages) / puts,
    bytesPerPut: (after.bytes - from.bytes) / puts,
    syncsPerPut: (after.syncs - from.syncs) / puts,
    steps: cluster.time.steps,
  };
}

const PROBE_EVERY_US = 10_000;
const UNDISTURBED_US = 60_000_000;

/** Kills the leader, and returns the ms until another node acknowledges a put. */
async function killLeader(model: Model, isNoticed: boolean): Promise<number> {
  const cluster = new VirtualCluster(model);
  const leader = await cluster.elect();
  // Waits a random time, so that the leader dies at any point between two heartbeats.
  await cluster.time.pass(1_000_000 + cluster.random() * model.options.tickMs * 10_000);
  const killedUs = cluster.time.nowUs;
  cluster.kill(leader, isNoticed);
  const state = { acknowledgedUs: 0, probes: 0 };
  const probe = (): void => {
    if (state.acknowledgedUs > 0) return;
    const living = cluster.living;
    const at = living[state.probes % living.length] ?? 0;
    state.probes += 1;
    cluster.put(at, keyOf(state.probes), value).then(
      () => {
        if (state.acknowledgedUs === 0) state.acknowledgedUs = cluster.time.nowUs;
      },
      // Ignores failures: puts that are forwarded to the dead leader fail, and later ones succeed.
      () => undefined,
    );
    cluster.time.schedule(PROBE_EVERY_US, probe);
  };
  probe();
  await cluster.time.runUntil(() => state.acknowledgedUs > 0, PATIENCE_US);
  return (state.acknowledgedUs - killedUs) / 1000;
}

export interface ElectionMeasure {
  /** The ms until a put succeeds after the leader's process exits and its connections close. */
  readonly ended: Spread;
  /** The ms until a put succeeds after the leader's machine silently stops responding. */
  readonly silent: Spread;
  /** The number of term changes in a minute without any faults. */
  readonly needless: number;
}

/** Measures failover times, killing the leader `runs` times for each kind of failure. */
export async function measureElections(model: Model, runs: number): Promise<ElectionMeasure> {
  const draw = seeded(model.seed);
  const times = async (isNoticed: boolean): Promise<Spread> => {
    const all: number[] = [];
    for (let n = 0; n < runs; n += 1) {
      const seed = Math.floor(draw() * 1_000_000);
      all.push(await killLeader({ ...model, seed }, isNoticed));
    }
    return spreadOf(all);
  };
  const ended = await times(true);
  const silent = await times(false);
  const calm = new VirtualCluster(model);
  await calm.elect();
  const term = calm.term();
  await calm.time.pass(UNDISTURBED_US);
  return { ended, silent, needless: calm.term() - term };
}
