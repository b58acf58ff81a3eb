/**
 * Applies the steps of sharding (docs/internals/sharding.md). A step fails with CONFLICT unless the
 * state is the one that it expects, so a duplicate, or a step of a deposed leader, does no harm.
 */

import { valueBytes } from "../codec/record.ts";
import { isSealedForNow } from "../reencryption.ts";
import { firstShardState, isSharded, mustPurgeBefore, owns } from "../shard/fence.ts";
import {
  byStart,
  clip,
  fromBound,
  hasKey,
  overlaps,
  subtract,
  toBound,
} from "../shard/intervals.ts";
import { ledgerOf, participantOf } from "../shard/ledger.ts";
import { fingerprintOf, reassign } from "../shard/restore.ts";
import type { ShardState, Tenure } from "../shard/types.ts";
import {
  type CommandResult,
  type KvRecord,
  NO_LEASE,
  type OwnStep,
  type ShardStep,
  type StoredRecord,
  toRevision,
} from "../types.ts";
import { changeLedger, decide } from "./decisions.ts";
import { applyGuestEnd, applyHosting } from "./lease.ts";
import { applyFinish, applyPrepare, hasLockIn, locksOfLease, releaseParts } from "./prepared.ts";
import { applyLockLease, applyRevoke, unlockLease } from "./revocation.ts";
import { applyAbsent, applyAttach, applyCommit, applyConfirm, applyReserve } from "./sequencer.ts";
import { type EffectSink, failed, nextRevision, type StateView } from "./state.ts";

/** How long the balancer leaves a range in place after it has been moved. */
const REST_MS = 3_600_000;
const PURGED_KEYS_MAX = 1024;

interface Context {
  readonly view: StateView;
  readonly sink: EffectSink;
  readonly state: ShardState;
}

type ShardStepOf<Type extends ShardStep["type"]> = Extract<ShardStep, { readonly type: Type }>;
/** The steps that change the shard's state. */
type StateStep = Exclude<OwnStep, ShardStepOf<"advance">> | ShardStepOf<"release" | "adopt">;
/** The shard state fields that a command changes, or null if it conflicts with the state. */
type Changed = Partial<ShardState> | null;

export function applyShardStep(view: StateView, sink: EffectSink, step: ShardStep): CommandResult {
  const state = view.settings.sharding ?? stateBefore(view, step);
  if (state === null) return failed(view, "CONFLICT");
  const context = { view, sink, state };
  if (state.pausedAt > 0 && waitsForResume(state, step)) return failed(view, "WRONG_SHARD");
  switch (step.type) {
    case "advance":
      return { type: "settings", revision: view.revision };
    case "reserve":
      return applyReserve(context, step);
    case "absent":
      return applyAbsent(context, step);
    case "confirm":
      return applyConfirm(context, step);
    case "attach":
      return applyAttach(context, step);
    case "commit":
      return applyCommit(context, step);
    case "handover":
      return applyHandover(context, step);
    case "prepare":
      return applyPrepare(context, step);
    case "finish":
      return applyFinish(context, step);
    case "abort":
      return releaseParts(context, ({ id }) => id === step.id);
    case "expire":
      return releaseParts(context, ({ snapshot }) => snapshot < step.watermark);
    case "host":
    case "hostPrefixes":
      return applyHosting(context, step.leases);
    case "lockLease":
      return applyLockLease(context, step);
    case "revoke":
      return applyRevoke(context, step);
    case "endGuest":
      unlockLease(context, step);
      return applyGuestEnd(context, step);
    default:
      return changeState(context, step);
  }
}

function changeState(context: Context, step: StateStep): CommandResult {
  const { view, sink, state } = context;
  // A read-only (demoted) store can't add a shard, because the new shard would accept writes.
  const addsShard = step.type === "configure" && step.map.shards.length > state.map.shards.length;
  if (addsShard && state.shard === 0 && view.settings.demotedAt !== undefined)
    return failed(view, "DEMOTED");
  const changed = change(context, step);
  if (changed === null) return failed(view, "CONFLICT");
  sink.changeSettings({ ...view.settings, sharding: { ...state, ...changed } });
  return { type: "settings", revision: view.revision };
}

/** Returns the state before the first sharding command. Null if an added shard has data. */
function stateBefore(view: StateView, step: ShardStep): ShardState | null {
  if (step.type !== "configure") return null;
  if (step.shard > 0 && (view.revision > 1 || view.leases > 0)) return null;
  return firstShardState(step.shard, {
    ...step.map,
    version: 0,
    shards: step.map.shards.slice(0, 1),
  });
}

function change(context: Context, step: StateStep): Changed {
  const { state } = context;
  switch (step.type) {
    case "pause":
      return state.shard === 0 && isSharded(state) ? { pausedAt: advancePast(context, 0) } : null;
    case "resume":
      return state.pausedAt === step.revision ? { pausedAt: 0 } : null;
    case "configure":
      return configure(context, step);
    case "forget":
      return forget(context, step);
    case "reset":
      return reset(context, step);
    case "begin":
      return begin(context, step);
    case "copy":
      return copy(context, step);
    case "freeze":
      return freeze(context, step);
    case "thaw":
      return state.frozen?.revision === step.revision ? { frozen: null } : null;
    case "cancel":
      return cancel(context, step);
    case "release":
      return release(context, step);
    case "adopt":
      return adopt(context, step);
    case "discard":
      return discard(context, step);
    case "purge":
      return purge(context, step);
  }
}

/**
 * Reports whether a command must wait while a backup has paused shard 0. No shard's keys, nor the
 * number of shards, may change between reading their states and opening their snapshots.
 */
function waitsForResume({ map }: ShardState, step: ShardStep): boolean {
  if (step.type === "configure") return step.map.shards.length !== map.shards.length;
  return ["pause", "attach", "commit", "handover", "copy"].includes(step.type);
}

function advance({ view, sink }: Context, revision: number): void {
  if (revision > view.revision) sink.skipTo(toRevision(revision), { keepsHistory: true });
}

/** Raises this shard's revision above `revision`, without creating a watch event. */
function advancePast(context: Context, revision: number): number {
  const { view } = context;
  advance(context, Math.max(view.revision, revision) + 1);
  return view.revision;
}

/** Stores a new shard map if its version is newer. On shard 0, it must be exactly one higher. */
function configure({ view, state }: Context, { shard, map }: ShardStepOf<"configure">): Changed {
  const { version, shards } = state.map;
  const isNext = shard === 0 ? map.version === version + 1 : map.version > version;
  // Reject a shard map from another store: it omits this shard and has another ID for shard 0.
  const isSameStore =
    shard < map.shards.length || map.shards[0]?.clusterId === shards[0]?.clusterId;
  if (shard !== state.shard || !isNext || !isSameStore) return null;
  const idsOf = (one: ShardState["map"]): string =>
    one.shards.map((entry) => entry.clusterId).join();
  return idsOf(map) === idsOf(state.map) ? { map } : { map, regroupedAt: view.revision };
}

/** Returns a shard's current and past key ranges, without history compacted at revision `floor`. */
export function tenuresFrom(
  state: ShardState,
  floor: number,
  nowMs: number,
): Pick<ShardState, "owned" | "past"> {
  const isSettled = (one: Tenure): boolean => one.since <= floor && one.restsUntilMs <= nowMs;
  const owned: Tenure[] = [];
  for (const one of state.owned) {
    const last = owned.at(-1);
    if (last?.end === one.start && isSettled(last) && isSettled(one)) {
      owned[owned.length - 1] = { ...last, end: one.end, since: Math.max(last.since, one.since) };
    } else owned.push(one);
  }
  return { owned, past: state.past.filter((one) => one.until > floor || one.purgedAt === null) };
}

function forget(context: Context, { revision }: ShardStepOf<"forget">): Changed {
  const { view, sink, state } = context;
  const floor = toRevision(Math.max(state.floor, revision));
  advance(context, floor);
  if (floor > view.compactRevision) sink.compact(floor);
  return { floor, ...tenuresFrom(state, floor, view.timestampMs) };
}

function reset(context: Context, step: ShardStepOf<"reset">): Changed {
  const { expected, ranges, revision, map, move } = step;
  const { view, sink, state } = context;
  if (expected !== fingerprintOf(state)) return null;
  // Without the shard 0 that they were prepared for, parts can never be decided.
  if (!step.isOrdered) releaseParts(context, () => true);
  const floor = toRevision(advancePast(context, revision));
  sink.compact(floor);
  return {
    ...firstShardState(state.shard, map),
    ...reassign(state, ranges, floor),
    floor,
    splitAt: floor,
    regroupedAt: floor,
    adopted: state.adopted,
    begun: move,
    decided: { move, until: null, atMs: view.timestampMs },
  };
}

function begin({ state }: Context, { move }: ShardStepOf<"begin">): Changed {
  if (move.id <= state.begun || state.incoming !== null) return null;
  if (mustPurgeBefore(state, move) || state.owned.some((one) => overlaps(one, move))) return null;
  const cursor = { key: move.start, revision: 0, sub: 0, record: 0, isCaughtUp: false };
  return { begun: move.id, incoming: { move, steps: 0, cursor, keys: 0, bytes: 0 } };
}

/** Returns a key's size with its value. `readsValue` must list every command that calls this. */
function bytesOf(key: Uint8Array, record: StoredRecord | undefined): number {
  return record === undefined ? 0 : key.length + valueBytes(record);
}

/** Whether a copied record's lease has ended since it was read, so that its source deleted it. */
function hasLostLease(view: StateView, { lease, modRevision }: KvRecord): boolean {
  if (lease === NO_LEASE) return false;
  const stored = view.lease(lease);
  return stored === undefined || (stored.grantRevision ?? 0) >= modRevision;
}

function copy(context: Context, { move, steps, batch }: ShardStepOf<"copy">): Changed {
  const { view, sink, state } = context;
  const { incoming } = state;
  if (incoming?.move.id !== move || incoming.steps !== steps) return null;
  const { changes, records, cursor } = batch;
  const isValid = changes.every(
    ({ key, version, value }) =>
      hasKey(incoming.move, toBound(key)) &&
      (version === 0 || isSealedForNow(view.settings, value)),
  );
  if (!isValid || changes.some(({ lease }) => locksOfLease(view, lease).length > 0)) return null;
  // Take a revision, because the history files a removed copy under it.
  if (changes.length > 0) advancePast(context, 0);
  let { keys, bytes } = incoming;
  for (const { key, ...fields } of changes) {
    const record = fields.version === 0 || hasLostLease(view, fields) ? undefined : fields;
    const previous = view.get(key);
    if (record?.modRevision === previous?.modRevision) continue;
    sink.load(key, record, previous);
    keys += Number(record !== undefined) - Number(previous !== undefined);
    bytes += bytesOf(key, record) - bytesOf(key, previous);
  }
  for (const record of records) {
    if (view.recordOf(record) === null) sink.remember(record, record.result);
  }
  // Clamp the range move's byte count at 0, since re-encryption can resize values during the move.
  return { incoming: { ...incoming, steps: steps + 1, cursor, keys, bytes: Math.max(0, bytes) } };
}

function freeze(context: Context, { move }: ShardStepOf<"freeze">): Changed {
  const { view, state } = context;
  if (move.id <= state.decided.move || state.frozen !== null || !owns(state, move)) return null;
  const revision = advancePast(context, 0);
  const settledAt = hasLockIn(view, move) ? null : revision;
  return { frozen: { start: move.start, end: move.end, move: move.id, revision, settledAt } };
}

function cancel({ view, state }: Context, { move }: ShardStepOf<"cancel">): Changed {
  if (move <= state.decided.move) return null;
  // Keep the freeze of a later move, because shard 0 would still accept its handover.
  const frozen = state.frozen !== null && state.frozen.move > move ? state.frozen : null;
  return { frozen, decided: { move, until: null, atMs: view.timestampMs } };
}

/**
 * The commit point of a move: both shards learn that the range changes owners at this revision. The
 * source's freeze must still hold, so it raises its watermark before it thaws.
 */
function applyHandover(context: Context, step: ShardStepOf<"handover">): CommandResult {
  const { view, state } = context;
  const { move, frozenAt, size } = step;
  const { map, frozen } = state;
  const isRunning = map.move?.id === move.id && map.cancelReason === "";
  const isFrozen =
    move.from === 0
      ? frozen?.revision === frozenAt
      : frozenAt >= participantOf(view.settings, move.from).watermark;
  if (!isRunning || !isFrozen || move.id <= ledgerOf(view.settings).handedOver)
    return failed(view, "CONFLICT");
  const decisions = new Map<number, ShardStepOf<"release" | "adopt">>([
    [move.from, { type: "release", move, size }],
    [move.to, { type: "adopt", move: move.id }],
  ]);
  const own = decisions.get(0);
  decisions.delete(0);
  decide(context, decisions, () => own && changeState(context, own));
  changeLedger(context, { handedOver: move.id });
  return { type: "settings", revision: view.revision };
}

function release(context: Context, { move, size }: ShardStepOf<"release">): Changed {
  const { view, state } = context;
  if (move.id <= state.decided.move || !owns(state, move)) return null;
  const until = advancePast(context, 0);
  const ending = { move: move.id, until, target: move.to, purgedAt: null };
  return {
    frozen: null,
    decided: { move: move.id, until, atMs: view.timestampMs },
    owned: subtract(state.owned, move),
    past: [...state.past, ...clip(state.owned, move).map((one) => ({ ...one, ...ending }))],
    garbage: [...state.garbage, { start: move.start, end: move.end, move: move.id, ...size }],
  };
}

function adopt(context: Context, { move }: ShardStepOf<"adopt">): Changed {
  const { view, state } = context;
  if (state.incoming?.move.id !== move) return null;
  const { start, end, from, reason } = state.incoming.move;
  const until = advancePast(context, 0);
  const rests = reason === "manual" || reason === "bytes" || reason === "requests";
  const restsUntilMs = rests ? view.timestampMs + REST_MS : 0;
  const owned = [...state.owned, { start, end, since: until, source: from, restsUntilMs }];
  return { incoming: null, adopted: move, owned: owned.sort(byStart), splitAt: view.revision };
}

function discard({ state }: Context, { move }: ShardStepOf<"discard">): Changed {
  if (state.incoming?.move.id !== move) return null;
  const { keys, bytes, move: range } = state.incoming;
  const copied = { start: range.start, end: range.end, move, keys, bytes };
  return { incoming: null, garbage: [...state.garbage, copied] };
}

/** Deletes keys left on this shard by a range move. Keeps their history; emits no watch events. */
function purge({ view, sink, state }: Context, { move }: ShardStepOf<"purge">): Changed {
  const at = state.garbage.findIndex((one) => one.move === move);
  const garbage = state.garbage[at];
  if (garbage === undefined) return null;
  const revision = nextRevision(view);
  let [keys, bytes] = [0, 0];
  for (const { key, record } of view.range(fromBound(garbage.start), fromBound(garbage.end))) {
    if (keys === PURGED_KEYS_MAX) {
      const left = {
        keys: Math.max(0, garbage.keys - keys),
        bytes: Math.max(0, garbage.bytes - bytes),
      };
      return { garbage: state.garbage.with(at, { ...garbage, start: toBound(key), ...left }) };
    }
    sink.delete(key, revision, record);
    keys += 1;
    bytes += bytesOf(key, record);
  }
  const purgedAt = view.revision;
  const past = state.past.map((one) => (one.move === move ? { ...one, purgedAt } : one));
  return { garbage: state.garbage.toSpliced(at, 1), past, splitAt: purgedAt };
}
