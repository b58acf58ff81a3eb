/**
 * The parameters of one seed: sizes, limits, network conditions and a random subset of the faults.
 * A run without some fault reaches states that the fault would hide ("Swarm Testing", Groce et al.,
 * 2012).
 */
import type { RaftOptions } from "../../../node/src/raft/index.ts";
import type { ReplicaOptions } from "../../../node/src/replica/index.ts";
import type { Random } from "../random.test-kit.ts";
import type { NetworkConditions } from "./network.test-kit.ts";

export type FaultName =
  | "crash"
  | "crashAll"
  | "crashAtWrite"
  | "pause"
  | "isolate"
  | "split"
  | "oneWay"
  | "cutOff"
  | "stall"
  | "failedSync"
  | "fullDisk"
  | "clockJump"
  | "storm"
  | "flipBit"
  | "misdirect"
  | "loseVolume"
  | "slowDisk"
  | "slowLinks"
  | "corruptState";

const FAULTS: readonly FaultName[] = [
  "crash",
  "crashAll",
  "crashAtWrite",
  "pause",
  "isolate",
  "split",
  "oneWay",
  "cutOff",
  "stall",
  "failedSync",
  "fullDisk",
  "clockJump",
  "storm",
  "flipBit",
  "misdirect",
  "loseVolume",
];

/** Faults that are picked with separate random draws, so that older seeds replay unchanged. */
const LATER_FAULTS: readonly FaultName[] = ["slowDisk", "corruptState"];

const DAY_US = 86_400_000_000;

export interface Scenario {
  readonly machines: number;
  readonly votersWanted: number;
  readonly clients: number;
  readonly keys: number;
  /** Mean pause of a client between two operations, µs. */
  readonly thinkUs: number;
  readonly safetyUs: number;
  readonly faults: readonly FaultName[];
  /** Mean time between two faults, µs. */
  readonly faultEveryUs: number;
  /** Mean time between two membership changes, in µs. 0 turns them off. */
  readonly churnEveryUs: number;
  readonly transferEveryUs: number;
  readonly conditions: NetworkConditions;
  /** Mean time of one disk write, µs. */
  readonly diskUs: number;
  /** The maximum rate by which a clock runs too fast or too slow. */
  readonly clockSkew: number;
  /** Whether a wiped node gets its old ID back. This administrator mistake is only for mutants. */
  readonly wipedKeepTheirId: boolean;
  /** Whether a minority of the voters stays down during the liveness check. */
  readonly minorityStaysDown: boolean;
  readonly options: Omit<ReplicaOptions, "origin">;
  readonly segmentBytes: number;
  /** Quiet time between and after the rounds of faults, µs each. */
  readonly quietUs: number;
  /** The number of rounds, each of which injects faults and then heals them. */
  readonly rounds: number;
  /** Whether the simulation includes continuous backups (../archiver). */
  readonly isArchived?: boolean;
  /** Whether several stores share one archive (../branching). */
  readonly isBranching?: boolean;
  /** Whether volumes go back in time (../branching/rollback.test-kit.ts). */
  readonly isRollback?: boolean;
  /** Whether the clients call the service (../service). */
  readonly isService?: boolean;
}

function drawRaft(random: Random): RaftOptions {
  return {
    electionTimeoutTicks: random.integer(6, 12),
    heartbeatTicks: random.integer(1, 3),
    appendBytesMax: random.pick([256, 1024, 64 * 1024]),
    appendsAheadMax: random.pick([1, 2, 64]),
    inflightMessagesMax: random.pick([1, 4, 64]),
    inflightBytesMax: random.pick([1024, 1024 * 1024]),
    uncommittedBytesMax: random.pick([4 * 1024, 1024 * 1024]),
    cacheBytesMax: random.pick([0, 2048, 1024 * 1024]),
    promotionGapMax: random.pick([5, 50]),
    promotionTicks: random.integer(3, 20),
    pendingReadsMax: random.pick([4, 1000]),
    readRoundsMax: 4,
  };
}

function drawOptions(random: Random): Omit<ReplicaOptions, "origin"> {
  const logEntriesKept = random.pick([0, 5, 20, 100]);
  return {
    raft: drawRaft(random),
    tickMs: 20,
    inboxItemsMax: random.pick([16, 1000]),
    inboxBytesMax: random.pick([4 * 1024, 1024 * 1024]),
    proposalsMax: random.pick([4, 1000]),
    proposalBytesMax: random.pick([2048, 1024 * 1024]),
    readsMax: random.pick([4, 1000]),
    adminRequestsMax: 4,
    logEntriesKept,
    logEntriesKeptMax: logEntriesKept + random.pick([10, 50, 500]),
    logTrimEntries: random.pick([1, 10, 50]),
    snapshotsSentMax: random.integer(1, 2),
    healthCheckMs: 1000,
    healthTimeoutMs: 3000,
    hashCheckMs: random.pick([500, 2000]),
    diskStallMs: random.pick([300, 2000]),
    historyKeptRevisions: random.pick([0, 20, 200]),
    historyKeptMs: 0,
    historyCheckMs: 500,
    historyGraceMs: 100,
    requestMaxMs: 2000,
    oldKeyRetentionMs: 1000,
  };
}

function drawWeather(random: Random): NetworkConditions {
  return {
    loss: random.chance(0.3) ? 0 : random.between(0, 0.3),
    duplication: random.chance(0.3) ? 0 : random.between(0, 0.2),
    reorder: random.chance(0.3) ? 0 : random.between(0, 0.3),
    detourUs: random.pick([5_000, 100_000, 1_000_000]),
    latencyUs: random.pick([200, 1_000, 5_000]),
    streamBreak: random.pick([0, 0.05, 0.3]),
    chunkDamage: random.pick([0, 0.02]),
  };
}

export function drawScenario(random: Random): Scenario {
  const later = random.fork("later");
  const votersWanted = random.pick([1, 2, 3, 3, 3, 4, 5, 5]);
  const hasChurn = random.chance(0.6);
  return {
    machines: votersWanted + random.integer(1, 2),
    votersWanted,
    clients: random.integer(3, 8),
    keys: random.pick([3, 10, 40]),
    thinkUs: random.pick([2_000, 20_000, 60_000]),
    safetyUs: random.integer(10, 25) * 1_000_000,
    faults: [
      ...FAULTS.filter(() => random.chance(0.5)),
      ...LATER_FAULTS.filter(() => later.chance(0.3)),
    ],
    faultEveryUs: random.pick([200_000, 600_000, 2_000_000]),
    churnEveryUs: hasChurn ? random.pick([700_000, 3_000_000]) : 0,
    transferEveryUs: random.pick([0, 1_000_000, 4_000_000]),
    conditions: drawWeather(random),
    diskUs: random.pick([100, 1_000, 5_000]),
    clockSkew: 0.1,
    wipedKeepTheirId: false,
    minorityStaysDown: random.chance(0.5),
    options: drawOptions(random),
    segmentBytes: random.pick([4 * 1024, 16 * 1024, 256 * 1024]),
    quietUs: later.integer(4, 12) * DAY_US,
    rounds: later.chance(0.2) ? 2 : 1,
  };
}

/** The mild network conditions under which the cluster must make progress. */
export const calmConditions: NetworkConditions = {
  loss: 0,
  duplication: 0,
  reorder: 0,
  detourUs: 0,
  latencyUs: 500,
  streamBreak: 0,
  chunkDamage: 0,
};
