/**
 * Applies the commands of shard 0 as the sequencer: it hands out revisions, and decides everything
 * that must happen on several shards at one revision (docs/internals/sharding.md).
 */
import { decodeOwner } from "../lease-owner.ts";
import { commonPrefix, fromBound } from "../shard/intervals.ts";
import { absentSince, appliedBy, participantOf } from "../shard/ledger.ts";
import type {
  Absence,
  Decision,
  HostedLease,
  LeaseHost,
  Reservation,
  SequencerStep,
} from "../types.ts";
import { type ClusterSettings, type CommandResult, type Revision, toRevision } from "../types.ts";
import { type Applying, changeParticipants, decide } from "./decisions.ts";
import { isGranted } from "./lease.ts";
import { applyWrites, checkPart } from "./prepared.ts";
import { failed, nextRevision } from "./state.ts";

type SequencerStepOf<Type extends SequencerStep["type"]> = Extract<
  SequencerStep,
  { readonly type: Type }
>;

/** Whether a reservation changes more than the revision: the shard's term, watermark or absence. */
export function changesParticipant(
  settings: ClusterSettings,
  { shard, term, watermark }: Reservation,
): boolean {
  const known = participantOf(settings, shard);
  return (
    term !== known.term || watermark > known.watermark || absentSince(settings, shard) !== null
  );
}

/** Whether a reservation comes from a leader that another one has replaced. */
export function isDeposed(
  settings: ClusterSettings,
  { shard, term, replacesTerm }: Reservation,
): boolean {
  const known = participantOf(settings, shard);
  return term < known.term && replacesTerm !== known.term;
}

export function applyReserve(to: Applying, step: SequencerStepOf<"reserve">): CommandResult {
  const { view, sink } = to;
  const { shard, term, count, applied } = step;
  if (isDeposed(view.settings, step)) return failed(view, "CONFLICT");
  if (count > 0 && view.settings.sharding?.pausedAt !== 0) return failed(view, "WRONG_SHARD");
  if (changesParticipant(view.settings, step)) {
    const watermark = Math.max(step.watermark, participantOf(view.settings, shard).watermark);
    changeParticipants(to, new Map([[shard, { term, watermark }]]));
    if (absentSince(view.settings, shard) !== null) replaceAbsence(to, shard, []);
  }
  // Another shard is ahead only if it has skipped revisions, or shard 0 has lost some.
  const revision = toRevision(Math.max(view.revision, applied) + count);
  if (revision > view.revision) sink.skipTo(revision, { keepsHistory: true });
  return { type: "settings", revision };
}

export function applyAbsent(to: Applying, { shard }: SequencerStepOf<"absent">): CommandResult {
  const { settings, revision } = to.view;
  const clusterId = settings.sharding?.map.shards[shard]?.clusterId;
  if (clusterId === undefined || absentSince(settings, shard) !== null)
    return failed(to.view, "CONFLICT");
  replaceAbsence(to, shard, [{ shard, clusterId, revision }]);
  return { type: "settings", revision };
}

function replaceAbsence({ view, sink }: Applying, shard: number, added: readonly Absence[]): void {
  const others = view.settings.absences?.filter((one) => one.shard !== shard) ?? [];
  sink.changeSettings({ ...view.settings, absences: [...others, ...added] });
}

export function applyConfirm(to: Applying, step: SequencerStepOf<"confirm">): CommandResult {
  const { view, sink } = to;
  const { shard, revisions, progress } = step;
  const { clusterId, applied } = progress;
  if (view.settings.sharding?.map.shards[shard]?.clusterId !== clusterId)
    return failed(view, "CONFLICT");
  for (const revision of revisions) sink.dequeue(shard, revision);
  if (applied > appliedBy(view.settings, shard, clusterId))
    changeParticipants(to, new Map([[shard, { progress }]]));
  return { type: "settings", revision: view.revision };
}

export function applyAttach(
  to: Applying,
  { shard, leases }: SequencerStepOf<"attach">,
): CommandResult {
  const { view, sink } = to;
  const revision = nextRevision(view);
  const hosted: (HostedLease & LeaseHost)[] = [];
  for (const { lease, prefix } of leases) {
    const stored = view.lease(lease);
    if (stored === undefined) continue;
    const { hosts = [], grantRevision = 0 } = stored;
    const known = hosts.find((one) => one.shard === shard);
    const host = { shard, prefix: commonPrefix(prefix, known?.prefix ?? prefix), revision };
    sink.markLease(lease, { hosts: [...hosts.filter((one) => one !== known), host] });
    if (stored.isConfined && !decodeOwner(stored.owner).writable.hasPrefix(fromBound(host.prefix)))
      sink.markLease(lease, { isConfined: false });
    hosted.push({ lease, grantRevision, ...host });
  }
  const decision: Decision =
    view.settings.featureVersion > 1
      ? { type: "hostPrefixes", leases: hosted }
      : {
          type: "host",
          leases: hosted.map(({ lease, grantRevision }) => ({ lease, grantRevision })),
        };
  if (hosted.length > 0) decide(to, new Map([[shard, decision]]));
  return { type: "settings", revision: view.revision };
}

/** Commits a write that spans shards, unless a participant may have released its part. */
export function applyCommit(to: Applying, step: SequencerStepOf<"commit">): CommandResult {
  const { view, sink } = to;
  const { id, snapshot, shards, part } = step;
  const isReleased = (shard: number): boolean =>
    snapshot < participantOf(view.settings, shard).watermark;
  if (shards.some(isReleased)) return failed(view, "CONFLICT");
  // The end of a lease doesn't wait for locks, so the other shards delete its keys first.
  const ended = step.leases.filter((one) => !isGranted(view, one));
  if (ended.some(({ isRequired }) => isRequired)) return failed(view, "CONFLICT");
  const own = checkPart(view, part);
  if ("type" in own) return own;
  const puts = own.writes.filter(({ write }) => write.type === "put").length;
  const deletes = ended.reduce((sum, one) => sum - one.deletes, own.changes - puts);
  const counted = withDeletes(step.result, nextRevision(view), deletes);
  // A write that changes nothing reports the revision before it. Its decisions leave a gap.
  const result = changesOf(counted) > 0 ? counted : { ...counted, revision: view.revision };
  const finish: Decision = { type: "finish", id, result };
  decide(to, new Map(shards.map((shard) => [shard, finish])), () => applyWrites(to, own.writes));
  if (part.mark !== undefined) sink.remember(part.mark, result);
  return result;
}

function changesOf(result: CommandResult): number {
  if (result.type === "deleted") return result.count;
  if (result.type === "batch") return result.puts + result.deletes;
  return result.type === "transaction" ? result.changes : 0;
}

/** Returns a write's result at its revision, with more or fewer deleted keys. */
export function withDeletes(
  result: CommandResult,
  revision: Revision,
  more: number,
): CommandResult {
  switch (result.type) {
    case "deleted":
      return { ...result, revision, count: result.count + more };
    case "batch":
      return { ...result, revision, deletes: result.deletes + more };
    case "transaction":
      return { ...result, revision, changes: result.changes + more };
    default:
      return { ...result, revision };
  }
}
