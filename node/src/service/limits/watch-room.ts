/**
 * Bounds what watches hold in memory for clients that don't read. Changes with large values need
 * room until their client has taken them. When there's none, the client that has kept its room for
 * the longest loses its connection. It can connect again and goes on after the last event.
 */
import { setTimeout as pause } from "node:timers/promises";

/** A client has at least so long to take a change. */
const TAKING_MS = 5_000;
/** How often a client that waits for room asks for it. */
const ASK_MS = 50;

/** To a client that watches. */
interface Connection {
  readonly destroyed: boolean;
  destroy(): unknown;
}

interface Held {
  readonly bytes: number;
  readonly sinceMs: number;
}

export class WatchRoom {
  readonly #bytesMax: number;
  readonly #monotonicMs: () => number;
  #bytes = 0;
  /** Each has one change at a time. The oldest comes first. */
  readonly #held = new Map<Connection, Held>();

  constructor(bytesMax: number, monotonicMs: () => number = () => performance.now()) {
    this.#bytesMax = bytesMax;
    this.#monotonicMs = monotonicMs;
  }

  /** Bytes that clients haven't taken yet. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Takes room until `leave`; false: there's none now. The first to hold anything always may. */
  enter(client: Connection, bytes: number): boolean {
    const nowMs = this.#monotonicMs();
    for (const [other, { sinceMs }] of this.#held) {
      if (this.#fits(bytes) || nowMs - sinceMs < TAKING_MS) break;
      this.leave(other);
      other.destroy();
    }
    if (!this.#fits(bytes)) return false;
    this.#held.set(client, { bytes, sinceMs: nowMs });
    this.#bytes += bytes;
    return true;
  }

  /** Waits for room. It takes none if the client leaves. */
  async await(client: Connection, bytes: number): Promise<void> {
    while (!client.destroyed && !this.enter(client, bytes)) await pause(ASK_MS);
  }

  leave(client: Connection): void {
    this.#bytes -= this.#held.get(client)?.bytes ?? 0;
    this.#held.delete(client);
  }

  #fits(bytes: number): boolean {
    return this.#bytes === 0 || this.#bytes + bytes <= this.#bytesMax;
  }
}
