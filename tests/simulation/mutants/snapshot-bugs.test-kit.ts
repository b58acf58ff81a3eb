/** Historic bugs of snapshots and of trimming the log. */
import { byGolden, byUnit, type Mutant } from "./mutant.test-kit.ts";

/** A scenario in which members fall so far behind that they need a snapshot. */
const SNAPSHOTS = {
  votersWanted: 3,
  machines: 4,
  clients: 5,
  thinkUs: 2_000,
  faults: ["cutOff", "crash"],
  faultEveryUs: 600_000,
} as const;

const INSTALL_RACE = "node/src/replica/snapshots/install-race.test.ts";

export const snapshotBugs: readonly Mutant[] = [
  {
    bug: "a snapshot leaves the learners out of its configuration",
    seenIn: "etcd #9087, #10864",
    edits: [
      {
        file: "mvcc/snapshot/export.ts",
        find: "      configuration: options.configuration,",
        replace:
          "      configuration: { members: options.configuration.members.filter(" +
          '({ role }) => role === "voter") },',
      },
    ],
    caughtBy: {
      suite: "simulation",
      properties: ["members by the log"],
      scenario: { votersWanted: 3, machines: 5, churnEveryUs: 300_000, faults: [] },
      seedsMax: 20,
    },
  },
  {
    bug: "the announcement of a snapshot forgets which members were demoted",
    seenIn: "this repository, 31f49dd",
    edits: [
      {
        file: "transport/snapshot/frames.ts",
        find: "  return decode(beginFormat, body);",
        replace:
          "  const begin = decode(beginFormat, body);\n" +
          "  for (const member of begin.metadata.configuration.members) delete member.demoted;\n" +
          "  return begin;",
      },
    ],
    caughtBy: {
      suite: "simulation",
      properties: ["a whole snapshot is taken", "members by the log"],
      scenario: { votersWanted: 3, machines: 5, churnEveryUs: 300_000 },
      seedsMax: 30,
    },
  },
  {
    bug: "the core goes on while the store switches to a snapshot",
    seenIn: "etcd #18055",
    edits: [
      {
        file: "replica/replica.ts",
        find: "        paused: () => this.#receiver.installing,",
        replace: "        paused: () => this.#receiver.installing && this.#leaderChanges < 0,",
      },
    ],
    caughtBy: byUnit(
      INSTALL_RACE,
      "log entries that arrive during a snapshot install aren't written to disk before the install finishes",
    ),
  },
  {
    bug: "messages that waited are handled between an install and the core's word of it",
    seenIn: "etcd #18055",
    edits: [
      {
        file: "replica/replica.ts",
        find: '    this.#loop.inputFirst({ type: "snapshotInstalled", snapshot });',
        replace: '    this.#loop.input({ type: "snapshotInstalled", snapshot });',
      },
    ],
    caughtBy: byUnit(
      INSTALL_RACE,
      "appends that arrive during a snapshot install are processed afterwards, and only newer entries are written",
    ),
  },
  {
    bug: "a snapshot that the log already holds throws the entries after it away",
    seenIn: "Raft §7",
    edits: [
      {
        file: "raft/replication/snapshot.ts",
        find: "  if (node.log.term(index) === term) {\n",
        replace: "  if (node.log.term(index) === term && node.ticks < 0) {\n",
      },
    ],
    caughtBy: byUnit(
      "node/src/raft/raft.test.ts",
      "installing a snapshot whose last entry is in the log keeps the later entries",
    ),
  },
  {
    bug: "a write that is repeated after a snapshot takes effect twice",
    seenIn: "thesis §6.3",
    edits: [
      {
        file: "mvcc/snapshot/export.ts",
        find: "end: Uint8Array.of(TAG_END),",
        // 0x09 is TAG_IDEMPOTENCY, so the snapshot omits the idempotency records.
        replace: "end: Uint8Array.of(0x09),",
      },
    ],
    caughtBy: {
      suite: "storage",
      files: ["node/src/mvcc/write/idempotency.test.ts"],
      test: "a retry after a snapshot is not applied again",
    },
  },
  {
    bug: "a snapshot that failed counts as installed",
    seenIn: "etcd-io/raft",
    edits: [
      {
        file: "raft/replication/snapshot.ts",
        find: "  if (report.delivered) {",
        replace: "  if (report.index > 0) {",
      },
    ],
    caughtBy: byGolden("failed snapshot is sent again after a heartbeat"),
  },
  {
    bug: "a snapshot is named current before it is durable",
    seenIn: "thesis §5.1",
    edits: [
      {
        file: "mvcc/snapshot/import.ts",
        find: "    this.#engine.write(batch, { sync: true });",
        replace: "    this.#engine.write(batch, { sync: false });",
      },
    ],
    caughtBy: {
      suite: "simulation",
      properties: ["no crash without a cause", "what is durable stays"],
      scenario: { ...SNAPSHOTS, faults: ["cutOff", "crash", "crashAll"], faultEveryUs: 200_000 },
      seedsMax: 30,
    },
  },
  {
    bug: "the log gives way to a snapshot before that is the state",
    seenIn: "thesis §5.1",
    edits: [
      {
        file: "storage/log-and-state.ts",
        find:
          "    writeCurrent(files, this.#member, " +
          "{ ...current, pendingSnapshot: { index, term } });\n",
        replace: "    if (this.log.termAt(index) !== term) this.log.reset(index, term);\n",
      },
    ],
    caughtBy: {
      suite: "storage",
      files: ["node/src/storage/power-cuts.test.ts"],
      test: "a snapshot is installed completely or not at all, whenever the power fails",
    },
  },
  {
    bug: "the log is trimmed before the state that needs it no more is durable",
    seenIn: "this repository's design",
    edits: [
      {
        file: "storage/log-and-state.ts",
        find: "      this.#state.sync();\n      this.log.trim(target);",
        replace: "      this.log.trim(target);",
      },
    ],
    caughtBy: {
      suite: "simulation",
      properties: ["no crash without a cause", "what is durable stays"],
      scenario: {
        votersWanted: 3,
        machines: 3,
        thinkUs: 2_000,
        faults: ["crash", "crashAll"],
        faultEveryUs: 200_000,
        segmentBytes: 4096,
      },
      seedsMax: 10,
    },
  },
];
