/**
 * The large watch events that clients haven't read yet. They count against the memory budget. When
 * a watch needs memory and none is free, the connections that have held theirs the longest are
 * closed, unless their clients hold less than that watch's client. Their clients can reconnect and
 * resume after their last event. Events that were only read ahead are dropped before that.
 */

import { type Runtime, sleep } from "../../replica/index.ts";
import type { MemoryBudget, MemoryClient } from "../limits/memory-budget.ts";

/** A client gets this long to read a large watch event before it may be disconnected. */
const READ_GRACE_MS = 5_000;
/** How often a watch that waits for memory retries its reservation. */
const RETRY_MS = 50;

/** The response or stream that a watch writes to. */
interface Connection {
  readonly destroyed: boolean;
  destroy(): unknown;
}

/** Holds events that a watch has read ahead, and can read again. */
interface ReadAhead {
  /** Frees the events. */
  drop(): void;
}

interface Reservation {
  readonly client: MemoryClient;
  readonly bytes: number;
  readonly sinceMs: number;
}

export class WatchBuffers {
  readonly #budget: MemoryBudget;
  readonly #runtime: Runtime;
  /** The memory reservation of each connection, oldest first. */
  readonly #reservations = new Map<Connection, Reservation>();
  readonly #ahead = new Map<ReadAhead, Omit<Reservation, "sinceMs">>();

  constructor(budget: MemoryBudget, runtime: Runtime) {
    this.#budget = budget;
    this.#runtime = runtime;
  }

  /** The total size of the buffered events that clients haven't read yet. */
  get bytes(): number {
    return this.#budget.watches.bytes;
  }

  /** Replaces a connection's memory reservation for watch events. On failure, it has none. */
  tryReserve(connection: Connection, client: MemoryClient, bytes: number): boolean {
    this.release(connection);
    const nowMs = this.#runtime.monotonicMs();
    while (!this.#budget.watches.tryReserve(client, bytes)) {
      const [oldest] = this.#ahead.keys();
      if (oldest !== undefined) {
        this.releaseAhead(oldest);
        oldest.drop();
        continue;
      }
      const stalled = this.#findStalled(client, nowMs);
      if (stalled === null) return false;
      this.release(stalled);
      stalled.destroy();
    }
    this.#reservations.set(connection, { client, bytes, sinceMs: nowMs });
    return true;
  }

  /** Adds to the memory for events that are read ahead, if that much is free. */
  tryReserveAhead(holder: ReadAhead, client: MemoryClient, bytes: number): boolean {
    if (!this.#budget.watches.tryReserve(client, bytes)) return false;
    this.#ahead.set(holder, { client, bytes: bytes + (this.#ahead.get(holder)?.bytes ?? 0) });
    return true;
  }

  releaseAhead(holder: ReadAhead): void {
    const reservation = this.#ahead.get(holder);
    this.#ahead.delete(holder);
    if (reservation) this.#budget.watches.release(reservation.client, reservation.bytes);
  }

  #findStalled(client: MemoryClient, nowMs: number): Connection | null {
    const { watches } = this.#budget;
    const ownBytes = watches.heldBy(client);
    for (const [connection, reservation] of this.#reservations) {
      if (nowMs - reservation.sinceMs < READ_GRACE_MS) break;
      if (watches.heldBy(reservation.client) >= ownBytes) return connection;
    }
    return null;
  }

  /** Reserves memory for a connection's watch events. Retries until it succeeds or is closed. */
  async reserve(connection: Connection, client: MemoryClient, bytes: number): Promise<void> {
    while (!connection.destroyed && !this.tryReserve(connection, client, bytes)) {
      await sleep(this.#runtime, RETRY_MS);
    }
  }

  /** Releases a connection's memory reservation, if it has one. */
  release(connection: Connection): void {
    const reservation = this.#reservations.get(connection);
    if (reservation === undefined) return;
    this.#reservations.delete(connection);
    this.#budget.watches.release(reservation.client, reservation.bytes);
  }
}
