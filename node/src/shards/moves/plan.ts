/**
 * Plans the next move step of a shard's leader. It's pure and depends only on replicated states, so
 * a new leader continues where the last one stopped. The states may be outdated, because every step
 * checks its own precondition when it's applied (kv/apply/shard.ts).
 */
import {
  type Incoming,
  type Move,
  type ShardMap,
  type ShardState,
  type ShardStep,
  tenuresFrom,
} from "../../kv/index.ts";

/** Maximum formerly owned key ranges that a shard remembers, before it drops the older half. */
const PAST_TENURES_MAX = 256;

export interface Facts {
  readonly map: ShardMap;
  readonly own: ShardState;
  /** The state of each shard, indexed by shard number. */
  readonly states: readonly ShardState[];
}

export interface TargetFacts extends Facts {
  /** Whether a range move may block writes now. False for a while after its last attempt. */
  readonly mayFreeze: boolean;
}

export type TargetAction =
  | { readonly type: "propose"; readonly shard: number; readonly step: ShardStep }
  | { readonly type: "copy"; readonly incoming: Incoming };

/**
 * Reports whether a shard has stored the shard map that contains this move. It must do so before
 * taking part: after a restart, it would treat a shard that its stored map lacks as removed, and
 * discard the key range that it was handing over to that shard.
 */
function hasStored({ map }: ShardState, move: Move): boolean {
  return map.version >= move.id;
}

/**
 * Returns the first move whose leftover records can be deleted. A source keeps a released range
 * until the target has adopted it, because a recovery of the target needs that copy.
 */
function purgeable({ own, states }: Facts): number | undefined {
  const isNeeded = (move: number): boolean =>
    own.past.some((one) => one.move === move && (states[one.target]?.adopted ?? 0) < move);
  return own.garbage.find(({ move }) => !isNeeded(move))?.move;
}

/** Returns what the shard that receives a key range must do next, or null if nothing. */
export function nextTargetAction(facts: TargetFacts): TargetAction | null {
  const { map, own, states } = facts;
  const at = (shard: number, step: ShardStep): TargetAction => ({ type: "propose", shard, step });
  const { incoming } = own;
  if (incoming === null) {
    const { move } = map;
    const isDue = move?.to === own.shard && move.id > own.begun && purgeable(facts) === undefined;
    const mayBegin = isDue && map.cancelReason === "" && hasStored(own, move);
    return mayBegin ? at(own.shard, { type: "begin", move }) : null;
  }
  const { move, cursor, keys, bytes } = incoming;
  const source = states[move.from];
  if (source === undefined || source.decided.move >= move.id) {
    // If the range was handed over, this shard adopts it by a decision of shard 0.
    const isHandedOver = source?.decided.move === move.id && source.decided.until !== null;
    return isHandedOver ? null : at(own.shard, { type: "discard", move: move.id });
  }
  // The move ended while a shard was down. If it was handed over, the adoption comes first, and
  // this step fails.
  if (map.version > move.id && map.move?.id !== move.id)
    return at(own.shard, { type: "discard", move: move.id });
  if (map.cancelReason !== "") return null;
  if (!cursor.isCaughtUp) return { type: "copy", incoming };
  if (!hasStored(source, move)) return { type: "copy", incoming };
  // A source that was down may still have an earlier move's freeze, which can end at any time.
  if (source.frozen?.move !== move.id)
    return facts.mayFreeze ? at(move.from, { type: "freeze", move }) : { type: "copy", incoming };
  const { revision: frozenAt, settledAt } = source.frozen;
  if (settledAt === null) return null;
  if (cursor.revision <= settledAt) return { type: "copy", incoming };
  return at(0, { type: "handover", move, frozenAt, size: { keys, bytes } });
}

export interface OwnFacts extends Facts {
  /** Whether a key range move has blocked writes for longer than its time limit. */
  readonly isFreezeOverdue: boolean;
  /** A revision that was compacted so long ago that no read still uses the history before it. */
  readonly forgottenRevision: number;
  readonly nowMs: number;
}

/** Returns the next sharding command that a leader should propose for its own shard, or null. */
export function nextOwnStep(facts: OwnFacts): ShardStep | null {
  const { map, own } = facts;
  if (own.frozen !== null && facts.isFreezeOverdue)
    return { type: "thaw", revision: own.frozen.revision };
  if (own.shard > 0 && own.map.version < map.version)
    return { type: "configure", shard: own.shard, map };
  if (map.move?.from === own.shard && map.cancelReason !== "" && own.decided.move < map.move.id) {
    return { type: "cancel", move: map.move.id };
  }
  const move = purgeable(facts);
  if (move !== undefined) return { type: "purge", move };
  const excess =
    own.past.length > PAST_TENURES_MAX ? own.past.at(-PAST_TENURES_MAX / 2) : undefined;
  const revision = Math.max(facts.forgottenRevision, excess?.until ?? 0);
  const { owned, past } = tenuresFrom(own, revision, facts.nowMs);
  return owned.length < own.owned.length || past.length < own.past.length
    ? { type: "forget", revision }
    : null;
}
