/**
 * Reduces a write that spans shards to guards and unconditional writes. The router evaluates the
 * comparisons at a snapshot. The guards make sure that they still have that outcome at the commit.
 */
import {
  COMPARED_KEYS_MAX,
  type CommandFailure,
  type CommandResult,
  type Comparison,
  comparedKeysOf,
  fromBound,
  type Guard,
  holdsFor,
  isEmptySpan,
  type KeySpan,
  type MetadataComparison,
  NO_RANGE_LIMITS,
  nextKey,
  type OrderedWrite,
  type RangeLimits,
  type RetryableCommand,
  type Revision,
  type Transaction,
  toBound,
  toRevision,
  WriteSet,
} from "../../kv/index.ts";
import type { KeyValue, ScanRequest, ScanResult } from "../../replica/index.ts";
import type { ShardClient } from "../rpc/shard-client.ts";
import type { Piece } from "./topology.ts";

export type SpanningCommand = Extract<
  RetryableCommand,
  { readonly type: "batch" | "deleteRange" | "transaction" }
>;

/** What a write does at a snapshot. */
export interface Branch extends RangeLimits {
  /** How much of `keysMax` the comparisons have used. */
  readonly comparedKeys: number;
  /** Whether the comparisons held, for the transaction and each nested one that it has reached. */
  readonly path: readonly boolean[];
  readonly guards: readonly Guard[];
  readonly writes: readonly OrderedWrite["write"][];
  /** The write's result, without its revision and its deleted keys. */
  readonly result: CommandResult;
}

/** The store at one revision. */
export interface Snapshot {
  readonly revision: Revision;
  readonly compactRevision: number;
  scan(request: ScanRequest): Promise<ScanResult>;
  /** Splits a range among its current owners, or returns null if a key has none right now. */
  route(range: KeySpan): readonly Piece[] | null;
}

/** Some keys of a range, and the part of the range that follows them. */
interface Page {
  readonly rows: readonly KeyValue[];
  readonly rest: KeySpan | null;
}

/** A comparison's outcome, and the guards that keep it. */
interface Verdict {
  readonly holds: boolean;
  readonly guards: readonly Guard[];
}

const PAGE_KEYS = 4096;
const PAGE = { bytesMax: 1024 * 1024, keysOnly: true, countMax: 0, window: "retained" } as const;
const NO_REVISION = toRevision(0);

/** Thrown when a write fails at the snapshot. */
class Rejected extends Error {
  readonly code: CommandFailure;

  constructor(code: CommandFailure) {
    super(code);
    this.code = code;
  }
}

/**
 * Evaluates a write at a snapshot.
 * @returns its branch, or why it fails
 */
export async function chooseBranch(
  command: SpanningCommand,
  snapshot: Snapshot,
): Promise<Branch | CommandFailure> {
  // A batch deletes only single keys, which the size of its request bounds.
  const { keysMax, bytesMax } = command.type === "batch" ? NO_RANGE_LIMITS : command;
  const chooser = new Chooser(snapshot, { keysMax, bytesMax });
  const { path, guards, writes } = chooser;
  const branchOf = (result: CommandResult): Branch => {
    const { comparedKeys } = chooser;
    return { keysMax, bytesMax, comparedKeys, path, guards, writes, result };
  };
  const revision = NO_REVISION;
  try {
    if (command.type === "transaction") {
      const succeeded = await chooser.add(command);
      const changes = writes.filter(({ type }) => type === "put").length;
      return branchOf({ type: "transaction", revision, succeeded, changes });
    }
    if (command.type === "deleteRange") {
      const { start, end } = command;
      chooser.addWrite({ type: "delete", range: { start, end } });
      return branchOf({ type: "deleted", revision, count: 0 });
    }
    const { operations } = command;
    if (new Set(operations.map(({ key }) => toBound(key))).size < operations.length)
      return "DUPLICATE_KEY";
    for (const one of operations) {
      const range = { start: one.key, end: null };
      writes.push(
        one.type === "put" ? { ...one, returnsPrevious: false } : { type: one.type, range },
      );
    }
    const puts = operations.filter(({ type }) => type === "put").length;
    return branchOf({ type: "batch", revision, puts, deletes: 0 });
  } catch (error) {
    if (error instanceof Rejected) return error.code;
    throw error;
  }
}

/** Follows the rules of `Plan` in kv/apply/transaction.ts, with reads of other shards. */
class Chooser {
  readonly path: boolean[] = [];
  readonly guards: Guard[] = [];
  readonly writes: OrderedWrite["write"][] = [];
  comparedKeys = 0;
  readonly #snapshot: Snapshot;
  readonly #keysMax: number;
  readonly #written = new WriteSet();
  #comparedWeight = 0;

  constructor(snapshot: Snapshot, { keysMax }: RangeLimits) {
    this.#snapshot = snapshot;
    this.#keysMax = keysMax;
  }

  async add({ comparisons, success, failure }: Transaction): Promise<boolean> {
    const succeeded = await this.#allHold(comparisons);
    this.path.push(succeeded);
    for (const one of succeeded ? success : failure) {
      if (one.type === "transaction") await this.add(one);
      else if (one.type === "reject") throw new Rejected(one.code);
      else if (one.type === "range") this.#checkRevision(one.revision);
      else {
        const needsKey = one.type === "put" && (one.mustExist || one.keepsValue);
        if (needsKey && (await this.#page({ start: one.key, end: null })).rows.length === 0)
          throw new Rejected("KEY_NOT_FOUND");
        this.addWrite(one);
      }
    }
    return succeeded;
  }

  addWrite(write: OrderedWrite["write"]): void {
    if (write.type === "put") {
      if (!this.#written.put(write)) throw new Rejected("DUPLICATE_KEY");
      this.writes.push(write);
      return;
    }
    const ranges = this.#written.delete(write.range);
    if (ranges === null) throw new Rejected("DUPLICATE_KEY");
    for (const range of ranges) this.writes.push({ type: "delete", range });
  }

  #checkRevision(revision: number): void {
    if (revision > this.#snapshot.revision) throw new Rejected("REVISION_IN_FUTURE");
    if (revision < this.#snapshot.compactRevision) throw new Rejected("REVISION_COMPACTED");
  }

  /** Reports whether all comparisons hold, and guards that outcome. */
  async #allHold(comparisons: readonly Comparison[]): Promise<boolean> {
    // Read single keys all at once, but a range only if its comparison is reached.
    const pages = await Promise.all(
      comparisons.map(({ range }) => (range.end === null ? this.#page(range) : null)),
    );
    const { length } = this.guards;
    for (const [at, comparison] of comparisons.entries()) {
      const { holds, guards } = await this.#evaluate(comparison, pages[at] ?? null);
      // One comparison that fails decides the branch, whatever happens to the others.
      if (!holds) this.guards.length = length;
      this.guards.push(...guards);
      if (!holds) return false;
    }
    return true;
  }

  /** @param first the first page of the compared keys, if it was read ahead */
  async #evaluate(comparison: Comparison, first: Page | null): Promise<Verdict> {
    const { range } = comparison;
    const keys: string[] = [];
    for (let page = first ?? (await this.#page(range)); ; ) {
      for (const { key, record } of page.rows) {
        this.#count(key);
        keys.push(toBound(key));
        if (comparison.target === "value") {
          if (record.modRevision > comparison.revision) throw new Rejected("CONFLICT");
        } else if (!holdsFor(comparison, record)) return failsFor(comparison, key);
      }
      if (page.rest === null) break;
      page = await this.#page(page.rest);
    }
    if (comparison.target === "value" && keys.length !== comparison.keys)
      throw new Rejected("CONFLICT");
    const holds =
      comparison.target === "value"
        ? comparison.holds
        : keys.length > 0 || holdsFor(comparison, undefined);
    return { holds, guards: this.#guardsOf(comparison, keys) };
  }

  #count(key: Uint8Array): void {
    this.comparedKeys += 1;
    this.#comparedWeight += comparedKeysOf(key);
    if (this.comparedKeys > this.#keysMax || this.#comparedWeight > COMPARED_KEYS_MAX)
      throw new Rejected("RANGE_TOO_LARGE");
  }

  /** Guards each owner's piece of a comparison that has read all of its keys. */
  #guardsOf(comparison: Comparison, keys: readonly string[]): readonly Guard[] {
    const { revision } = this.#snapshot;
    const pieces = this.#snapshot.route(comparison.range);
    if (pieces === null) throw new Rejected("WRONG_SHARD");
    return pieces.map(({ start, end }): Guard => {
      const isSingle = comparison.range.end === null;
      const range = isSingle ? comparison.range : { start: fromBound(start), end: fromBound(end) };
      const count = keys.filter((key) => start <= key && key < end).length;
      if (comparison.target !== "value") {
        const holds = count > 0 || holdsFor(comparison, undefined);
        // An empty range can fail in the same way as one with a key that fails.
        if (holds || isSingle) return { comparison: { ...comparison, range }, holds };
      }
      const unchanged = { target: "value", range, holds: true, keys: count, revision } as const;
      return { comparison: unchanged, holds: true };
    });
  }

  async #page(range: KeySpan): Promise<Page> {
    const { scan, revision } = this.#snapshot;
    if (isEmptySpan(range)) return { rows: [], rest: null };
    const { start, end } = range;
    const bounds = end === null ? { end: nextKey(start), limit: 1 } : { end, limit: PAGE_KEYS };
    const page = await scan({ ...PAGE, start, ...bounds, revision });
    // The snapshot was compacted meanwhile, so start over with a new one.
    if (page.type === "failed") throw new Rejected("WRONG_SHARD");
    const last = page.more && end !== null ? page.rows.at(-1) : undefined;
    return { rows: page.rows, rest: last === undefined ? null : { start: nextKey(last.key), end } };
  }
}

/** Guards a comparison that fails for one of its keys. The other keys may then change freely. */
function failsFor(comparison: MetadataComparison, key: Uint8Array): Verdict {
  const range = { start: key, end: null };
  const guards: Guard[] = [{ comparison: { ...comparison, range }, holds: false }];
  // A key that is missing is no part of a range, though the comparison fails for it.
  if (comparison.range.end !== null && !holdsFor(comparison, undefined))
    guards.push({
      comparison: { range, target: "version", operator: ">", operand: 0 },
      holds: true,
    });
  return { holds: false, guards };
}

/** The `sub` numbers that the events of one write may use. Higher ones are for ends of leases. */
const SUBS = 2 ** 31;

export interface Share {
  readonly guards: Guard[];
  readonly writes: OrderedWrite[];
}

/**
 * Splits a branch among the shards that own its keys, and numbers its writes in their order.
 * @returns each shard's share and the most keys that a share may delete, or null if a key has no
 * owner right now
 */
export function split(
  { guards, writes, keysMax }: Branch,
  route: Snapshot["route"],
): { readonly shares: Map<ShardClient, Share>; readonly keysMax: number } | null {
  const shares = new Map<ShardClient, Share>();
  const shareOf = (shard: ShardClient): Share => {
    const share = shares.get(shard) ?? { guards: [], writes: [] };
    shares.set(shard, share);
    return share;
  };
  for (const guard of guards) {
    const [piece, second] = route(guard.comparison.range) ?? [];
    if (piece === undefined || second !== undefined) return null;
    shareOf(piece.shard).guards.push(guard);
  }
  const placed: { readonly shard: ShardClient; readonly write: OrderedWrite["write"] }[] = [];
  for (const write of writes) {
    const span = write.type === "put" ? { start: write.key, end: null } : write.range;
    const pieces = route(span);
    if (pieces === null) return null;
    for (const { shard, start, end } of pieces) {
      const range = { start: fromBound(start), end: fromBound(end) };
      placed.push({ shard, write: span.end === null ? write : { type: "delete", range } });
    }
  }
  const isRange = (write: OrderedWrite["write"]): boolean =>
    write.type === "delete" && write.range.end !== null;
  const ranges = placed.filter(({ write }) => isRange(write)).length;
  const subsPerRange = Math.floor((SUBS - placed.length) / Math.max(1, ranges));
  let sub = 0;
  for (const { shard, write } of placed) {
    shareOf(shard).writes.push({ sub, write });
    sub += isRange(write) ? subsPerRange : 1;
  }
  return { shares, keysMax: Math.min(keysMax, subsPerRange) };
}
