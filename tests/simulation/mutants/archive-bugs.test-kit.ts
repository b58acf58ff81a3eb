/** Mutants that each break one rule of continuous backups. */
import { PROPERTIES } from "../archiver/restores.test-kit.ts";
import { PROPERTIES as BRANCHING, type BranchingScenario } from "../branching/world.test-kit.ts";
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

const oneHistory = "one history, ADR 16";

function whenBranching(
  scenario: Partial<BranchingScenario>,
  ...names: readonly (keyof typeof BRANCHING)[]
): BySimulation {
  return {
    suite: "simulation",
    properties: names.map((name) => BRANCHING[name]),
    scenario: { isBranching: true, shards: 1, votersWanted: 1, ...scenario },
    seedsMax: 300,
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
    bug: "a restore to a time cuts each shard's log by its own clock",
    seenIn,
    edits: [
      {
        file: "archive/read/layout.ts",
        find: "await commonTarget(asked)",
        replace: "asked.target",
      },
    ],
    caughtBy: byUnit(
      "node/src/archive/read/layout.test.ts",
      "a restore to a time takes all shards to shard 0's revision then, or to the nearest one that all have",
    ),
  },
  {
    bug: "a rolled-back disk uploads a second history into its timeline",
    seenIn: oneHistory,
    edits: [
      {
        file: "archive/history.ts",
        find: "const reason = findDivergence(tail, position);",
        replace: "const reason = null;",
      },
    ],
    caughtBy: whenBranching({ events: ["rollback"] }, "restorable", "exact", "stays"),
  },
  {
    bug: "a leader doesn't look for a clone after an upload",
    seenIn: oneHistory,
    edits: [
      { file: "archive/write/log-archiver.ts", find: "await this.#events.verify();", replace: "" },
    ],
    caughtBy: whenBranching(
      { events: ["rival clone"], thinkUs: 1_000_000 },
      "restorable",
      "exact",
      "stays",
    ),
  },
  {
    bug: "a clone's shard 0 uploads beside the original's other shards",
    seenIn: oneHistory,
    edits: [
      {
        file: "archive/write/tenure.ts",
        find: "#haveShardsFollowed = false",
        replace: "#haveShardsFollowed = true",
      },
    ],
    caughtBy: whenBranching({ events: ["rival clone"], shards: 2 }, "exact"),
  },
  {
    bug: "a restore of shards drops archived writes without naming them",
    seenIn,
    edits: [
      { file: "archive/store-catalog.ts", find: "end.dropped.length === 0", replace: "true" },
    ],
    caughtBy: whenBranching({ events: ["shard outage"], shards: 2 }, "complete"),
  },
  {
    bug: "a restore of shards takes one for idle although it has reserved revisions",
    seenIn,
    edits: [{ file: "archive/read/store-end.ts", find: "? step.count :", replace: "? 0 :" }],
    caughtBy: whenBranching({ events: ["shard outage"], shards: 2 }, "exact"),
  },
  {
    bug: "a restore of shards takes one for idle although it lacks its part of a transaction",
    seenIn,
    edits: [
      { file: "archive/read/store-end.ts", find: "step.shards.includes(shard)", replace: "false" },
    ],
    caughtBy: byUnit(
      "node/src/archive/read/store-end.test.ts",
      "a shard is idle until shard 0 gives it a revision that its archive lacks",
    ),
  },
  {
    bug: "a recovery uses the survivor although the archive is ahead",
    seenIn: oneHistory,
    edits: [
      {
        file: "archive/history.ts",
        find: 'isAhead || isRolledBack ? "branch" : "continue"',
        replace: '"continue"',
      },
    ],
    caughtBy: whenBranching({ events: ["lost quorum"] }, "newest"),
  },
  {
    bug: "a replaced primary that has lost its disks is restored writable",
    seenIn: oneHistory,
    edits: [
      {
        file: "archive/history.ts",
        find: "return fencesOver(history, store).length > 0;",
        replace: "return false;",
      },
    ],
    caughtBy: whenBranching({ events: ["forced promotion"] }, "replaced"),
  },
  {
    bug: "a replaced primary accepts writes before it has listed the archive",
    seenIn: oneHistory,
    edits: [
      { file: "archive/write/write-hold.ts", find: "setup.destination === null", replace: "true" },
    ],
    caughtBy: whenBranching({ events: ["forced promotion"] }, "replaced"),
  },
  {
    bug: "a canceled demotion ends before that is archived",
    seenIn: oneHistory,
    edits: [
      {
        file: "archive/write/archiver.ts",
        find: "archive === undefined || isCopy",
        replace: "true",
      },
    ],
    caughtBy: whenBranching({ events: ["canceled switch"] }, "lossless"),
  },
  {
    bug: "a canceled demotion ends without a look for a standby's fence",
    seenIn: oneHistory,
    edits: [
      { file: "archive/write/log-archiver.ts", find: "await this.#events.verify();", replace: "" },
      {
        file: "archive/write/leadership.ts",
        find: 'await this.tenure.check("lineage");',
        replace: "",
      },
    ],
    caughtBy: whenBranching({ events: ["canceled switch"] }, "lossless"),
  },
  {
    bug: "a standby ignores the fence of another one",
    seenIn: oneHistory,
    edits: [{ file: "archive/history.ts", find: "id !== standby", replace: "false" }],
    caughtBy: whenBranching({ events: ["switch"] }, "oneStandby"),
  },
  {
    bug: "a restore's first revision ignores the other timelines",
    seenIn: oneHistory,
    edits: [
      {
        file: "archive/history.ts",
        find: "return history.flatMap(({ firstRevision,",
        replace: "return history.slice(0, 1).flatMap(({ firstRevision,",
      },
      {
        file: "archive/history.ts",
        find: "isBehind ? revisionAbove(firsts, nowMs) : 0",
        replace: "0",
      },
    ],
    caughtBy: whenBranching({ events: ["restore"], clockErrorMs: 3_600_000 }, "forward"),
  },
];
