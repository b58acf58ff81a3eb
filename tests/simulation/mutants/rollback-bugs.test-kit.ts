/** Mutants that each ignore a sign of a disk that went back in time, or of a broken link. */
import { ROLLBACK_PROPERTIES } from "../branching/rollback.test-kit.ts";
import type { BySimulation, Mutant } from "./mutant.test-kit.ts";

const LINEAGE = "replica/checks/lineage-check.ts";
const HOME = "shards/ordering/rollback-check.ts";
const seenIn = "ADR 20";

function violates(
  scenario: BySimulation["scenario"],
  ...names: readonly (keyof typeof ROLLBACK_PROPERTIES)[]
): BySimulation {
  return {
    suite: "simulation",
    properties: names.map((name) => ROLLBACK_PROPERTIES[name]),
    scenario: { shards: 1, votersWanted: 3, isArchived: false, ...scenario },
    seedsMax: 100,
  };
}

export const rollbackBugs: readonly Mutant[] = [
  {
    bug: "a member with proof of another history goes on serving",
    seenIn,
    edits: [{ file: LINEAGE, find: "      this.stop(reason, fork.index);\n", replace: "" }],
    caughtBy: violates({ incident: "volumes", votersWanted: 5 }, "oneHistory"),
  },
  {
    bug: "a follower assumes that committed entries match",
    seenIn,
    edits: [
      { file: LINEAGE, find: "FEATURE_VERSION_MIN = 2;", replace: "FEATURE_VERSION_MIN = 99;" },
      // The real transport closes the connection instead, and the simulated one can't.
      {
        file: "replica/peer-intake.ts",
        find: "throw new DecodeError(problem);",
        replace: "return;",
      },
    ],
    caughtBy: violates({ incident: "volumes" }, "oneHistory", "kept"),
  },
  {
    bug: "a leader insists on the entries that an old follower has lost",
    seenIn,
    edits: [
      { file: "raft/tracker.ts", find: "if (peer.matchIndex <= hint) return;", replace: "return;" },
    ],
    caughtBy: violates({ incident: "follower" }, "serves"),
  },
  {
    bug: "a rolled-back shard 0 outruns the shards that could prove its loss",
    seenIn,
    edits: [
      { file: HOME, find: "(absentSince(settings, shard) ?? revision)", replace: "revision" },
    ],
    caughtBy: violates({ incident: "shard", shards: 2, votersWanted: 1 }, "oneMoment"),
  },
  {
    bug: "a rolled-back cluster begins a new timeline instead of stopping",
    seenIn,
    edits: [{ file: "archive/history.ts", find: "(hasLostEntries)", replace: "(false)" }],
    caughtBy: violates({ incident: "shard", votersWanted: 1, isArchived: true }, "archived"),
  },
  {
    bug: "a leader that can't reach shard 0 keeps its leadership",
    seenIn,
    edits: [
      {
        file: "replica/housekeeping.ts",
        find: "return best?.id ?? null;",
        replace: "return null;",
      },
    ],
    caughtBy: violates({ incident: "link", shards: 2 }, "serves"),
  },
];
