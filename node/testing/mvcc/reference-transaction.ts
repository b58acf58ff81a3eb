/** What a transaction changes, decided as plainly as possible and without the product's code. */
import type {
  Command,
  CommandFailure,
  Comparison,
  DeleteOperation,
  KeySpan,
  KvRecord,
  PutOperation,
  Transaction,
  TransactionOperation,
} from "../../src/kv/index.ts";

type Change = PutOperation | DeleteOperation;

function textOf(key: Uint8Array): string {
  return Buffer.from(key).toString("latin1");
}

function contains({ start, end }: KeySpan, key: string): boolean {
  return end === null
    ? key === textOf(start)
    : key >= textOf(start) && (end.length === 0 || key < textOf(end));
}

class Decision {
  readonly changes = new Map<string, Change>();
  /** The first one counts. What is decided after it is dropped. */
  failure: CommandFailure | null = null;
  readonly #keys: ReadonlyMap<string, KvRecord>;
  readonly #left: { keysMax: number; bytesMax: number };

  constructor(keys: ReadonlyMap<string, KvRecord>, left: { keysMax: number; bytesMax: number }) {
    this.#keys = keys;
    this.#left = left;
  }

  run({ comparisons, success, failure }: Transaction): boolean {
    const succeeded = comparisons.every((one) => this.#holds(one));
    for (const operation of succeeded ? success : failure) this.#operate(operation);
    return succeeded;
  }

  #holds(comparison: Comparison): boolean {
    const records = this.#read(comparison.range, false).map(([, record]) => record);
    if (comparison.target === "value") {
      const latest = Math.max(0, ...records.map(({ modRevision }) => modRevision));
      const isChanged = records.length !== comparison.keys || latest > comparison.revision;
      if (isChanged) this.failure ??= "CONFLICT";
      return comparison.holds;
    }
    const right = BigInt(comparison.operand);
    const fields = records.length === 0 ? [0] : records.map((one) => one[comparison.target]);
    return fields.map(BigInt).every((left) => {
      const results = {
        "=": left === right,
        "!=": left !== right,
        "<": left < right,
        ">": left > right,
      };
      return results[comparison.operator];
    });
  }

  #operate(operation: TransactionOperation): void {
    if (operation.type === "transaction") this.run(operation);
    else if (operation.type === "reject") this.failure ??= operation.code;
    else if (operation.type === "put") this.#put(operation);
    else if (operation.type === "range") this.#range(operation);
    else {
      const puts = this.#changesIn(operation.range).filter(({ type }) => type === "put");
      if (puts.length > 0) this.failure ??= "DUPLICATE_KEY";
      for (const [key] of this.#read(operation.range, operation.returnsPrevious)) {
        const change = {
          type: "delete",
          key: Uint8Array.from(Buffer.from(key, "latin1")),
        } as const;
        this.changes.set(key, change);
      }
    }
  }

  #put(put: Extract<TransactionOperation, { type: "put" }>): void {
    const key = textOf(put.key);
    const previous = this.#keys.get(key);
    const needsValue = put.returnsPrevious || put.keepsValue === true;
    if (needsValue || put.mustExist) {
      this.#read({ start: put.key, end: null }, needsValue);
      this.#known.add(key);
    }
    if (!previous && (put.mustExist || put.keepsValue)) this.failure ??= "KEY_NOT_FOUND";
    if (this.changes.has(key)) this.failure ??= "DUPLICATE_KEY";
    const isKept = put.keepsValue && previous && previous.modRevision !== put.valueRevision;
    this.changes.set(key, isKept ? { ...put, value: previous.value } : put);
    this.#shownBytes.set(key, (put.keepsValue && previous ? previous : put).value.length);
  }

  /** Keys whose previous record has been counted. */
  readonly #known = new Set<string>();
  /** Of each put, the size of the value that a later read returns. */
  readonly #shownBytes = new Map<string, number>();

  #range({ range, limit, keysOnly }: Extract<TransactionOperation, { type: "range" }>): void {
    const own = this.#changesIn(range);
    this.#read(range, !keysOnly, limit === null ? undefined : limit + own.length);
    for (const { key } of own.filter(({ type }) => type === "put")) {
      if (!this.#known.has(textOf(key))) this.#read({ start: key, end: null }, false);
      this.#known.add(textOf(key));
      this.#count(key.length + (keysOnly ? 0 : (this.#shownBytes.get(textOf(key)) ?? 0)));
    }
  }

  #changesIn(range: KeySpan): readonly Change[] {
    return [...this.changes].flatMap(([key, change]) => (contains(range, key) ? change : []));
  }

  #read(range: KeySpan, hasValues: boolean, limit?: number): readonly [string, KvRecord][] {
    const all = [...this.#keys].filter(([key]) => contains(range, key));
    const rows = all.toSorted(([one], [other]) => (one < other ? -1 : 1)).slice(0, limit);
    for (const [key, { value }] of rows) this.#count(key.length + (hasValues ? value.length : 0));
    return rows;
  }

  #count(bytes: number): void {
    this.#left.keysMax -= 1;
    this.#left.bytesMax -= bytes;
    if (this.#left.keysMax < 0 || this.#left.bytesMax < 0) this.failure ??= "RANGE_TOO_LARGE";
  }
}

/** @param keys the current records, by their keys in Latin-1 */
export function decideTransaction(
  keys: ReadonlyMap<string, KvRecord>,
  command: Extract<Command, { readonly type: "transaction" }>,
): CommandFailure | { readonly succeeded: boolean; readonly changes: readonly Change[] } {
  const decision = new Decision(keys, { keysMax: command.keysMax, bytesMax: command.bytesMax });
  const succeeded = decision.run(command);
  return decision.failure ?? { succeeded, changes: [...decision.changes.values()] };
}
