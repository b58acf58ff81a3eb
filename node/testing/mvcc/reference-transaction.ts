/** A minimal reference implementation of transactions that uses none of the production code. */
import type {
  CommandFailure,
  Comparison,
  DeleteOperation,
  KeySpan,
  KvRecord,
  MetadataComparison,
  PutOperation,
  RangeLimits,
  Transaction,
  TransactionOperation,
} from "../../src/kv/index.ts";
import { ATTACHED_VALUE_BYTES_MAX } from "../../src/kv/index.ts";

type Change = PutOperation | DeleteOperation;

function textOf(key: Uint8Array): string {
  return Buffer.from(key).toString("latin1");
}

function contains({ start, end }: KeySpan, key: string): boolean {
  return end === null
    ? key === textOf(start)
    : key >= textOf(start) && (end.length === 0 || key < textOf(end));
}

/** Each value's length before re-encryption. It decides whether the value is stored inline. */
const putLengths = new WeakMap<Uint8Array, number>();

function putLength(value: Uint8Array): number {
  return putLengths.get(value) ?? value.length;
}

export function reencrypted(record: KvRecord, value: Uint8Array): KvRecord {
  putLengths.set(value, putLength(record.value));
  return { ...record, value };
}

/** Returns the cost that a command is charged for deleting a key. */
function deletionCost(key: string, { lease, value }: KvRecord): number {
  const rows = 2 + (lease === 0n ? 0 : 1) + (putLength(value) > ATTACHED_VALUE_BYTES_MAX ? 1 : 0);
  return rows * (key.length + 24);
}

interface State {
  /** The current records, by their keys in Latin-1. */
  readonly keys: ReadonlyMap<string, KvRecord>;
  readonly revision: number;
  readonly compactRevision: number;
}

function holds({ target, operator, operand }: MetadataComparison, record?: KvRecord): boolean {
  const left = BigInt.asIntN(64, BigInt(record?.[target] ?? 0));
  const right = BigInt.asIntN(64, BigInt(operand));
  return { "=": left === right, "!=": left !== right, "<": left < right, ">": left > right }[
    operator
  ];
}

class Decision {
  readonly changes = new Map<string, Change>();
  /** The transaction's first error. Any changes that the model computes after it are discarded. */
  failure: CommandFailure | null = null;
  readonly #state: State;
  readonly #left: { keysMax: number; bytesMax: number };
  readonly #deleted: KeySpan[] = [];
  readonly #deletionCosts: number[] = [];

  constructor(state: State, left: { keysMax: number; bytesMax: number }) {
    this.#state = state;
    this.#left = left;
  }

  run({ comparisons, success, failure }: Transaction): boolean {
    const succeeded = comparisons.every((one) => this.#holds(one));
    for (const operation of succeeded ? success : failure) this.#operate(operation);
    return succeeded;
  }

  chargeDeletions(): void {
    for (const bytes of this.#deletionCosts) this.#charge(1, bytes);
  }

  #holds(comparison: Comparison): boolean {
    const records = this.#read(comparison.range).map(([, record]) => record);
    const allPass = records.every((record) => {
      this.#charge(1, 0);
      if (comparison.target === "value") return record.modRevision <= comparison.revision;
      return holds(comparison, record);
    });
    if (comparison.target !== "value") return records.length > 0 ? allPass : holds(comparison);
    if (!allPass || records.length !== comparison.keys) this.failure ??= "CONFLICT";
    return comparison.holds;
  }

  #operate(operation: TransactionOperation): void {
    if (operation.type === "transaction") this.run(operation);
    else if (operation.type === "reject") this.failure ??= operation.code;
    else if (operation.type === "put") this.#put(operation);
    else if (operation.type === "delete") this.#delete(operation.range);
    else if (operation.revision > this.#state.revision) this.failure ??= "REVISION_IN_FUTURE";
    else if (operation.revision < this.#state.compactRevision)
      this.failure ??= "REVISION_COMPACTED";
  }

  #put(put: Extract<TransactionOperation, { type: "put" }>): void {
    const key = textOf(put.key);
    const previous = this.#state.keys.get(key);
    if (!previous && (put.mustExist || put.keepsValue)) this.failure ??= "KEY_NOT_FOUND";
    const isDeleted = this.#deleted.some((range) => contains(range, key));
    if (isDeleted || this.changes.has(key)) this.failure ??= "DUPLICATE_KEY";
    const isKept = put.keepsValue && previous && previous.modRevision !== put.valueRevision;
    if (isKept) this.#charge(0, previous.value.length);
    this.changes.set(key, isKept ? { ...put, value: Uint8Array.from(previous.value) } : put);
  }

  #delete(range: KeySpan): void {
    const hasPut = [...this.changes].some(
      ([key, { type }]) => type === "put" && contains(range, key),
    );
    if (hasPut) this.failure ??= "DUPLICATE_KEY";
    this.#deleted.push(range);
    for (const [key, record] of this.#read(range)) {
      if (this.changes.has(key)) continue;
      this.#deletionCosts.push(deletionCost(key, record));
      this.changes.set(key, { type: "delete", key: Uint8Array.from(Buffer.from(key, "latin1")) });
    }
  }

  #read(range: KeySpan): readonly [string, KvRecord][] {
    const all = [...this.#state.keys].filter(([key]) => contains(range, key));
    return all.toSorted(([one], [other]) => (one < other ? -1 : 1));
  }

  #charge(keys: number, bytes: number): void {
    this.#left.keysMax -= keys;
    this.#left.bytesMax -= bytes;
    if (this.#left.keysMax < 0 || this.#left.bytesMax < 0) this.failure ??= "RANGE_TOO_LARGE";
  }
}

export function decideTransaction(
  state: State,
  command: Transaction & RangeLimits,
  checkPuts: (changes: readonly Change[]) => CommandFailure | null = () => null,
): CommandFailure | { readonly succeeded: boolean; readonly changes: readonly Change[] } {
  const decision = new Decision(state, { keysMax: command.keysMax, bytesMax: command.bytesMax });
  const succeeded = decision.run(command);
  const changes = [...decision.changes.values()];
  decision.failure ??= checkPuts(changes);
  decision.chargeDeletions();
  return decision.failure ?? { succeeded, changes };
}
