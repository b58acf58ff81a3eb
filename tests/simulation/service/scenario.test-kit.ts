/** The parameters of one run through the service, and the properties that it checks. */
import { configWith, optionsWith } from "../../../bench/scale/timeouts.ts";
import type { Config } from "../../../node/src/config/index.ts";
import type { Random } from "../random.test-kit.ts";
import {
  calmConditions,
  drawScenario,
  type FaultName,
  type Scenario,
} from "../simulator/scenario.test-kit.ts";

export const PROPERTIES = {
  linearizable: "calls are linearizable",
  rejected: "a rejected write has no effect",
  once: "a write takes effect once",
  leaseLasts: "a lease lasts as long as promised",
  leaseRights: "using a lease needs access to its keys",
  oneHolder: "a lock has one holder",
  lockKeys: "a failed lock call leaves no key",
  watch: "a watch sees each change once, in order",
  quota: "a node adds at most what is left of a quota",
  lateWrite: "no write is appended after its deadline",
  deadline: "no call outlasts its deadline",
  canceled: "a call ends when its client leaves",
  isolation: "a client sees only its namespace",
  removed: "a removed user has no access",
  auditedWrite: "every write is in the audit log",
  auditedRead: "every read of an audited key is in the audit log",
  expected: "no unexpected error",
  idle: "a node without clients holds nothing",
  progress: "progress",
  repeats: "a seed repeats exactly",
} as const;

export interface ServiceScenario extends Scenario {
  readonly isSharded: boolean;
  /** Without an audit log, short transactions take a faster path. */
  readonly isAudited: boolean;
  /** The chance that a client leaves before the response. */
  readonly leaveChance: number;
  /** The share of the time for which the event loops claim to be busy. */
  readonly utilization: number;
  readonly memoryBudgetBytes: number;
  /** The size from which the service derives each client's share of writes in flight. */
  readonly queueBytes: number;
}

const TIMEOUTS = { tickMs: 50, electionTimeoutMs: 400, heartbeatIntervalMs: 100 };
const OPTIONS = optionsWith(TIMEOUTS);
const DEFAULTS = configWith([]);
const FAULTS: readonly FaultName[] = ["crash", "pause", "isolate", "split", "oneWay", "stall"];

export function drawServiceScenario(random: Random): ServiceScenario {
  const shortLog = { logEntriesKept: 20, logEntriesKeptMax: 60, logTrimEntries: 20 };
  return {
    ...drawScenario(random),
    isService: true,
    isSharded: false,
    machines: 3,
    votersWanted: 3,
    clients: 8,
    thinkUs: 200_000,
    // Most runs are short, to be cheap. A node takes seconds to distrust its copy of the users.
    safetyUs: random.pick([2, 2, 3, 6]) * 1_000_000,
    faults: ["slowLinks", ...FAULTS.filter(() => random.chance(0.6))],
    faultEveryUs: random.pick([300_000, 600_000, 1_200_000]),
    churnEveryUs: 0,
    transferEveryUs: random.pick([0, 3_000_000]),
    conditions: {
      ...calmConditions,
      latencyUs: random.pick([300, 2000, 10_000]),
      loss: random.pick([0, 0, 0.02]),
    },
    // Deadlines and leases are only exact if all clocks run at the same rate.
    clockSkew: 0,
    segmentBytes: 64 * 1024,
    options: {
      ...OPTIONS,
      raft: { ...OPTIONS.raft, promotionTicks: 1 },
      ...(random.chance(0.3) && shortLog),
    },
    isAudited: random.chance(0.75),
    leaveChance: random.pick([0.05, 0.25]),
    utilization: random.pick([0, 1]),
    memoryBudgetBytes: random.pick([32, 64, 256]) * 1024,
    queueBytes: random.pick([16, 64]) * 1024,
  };
}

/** Returns the service's settings. Its limits are far below those that a real node accepts. */
export function configOf(
  { memoryBudgetBytes, queueBytes }: ServiceScenario,
  shard: number,
): Config {
  return {
    ...DEFAULTS,
    sharding: { ...DEFAULTS.sharding, shard },
    raft: { ...DEFAULTS.raft, ...TIMEOUTS, uncommittedBytesMax: queueBytes },
    limits: { ...DEFAULTS.limits, memoryBudgetBytes, pageBytesMax: 2048, requestsInFlightMax: 16 },
  };
}

/** Each shard has one member in each of the zones `n1`, `n2` and `n3`. */
export function zoneOf(host: string): string {
  return host.slice(-2);
}
