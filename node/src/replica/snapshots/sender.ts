/**
 * Streams snapshots to followers that are too far behind the log: a limited number at a time, and
 * one per follower. It reports every success and failure to the core.
 */
import type { LogIndex, NodeId, Term } from "../../raft/index.ts";
import type { SnapshotSource, Storage, Transport } from "../ports.ts";

export interface SnapshotSenderOptions {
  readonly storage: Pick<Storage, "openSnapshot">;
  readonly transport: Pick<Transport, "sendSnapshot">;
  readonly streamsMax: number;
  /** Returns the term in which this node leads, or null if it isn't the leader. */
  leadingTerm(): Term | null;
  ended(to: NodeId, index: LogIndex, delivered: boolean): void;
}

export class SnapshotSender {
  readonly #options: SnapshotSenderOptions;
  /** Index of the snapshot on its way to each follower; null while it is being opened. */
  readonly #streams = new Map<NodeId, LogIndex | null>();
  /** The followers that are waiting for a snapshot, each with the term of the request. */
  readonly #waiting = new Map<NodeId, Term>();
  #sent = 0;
  #failed = 0;

  constructor(options: SnapshotSenderOptions) {
    this.#options = options;
  }

  /** Number of sent snapshots that weren't installed, since the process started. */
  get failed(): number {
    return this.#failed;
  }
  /** Number of snapshots delivered since the process started. */
  get sent(): number {
    return this.#sent;
  }

  /** Returns the index of the oldest snapshot in transfer. The log after it must be kept. */
  oldestIndex(): LogIndex | null {
    let oldest: LogIndex | null = null;
    for (const index of this.#streams.values()) {
      if (index !== null && (oldest === null || index < oldest)) oldest = index;
    }
    return oldest;
  }

  request(to: readonly NodeId[]): void {
    const term = this.#options.leadingTerm();
    if (term === null) return;
    for (const id of to) if (!this.#streams.has(id)) this.#waiting.set(id, term);
    this.#startNext();
  }

  #startNext(): void {
    for (const [to, term] of this.#waiting) {
      if (this.#streams.size >= this.#options.streamsMax) return;
      this.#waiting.delete(to);
      this.#streams.set(to, null);
      this.#options.storage.openSnapshot((source) => this.#stream(to, term, source));
    }
  }

  /** Streams a snapshot to a follower, unless this node has lost its leadership meanwhile. */
  #stream(to: NodeId, term: Term, source: SnapshotSource): void {
    const { index } = source.metadata;
    this.#streams.set(to, index);
    const ended = (delivered: boolean): void => {
      source.close();
      this.#streams.delete(to);
      if (delivered) this.#sent += 1;
      else this.#failed += 1;
      this.#options.ended(to, index, delivered);
      this.#startNext();
    };
    if (this.#options.leadingTerm() !== term) ended(false);
    else this.#options.transport.sendSnapshot(to, term, source, ended);
  }
}
