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
} from "../../replica/index.ts";
import type { ShardClient } from "../rpc/shard-client.ts";
import { BACKGROUND_MS, READ_MS } from "../tasks.ts";
import { highestRevision, type Piece, type Topology } from "./topology.ts";

type Failed = Extract<GetResult, { readonly type: "failed" }>;
type Page = Extract<ScanResult, { readonly type: "page" }>;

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
   * Runs `read` on the shards that own an interval, and retries if ownership changed meanwhile.
   * @param read must call each of them, because a shard reports a handover only in a response
   */
  async atOwners<T>(
    interval: Interval,
    deadline: Deadline,
    read: (pieces: readonly Piece[]) => Promise<T>,
  ): Promise<T> {
    const topology = this.#topology;
    for (;;) {
      const { layout } = topology;
      const pieces = topology.route(interval);
      if (typeof pieces === "string") {
        await topology.awaitOwner(pieces, deadline);
        continue;
      }
      const result = await read(pieces);
      if (topology.layout === layout || isSameRoute(pieces, topology.route(interval)))
        return result;
    }
  }

  /**
   * Returns a revision for a consistent read across these shards. It includes all their
   * acknowledged writes, and none of them will write at or below it any more.
   */
  async snapshot(shards: readonly ShardClient[], deadline: Deadline): Promise<number> {
    await Promise.all(shards.map((shard) => shard.readBarrier(deadline)));
    const revision = highestRevision(shards);
    await Promise.all(shards.map((shard) => shard.advanceTo(revision)));
    return revision;
  }

  /**
   * Whether some shard has reached a revision that a client has named.
   * @throws ReplicaError SHARD_UNAVAILABLE if only a shard that is down may have
   */
  async exists(revision: number): Promise<boolean> {
    const topology = this.#topology;
    if (revision <= topology.revision) return true;
    const deadline = topology.deadline(BACKGROUND_MS);
    const found = Promise.withResolvers<null>();
    const asked = topology.shards;
    const barriers = asked.map(async (shard) => {
      await shard.readBarrier(deadline);
      if (revision <= topology.revision) found.resolve(null);
    });
    await Promise.race([found.promise, Promise.allSettled(barriers)]);
    if (revision > topology.revision) await Promise.all(barriers);
    // If shards were added while the revision was being checked, repeat the check with them.
    if (topology.shards.some((shard) => !asked.includes(shard))) return await this.exists(revision);
    return revision <= topology.revision;
  }

  getAt(read: PastKey, window: HistoryWindow): Promise<GetResult> {
    return this.#inPast(keyInterval(toBound(read.key)), read.revision, async (pieces, deadline) => {
      const { shard } = first(pieces);
      await shard.advanceTo(read.revision);
      return first(await shard.call("getAt", { reads: [read], window }, deadline));
    });
  }

  /** Reads those of the wanted keys and past revisions that one shard can return in one call. */
  async getSome(wanted: readonly PastKey[]): Promise<ReadonlyMap<PastKey, GetResult>> {
    const shards = wanted.map(({ key, revision }) => {
      const pieces = this.#topology.route(keyInterval(toBound(key)), revision);
      return typeof pieces === "string" ? undefined : first(pieces).shard;
    });
    const reads = wanted.filter((_, at) => shards[at] === shards[0]);
    const deadline = this.#topology.deadline(READ_MS);
    const results = await shards[0]?.call("getAt", { reads, window: "retained" }, deadline);
    return new Map(
      reads.flatMap((read, at) => {
        const result = results?.[at];
        return result === undefined || result.type === "failed" ? [] : [[read, result]];
      }),
    );
  }

  scanAt(request: ScanRequest, revision: Revision): Promise<ScanResult> {
    return this.#inPast(toInterval(request), revision, async (pieces, deadline) => {
      let page: Page = { type: "page", rows: [], groups: [], revision, more: false, count: 0 };
      for (const piece of pieces) {
        const rest = continuation(request, page, piece);
        if (rest === null) continue;
        await piece.shard.advanceTo(revision);
        const part = await piece.shard.call("scan", rest, deadline);
        if (part.type === "failed") return part;
        page = {
          ...part,
          rows: page.rows.concat(part.rows),
          groups: page.groups.concat(part.groups),
          more: page.more || part.more,
          count: page.count + part.count,
        };
      }
      return page;
    });
  }

  /** Reads at a past revision. Retries a failed read if key ownership has changed meanwhile. */
  async #inPast<T extends GetResult | ScanResult>(
    interval: Interval,
    revision: number,
    read: (pieces: readonly Piece[], deadline: Deadline) => Promise<T>,
  ): Promise<T | Failed> {
    const topology = this.#topology;
    if (!(await this.exists(revision))) return this.failure("REVISION_IN_FUTURE");
    const deadline = topology.deadline(READ_MS);
    for (;;) {
      const { layout } = topology;
      const pieces = topology.route(interval, revision);
      if (typeof pieces !== "string") {
        const result = await read(pieces, deadline);
        if (result.type !== "failed" || topology.layout === layout) return result;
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
