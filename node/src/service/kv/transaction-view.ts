/** The state at one revision, for the reads of a transaction on the node that received it. */
import { setImmediate as nextTurn } from "node:timers/promises";
import {
  allComparisons,
  type Comparison,
  type Evaluated,
  evaluate,
  type KvRecord,
  type Read,
  type Revision,
  type Rows,
  rewrite,
  satisfies,
  type Transaction,
  type TransactionLimits,
} from "../../kv/index.ts";
import { ApiError } from "../api-error.ts";
import type { Identity } from "../authorization.ts";
import type { MemoryBudget } from "../limits/memory-budget.ts";
import type { TaskQueue } from "../limits/scheduler.ts";
import type { ReplicaPort } from "../replica/port.ts";
import { openValue, type Sealer } from "../sealer.ts";
import type { ClientTransaction, ValueComparison } from "./transaction-request.ts";

export interface ViewPorts {
  readonly replica: ReplicaPort;
  readonly sealer: Sealer;
  readonly tasks: TaskQueue;
  readonly limits: TransactionLimits;
  /** Counts what the view has read until it's disposed. */
  readonly memory: MemoryBudget;
  readonly client: Identity | null;
  /** Whether reads succeed even if the budget has no memory for them. */
  readonly mayOverdraw: boolean;
  /** Deadline, in the clock of `performance.now`. */
  readonly endsAtMs: number;
}

const noValue = new Uint8Array(0);

export function tooLarge({ keysMax, bytesMax }: TransactionLimits): ApiError {
  const limit = `${keysMax} keys or ${bytesMax} bytes`;
  const why = `the transaction reads more than ${limit}, or changes more than 10000 keys`;
  return new ApiError("RANGE_TOO_LARGE", `${why}; nothing was changed`);
}

/** Every read throws ApiError REVISION_COMPACTED, OVERLOADED or DEADLINE_EXCEEDED. */
export class TransactionView implements Disposable {
  readonly #ports: ViewPorts;
  #revision: Revision | null;
  #heldBytes = 0;

  /** @param revision null: the latest one at the first read, which is the fastest to read */
  constructor(ports: ViewPorts, revision: Revision | null) {
    this.#ports = ports;
    this.#revision = revision;
  }

  /** Known after the first read or evaluation. */
  get revision(): Revision {
    if (this.#revision === null) throw new Error("the view has no revision before its first read");
    return this.#revision;
  }

  /** Values in the result are still encrypted. */
  async evaluate(transaction: Transaction): Promise<Evaluated<KvRecord>> {
    const evaluation = evaluate<KvRecord>(transaction, this.#ports.limits);
    let step = evaluation.next();
    while (!step.done) step = evaluation.next(await this.#read(step.value));
    // A branch may read nothing.
    this.#revision ??= (await this.#ports.replica.summary()).revision;
    return step.value;
  }

  /**
   * Replaces each comparison of values by its result.
   * @throws ApiError RANGE_TOO_LARGE, VALUE_UNREADABLE
   */
  async compareValues(transaction: ClientTransaction): Promise<Transaction> {
    const results = new Map<ValueComparison, Comparison>();
    const left = { ...this.#ports.limits };
    for (const one of allComparisons(transaction)) {
      if (one.target === "value") results.set(one, await this.#compare(one, left));
    }
    return rewrite(transaction, {
      comparison: (one) => (one.target === "value" ? (results.get(one) ?? missing()) : one),
    });
  }

  async get(key: Uint8Array): Promise<KvRecord | undefined> {
    const range = { start: key, end: null };
    const { rows } = await this.#read({ range, limit: 1, bytesMax: 0, keysOnly: false });
    return rows[0]?.record;
  }

  [Symbol.dispose](): void {
    this.#ports.memory.transactions.release(this.#ports.client, this.#heldBytes);
    this.#heldBytes = 0;
  }

  async #compare(
    { range, operator, operand }: ValueComparison,
    left: { keysMax: number; bytesMax: number },
  ): Promise<Comparison> {
    const { tasks, sealer, limits } = this.#ports;
    const bounds = { limit: left.keysMax + 1, bytesMax: left.bytesMax + 1 };
    const { rows, more } = await this.#read({ range, keysOnly: false, ...bounds });
    left.keysMax -= rows.length;
    left.bytesMax -= bytesOf(rows);
    if (more || left.keysMax < 0 || left.bytesMax < 0) throw tooLarge(limits);
    const results = await tasks.map(rows, ({ key, record }) =>
      satisfies(operator, Buffer.compare(openValue(sealer, key, record.value), operand)),
    );
    // As in etcd, no comparison holds for a value that doesn't exist.
    const holds = rows.length > 0 && !results.includes(false);
    return { target: "value", range, holds, keys: rows.length, revision: this.revision };
  }

  #read(read: Read): Promise<Rows<KvRecord>> {
    const { start, end } = read.range;
    return end === null ? this.#readKey(start, read) : this.#readRange(end, read);
  }

  async #readKey(key: Uint8Array, { keysOnly }: Read): Promise<Rows<KvRecord>> {
    const result = await this.#ports.replica.getAt(key, this.#revision, "retained");
    if (result.type === "failed") throw compacted(result.revision);
    this.#revision ??= result.revision;
    if (result.type === "absent") return { rows: [], more: false };
    const record = keysOnly ? { ...result.record, value: noValue } : result.record;
    return this.#hold({ rows: [{ key, record }], more: false });
  }

  async #readRange(end: Uint8Array, { range, ...bounds }: Read): Promise<Rows<KvRecord>> {
    const { replica, memory, client, endsAtMs } = this.#ports;
    // Hundreds of short ranges must not block the event loop.
    await nextTurn();
    return await memory.pages.run(client, endsAtMs - performance.now(), async () => {
      const span = { start: range.start, end, revision: this.#revision };
      const result = await replica.scan({
        ...span,
        ...bounds,
        countMax: 0,
        window: "retained",
      });
      if (result.type === "failed") throw compacted(result.revision);
      this.#revision ??= result.revision;
      return this.#hold(result);
    });
  }

  #hold(page: Rows<KvRecord>): Rows<KvRecord> {
    const bytes = bytesOf(page.rows) + page.rows.length * ROW_BYTES;
    const { memory, client, mayOverdraw } = this.#ports;
    if (mayOverdraw) memory.transactions.overdraw(client, bytes);
    else memory.transactions.reserve(client, bytes, this.#heldBytes);
    this.#heldBytes += bytes;
    return page;
  }
}

/** Memory of a row beside its key and value. */
const ROW_BYTES = 256;

function bytesOf(rows: Rows<KvRecord>["rows"]): number {
  return rows.reduce((sum, { key, record }) => sum + key.length + record.value.length, 0);
}

function compacted(revision: Revision): ApiError {
  return new ApiError(
    "REVISION_COMPACTED",
    "the revision that the transaction reads is compacted",
    {
      revision,
    },
  );
}

function missing(): never {
  throw new Error("a comparison of values has no result");
}
