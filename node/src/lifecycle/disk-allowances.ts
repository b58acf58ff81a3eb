/**
 * Keeps one writer from filling the disk for all. Before the reserve is reached, and puts of
 * everybody are rejected, each writer may store only a small part of it in a while. Whoever writes
 * little, such as an application that holds a lock, goes on for hours.
 *
 * Each node counts what its own clients store, and forgets it when it restarts.
 */
import { allPuts, type Command, type DeleteOperation, type PutOperation } from "../kv/index.ts";
import { type ClientIdentity, ReplicaError, type Runtime } from "../replica/index.ts";

/** Through all of three nodes, with what history and RocksDB add, a writer takes a quarter. */
const RESERVE_DIVISOR = 32;
const PERIOD_MS = 30 * 60_000;
/** Those who come later share one allowance. */
const WRITERS_MAX = 10_000;
/** A row has more than its key and value, in the log, the state and the history. */
const ROW_BYTES = 128;

/** What one writer may store in a period on a node with this reserve. */
export function allowanceOf(reserveBytes: number): number {
  return reserveBytes / RESERVE_DIVISOR;
}

function bytesOfOne(operation: PutOperation | DeleteOperation): number {
  return operation.type === "put" ? ROW_BYTES + operation.key.length + operation.value.length : 0;
}

/** What a command adds to the disk. Whoever makes room is never rejected. */
export function bytesStoredBy(command: Command): number {
  switch (command.type) {
    case "put":
      return bytesOfOne(command);
    case "batch":
      return command.operations.reduce((sum, operation) => sum + bytesOfOne(operation), 0);
    case "transaction":
      return allPuts(command).reduce((sum, put) => sum + bytesOfOne(put), 0);
    case "grantLease":
      return ROW_BYTES + command.owner.length;
    case "idempotent":
      return bytesStoredBy(command.command);
    default:
      return 0;
  }
}

export class DiskAllowances {
  readonly #runtime: Pick<Runtime, "monotonicMs">;
  readonly #storedBytes = new Map<string, number>();
  #periodEndsMs = 0;
  #rejectsUntilMs = 0;

  constructor(runtime: Pick<Runtime, "monotonicMs">) {
    this.#runtime = runtime;
  }

  /** Whether a writer was rejected in the current period. */
  get isRejecting(): boolean {
    return this.#runtime.monotonicMs() < this.#rejectsUntilMs;
  }

  /** Counts what `command` stores. Returns why it may not be proposed now; null when it may. */
  rejection(writer: ClientIdentity, command: Command, allowanceBytes: number): ReplicaError | null {
    const bytes = bytesStoredBy(command);
    if (bytes === 0) return null;
    const nowMs = this.#runtime.monotonicMs();
    if (nowMs >= this.#periodEndsMs) {
      this.#storedBytes.clear();
      this.#periodEndsMs = nowMs + PERIOD_MS;
    }
    const name = JSON.stringify([writer.issuer, writer.subject]);
    const isCounted = this.#storedBytes.has(name) || this.#storedBytes.size < WRITERS_MAX;
    const account = isCounted ? name : "";
    const stored = this.#storedBytes.get(account) ?? 0;
    if (stored < allowanceBytes) {
      this.#storedBytes.set(account, stored + bytes);
      return null;
    }
    this.#rejectsUntilMs = this.#periodEndsMs;
    const minutes = Math.ceil((this.#periodEndsMs - nowMs) / 60_000);
    return new ReplicaError(
      "OVERLOADED",
      `the disk fills up, and ${writer.subject} has stored ${stored} bytes of late, above the ` +
        `limit of ${allowanceBytes}; free space, grow the volume, or write again in ${minutes} min`,
    );
  }
}
