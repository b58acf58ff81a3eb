/** Historic bugs of disks: what a crash, a failed sync or corruption may leave behind. */
import { byUnit, type Mutant, THREE } from "./mutant.test-kit.ts";

const LOST = ["what is durable stays", "term and vote survive"] as const;
const LOG_TEST = "node/src/storage/log/log.test.ts";
const byOverlayFuzz = byUnit(
  "node/src/storage/write-behind.test.ts",
  "results and reads match a state machine without it, with slow disks and power cuts",
);

export const storageBugs: readonly Mutant[] = [
  {
    bug: "an append is reported durable without a sync",
    seenIn: "etcd #14370, NATS (Jepsen 2025)",
    edits: [
      {
        file: "storage/log/appender.ts",
        find: "    file.write(chunks, position, (error) => {\n",
        replace:
          "    file.write(chunks, position, () => {});\n" +
          "    void Promise.resolve(undefined).then((error) => {\n",
      },
    ],
    caughtBy: {
      suite: "simulation",
      properties: [...LOST, "no crash without a cause"],
      scenario: { votersWanted: 3, machines: 3, faults: ["crash"], faultEveryUs: 200_000 },
      seedsMax: 10,
    },
  },
  {
    bug: "after a sync that failed the process goes on",
    seenIn: "PostgreSQL, fsyncgate 2018",
    edits: [
      {
        file: "storage/log/appender.ts",
        find: "      if (error !== undefined) {\n",
        replace: "      if (error !== undefined && position < 0) {\n",
      },
    ],
    caughtBy: {
      suite: "simulation",
      properties: [...LOST, "no crash without a cause"],
      scenario: {
        votersWanted: 3,
        machines: 3,
        faults: ["failedSync", "crash"],
        faultEveryUs: 200_000,
      },
      seedsMax: 20,
    },
  },
  {
    bug: "a bad record in the middle of the log is treated as its tail",
    seenIn: "NATS, Jepsen 2025",
    edits: [
      {
        file: "storage/log/segment-scan.ts",
        find: "  if (written < end) return 0;\n",
        replace: "  if (bytes.length > 0) return Math.max(0, written + 1 - end);\n",
      },
    ],
    caughtBy: {
      suite: "simulation",
      properties: LOST,
      scenario: { votersWanted: 5, machines: 6, churnEveryUs: 0, faults: ["flipBit", "misdirect"] },
      seedsMax: 30,
    },
  },
  {
    bug: "a torn write is read as an entry",
    seenIn: "NATS, Jepsen 2025",
    edits: [
      {
        file: "storage/log/segment-scan.ts",
        find: "    if (!isWhole || payloadCrc(payload, salt) !== header.payloadCrc) break;",
        replace: "    if (!isWhole) break;",
      },
    ],
    caughtBy: {
      suite: "storage",
      files: [LOG_TEST],
      test: "a torn last frame is truncated with a notice, and the log stays usable",
    },
  },
  {
    bug: "a write that landed elsewhere goes unnoticed",
    seenIn: "Protocol-Aware Recovery (FAST 2018)",
    edits: [
      {
        file: "storage/log/segment-scan.ts",
        find: "    if (header.position !== position || header.ordinal !== ordinal) {",
        replace: "    if (header.position < 0) {",
      },
    ],
    caughtBy: {
      suite: "storage",
      files: [LOG_TEST],
      test: "a misdirected write that overwrote an earlier frame is detected",
    },
  },
  {
    bug: "a power cut leaves the state with a gap",
    seenIn: "this repository, until December 2026",
    edits: [
      {
        file: "storage/engine/rocksdb-directories.ts",
        find: "    removeUnprovenLog(realFiles, path);\n",
        replace: "",
      },
    ],
    caughtBy: {
      suite: "storage",
      files: ["node/src/storage/engine/rocksdb-wal.test.ts"],
      test: "a power cut that loses the end of an older write-ahead log leaves no gap in the state",
    },
  },
  {
    bug: "a row that cannot be read is served as absent",
    seenIn: "Protocol-Aware Recovery (FAST 2018)",
    edits: [
      {
        file: "mvcc/read/state-reader.ts",
        find:
          "    const values = this.#engine.getMany(stored, READ_MS_MAX);\n" +
          "    const records = values.map(",
        replace:
          "    let values: readonly (Uint8Array | undefined)[] = [];\n" +
          "    try {\n      values = this.#engine.getMany(stored);\n    } catch {\n" +
          "      values = stored.map(() => undefined);\n    }\n" +
          "    const records = values.map(",
      },
    ],
    caughtBy: {
      suite: "storage",
      files: ["node/src/mvcc/corruption.test.ts"],
      test: "with any one row corrupt, every read returns correct data or fails",
    },
  },
  {
    bug: "the name of a new segment is not synced",
    seenIn: "All File Systems Are Not Created Equal (OSDI 2014)",
    edits: [
      {
        file: "storage/log/segment.ts",
        find: "    files.syncDirectory(directory);\n    return new Segment(",
        replace: "    return new Segment(",
      },
    ],
    caughtBy: {
      suite: "simulation",
      properties: [...LOST, "no crash without a cause"],
      scenario: {
        votersWanted: 3,
        machines: 3,
        faults: ["crash", "crashAll"],
        faultEveryUs: 200_000,
        segmentBytes: 4096,
      },
      seedsMax: 10,
    },
  },
  {
    bug: "a frame that a killed process left unsynced counts as durable after its restart",
    seenIn: "this repository, until December 2026",
    edits: [{ file: "storage/log/log.ts", find: "    last?.sync();\n", replace: "" }],
    caughtBy: byUnit(
      LOG_TEST,
      "entries that a killed process left in the page cache survive a power cut after the next start",
    ),
  },
  {
    bug: "the overlay applies an entry that the local log may still lose",
    seenIn: "the write-ahead rule (ARIES)",
    edits: [
      {
        file: "storage/write-behind.ts",
        find: "      if (!this.#client.isDurable(index)) return false;\n",
        replace: "",
      },
    ],
    caughtBy: byUnit(
      "node/src/storage/write-behind.test.ts",
      "an entry isn't applied before the local log has it, even if it's committed",
    ),
  },
  {
    bug: "the overlay skips the entries that were in the log before a restart",
    seenIn: "this repository, December 2026",
    edits: [{ file: "storage/write-behind.ts", find: "entries.length !== count || ", replace: "" }],
    caughtBy: byUnit(
      "node/src/storage/write-behind.test.ts",
      "entries from before a restart are applied ahead of those that were appended after it",
    ),
  },
  {
    bug: "a retry is applied again while only the overlay knows its first attempt",
    seenIn: "the Raft thesis, §6.3",
    edits: [{ file: "mvcc/overlay/overlay.ts", find: " || this.#ids.has(name)", replace: "" }],
    caughtBy: byOverlayFuzz,
  },
  {
    bug: "a list misses the writes that only the overlay has",
    seenIn: "linearizability (Herlihy and Wing 1990)",
    edits: [
      {
        file: "mvcc/overlay/overlay-reader.ts",
        find: "    if (!isAhead) return await this.#stored.scan(request);\n",
        replace: "    if (!isAhead || asked === null) return await this.#stored.scan(request);\n",
      },
    ],
    caughtBy: {
      suite: "simulation",
      properties: ["linearizable reads"],
      scenario: { ...THREE, faults: ["stall"] },
      seedsMax: 10,
    },
  },
];
