/**
 * The replicated state that orders the shards' changes (docs/internals/sharding.md). Shard 0 is the
 * sequencer: its revision is the store's. The other shards reserve revisions from it, and apply its
 * decisions in revision order.
 */
import type {
  ClusterSettings,
  Command,
  Decision,
  Ledger,
  Participant,
  PartSummary,
  PlainCommand,
  QueuedDecision,
  Stamp,
} from "../types.ts";

const NO_LEDGER: Ledger = { participants: [], handedOver: 0, parts: [] };
const NEW_PARTICIPANT: Participant = {
  term: 0,
  watermark: 0,
  latest: 0,
  progress: { clusterId: "", applied: 0 },
};

export function ledgerOf({ ledger = NO_LEDGER }: ClusterSettings): Ledger {
  return ledger;
}

export function participantOf(settings: ClusterSettings, shard: number): Participant {
  return ledgerOf(settings).participants[shard] ?? NEW_PARTICIPANT;
}

/** Returns the revision that shard 0's log records as applied by a shard's cluster, or 0. */
export function appliedBy(settings: ClusterSettings, shard: number, clusterId: string): number {
  const { progress } = participantOf(settings, shard);
  return progress.clusterId === clusterId ? progress.applied : 0;
}

/** Returns the revision since which shard 0 has given a shard nothing, or null unless it's absent. */
export function absentSince({ absences, sharding }: ClusterSettings, shard: number): number | null {
  const clusterId = sharding?.map.shards[shard]?.clusterId;
  return absences?.find((one) => one.clusterId === clusterId)?.revision ?? null;
}

/**
 * The steps that a shard other than shard 0 can apply in any order with shard 0's decisions. A
 * `discard` isn't one: it must follow the `adopt` of a move that ended while its target was down.
 */
const UNORDERED_STEPS: ReadonlySet<string> = new Set([
  "configure",
  "begin",
  "prepare",
  "lockLease",
  "abort",
]);

/** Whether a shard other than shard 0 applies a command only with a stamp. */
export function needsStamp(command: Command): boolean {
  switch (command.type) {
    case "put":
    case "delete":
    case "deleteRange":
    case "batch":
    case "transaction":
    case "idempotent":
      return true;
    case "shard":
      if (command.step.type === "reset") return command.step.isOrdered;
      return !UNORDERED_STEPS.has(command.step.type);
    default:
      return false;
  }
}

const DECISIONS: Readonly<Record<Decision["type"], true>> = {
  finish: true,
  host: true,
  hostPrefixes: true,
  endGuest: true,
  release: true,
  adopt: true,
};

export function isDecision(command: Command): boolean {
  return command.type === "shard" && command.step.type in DECISIONS;
}

/**
 * Builds the command with which a recovery applies a committed part in the place of shard 0.
 * @param at the term and revision of the part's shard, which a salvage may have raised
 * @returns null if the decision isn't about one of these parts
 */
export function lateFinish(
  { revision, decision: step }: QueuedDecision,
  parts: readonly Pick<PartSummary, "id">[],
  at: Pick<Stamp, "term" | "revision">,
): Command | null {
  if (step.type !== "finish" || !parts.some(({ id }) => id === step.id)) return null;
  const stamp = { term: at.term, revision: Math.max(revision, at.revision + 1), after: 0 };
  return { type: "stamped", stamp, command: { type: "shard", step } };
}

/** Returns the command that a stamp wraps, or the command itself. */
export function unstamped(command: Command): PlainCommand {
  return command.type === "stamped" ? command.command : command;
}

/**
 * The events of a lease's end have a `sub` from this number on, in one block for each shard. No
 * shard knows the others' keys, so a reader sorts these events by key.
 */
export const KEY_ORDER_SUB: number = 2 ** 31;
export const SUBS_PER_SHARD: number = 2 ** 24;
