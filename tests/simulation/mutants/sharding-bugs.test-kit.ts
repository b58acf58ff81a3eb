/** Mutants that each break one rule of sharding (docs/internals/sharding.md) or of its storage. */
import { PROPERTIES } from "../sharding/oracle.test-kit.ts";
import { SERIAL } from "../sharding/serial-history.test-kit.ts";
import { calmConditions } from "../simulator/scenario.test-kit.ts";
import { type BySimulation, byUnit, type Edit, type Mutant } from "./mutant.test-kit.ts";

const STEPS = "kv/apply/shard.ts";
const FENCE = "kv/shard/fence.ts";
const PLAN = "shards/moves/plan.ts";
const APPLY = "kv/apply/apply.ts";
const SEQUENCER = "kv/apply/sequencer.ts";
const STAMPER = "shards/ordering/stamper.ts";
const ORDER = "the order of revisions";
const PROTOCOL = "the move protocol";
/** The source cited by mutants that break the protocol for moving key ranges between shards. */
const REPLACED = "the move protocol, ADR 13";
const STORAGE = "ranges that return, ADR 13";

/** Declares that the sharded simulation must detect a bug through one of these properties. */
function violates(
  ...names: readonly (keyof typeof PROPERTIES | keyof typeof SERIAL)[]
): BySimulation {
  return {
    suite: "simulation",
    isSharded: true,
    properties: names.map((name) => ({ ...PROPERTIES, ...SERIAL })[name]),
    scenario: {
      votersWanted: 1,
      machines: 1,
      thinkUs: 20_000,
      diskUs: 2000,
      faults: [],
      conditions: calmConditions,
    },
    seedsMax: 40,
  };
}

function edit(file: string, find: string, replace = ""): Edit {
  return { file, find, replace };
}

/** A shard that misses a decision may lose a part of a write, a lease's end or a handover. */
const LOST_DECISION = [
  "atomic",
  "serial",
  "once",
  "nothingLost",
  "oneOwner",
  "watch",
  "past",
  "ends",
  "leaseEnds",
  "unlocks",
  "progress",
] as const;

const orderBugs: readonly Mutant[] = [
  {
    bug: "a shard numbers its writes by itself",
    seenIn: ORDER,
    edits: [edit(STAMPER, "let { revision } = grant;", "let { revision } = this.#state();")],
    caughtBy: violates("order", "header", "closed"),
  },
  {
    bug: "a read reports its own shard's last revision",
    seenIn: ORDER,
    edits: [edit("shards/host.ts", "revision: Math.max(closed, revision)", "revision")],
    caughtBy: violates("header"),
  },
  {
    bug: "a write uses a revision that was reserved before it arrived",
    seenIn: ORDER,
    edits: [
      edit(STAMPER, "{ term, count, watermark }", "{ term, count: count + 1, watermark }"),
      edit(
        STAMPER,
        "let { revision } = grant;",
        `let revision = count === 1 && tenure.spare || grant.revision;
        tenure.spare = grant.revision + count;`,
      ),
    ],
    caughtBy: violates("order", "header", "closed"),
  },
  {
    bug: "a stamp is valid in a later term",
    seenIn: ORDER,
    edits: [edit(APPLY, "stamp.term !== view.term || ")],
    caughtBy: byUnit(
      "node/src/kv/apply/sequencer.test.ts",
      "a write changes nothing without a stamp, or with one that is old, of another term or ahead of a decision",
    ),
  },
  {
    bug: "shard 0 lets a deposed leader close a revision",
    seenIn: ORDER,
    edits: [edit(SEQUENCER, "term < known.term && replacesTerm !== known.term", "false")],
    caughtBy: byUnit(
      "node/src/kv/apply/sequencer.test.ts",
      "a replaced leader gets no revision, unless it has proved the recorded term obsolete",
    ),
  },
  {
    bug: "a revision is closed before the earlier writes are applied",
    seenIn: ORDER,
    edits: [edit(STAMPER, "closing = tenure.settled.then", "closing = Promise.resolve().then")],
    caughtBy: violates("past", "closed", "watch"),
  },
  {
    bug: "a revision is closed although an earlier write's outcome is unknown",
    seenIn: ORDER,
    edits: [edit(STAMPER, "Math.max(after, tenure.unknown)", "after")],
    caughtBy: violates("past", "closed", "watch"),
  },
  {
    bug: "a list reads at the highest revision that one of its shards has closed",
    seenIn: ORDER,
    edits: [
      edit("shards/routing/reads.ts", "Math.min(...shards.map(", "Math.max(...shards.map("),
      edit("shards/routing/reads.ts", "await piece.shard.reach(revision, deadline);"),
    ],
    caughtBy: violates("past", "closed"),
  },
  {
    bug: "a reservation for writes omits the decisions before it",
    seenIn: ORDER,
    edits: [
      edit(
        "shards/ordering/sequencer.ts",
        "(latest <= applied)",
        "(latest <= applied || count > 0)",
      ),
    ],
    caughtBy: violates(...LOST_DECISION),
  },
  {
    bug: "a write overtakes a decision whose proposal was rejected",
    seenIn: ORDER,
    edits: [edit(APPLY, "stamp.after <= view.revision && ")],
    caughtBy: violates(...LOST_DECISION),
  },
  {
    bug: "a shard releases an overdue part without telling shard 0",
    seenIn: ORDER,
    edits: [edit(STAMPER, 'step.type === "expire" ? step.watermark : 0', "0")],
    caughtBy: violates("atomic", "serial", "once"),
  },
  {
    bug: "shard 0 commits a write whose part was released",
    seenIn: ORDER,
    edits: [edit(SEQUENCER, "shards.some(isReleased)", "false")],
    caughtBy: violates("atomic", "serial", "once"),
  },
  {
    bug: "a write ignores the locks of a prepared part",
    seenIn: ORDER,
    edits: [edit(APPLY, "isLocked(view, locks)", "false")],
    caughtBy: violates("atomic", "serial"),
  },
  {
    bug: "a transaction commits after the lease of a compared key has ended",
    seenIn: ORDER,
    edits: [edit(SEQUENCER, "ended.some(({ isRequired }) => isRequired)", "false")],
    caughtBy: violates("atomic", "serial"),
  },
  {
    bug: "a range is handed over while a prepared part has a lock in it",
    seenIn: ORDER,
    edits: [edit(STEPS, "hasLockIn(view, move) ? null : revision", "revision")],
    caughtBy: violates("nothingLost", "closed", "forward"),
  },
];

export const shardingBugs: readonly Mutant[] = [
  ...orderBugs,
  {
    bug: "the target adopts a range that the source hasn't released",
    seenIn: PROTOCOL,
    edits: [edit(STEPS, '    [move.from, { type: "release", move, size }],\n')],
    caughtBy: violates("oneOwner", "nothingLost", "closed"),
  },
  {
    bug: "the source releases a range before its last changes are copied",
    seenIn: PROTOCOL,
    edits: [edit(PLAN, "cursor.revision <= settledAt", "false")],
    caughtBy: violates("nothingLost"),
  },
  {
    bug: "only the router checks who owns a key",
    seenIn: PROTOCOL,
    edits: [edit(APPLY, "if (isFenced)", "if (false)")],
    caughtBy: violates("nothingLost"),
  },
  {
    bug: "the target keeps its copies of the keys of a lease that has ended",
    seenIn: PROTOCOL,
    edits: [edit("kv/apply/lease.ts", "sink.load(key, undefined, record);")],
    // Storage asserts that a lease ends without keys.
    caughtBy: { ...violates(), properties: [PROPERTIES.nothingLost, "no crash without a cause"] },
  },
  {
    bug: "the target installs a batch out of order",
    seenIn: PROTOCOL,
    edits: [edit(STEPS, " || incoming.steps !== steps")],
    caughtBy: violates("nothingLost"),
  },
  {
    bug: "the source thaws a range without telling shard 0",
    seenIn: PROTOCOL,
    edits: [edit(STAMPER, "return step.revision + 1;", "return 0;")],
    caughtBy: violates("nothingLost", "oneOwner"),
  },
  {
    bug: "a tenure ends at the revision of the freeze",
    seenIn: PROTOCOL,
    edits: [
      edit(
        STEPS,
        "{ move: move.id, until, target:",
        "{ move: move.id, until: state.frozen.revision, target:",
      ),
    ],
    caughtBy: violates("closed", "past", "watch", "progress"),
  },
  {
    bug: "idempotency records don't move with their keys",
    seenIn: REPLACED,
    edits: [edit("shards/moves/read-batch.ts", "belongsTo(range, one)", "false")],
    caughtBy: violates("once"),
  },
  {
    bug: "a range returns without the idempotency records of its time away",
    seenIn: REPLACED,
    edits: [
      edit(
        STEPS,
        "view.recordOf(record) === null",
        "view.recordOf(record) === null && !state.past.some((one) => overlaps(one, incoming.move))",
      ),
    ],
    caughtBy: violates("once"),
  },
  {
    bug: "watches see the deletions of a purge",
    seenIn: PROTOCOL,
    edits: [edit(FENCE, " && revision < one.until")],
    caughtBy: violates("watch"),
  },
  {
    bug: "the target serves revisions from before its tenure",
    seenIn: PROTOCOL,
    edits: [edit(STEPS, "since: until,", "since: move,")],
    caughtBy: violates("past", "intact", "watch"),
  },
  {
    bug: "a late freeze is accepted, and never thaws",
    seenIn: REPLACED,
    edits: [
      edit(
        STEPS,
        "move.id <= state.decided.move || state.frozen !== null",
        "state.frozen !== null",
      ),
      edit(PLAN, "facts.isFreezeOverdue", "false"),
    ],
    caughtBy: violates("ends"),
  },
  {
    bug: "two tenures share a segment of the history",
    seenIn: STORAGE,
    edits: [edit("mvcc/history/segments.ts", ", settings.sharding?.splitAt ?? 0")],
    caughtBy: violates("past", "intact"),
  },
  {
    bug: "a compaction deletes a large value that has returned",
    seenIn: STORAGE,
    edits: [
      edit("mvcc/write/pending-effects.ts", "this.#revive(valueKey(key, record.modRevision))"),
    ],
    caughtBy: violates("intact"),
  },
  {
    bug: "a read in a past tenure sees the rows of a later one",
    seenIn: STORAGE,
    edits: [edit(FENCE, "return purgedAt ?? ", "return ")],
    caughtBy: violates("past", "intact"),
  },
];
