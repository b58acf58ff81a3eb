/**
 * The next step of a shard's leader. Pure: it depends only on replicated states, so a new leader
 * continues where the last one stopped. The states may be outdated, because every step checks its
 * own precondition when it's applied (kv/apply/shard.ts).
 */
import {
  type Incoming,
  type Move,
  type ShardMap,
  type ShardState,
  type ShardStep,
  tenuresFrom,
} from "../../kv/index.ts";

/** Beyond this many past tenures, a shard compacts the older half. */
const PAST_TENURES_MAX = 256;

export interface Facts {
  readonly map: ShardMap;
  readonly own: ShardState;
  /** By shard number. */
  readonly states: readonly ShardState[];
}

export interface TargetFacts extends Facts {
  /** The target's revision, as of `own`. */
  readonly revision: number;
  /** False for a while after a freeze, so that a slow move can't keep writes out. */
  readonly mayFreeze: boolean;
}

export type TargetAction =
  | { readonly type: "propose"; readonly shard: number; readonly step: ShardStep }
  | { readonly type: "copy"; readonly incoming: Incoming };

/**
 * A shard takes part in a move only after it has stored the map with it. A node that restarts has
 * no other map, and takes a shard that is missing there for removed: it would discard its copy of
 * a released range.
 */
function hasStored({ map }: ShardState, move: Move): boolean {
  return map.version >= move.id;
}

/** The target drives a move: begin, copy, freeze, copy, release, adopt. */
export function nextTargetAction(facts: TargetFacts): TargetAction | null {
  const { map, own, states } = facts;
  const at = (shard: number, step: ShardStep): TargetAction => ({ type: "propose", shard, step });
  const { incoming } = own;
  if (incoming === null) {
    const { move } = map;
    const isDue = move?.to === own.shard && move.id > own.begun && own.garbage.length === 0;
    const mayBegin = isDue && map.cancelReason === "" && hasStored(own, move);
    return mayBegin ? at(own.shard, { type: "begin", move }) : null;
  }
  const { move, cursor, keys, bytes } = incoming;
  const source = states[move.from];
  // Only the source decides. After a release, it decides no other move before the adoption.
  if (source === undefined || source.decided.move >= move.id) {
    const until = source?.decided.move === move.id ? source.decided.until : null;
    return at(
      own.shard,
      until === null ? { type: "discard", move: move.id } : { type: "adopt", move: move.id, until },
    );
  }
  if (map.cancelReason !== "") return null;
  if (!cursor.isCaughtUp) return { type: "copy", incoming };
  if (source.frozen === null) {
    const mayFreeze = facts.mayFreeze && hasStored(source, move);
    return mayFreeze ? at(move.from, { type: "freeze", move }) : { type: "copy", incoming };
  }
  const copiedRevision = cursor.revision - 1;
  if (copiedRevision < source.frozen.revision) return { type: "copy", incoming };
  return at(move.from, {
    type: "release",
    move,
    copiedRevision,
    targetRevision: facts.revision,
    size: { keys, bytes },
  });
}

export interface OwnFacts extends Facts {
  /** The present freeze has lasted too long. */
  readonly isFreezeOverdue: boolean;
  /** A compact revision whose grace period is over. */
  readonly forgottenRevision: number;
  readonly nowMs: number;
}

/** What a leader does for its own shard. None of it waits for another one. */
export function nextOwnStep(facts: OwnFacts): ShardStep | null {
  const { map, own, states } = facts;
  if (own.frozen !== null && facts.isFreezeOverdue)
    return { type: "thaw", revision: own.frozen.revision };
  if (own.shard > 0 && own.map.version < map.version)
    return { type: "configure", shard: own.shard, map };
  if (map.move?.from === own.shard && map.cancelReason !== "" && own.decided.move < map.move.id) {
    return { type: "cancel", move: map.move.id };
  }
  const [garbage] = own.garbage;
  if (garbage !== undefined) {
    const released = own.past.find(({ move }) => move === garbage.move);
    const isNeeded = released && (states[released.target]?.adopted ?? 0) < garbage.move;
    return isNeeded ? null : { type: "purge", move: garbage.move };
  }
  const excess =
    own.past.length > PAST_TENURES_MAX ? own.past.at(-PAST_TENURES_MAX / 2) : undefined;
  const revision = Math.max(facts.forgottenRevision, excess?.until ?? 0);
  const { owned, past } = tenuresFrom(own, revision, facts.nowMs);
  return owned.length < own.owned.length || past.length < own.past.length
    ? { type: "forget", revision }
    : null;
}
