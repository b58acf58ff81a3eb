/** Responses of `/v1/shards`: two shards, and a move of `b/` from the first to the second. */
import type { MoveStatus, ShardRange, ShardsResponse } from "@kvcluster/protocol";

const usage = { keys: 12, bytes: 3 * 1024 * 1024, requestsPerSecond: 40 };

export function rangeOf(start: string, end: string | null, shard: number): ShardRange {
  return { start: { key: start }, end: end === null ? null : { key: end }, shard, ...usage };
}

export function moveOf(given: Partial<MoveStatus> = {}): MoveStatus {
  return {
    ...{ id: 5, start: { key: "b/" }, end: { key: "b0" }, from: 0, to: 1, reason: "manual" },
    ...{ phase: "copying", copiedBytes: 1024, totalBytes: 4096, cancelReason: "" },
    startedAt: "2026-01-01T00:00:00.000Z",
    ...given,
  };
}

/**
 * Builds a `/v1/shards` response.
 * @param down the number of an unavailable shard
 */
export function shardsOf(given: Partial<ShardsResponse> = {}, down = -1): ShardsResponse {
  return {
    ...{ version: 5, prefixes: [], balance: true, settled: true },
    ...{
      ranges: [rangeOf("", null, 0)],
      requested: null,
      move: null,
      confirmed: true,
      retainMs: 0,
      lastMove: null,
    },
    losses: [],
    hotspots: [],
    shards: [0, 1].map((number) => ({
      ...{ number, clusterId: String(number).repeat(32), phase: "active", revision: 16, ...usage },
      members: [{ name: `node-${number}`, peerAddress: "h:1" }],
      available: number !== down,
      leader: number === down ? null : `node-${number}`,
      freeBytes: 2 ** 30,
    })),
    ...given,
  };
}
