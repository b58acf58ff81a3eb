/** The rows of prepared parts and queued decisions (kv/shard/ledger.ts). */
import {
  decisionKey,
  decodePart,
  encodeDecision,
  encodePart,
  type PreparedPart,
  partKey,
  type QueuedDecision,
} from "../../kv/index.ts";
import type { Engine, EngineBatch } from "../engine.ts";
import { decodeRow } from "../errors.ts";

export class PendingLedger {
  readonly #batch: EngineBatch;
  #parts: readonly PreparedPart[];

  /**
   * Loads the prepared parts, whose size is bounded.
   * @throws StorageError CORRUPT
   */
  constructor(engine: Engine, batch: EngineBatch) {
    this.#batch = batch;
    const parts: PreparedPart[] = [];
    const rows = engine.iterate({ start: partKey(0), end: decisionKey(1, 0) });
    try {
      for (let [row] = rows.next(1); row !== undefined; [row] = rows.next(1))
        parts.push(decodeRow({ path: engine.path, key: row.key }, row.value, decodePart));
    } finally {
      rows.close();
    }
    this.#parts = parts;
  }

  get parts(): readonly PreparedPart[] {
    return this.#parts;
  }

  storePart(part: PreparedPart): void {
    const row = encodePart(part);
    this.#batch.put(partKey(part.id), row);
    // Keep views of the row, because views of the log entry would keep a whole block in memory.
    this.#parts = [...this.#parts, decodePart(row)];
  }

  dropPart(id: number): void {
    this.#batch.delete(partKey(id));
    this.#parts = this.#parts.filter((one) => one.id !== id);
  }

  /**
   * Queues a decision.
   * @returns its row
   */
  enqueue(shard: number, queued: QueuedDecision): Uint8Array {
    const row = encodeDecision(queued);
    this.#batch.put(decisionKey(shard, queued.revision), row);
    return row;
  }

  dequeue(shard: number, revision: number): void {
    this.#batch.delete(decisionKey(shard, revision));
  }
}
