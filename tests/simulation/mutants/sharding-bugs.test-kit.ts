/** Mutants that each break one rule of a move (docs/internals/sharding.md) or of its storage. */
import { PROPERTIES } from "../sharding/oracle.test-kit.ts";
import { calmConditions } from "../simulator/scenario.test-kit.ts";
import type { BySimulation, Edit, Mutant } from "./mutant.test-kit.ts";

const STEPS = "kv/apply/shard.ts";
const FENCE = "kv/shard/fence.ts";
const PLAN = "shards/moves/plan.ts";
const PROTOCOL = "the move protocol";
/** The source cited by mutants that break the protocol for moving key ranges between shards. */
const REPLACED = "the move protocol, ADR 13";
const STORAGE = "ranges that return, ADR 13";

/** Declares that the sharded simulation must detect a bug through one of these properties. */
function violates(...names: readonly (keyof typeof PROPERTIES)[]): BySimulation {
  return {
    suite: "simulation",
    isSharded: true,
    properties: names.map((name) => PROPERTIES[name]),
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

export const shardingBugs: readonly Mutant[] = [
  {
    bug: "the target adopts a range that the source hasn't released",
    seenIn: PROTOCOL,
    edits: [
      edit(
        PLAN,
        'at(move.from, {\n    type: "release",\n    move,',
        'at(own.shard, { type: "adopt", move: move.id, until: copiedRevision,',
      ),
    ],
    caughtBy: violates("oneOwner"),
  },
  {
    bug: "the source releases a range before its last changes are copied",
    seenIn: PROTOCOL,
    edits: [
      edit(PLAN, "copiedRevision < source.frozen.revision", "false"),
      edit(STEPS, "copiedRevision < frozen.revision", "false"),
    ],
    caughtBy: violates("nothingLost"),
  },
  {
    bug: "only the router checks who owns a key",
    seenIn: PROTOCOL,
    edits: [edit("kv/apply/apply.ts", "if (isFenced)", "if (false)")],
    caughtBy: violates("nothingLost"),
  },
  {
    bug: "the end of a lease deletes frozen keys",
    seenIn: PROTOCOL,
    edits: [edit(FENCE, "(frozen !== null && hasKey(frozen, key)) || ")],
    caughtBy: violates("nothingLost"),
  },
  {
    bug: "the target installs a batch out of order",
    seenIn: PROTOCOL,
    edits: [edit(STEPS, " || incoming.steps !== steps")],
    caughtBy: violates("nothingLost"),
  },
  {
    bug: "the target adopts a range without advancing its revision",
    seenIn: PROTOCOL,
    edits: [edit(STEPS, "  advance(context, until);\n")],
    caughtBy: violates("forward", "closed", "watch", "past"),
  },
  {
    bug: "a tenure ends at the revision of the freeze",
    seenIn: PROTOCOL,
    edits: [edit(STEPS, "advancePast(context, targetRevision)", "frozen.revision")],
    caughtBy: violates("closed", "past"),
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
        "view.recordOf(record) === null && !state.past.some((one) => encloses(one, incoming.move))",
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
