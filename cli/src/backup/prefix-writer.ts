/**
 * Applies the plan of a prefix restore in transactions. Each write is guarded by the revision that
 * the plan saw, so it never overwrites a later write by another client.
 */
import type { KVStoreClient, Transaction } from "@kvcluster/client";
import { KVClientError } from "@kvcluster/client/internal";
import type { Batch, PlannedWrite } from "./plan-file.ts";
import { Tally } from "./prefix-plan.ts";

const BATCHES_IN_MEMORY_MAX = 4;
/** Maximum number of concurrent transactions when a rejected batch is resent in smaller parts. */
const TRANSACTIONS_IN_FLIGHT_MAX = 64;

export class PrefixWriter {
  written = 0;
  /** Keys that have changed since the plan was made. */
  readonly conflicts: Tally = new Tally();
  readonly #client: KVStoreClient;

  constructor(client: KVStoreClient) {
    this.#client = client;
  }

  /**
   * Writes the batches.
   * @param onProgress called between transactions; may throw to stop
   */
  async apply(batches: AsyncIterable<Batch>, onProgress: () => Promise<void>): Promise<void> {
    const queue: Batch[] = [];
    const drain = async (): Promise<void> => {
      while (queue.length > 0) {
        await onProgress();
        const sent = queue.splice(0, TRANSACTIONS_IN_FLIGHT_MAX).map((batch) => this.#send(batch));
        await Promise.allSettled(sent);
        queue.push(...(await Promise.all(sent)).flat());
      }
    };
    for await (const batch of batches) {
      queue.push(batch);
      if (queue.length >= BATCHES_IN_MEMORY_MAX) await drain();
    }
    await drain();
  }

  /**
   * Writes one batch. If it must be split, the parts keep their order, and the first conflict that
   * isn't tolerated ends it.
   *
   * @returns the write with that conflict, or null
   */
  async writeInOrder<Write extends PlannedWrite>(
    batch: readonly Write[],
    isTolerated: (write: Write) => boolean,
  ): Promise<Write | null> {
    const { count } = this.conflicts;
    for (const part of await this.#send(batch)) {
      const conflict = await this.writeInOrder(part, isTolerated);
      if (conflict !== null) return conflict;
    }
    const [only] = batch.length === 1 && this.conflicts.count > count ? batch : [];
    return only === undefined || isTolerated(only) ? null : only;
  }

  /**
   * Sends a batch.
   * @returns smaller batches to send instead, if the batch had no effect
   */
  async #send<Write extends PlannedWrite>(batch: readonly Write[]): Promise<readonly Write[][]> {
    try {
      const { succeeded } = await this.#client.txn(toTransaction(batch));
      if (succeeded) this.written += batch.length;
      else if (batch.length > 1) return halve(batch);
      else for (const { key } of batch) this.conflicts.add(key);
      return [];
    } catch (error) {
      if (!(error instanceof KVClientError) || batch.length === 1) throw error;
      if (error.code === "BATCH_TOO_LARGE" || error.code === "BODY_TOO_LARGE") return halve(batch);
      throw error;
    }
  }
}

function toTransaction(batch: Batch): Transaction {
  return {
    if: batch.map(({ key, modRevision }) => ({ key, modRevision })),
    do: batch.map(({ key, value }) =>
      value === null ? { type: "delete", key } : { type: "put", key, value },
    ),
  };
}

function halve<Write>(batch: readonly Write[]): readonly Write[][] {
  const middle = Math.ceil(batch.length / 2);
  return [batch.slice(0, middle), batch.slice(middle)];
}
