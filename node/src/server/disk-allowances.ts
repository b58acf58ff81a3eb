/**
 * Keeps one client from filling the disk for everyone. When the free space approaches the reserve,
 * each client may store only a small part of the reserve per period. A client that writes little,
 * such as an application that holds a lock, can continue for hours.
 *
 * Each node counts what its own clients store, and forgets it when it restarts.
 */
import { allPuts, type Command, type DeleteOperation, type PutOperation } from "../kv/index.ts";
import { type ClientIdentity, ReplicaError, type Runtime } from "../replica/index.ts";

/** On a nearly full disk, a client may store 1/32 of the disk reserve every 30 minutes. */
const RESERVE_DIVISOR = 32;
const PERIOD_MS = 30 * 60_000;
/** Maximum number of clients that are tracked separately. Further ones share one allowance. */
const WRITERS_MAX = 10_000;
/** The estimated disk bytes that each written key takes in addition to its key and value. */
const ROW_BYTES = 128;

/** Returns the bytes that one client may store in a period on a node with this reserve. */
export function allowanceOf(reserveBytes: number): number {
  return reserveBytes / RESERVE_DIVISOR;
}

function bytesOfOne(operation: PutOperation | DeleteOperation): number {
  return operation.type === "put" ? ROW_BYTES + operation.key.length + operation.value.length : 0;
}

/** Returns the bytes that a command adds to the disk. Deletes and compactions add none. */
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
    case "shard":
      if (!("part" in command.step)) return 0;
      return command.step.part.writes.reduce(
        (sum, { write }) => sum + (write.type === "put" ? bytesOfOne(write) : 0),
        0,
      );
    case "idempotent":
    case "stamped":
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

  /** Whether a client's write was rejected in this period for exceeding its share of the disk. */
  get isRejecting(): boolean {
    return this.#runtime.monotonicMs() < this.#rejectsUntilMs;
  }

  /** Counts what `command` stores. Returns an error if the client's allowance is used up. */
  rejection(writer: ClientIdentity, command: Command, allowanceBytes: number): ReplicaError | null {
    const bytes = bytesStoredBy(command);
    if (bytes === 0) return null;
    const nowMs = this.#runtime.monotonicMs();
    if (nowMs >= this.#periodEndsMs) {
      this.#storedBytes.clear();
      this.#periodEndsMs = nowMs + PERIOD_MS;
    }
    const name = JSON.stringify([writer.issuer, writer.subject, writer.namespace]);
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
      `the disk is almost full, and ${writer.subject} has recently written ${stored} bytes ` +
        `(limit: ${allowanceBytes}); free space, grow the volume, or retry in ${minutes} min`,
    );
  }
}
