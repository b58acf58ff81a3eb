/** The shared state of a simulation: its parameters, time, bucket contents and stores. */
import { EventQueue } from "../../../bench/scale/event-queue.ts";
import type {
  ArchiverOptions,
  ObjectCipher,
  StoreCatalog,
} from "../../../node/src/archive/index.ts";
import { MemoryStore } from "../../../node/testing/archive/memory-store.ts";
import type { Surroundings } from "../archiver/bucket.test-kit.ts";
import { Coverage } from "../checks/coverage.test-kit.ts";
import { assertProperty, toViolation, type Violation } from "../checks/violation.test-kit.ts";
import { Random } from "../random.test-kit.ts";
import { calmConditions, drawScenario, type Scenario } from "../simulator/scenario.test-kit.ts";
import type { Outcome } from "../simulator/simulation.test-kit.ts";
import { Trace } from "../simulator/trace.test-kit.ts";
import type { System } from "../system.test-kit.ts";

export const PROPERTIES = {
  restorable: "an advertised point can be restored",
  exact: "a point restores to what clients saw",
  stays: "a point stays restorable until retention ends it",
  lossless: "a claim that nothing was lost is true",
  forward: "revisions never go backwards",
  replaced: "a replaced primary stays read-only",
  oneStandby: "a history has one promoted standby",
  newest: "a recovery has every archived write",
  complete: "a restore has every archived write, or names what it drops",
  noBranch: "a cluster without copies never branches or stops",
  catchesUp: "every store gets archived in the end",
} as const;

/** Routine faults, such as restarts, which must never start a new backup history. */
export const ORDINARY_EVENTS = [
  "leader crash",
  "restart",
  "partition",
  "shard outage",
  "bucket fault",
  "canceled demotion",
] as const;
export const DISASTERS = [
  "rollback",
  "clone",
  "rival clone",
  "lost quorum",
  "lost site",
  "restore",
  "switch",
  "canceled switch",
  "forced promotion",
  "lost object",
] as const;
export type EventName = (typeof ORDINARY_EVENTS | typeof DISASTERS)[number];

/** What fails in a `RollbackSimulation`. With `volumes` and `shard`, a link may fail as well. */
export const INCIDENTS = ["volumes", "shard", "follower", "link"] as const;

export interface BranchingScenario extends Scenario {
  readonly shards: number;
  /** The kinds of events that the run picks from. */
  readonly events: readonly EventName[];
  /** If set, the run is a `RollbackSimulation` of this incident, and has no events. */
  readonly incident?: (typeof INCIDENTS)[number];
  readonly eventCount: number;
  /** The maximum clock error of a simulated store that is restored, and of the restore tool. */
  readonly clockErrorMs: number;
  readonly archiver: Omit<ArchiverOptions, "name" | "namespace">;
}

export const NO_CIPHER: ObjectCipher = {
  seal: (_, plain) => plain,
  open: (_, sealed) => Promise.resolve(sealed),
};

const EPOCH_MS = 1_800_000_000_000;
const STEPS_MAX = 1_000_000;

function drawBranchingScenario(random: Random): BranchingScenario {
  const base = drawScenario(random);
  const shards = random.pick([1, 1, 2]);
  const voters = random.chance(shards === 1 ? 0.4 : 0.15) ? 3 : 1;
  const isOrdinary = random.chance(0.1);
  const disasters = random.shuffle(DISASTERS).slice(0, isOrdinary ? 0 : random.integer(1, 6));
  const ordinary = ORDINARY_EVENTS.filter(() => isOrdinary || random.chance(0.4));
  const bytesMax = 2 ** 22;
  return {
    ...base,
    isBranching: true,
    shards,
    votersWanted: voters,
    machines: voters,
    events: [...disasters, ...ordinary],
    eventCount: random.integer(3, 8),
    faults: [],
    faultEveryUs: random.pick([400_000, 1_500_000]),
    thinkUs: random.pick([100_000, 200_000, 1_000_000]),
    clockErrorMs: random.pick([0, 0, 3_600_000]),
    conditions: calmConditions,
    diskUs: 1000,
    segmentBytes: 16 * 1024,
    options: {
      ...base.options,
      raft: { ...base.options.raft, electionTimeoutTicks: 6, heartbeatTicks: 2 },
      ...{ tickMs: 50, proposalsMax: 1000, readsMax: 1000, inboxItemsMax: 1000 },
      ...{ inboxBytesMax: bytesMax, proposalBytesMax: bytesMax, hashCheckMs: 5000 },
    },
    archiver: {
      intervalMs: random.pick([200, 500]),
      objectBytes: random.pick([1024, 65_536]),
      checkpointMs: 1000,
      scanMs: 3000,
      fullEntriesMax: random.pick([40, 1e6]),
      retentionMs: random.pick([3000, 1e9, 1e9]),
      fullBackupsMin: 1,
      graceMs: 4000,
    },
  };
}

class ObservedStore extends MemoryStore {
  onPut: (path: string) => void = () => undefined;

  override put(path: string, bytes: Uint8Array): Promise<void> {
    this.onPut(path);
    return super.put(path, bytes);
  }
}

export class World implements Surroundings {
  readonly system: System;
  readonly scenario: BranchingScenario;
  readonly random: Random;
  readonly queue: EventQueue = new EventQueue();
  readonly coverage: Coverage = new Coverage();
  readonly trace: Trace = new Trace();
  readonly contents: ObservedStore = new ObservedStore();
  /** The paths of the objects that the bucket has lost. */
  readonly lost: string[] = [];
  violation: Violation | null = null;
  readonly #seed: number;
  readonly #pauses: (() => Promise<void>)[] = [];

  constructor(system: System, seed: number, change: Partial<BranchingScenario>) {
    this.system = system;
    this.#seed = seed;
    this.random = new Random(seed);
    this.scenario = { ...drawBranchingScenario(this.random.fork("scenario")), ...change };
  }

  /** Records an error as a violation, which ends the run. */
  readonly failed = (error: unknown): void => {
    this.violation ??= toViolation(error);
  };

  /** The simulated wall-clock time, without any clock error. */
  get wallMs(): number {
    return EPOCH_MS + Math.floor(this.queue.nowUs / 1000);
  }

  record(who: string, what: string, ...details: readonly unknown[]): void {
    this.trace.record({ atUs: this.queue.nowUs, who, what, details });
  }

  /** Reports whether the bucket lost an object of this backup history that matches `pattern`. */
  hasLost({ catalogs }: StoreCatalog, pattern: RegExp): boolean {
    return this.lost.some((path) => catalogs.has(path.slice(0, 8)) && pattern.test(path));
  }

  /** Returns a random ID of 32 hexadecimal digits. */
  createId(): string {
    const words = Array.from({ length: 4 }, () => this.random.uint32());
    return words.map((word) => word.toString(16).padStart(8, "0")).join("");
  }

  sleep(us: number): Promise<void> {
    return new Promise((resolve) => this.queue.schedule(us, resolve));
  }

  /**
   * Waits for a condition in simulated time.
   * @returns false if it doesn't hold in time
   */
  async waitUntil(holds: () => boolean | Promise<boolean>, withinUs: number): Promise<boolean> {
    const endUs = this.queue.nowUs + withinUs;
    while (!(await holds())) {
      if (this.queue.nowUs >= endUs) return false;
      await this.sleep(100_000);
    }
    return true;
  }

  /** Pauses simulated time while `work`, such as a log replay, runs on the real event loop. */
  pause<T>(work: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => this.#pauses.push(() => work().then(resolve, reject)));
  }

  /** Plays a script, and returns its outcome. */
  async run(script: () => Promise<void>): Promise<Outcome> {
    const { queue, trace, coverage, scenario } = this;
    await this.play(script).catch(this.failed);
    return {
      ...{ seed: this.#seed, isSharded: scenario.shards > 1, violation: this.violation },
      ...{ steps: queue.steps, simulatedUs: queue.nowUs, leaptUs: 0 },
      ...{ traceHash: trace.hash, coverage, trace, scenario },
    };
  }

  /** Runs events until the script has ended, or a property is violated. */
  async play(script: () => Promise<void>): Promise<void> {
    let isOver = false;
    script().then(() => {
      isOver = true;
    }, this.failed);
    while (!isOver && this.violation === null) {
      const pause = this.#pauses.shift();
      if (pause === undefined) this.queue.step();
      else await pause();
      // Let all pending promise callbacks run before the next simulated event.
      await new Promise((resolve) => process.nextTick(resolve));
      assertProperty(this.queue.steps <= STEPS_MAX, "bounded work", () => "the run doesn't end");
    }
  }
}
