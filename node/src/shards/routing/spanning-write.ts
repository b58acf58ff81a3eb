/**
 * Coordinates a write whose keys are on several shards, with two-phase commit. The other shards
 * prepare their parts, and one entry on shard 0 commits all of them at one revision. The coordinator
 * keeps nothing: if it dies, the shards release their parts after a timeout.
 */
import {
  allComparisons,
  allOperations,
  type Command,
  type CommandFailure,
  type CommandResult,
  type Growth,
  type IdempotencyMark,
  type Interval,
  isRetriedByProposer,
  type KeySpan,
  keyInterval,
  type Part,
  type Revision,
  type ShardStep,
  toInterval,
  toRevision,
  type Vote,
  withDeletes,
} from "../../kv/index.ts";
import type { ScanRequest } from "../../replica/index.ts";
import {
  type ClientIdentity,
  codeOf,
  type Deadline,
  ReplicaError,
  tolerate,
} from "../../replica/index.ts";
import type { ShardsOptions } from "../ports.ts";
import { freezeMsOf } from "../ports.ts";
import type { ShardClient } from "../rpc/shard-client.ts";
import { type Branch, chooseBranch, type SpanningCommand, split } from "./branch.ts";
import type { LeasedKey, ShardedLeases } from "./leases.ts";
import type { Reads } from "./reads.ts";
import type { Piece, Topology } from "./topology.ts";

/** How often the time that a part may stay prepared doubles, for writes that take that long. */
const HOLD_DOUBLINGS_MAX = 5;
const BACKOFF_MS_MAX = 50;
/** When a write that waits for locks first evaluates its comparisons again. The time then doubles. */
const RECHECK_MS = 50;
/** A part's failures that other writes cause. A missing key still existed at the snapshot. */
const CONFLICTS: readonly CommandFailure[] = ["CONFLICT", "LOCKED", "KEY_NOT_FOUND"];
/** The failures that aren't stored under an idempotency key, so that a retry can succeed. */
const TRANSIENT: readonly CommandFailure[] = ["DEMOTED", "LOCKED"];

export interface Router {
  readonly options: ShardsOptions;
  readonly topology: Topology;
  readonly reads: Reads;
  readonly leases: ShardedLeases;
}

export interface SpanningRequest {
  readonly command: SpanningCommand;
  readonly mark: IdempotencyMark | undefined;
  readonly writer: ClientIdentity | null;
  readonly deadline: Deadline;
}

/** A result, and the shard that has its idempotency record. Null: route the write again. */
export type Outcome = { readonly result: CommandResult; readonly shard: ShardClient } | null;

type Prepared = { readonly shard: ShardClient } & (
  | { readonly vote: Vote }
  | { readonly result: CommandResult }
);

interface Attempt {
  readonly id: number;
  readonly snapshot: number;
  /** Set before its parts are aborted while it still waits for votes. It must then never commit. */
  isAborted: boolean;
}

export class SpanningWrite {
  readonly #router: Router;
  readonly #request: SpanningRequest;
  #conflicts = 0;
  /** The lowest shard on which an attempt has found a lock. */
  #blockedAt = Number.POSITIVE_INFINITY;
  /** The leases of the last branch that failed because one of them was missing. */
  #missedLeases = "";
  #holdMs: number;
  /** The shards that may hold a part of the current attempt, and when the first one voted. */
  #asked = new Set<ShardClient>();
  #votedAtMs: number | null = null;

  constructor(router: Router, request: SpanningRequest) {
    this.#router = router;
    this.#request = request;
    this.#holdMs = freezeMsOf(router.options);
  }

  /**
   * Makes one attempt.
   * @param decide proposes a command that writes nothing, to store its result under the mark
   * @throws ReplicaError OUTCOME_UNKNOWN only if the commit may have happened
   */
  async attempt(decide: (command: Command) => Promise<Outcome>): Promise<Outcome> {
    const { mark } = this.#request;
    const { topology } = this.#router;
    const { branch, revision } = await this.#choose();
    let outcome: Outcome;
    if (typeof branch === "string") outcome = this.#failure(branch, revision);
    else if (branch.result.type === "transaction" && branch.writes.length === 0) {
      const { succeeded } = branch.result;
      if (mark === undefined)
        return { result: { ...branch.result, revision }, shard: topology.home };
      return await decide({ type: "readOnlyTransaction", revision, succeeded });
    } else outcome = await this.#commit(branch, revision);
    if (outcome?.result.type !== "failed") return outcome;
    const { code } = outcome.result;
    if (code === "WRONG_SHARD") return null;
    if (code === "LOCKED" && typeof branch !== "string" && (await this.#isOutdated(branch)))
      return null;
    const isFinal = mark !== undefined && !TRANSIENT.includes(code) && !isRetriedByProposer(code);
    if (isFinal) return await decide({ type: "reject", code });
    // A shard that rejects its part reports its own revision, which may be far behind.
    return this.#failure(code, Math.max(revision, outcome.result.revision));
  }

  async #choose(): Promise<{ branch: Branch | CommandFailure; revision: Revision }> {
    const { topology, reads } = this.#router;
    const revision = toRevision(await this.#snapshot());
    const compactRevision = Math.max(...topology.shards.map((one) => one.position.compactRevision));
    const route = (range: KeySpan) => this.#route(toInterval(range));
    const scan = (request: ScanRequest) => reads.scanAt(request, revision, this.#request.deadline);
    const snapshot = { revision, compactRevision, scan, route };
    return { branch: await chooseBranch(this.#request.command, snapshot), revision };
  }

  /** Whether the comparisons are known to have another outcome by now. */
  async #isOutdated({ guards, path }: Branch): Promise<boolean> {
    const now = guards.length === 0 ? null : await this.#choose().catch(tolerate);
    if (now === null) return false;
    return typeof now.branch === "string" || now.branch.path.join() !== path.join();
  }

  /**
   * Aborts an attempt once its branch is outdated. Otherwise each loser of a compare-and-swap would
   * wait for its locks only to fail.
   * @returns a function that stops the checks
   */
  #abortIfOutdated(attempt: Attempt, branch: Branch): () => void {
    const { runtime } = this.#router.options;
    let isStopped = false;
    const check = async (waitMs: number): Promise<void> => {
      const isOutdated = await this.#isOutdated(branch);
      if (isStopped) return;
      attempt.isAborted = isOutdated;
      if (isOutdated) this.#abort(attempt);
      else cancel = checkAfter(2 * waitMs);
    };
    const checkAfter = (waitMs: number): (() => void) =>
      runtime.after(waitMs, () => void check(waitMs).catch((error: Error) => runtime.fatal(error)));
    let cancel = checkAfter(RECHECK_MS);
    return () => {
      isStopped = true;
      cancel();
    };
  }

  #abort({ id }: Attempt): void {
    for (const shard of this.#asked) shard.step({ type: "abort", id }).catch(tolerate);
  }

  /** Returns the revision at which the comparisons are evaluated. */
  async #snapshot(): Promise<number> {
    const { command, deadline } = this.#request;
    const { topology, reads } = this.#router;
    if (command.type !== "transaction") return topology.revision;
    const spans = allComparisons(command).map(({ range }) => range);
    let isPlain = spans.length === 0 && command.failure.length === 0;
    for (const one of allOperations(command)) {
      const needsKey = one.type === "put" && (one.mustExist || one.keepsValue);
      if (needsKey) spans.push({ start: one.key, end: null });
      isPlain &&= !needsKey && (one.type === "put" || one.type === "delete");
    }
    return isPlain ? topology.revision : await reads.snapshotOf(spans.map(toInterval), deadline);
  }

  #route(interval: Interval): readonly Piece[] | null {
    const pieces = this.#router.topology.route(interval);
    return typeof pieces === "string" ? null : pieces;
  }

  #failure(code: CommandFailure, revision: number): Outcome {
    return { result: failed(code, revision), shard: this.#router.topology.home };
  }

  /** Returns each shard's part, in the order of the shards, or null if a key has no owner now. */
  #partsOf(branch: Branch): ReadonlyMap<ShardClient, Part> | null {
    const { command, mark } = this.#request;
    const pieces = split(branch, (range) => this.#route(toInterval(range)));
    const keeper = mark?.key === undefined ? null : this.#route(keyInterval(mark.key))?.[0]?.shard;
    if (pieces === null || keeper === undefined) return null;
    const { shares, keysMax } = pieces;
    const growthMax = "growthMax" in command ? command.growthMax : undefined;
    const limits = { keysMax, bytesMax: branch.bytesMax, ...(growthMax && { growthMax }) };
    const { shards } = this.#router.topology;
    const used = shards.filter((one) => one.number === 0 || one === keeper || shares.has(one));
    return new Map(
      used.map((shard) => {
        const share = shares.get(shard) ?? { guards: [], writes: [] };
        return [shard, { ...share, ...limits, ...(mark && shard === keeper && { mark }) }];
      }),
    );
  }

  async #commit(branch: Branch, snapshot: number): Promise<Outcome> {
    const { topology, options } = this.#router;
    const { runtime } = options;
    const parts = this.#partsOf(branch);
    const own = parts?.get(topology.home);
    if (parts === null || own === undefined) return null;
    const others = [...parts].filter(([{ number }]) => number > 0);
    for (const [shard] of others) if (shard.isDown) throw shard.unavailable();
    const id = Math.floor(runtime.random() * 2 ** 52);
    const attempt: Attempt = { id, snapshot, isAborted: false };
    const waitsFrom = others.length === 1 ? 0 : this.#blockedAt;
    [this.#asked, this.#votedAtMs] = [new Set(), null];
    let mayHaveCommitted = false;
    try {
      const stop = branch.guards.length > 0 ? this.#abortIfOutdated(attempt, branch) : null;
      const prepared = await this.#prepareAll(others, attempt, waitsFrom).finally(stop);
      if (attempt.isAborted) return null;
      // Report a stored result first, since an earlier attempt's changes can make the others fail.
      const ended = prepared.filter((one) => "result" in one);
      let outcome = ended.find(({ result }) => result.type === "repeated") ?? ended[0];
      if (outcome === undefined) {
        const votes = prepared.flatMap((one) => ("vote" in one ? one.vote : []));
        const step = toCommit(branch, { id, snapshot, parts: [own, others], votes });
        const result =
          step === null ? failed("RANGE_TOO_LARGE", snapshot) : await this.#decide(step);
        outcome = { result, shard: topology.home };
        mayHaveCommitted = outcome.result.type !== "failed" && outcome.result.type !== "repeated";
      }
      const { result } = outcome;
      if (result.type !== "failed") return outcome;
      if (result.code === "LOCKED") {
        // A part that has waited for its locks in vain has used up most of the deadline.
        if (outcome.shard.number >= waitsFrom) return outcome;
        this.#blockedAt = outcome.shard.number;
      }
      return this.#startsOver(result.code, branch) ? null : outcome;
    } catch (error) {
      mayHaveCommitted = codeOf(error) === "OUTCOME_UNKNOWN";
      throw error;
    } finally {
      if (!mayHaveCommitted) this.#abort(attempt);
    }
  }

  #decide(step: ShardStep): Promise<CommandResult> {
    const { writer, deadline } = this.#request;
    const command = { type: "shard", step } as const;
    return this.#router.topology.home.call("propose", { command, writer }, deadline);
  }

  /** Reports whether another write may have caused a failure, and gets ready for a new attempt. */
  #startsOver(code: CommandFailure, { writes }: Branch): boolean {
    // If a lease has ended since the snapshot, the comparisons may now choose the other branch.
    if (code === "LEASE_NOT_FOUND") {
      const before = this.#missedLeases;
      this.#missedLeases = leasedPutsOf(writes)
        .map(({ lease }) => lease)
        .join();
      return this.#missedLeases !== before;
    }
    if (!CONFLICTS.includes(code)) return false;
    const { options } = this.#router;
    const nowMs = options.runtime.monotonicMs();
    const heldMs = nowMs - (this.#votedAtMs ?? nowMs);
    // A part's time begins a little before its vote arrives.
    const isSlow = 2 * heldMs > this.#holdMs;
    // A quota's conflict needs a new proposal, which only the caller can build.
    if (code === "CONFLICT" && "growthMax" in this.#request.command && !isSlow) return false;
    this.#conflicts += 1;
    const holdMsMax = freezeMsOf(options) * 2 ** HOLD_DOUBLINGS_MAX;
    if (isSlow) this.#holdMs = Math.min(holdMsMax, Math.ceil(4 * heldMs));
    return true;
  }

  /**
   * Waits before the next attempt.
   * @throws ReplicaError DEADLINE_EXCEEDED
   */
  async backOff(): Promise<void> {
    const { runtime } = this.#router.options;
    if (this.#request.deadline.hasPassed) {
      const why = "other writes or a move kept the keys busy; nothing was changed";
      throw new ReplicaError("DEADLINE_EXCEEDED", why);
    }
    const waitMs = runtime.random() * Math.min(BACKOFF_MS_MAX, 2 ** this.#conflicts);
    await this.#request.deadline.sleep(Math.max(1, waitMs));
  }

  /**
   * Prepares the parts. Those on the shards from `waitsFrom` on go first, one by one, and wait for
   * locks. The others then go at once, and don't wait. So a coordinator only waits on a higher shard
   * than those on which it has locks, and none can deadlock.
   */
  async #prepareAll(
    parts: readonly (readonly [ShardClient, Part])[],
    attempt: Attempt,
    waitsFrom: number,
  ): Promise<readonly Prepared[]> {
    const { writer, deadline } = this.#request;
    const { id, snapshot } = attempt;
    const asked = this.#asked;
    const prepare = async ([shard, part]: readonly [ShardClient, Part]): Promise<Prepared> => {
      const puts = leasedPutsOf(part.writes.map(({ write }) => write));
      // A part has no stamp, so the shard must apply the decision to host its leases first.
      if (puts.length > 0)
        await shard.reach(await this.#router.leases.attach(shard, puts, deadline), deadline);
      const step = { type: "prepare", id, snapshot, holdMs: this.#holdMs, part } as const;
      const command = { type: "shard", step } as const;
      const waits = shard.number >= waitsFrom;
      asked.add(shard);
      const { result, vote } = await shard.call("prepare", { command, writer, waits }, deadline);
      if (vote === null) {
        asked.delete(shard);
        return { shard, result };
      }
      this.#votedAtMs ??= this.#router.options.runtime.monotonicMs();
      return { shard, vote };
    };
    const prepared: Prepared[] = [];
    for (const one of parts.filter(([{ number }]) => number >= waitsFrom)) {
      const outcome = await prepare(one);
      prepared.push(outcome);
      if ("result" in outcome || attempt.isAborted) return prepared;
    }
    const others = parts.filter(([{ number }]) => number < waitsFrom);
    return prepared.concat(await Promise.all(others.map(prepare)));
  }
}

export function failed(code: CommandFailure, revision: number): CommandResult {
  return { type: "failed", code, revision: toRevision(revision), current: toRevision(0) };
}

interface Tally {
  readonly id: number;
  readonly snapshot: number;
  readonly parts: readonly [own: Part, others: readonly (readonly [ShardClient, Part])[]];
  readonly votes: readonly Vote[];
}

function leasedPutsOf(writes: Branch["writes"]): readonly LeasedKey[] {
  return writes.flatMap((write) =>
    write.type === "put" && typeof write.lease === "bigint"
      ? { key: write.key, lease: write.lease }
      : [],
  );
}

/**
 * Builds the command that commits a write, from the votes of all other shards. Shard 0's part gets
 * what they have left of the write's limits.
 * @returns null if they have exceeded its range limits
 */
function toCommit(branch: Branch, { id, snapshot, parts, votes }: Tally): ShardStep | null {
  const { result } = branch;
  const [own, others] = parts;
  const sum = (count: (vote: Vote) => number): number =>
    votes.reduce((total, vote) => total + count(vote), 0);
  const puts = others.flatMap(([, { writes }]) => writes).filter((one) => one.write.type === "put");
  const deletes = sum(({ changes }) => changes) - puts.length;
  const keysMax = Math.min(own.keysMax, branch.keysMax - branch.comparedKeys - deletes);
  const bytesMax = own.bytesMax - sum(({ rangeBytes }) => rangeBytes);
  if (keysMax < 0 || bytesMax < 0) return null;
  const growthMax = own.growthMax?.map(
    ({ prefix, keys, bytes }, at): Growth => ({
      prefix,
      keys: keys - sum(({ growth }) => growth[at]?.keys ?? 0),
      bytes: bytes - sum(({ growth }) => growth[at]?.bytes ?? 0),
    }),
  );
  return {
    type: "commit",
    id,
    snapshot,
    shards: others.map(([{ number }]) => number),
    leases: votes.flatMap(({ leases }) => leases),
    part: { ...own, keysMax, bytesMax, ...(growthMax && { growthMax }) },
    result: withDeletes(result, result.revision, deletes),
  };
}
