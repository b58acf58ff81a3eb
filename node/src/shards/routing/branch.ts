/**
 * Reduces a write that spans shards to guards and unconditional writes. The router evaluates the
 * comparisons at a snapshot. The guards make sure that they still have that outcome at the commit.
 */
import {
  COMPARED_KEYS_MAX,
  type CommandFailure,
  type CommandResult,
  type Comparison,
  fromBound,
  type Guard,
  holdsFor,
  isEmptySpan,
  type KeySpan,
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
import type { KeyValue } from "../../replica/index.ts";
import type { ShardClient } from "../rpc/shard-client.ts";
import type { Reads } from "./reads.ts";
import type { Piece } from "./topology.ts";

export type SpanningCommand = Extract<
  RetryableCommand,
  { readonly type: "batch" | "deleteRange" | "transaction" }
>;

/** What a write does at a snapshot. */
export interface Branch extends RangeLimits {
  readonly guards: readonly Guard[];
  readonly writes: readonly OrderedWrite["write"][];
  /** The write's result, without its revision and its deleted keys. */
  readonly result: CommandResult;
}

/** The store at one revision. */
export interface Snapshot {
  readonly revision: Revision;
  readonly compactRevision: number;
  readonly reads: Reads;
  /** Splits a range among its current owners, or returns null if a key has none right now. */
  route(range: KeySpan): readonly Piece[] | null;
}

const PAGE = { limit: 4096, bytesMax: 1024 * 1024, keysOnly: true, countMax: 0 } as const;
/** A batch deletes only single keys, which the size of its request bounds. */
const NO_LIMITS = { keysMax: 2 ** 32 - 1, bytesMax: 2 ** 32 - 1 };
const NO_REVISION = toRevision(0);

/** Thrown when a write fails at the snapshot. */
class Rejected extends Error {
  readonly code: CommandFailure;

  constructor(code: CommandFailure) {
    super(code);
    this.code = code;
  }
}

/** Evaluates a write at a snapshot. @returns its branch, or why it fails */
export async function chooseBranch(
  command: SpanningCommand,
  snapshot: Snapshot,
): Promise<Branch | CommandFailure> {
  const chooser = new Chooser(snapshot);
  const { guards, writes } = chooser;
  const revision = NO_REVISION;
  try {
    if (command.type === "transaction") {
      const succeeded = await chooser.add(command);
      const changes = writes.filter(({ type }) => type === "put").length;
      const result = { type: "transaction", revision, succeeded, changes } as const;
      return { keysMax: command.keysMax, bytesMax: command.bytesMax, guards, writes, result };
    }
    if (command.type === "deleteRange") {
      const { start, end, keysMax, bytesMax } = command;
      chooser.addWrite({ type: "delete", range: { start, end } });
      return { keysMax, bytesMax, guards, writes, result: { type: "deleted", revision, count: 0 } };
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
    return { ...NO_LIMITS, guards, writes, result: { type: "batch", revision, puts, deletes: 0 } };
  } catch (error) {
    if (error instanceof Rejected) return error.code;
    throw error;
  }
}

/** Follows the rules of `Plan` in kv/apply/transaction.ts, with reads of other shards. */
class Chooser {
  readonly guards: Guard[] = [];
  readonly writes: OrderedWrite["write"][] = [];
  readonly #snapshot: Snapshot;
  readonly #written = new WriteSet();
  #comparedKeys = 0;

  constructor(snapshot: Snapshot) {
    this.#snapshot = snapshot;
  }

  async add({ comparisons, success, failure }: Transaction): Promise<boolean> {
    const failed = await this.#firstFailed(comparisons);
    for (const one of failed < 0 ? success : failure) {
      if (one.type === "transaction") await this.add(one);
      else if (one.type === "reject") throw new Rejected(one.code);
      else if (one.type === "range") this.#checkRevision(one.revision);
      else {
        const needsKey = one.type === "put" && (one.mustExist || one.keepsValue);
        if (needsKey && (await this.#rows({ start: one.key, end: null })).length === 0)
          throw new Rejected("KEY_NOT_FOUND");
        this.addWrite(one);
      }
    }
    return failed < 0;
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

  /** Returns the index of the first comparison that doesn't hold, or -1, and guards that outcome. */
  async #firstFailed(comparisons: readonly Comparison[]): Promise<number> {
    const outcomes = await Promise.all(comparisons.map((one) => this.#evaluate(one)));
    const failed = outcomes.findIndex(({ holds }) => !holds);
    // One comparison that fails decides the branch, whatever happens to the others.
    for (const { guards } of failed < 0 ? outcomes : outcomes.slice(failed, failed + 1))
      for (const guard of guards) this.guards.push(guard);
    return failed;
  }

  async #evaluate(comparison: Comparison) {
    const { range } = comparison;
    const rows = await this.#rows(range);
    if (comparison.target === "value") {
      const isChanged = rows.some(({ record }) => record.modRevision > comparison.revision);
      if (isChanged || rows.length !== comparison.keys) throw new Rejected("CONFLICT");
      return { holds: comparison.holds, guards: this.#unchanged(range, rows) };
    }
    const records = rows.length === 0 ? [undefined] : rows.map(({ record }) => record);
    const holds = records.every((record) => holdsFor(comparison, record));
    const guards = range.end === null ? [{ comparison, holds }] : this.#unchanged(range, rows);
    return { holds, guards };
  }

  /** Returns guards that hold while no key of a range changes, one for each owner's piece. */
  #unchanged(range: KeySpan, rows: readonly KeyValue[]): readonly Guard[] {
    const { revision } = this.#snapshot;
    const pieces = this.#snapshot.route(range);
    if (pieces === null) throw new Rejected("WRONG_SHARD");
    const keys = rows.map(({ key }) => toBound(key));
    return pieces.map(({ start, end }) => {
      const own = range.end === null ? range : { start: fromBound(start), end: fromBound(end) };
      const count = keys.filter((key) => start <= key && key < end).length;
      const comparison = {
        target: "value",
        range: own,
        holds: true,
        keys: count,
        revision,
      } as const;
      return { comparison, holds: true };
    });
  }

  async #rows(range: KeySpan): Promise<readonly KeyValue[]> {
    const { reads, revision } = this.#snapshot;
    const { end } = range;
    if (isEmptySpan(range)) return [];
    let rows: readonly KeyValue[] = [];
    for (let start: Uint8Array | null = range.start; start !== null; ) {
      const request = { ...PAGE, start, end: end ?? nextKey(start), revision } as const;
      const page = await reads.scanAt({ ...request, window: "retained" }, revision);
      // The snapshot was compacted meanwhile, so start over with a new one.
      if (page.type === "failed") throw new Rejected("WRONG_SHARD");
      this.#comparedKeys += page.rows.length;
      if (this.#comparedKeys > COMPARED_KEYS_MAX) throw new Rejected("RANGE_TOO_LARGE");
      rows = rows.concat(page.rows);
      const last: KeyValue | undefined = page.more ? page.rows.at(-1) : undefined;
      start = last === undefined ? null : nextKey(last.key);
    }
    return rows;
  }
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
