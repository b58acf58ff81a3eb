/**
 * Applies the plan of a prefix restore in transactions. Each write is guarded by the revision that
 * the plan saw, so it never overwrites a later write by another client.
 */
import { KVClientError } from "../errors.ts";
import type { PlannedWrite, Tally } from "./prefix-plan.ts";

/** Maximum writes per batch, so that it fits in one transaction with default node limits. */
const BATCH_WRITES_MAX = 128;
const BATCH_BYTES_MAX = 1_048_576;
const BATCHES_IN_MEMORY_MAX = 4;
/** Maximum number of concurrent transactions when a rejected batch is resent in smaller parts. */
const TRANSACTIONS_IN_FLIGHT_MAX = 64;

export type Batch = readonly PlannedWrite[];

/** Writes a batch in one transaction, if all its keys still have their `modRevision`. */
type Commit = (batch: Batch) => Promise<{ readonly succeeded: boolean }>;

/** Reports whether the next write must start a new batch. */
export function isBatchFull(batch: Batch, next: PlannedWrite): boolean {
  const sizeOf = ({ key, value }: PlannedWrite): number => key.length + (value?.length ?? 0);
  const bytes = batch.reduce((sum, write) => sum + sizeOf(write), sizeOf(next));
  return batch.length >= BATCH_WRITES_MAX || bytes > BATCH_BYTES_MAX;
}

export class PrefixWriter {
  written = 0;
  /** Keys that have changed since the plan was made. */
  readonly conflicts: Tally;
  readonly #commit: Commit;

  constructor(commit: Commit, conflicts: Tally) {
    this.#commit = commit;
    this.conflicts = conflicts;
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
      const { succeeded } = await this.#commit(batch);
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

function halve<Write>(batch: readonly Write[]): readonly Write[][] {
  const middle = Math.ceil(batch.length / 2);
  return [batch.slice(0, middle), batch.slice(middle)];
}
