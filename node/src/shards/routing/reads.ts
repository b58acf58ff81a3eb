/** Reads keys from whichever shards own them. A read that overlaps with a move is retried. */

import {
  clip,
  fromBound,
  type Interval,
  keyInterval,
  LAST,
  prefixInterval,
  type Revision,
  toBound,
  toInterval,
  toRevision,
} from "../../kv/index.ts";
import type {
  Deadline,
  GetResult,
  HistoryWindow,
  ReadFailure,
  ScanRequest,
  ScanResult,
  StaleLimit,
  StateAge,
} from "../../replica/index.ts";
import { tolerate } from "../../replica/index.ts";
import type { ShardClient } from "../rpc/shard-client.ts";
import { type Piece, shardsOf, type Topology } from "./topology.ts";

type Failed = Extract<GetResult, { readonly type: "failed" }>;
type Page = Extract<ScanResult, { readonly type: "page" }>;

/** How long a stale read waits for a shard to catch up with what this node has seen. */
const CATCH_UP_MS = 250;

export interface PastKey {
  readonly key: Uint8Array;
  readonly revision: Revision;
}

export class Reads {
  readonly #topology: Topology;

  constructor(topology: Topology) {
    this.#topology = topology;
  }

  /**
   * Runs `read` on the shards that own some intervals, and retries if ownership changed meanwhile.
   * @param read must call each of them, because a shard reports a handover only in a response
   */
  async atOwners<T>(
    intervals: readonly Interval[],
    deadline: Deadline,
    read: (pieces: readonly Piece[]) => Promise<T>,
  ): Promise<T> {
    const topology = this.#topology;
    for (;;) {
      const { layout } = topology;
      const pieces = topology.routeAll(intervals);
      if (typeof pieces === "string") {
        await topology.awaitOwner(pieces, deadline);
        continue;
      }
      const result = await read(pieces);
      if (topology.layout === layout || isSameRoute(pieces, topology.routeAll(intervals)))
        return result;
    }
  }

  /**
   * Returns a revision for a linearizable read of some intervals. It includes every acknowledged
   * write of the store, and all their owners have closed it.
   */
  snapshotOf(intervals: readonly Interval[], deadline: Deadline): Promise<number> {
    return this.#atShards(intervals, deadline, async (shards) => {
      await Promise.all(shards.map((shard) => shard.sync(deadline)));
      return lowestRevision(shards);
    });
  }

  /**
   * Returns a revision for a stale read, and its age. If it can, it includes all that this node has
   * seen, as a member of an unsharded store does. But it needs neither a leader nor shard 0.
   */
  staleSnapshotOf(
    intervals: readonly Interval[],
    stale: StaleLimit,
    deadline: Deadline,
  ): Promise<{ readonly revision: number; readonly age: StateAge }> {
    const topology = this.#topology;
    return this.#atShards(intervals, deadline, async (shards) => {
      const seen = topology.revision;
      const late = shards.filter((one) => one.position.revision < seen && !one.isDown);
      if (late.length > 0 && !topology.home.isDown) {
        const patience = deadline.within(Math.min(CATCH_UP_MS, deadline.leftMs / 2));
        await Promise.all(late.map((shard) => shard.sync(patience).catch(tolerate)));
      }
      const ages = await Promise.all(shards.map((one) => one.call("boundAge", stale, deadline)));
      const known = ages.filter((age) => age !== null);
      const age = known.length < ages.length ? "unknown" : Math.max(...known);
      return { revision: lowestRevision(shards), age };
    });
  }

  /** Like `atOwners`, for the shards themselves. Without intervals, that is shard 0. */
  #atShards<T>(
    intervals: readonly Interval[],
    deadline: Deadline,
    read: (shards: readonly ShardClient[]) => Promise<T>,
  ): Promise<T> {
    return this.atOwners(intervals, deadline, (pieces) =>
      read(pieces.length === 0 ? [this.#topology.home] : shardsOf(pieces)),
    );
  }

  /**
   * Whether the store has reached a revision that a client has named.
   * @throws ReplicaError SHARD_UNAVAILABLE if only shard 0 can tell, and it's down
   */
  async exists(revision: number, deadline: Deadline): Promise<boolean> {
    const topology = this.#topology;
    if (revision > topology.revision) await topology.home.readBarrier(deadline);
    return revision <= topology.revision;
  }

  getAt(read: PastKey, window: HistoryWindow, deadline: Deadline): Promise<GetResult> {
    const at = { interval: keyInterval(toBound(read.key)), revision: read.revision };
    return this.#inPast(at, deadline, async (pieces) => {
      const { shard } = first(pieces);
      await shard.reach(read.revision, deadline);
      return first(await shard.call("getAt", { reads: [read], window }, deadline));
    });
  }

  /** Reads those of the wanted keys and past revisions that one shard can return in one call. */
  async getSome(
    wanted: readonly PastKey[],
    deadline: Deadline,
  ): Promise<ReadonlyMap<PastKey, GetResult>> {
    const shards = wanted.map(({ key, revision }) => {
      const pieces = this.#topology.route(keyInterval(toBound(key)), revision);
      const shard = typeof pieces === "string" ? undefined : first(pieces).shard;
      return shard !== undefined && shard.position.revision >= revision ? shard : undefined;
    });
    const reads = wanted.filter((_, at) => shards[at] === shards[0]);
    const results = await shards[0]?.call("getAt", { reads, window: "retained" }, deadline);
    return new Map(
      reads.flatMap((read, at) => {
        const result = results?.[at];
        return result === undefined || result.type === "failed" ? [] : [[read, result]];
      }),
    );
  }

  scanAt(request: ScanRequest, revision: Revision, deadline: Deadline): Promise<ScanResult> {
    return this.#inPast({ interval: toInterval(request), revision }, deadline, async (pieces) => {
      let page: Page = { type: "page", rows: [], groups: [], revision, more: false, count: 0 };
      for (const { shard } of pieces) shard.hurry(revision);
      for (const piece of pieces) {
        const rest = continuation(request, page, piece);
        if (rest === null) continue;
        await piece.shard.reach(revision, deadline);
        const part = await piece.shard.call("scan", rest, deadline);
        if (part.type === "failed") return part;
        page = {
          ...part,
          revision,
          rows: page.rows.concat(part.rows),
          groups: page.groups.concat(part.groups),
          more: page.more || part.more,
          count: page.count + part.count,
        };
      }
      return page;
    });
  }

  /** Reads at a past revision. Retries the read if key ownership has changed meanwhile. */
  async #inPast<T extends GetResult | ScanResult>(
    { interval, revision }: { readonly interval: Interval; readonly revision: number },
    deadline: Deadline,
    read: (pieces: readonly Piece[]) => Promise<T>,
  ): Promise<T | Failed> {
    const topology = this.#topology;
    if (!(await this.exists(revision, deadline))) return this.failure("REVISION_IN_FUTURE");
    for (;;) {
      const { layout } = topology;
      const pieces = topology.route(interval, revision);
      if (typeof pieces !== "string") {
        const result = await read(pieces);
        if (topology.layout === layout) return result;
        const isSame = isSameRoute(pieces, topology.route(interval, revision));
        if (isSame && result.type !== "failed") return result;
      } else if (topology.isForgotten(pieces, revision)) return this.failure("REVISION_COMPACTED");
      else await topology.awaitHistory(pieces, revision, deadline);
    }
  }

  failure(code: ReadFailure): Failed {
    return { type: "failed", code, revision: toRevision(this.#topology.revision) };
  }
}

/** Returns the scan request for the rest of a page on the next shard, or null if there's none. */
function continuation(request: ScanRequest, page: Page, piece: Piece): ScanRequest | null {
  const { rows, groups, more, revision } = page;
  const countMax = request.countMax - page.count;
  // In a listing with a delimiter, skip the rest of the last group, which may span shards.
  const group = groups.at(-1);
  const afterGroup = group === undefined ? "" : prefixInterval(toBound(group)).end;
  const [rest] = clip([piece], { start: afterGroup, end: LAST });
  if (rest === undefined || (more && countMax === 0)) return null;
  const bytes = rows.reduce((sum, { key, record }) => sum + key.length + record.value.length, 0);
  const bytesMax = Math.max(
    0,
    groups.reduce((left, { length }) => left - length, request.bytesMax - bytes),
  );
  const limit = more || bytesMax === 0 ? 0 : request.limit - rows.length - groups.length;
  const start = fromBound(rest.start);
  return { ...request, start, end: fromBound(piece.end), revision, limit, bytesMax, countMax };
}

function lowestRevision(shards: readonly ShardClient[]): number {
  return Math.min(...shards.map(({ position }) => position.revision));
}

function isSameRoute(before: readonly Piece[], now: readonly Piece[] | string): boolean {
  if (typeof now === "string") return false;
  return before.every(
    ({ shard, since, end }, at) =>
      now[at]?.shard === shard && now[at].since === since && now[at].end === end,
  );
}

export function first<T>([item]: readonly T[]): T {
  if (item === undefined) throw new Error("a key has no route, or a read has no result");
  return item;
}
