/** Shard 0's side of ordering: it serves reservations, and gets its decisions to the other shards. */
import { changesParticipant, isDeposed, participantOf, type Reservation } from "../../kv/index.ts";
import { codeOf, ReplicaError, sleep, tolerate } from "../../replica/index.ts";
import type { ReplicaOptions, ShardsOptions } from "../ports.ts";
import type { RequestOf, ResponseOf } from "../rpc/calls.ts";
import type { ShardClient } from "../rpc/shard-client.ts";

/** Maximum decisions in one response. A shard that has more to apply calls again. */
export const DECISIONS_MAX = 256;
const CONFIRMED_MAX = 4096;
const CONFIRM_MS = 1000;

/** Serves a leader's call for revisions. It has no effect but a gap if its response is lost. */
export async function reserve(
  options: ReplicaOptions,
  { clusterId, reservation }: RequestOf<"reserve">,
  deadlineMs: number,
): Promise<ResponseOf<"reserve">> {
  const driver = options.driver();
  const { shard, count, applied, watermark } = reservation;
  if (count === 0) await driver.readBarrier(deadlineMs);
  const { settings, revision } = driver.position().state;
  if (settings.sharding?.map.shards[shard]?.clusterId !== clusterId) {
    // This member may not have applied the map that adds the shard.
    if (count > 0) return await reserve(options, withoutWrites(clusterId, reservation), deadlineMs);
    throw new ReplicaError("SHARD_UNAVAILABLE", `shard ${shard} isn't in the shard map`);
  }
  if (count > 0 && settings.sharding.pausedAt > 0)
    return await reserve(options, withoutWrites(clusterId, reservation), deadlineMs);
  const { term } = participantOf(settings, shard);
  if (isDeposed(settings, reservation)) return { type: "behind", term };
  const isRead = count === 0 && applied <= revision && watermark === 0;
  if (isRead && !changesParticipant(settings, reservation))
    return grant(options, reservation, revision);
  // Bypass the limits on clients' writes, or one busy client here would stop the whole store.
  const result = await driver
    .propose({ type: "shard", step: { type: "reserve", ...reservation } }, deadlineMs)
    .catch((error: unknown) => {
      if (codeOf(error) !== "OUTCOME_UNKNOWN") throw error;
      throw new ReplicaError("NO_LEADER", "the reservation's outcome is unknown");
    });
  if (result.type !== "failed") return grant(options, reservation, result.revision - count);
  return await reserve(options, withoutWrites(clusterId, reservation), deadlineMs);
}

function withoutWrites(clusterId: string, reservation: Reservation): RequestOf<"reserve"> {
  return { clusterId, reservation: { ...reservation, count: 0, watermark: 0 } };
}

/** Builds the response to a reservation that follows `revision`. */
function grant(
  options: ReplicaOptions,
  { shard, count, applied, replacesTerm }: Reservation,
  revision: number,
): ResponseOf<"reserve"> {
  const driver = options.driver();
  const { term, latest } = participantOf(driver.position().state.settings, shard);
  const granted = { type: "granted", revision, count, decisions: [], hasMore: false } as const;
  if (latest <= applied) return granted;
  const queued = driver.reader.decisions(shard, applied, DECISIONS_MAX + 1);
  // If a decision is gone, a later leader has applied it, or the shard has lost its log.
  if ((queued[0]?.after ?? latest) > applied) {
    if (replacesTerm === 0) return { type: "behind", term };
    if (applied > 1) options.log.warn({ shard, applied }, "a shard has lost committed changes");
  }
  const due = queued.filter((one) => one.revision <= revision);
  return {
    ...granted,
    decisions: due.slice(0, DECISIONS_MAX),
    hasMore: due.length > DECISIONS_MAX,
  };
}

/** On the leader of shard 0: asks each shard that has a new decision to fetch it. */
export function hurryDecisions(options: ShardsOptions, shards: readonly ShardClient[]): void {
  const { raft, state } = options.driver().position();
  if (state.settings.ledger === undefined || raft.role !== "leader") return;
  for (const shard of shards) shard.hurry(participantOf(state.settings, shard.number).latest);
}

/** On the leader of shard 0: deletes the decisions that their shards have applied. */
export async function confirmDecisions(
  { driver, runtime }: ShardsOptions,
  shards: readonly ShardClient[],
): Promise<boolean> {
  let hasMore = false;
  for (const { number: shard, position } of shards.slice(1)) {
    const revisions = driver()
      .reader.decisions(shard, 0, CONFIRMED_MAX)
      .map(({ revision }) => revision)
      .filter((revision) => revision <= position.revision);
    if (revisions.length === 0) continue;
    const result = await shards[0]?.step({ type: "confirm", shard, revisions }).catch(tolerate);
    hasMore ||= result?.type === "settings" && revisions.length === CONFIRMED_MAX;
  }
  if (!hasMore) await sleep(runtime, CONFIRM_MS);
  return hasMore;
}
