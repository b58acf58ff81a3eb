/** Historic bugs of the state machine: applying, compaction, equality of replicas. */
import { byUnit, type Mutant, THREE } from "./mutant.test-kit.ts";

const CRASHES = {
  votersWanted: 3,
  machines: 3,
  faults: ["crash"],
  faultEveryUs: 200_000,
} as const;

const REMOVES_EVENT_OF_COMPACT_REVISION = {
  file: "mvcc/history/compaction.ts",
  find: "keyOf({ revision: target, sub: 0 })",
  replace: "keyOf({ revision: (target + 1) as never, sub: 0 })",
};

export const stateBugs: readonly Mutant[] = [
  {
    bug: "the applied index is saved apart from the data",
    seenIn: "etcd 3.5, #13766",
    edits: [
      {
        file: "mvcc/write/pending-effects.ts",
        find:
          "    this.#batch.put(STATS_KEY, encodeStats(this.stats));\n" +
          "    this.#engine.write(this.#batch, options);",
        replace:
          "    this.#engine.write(this.#batch, options);\n" +
          "    this.#batch.put(STATS_KEY, encodeStats(this.stats));\n" +
          "    this.#engine.write(this.#batch, options);",
      },
    ],
    caughtBy: {
      suite: "simulation",
      properties: ["same state", "no crash without a cause", "one revision per command"],
      scenario: CRASHES,
      seedsMax: 20,
    },
  },
  {
    bug: "a compaction removes versions that reads can still reach",
    seenIn: "etcd #17780 and its kind",
    edits: [
      {
        file: "mvcc/history/segments.ts",
        find: "segments.findIndex((segment) => segment <= compactRevision + 1);",
        replace: "segments.findIndex((segment) => segment <= revision + 1);",
      },
    ],
    caughtBy: {
      suite: "simulation",
      properties: ["reads of the past", "scans at one revision", "same state"],
      scenario: { ...THREE, faults: [] },
      seedsMax: 10,
    },
  },
  {
    bug: "a compaction removes the event of the compacted revision itself",
    seenIn: "etcd #18089, #19179",
    edits: [REMOVES_EVENT_OF_COMPACT_REVISION],
    caughtBy: {
      suite: "storage",
      files: ["node/src/mvcc/history/compaction.test.ts"],
      test: "compaction removes everything that no read can reach",
    },
  },
  {
    bug: "the revision falls after a crash in a compaction",
    seenIn: "etcd #17780",
    edits: [
      REMOVES_EVENT_OF_COMPACT_REVISION,
      {
        file: "mvcc/state-machine.ts",
        find: "    if (revision === stats.revision) return;\n",
        replace:
          "    stats.revision = revision as typeof stats.revision;\n" +
          "    if (revision === stats.revision) return;\n",
      },
    ],
    caughtBy: {
      suite: "storage",
      files: ["node/src/mvcc/history/compaction.test.ts"],
      test: "a compaction deletes the history segments that no remaining revision needs",
    },
  },
  {
    bug: "the versions that one revision superseded are split over two history segments",
    seenIn: "this repository's design",
    edits: [
      {
        file: "mvcc/write/pending-effects.ts",
        find: "      this.#sub += 1;\n",
        replace: "      this.#sub += 1;\n      this.#segment.advance(this.stats);\n",
      },
    ],
    caughtBy: {
      suite: "storage",
      files: ["node/src/mvcc/history/compaction.test.ts"],
      test: "the MVCC history is divided into size-limited segments that survive a restart and never split a revision",
    },
  },
  {
    bug: "a historical read searches in the newest history segment only",
    seenIn: "this repository's design",
    edits: [
      {
        file: "mvcc/history/segments.ts",
        find: "    if (segment <= revision + 1) return;\n",
        replace: "    if (segment > 0) return;\n",
      },
    ],
    caughtBy: {
      suite: "simulation",
      properties: ["reads of the past", "scans at one revision"],
      scenario: { ...THREE, faults: [] },
      seedsMax: 10,
    },
  },
  {
    bug: "a range in a command sees another state on each member",
    seenIn: "etcd #18667, PR 21432",
    edits: [
      {
        file: "mvcc/state-machine.ts",
        find: "    if (readsRange(command) && this.#effects.operations > 0) this.#write();\n",
        replace: "",
      },
    ],
    caughtBy: {
      suite: "simulation",
      properties: [
        "same state",
        "same response everywhere",
        "one revision per command",
        "scans at one revision",
      ],
      scenario: { ...THREE, thinkUs: 1_000, clients: 8, faults: [] },
      seedsMax: 10,
    },
  },
  {
    bug: "entries are applied again after a restart",
    seenIn: "etcd 3.5, #13766",
    edits: [
      {
        file: "mvcc/state-machine.ts",
        find: "    assertLastEvent(engine, stats);\n    const configuration",
        replace:
          "    if (stats.appliedIndex > 1) {\n" +
          "      stats.appliedIndex = toLogIndex(stats.appliedIndex - 1);\n    }\n" +
          "    assertLastEvent(engine, stats);\n    const configuration",
      },
    ],
    caughtBy: {
      suite: "simulation",
      properties: ["same state", "one revision per command", "compaction by the log"],
      scenario: CRASHES,
      seedsMax: 3,
    },
  },
  {
    bug: "a replica whose state differs is not noticed",
    seenIn: "etcd 3.5, #13766 (no corruption check by default)",
    edits: [
      {
        file: "mvcc/state-machine.ts",
        find: "    if (actual === undefined) return null;\n",
        replace: "    if (actual === undefined || actual >= 0) return null;\n",
      },
    ],
    caughtBy: {
      suite: "storage",
      files: ["node/src/mvcc/state-machine.test.ts"],
      test: "every replica records its state hash at the same indexes, and keeps the latest",
    },
  },
  {
    bug: "the corruption check takes the leader's hash for the right one",
    seenIn: "this repository, until December 2026",
    edits: [
      {
        file: "replica/checks/hash-check.ts",
        find: 'this.#options.propose({ type: "verifyHash", index, hash: majority })',
        replace:
          'this.#options.propose({\n      type: "verifyHash",\n      index,\n' +
          "      hash: round.reports.get(this.#options.self)?.hash ?? majority,\n    })",
      },
    ],
    caughtBy: byUnit(
      "node/src/replica/checks/hash-check.test.ts",
      "the leader proposes the majority's hash, not its own",
    ),
  },
  {
    bug: "a copy that a corrupt leader sent counts as proof against a healthy replica",
    seenIn: "this repository's design",
    edits: [
      {
        file: "replica/checks/hash-check.ts",
        find: "if (report?.isCopy === false) proofs",
        replace: "if (report !== undefined) proofs",
      },
    ],
    caughtBy: byUnit(
      "node/src/replica/checks/hash-comparison.test.ts",
      "a corrupt leader and a member restored from its snapshot can't outvote a healthy replica",
    ),
  },
];
