/** Each breaks one rule of continuous backups. */
import { PROPERTIES } from "../archiver/restores.test-kit.ts";
import { calmConditions } from "../simulator/scenario.test-kit.ts";
import { type BySimulation, byUnit, type Mutant } from "./mutant.test-kit.ts";

const seenIn = "continuous backups, ADR 15";

function violates(...names: readonly (keyof typeof PROPERTIES)[]): BySimulation {
  const single = { votersWanted: 1, machines: 1, clients: 3, thinkUs: 40_000, rounds: 1 };
  return {
    suite: "simulation",
    properties: names.map((name) => PROPERTIES[name]),
    scenario: { ...single, isArchived: true, faults: [], conditions: calmConditions },
    seedsMax: 40,
  };
}

export const archiveBugs: readonly Mutant[] = [
  {
    bug: "members trim entries that aren't archived",
    seenIn,
    edits: [
      { file: "replica/snapshots/log-trimming.ts", find: "facts.archivedIndex ?? ", replace: "" },
    ],
    caughtBy: violates("noGap"),
  },
  {
    bug: "retention deletes what a running restore needs",
    seenIn,
    edits: [{ file: "archive/retention.ts", find: "[...expiring, ...inGrace]", replace: "[]" }],
    caughtBy: violates("restorable"),
  },
  {
    bug: "a key is released as soon as no live value needs it",
    seenIn,
    edits: [
      { file: "archive/write/needed-keys.ts", find: "until >= oldestIndex", replace: "false" },
    ],
    caughtBy: violates("keys"),
  },
  {
    bug: "a restore trusts a state sample although a range has moved since",
    seenIn,
    edits: [{ file: "archive/read/layout.ts", find: "[base, ...later]", replace: "[base]" }],
    caughtBy: { ...violates("restorable", "exact", "once", "layout"), isSharded: true },
  },
  {
    bug: "a restore undoes a move that the target hasn't adopted at its revision",
    seenIn,
    edits: [{ file: "archive/read/layout.ts", find: ": finishMoves(states)", replace: ": states" }],
    caughtBy: byUnit(
      "node/src/archive/read/layout.test.ts",
      "a forgotten release goes to its target, not to a canceled or a later copy",
    ),
  },
];
