/**
 * The types of a mutant: a historic bug that is put back into a copy of the source, so that the
 * shipped code needs no switch for it. Every mutant names the suite that must detect it.
 */
import type { BranchingScenario } from "../branching/world.test-kit.ts";

import type { ServiceScenario } from "../service/scenario.test-kit.ts";

export interface Edit {
  /** The file to edit, relative to node/src. */
  readonly file: string;
  /** The text to replace, which must occur exactly once in the file. */
  readonly find: string;
  readonly replace: string;
}

/** The mutant is detected by the simulation, which runs seeds until it finds a violation. */
export interface BySimulation {
  readonly suite: "simulation";
  /** Whether to simulate three shards instead of one cluster. */
  readonly isSharded?: boolean;
  /** One of these properties must be violated within `seedsMax` seeds. */
  readonly properties: readonly string[];
  /** Scenario parameters that override the ones drawn from the seed. */
  readonly scenario: Partial<BranchingScenario & ServiceScenario>;
  readonly seedsMax: number;
}

/** The mutant is detected by test files, of which at least the named test must fail. */
export interface ByTests {
  readonly suite: "golden" | "paper" | "unit" | "storage" | "auth";
  /** The test files, relative to the repository's root. */
  readonly files: readonly string[];
  readonly test: string;
}

export interface Mutant {
  readonly bug: string;
  /** Where the injected bug comes from: another project's issue, or the rule that it breaks. */
  readonly seenIn: string;
  readonly edits: readonly Edit[];
  readonly caughtBy: BySimulation | ByTests;
}

export interface Caught {
  /** The simulation property or the test that detected the injected bug (mutant). */
  readonly by: string;
  /** When the mutant was detected: the seed and steps, or how many tests ran before. */
  readonly after: string;
}

/** The cluster size and client load that most mutants are simulated with. */
export const THREE = { votersWanted: 3, machines: 3, clients: 4, thinkUs: 5_000 } as const;
export const FIVE = { votersWanted: 5, machines: 5, clients: 3, thinkUs: 20_000 } as const;

/** A very unreliable network that loses, duplicates, delays and reorders messages. */
export const ROUGH = {
  loss: 0.1,
  duplication: 0.3,
  reorder: 0.4,
  detourUs: 1_000_000,
  latencyUs: 20_000,
  streamBreak: 0,
  chunkDamage: 0,
};

const GOLDEN = "tests/simulation/golden/golden.test.ts";
const PAPER = "node/src/raft/paper.test.ts";

/**
 * Expects a golden script to detect the mutant.
 * @param test its name in golden.test.ts
 */
export function byGolden(test: string): ByTests {
  return { suite: "golden", files: [GOLDEN], test };
}

/**
 * Expects a test of a Raft paper rule to detect the mutant.
 * @param test as in paper.test.ts
 */
export function byPaper(test: string): ByTests {
  return { suite: "paper", files: [PAPER], test };
}

export function byUnit(file: string, test: string): ByTests {
  return {
    suite: "unit",
    files: [file],
    test,
  };
}
