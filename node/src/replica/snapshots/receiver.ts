/**
 * Receives one snapshot at a time, alongside the live state. The Raft loop pauses while storage
 * switches to the snapshot (`installing`), so that nothing is appended during the switch. A
 * snapshot is dropped if the log has passed it in the meantime.
 */
import {
  type LogIndex,
  type NodeId,
  type SnapshotMetadata,
  whyImpossible,
} from "../../raft/index.ts";
import type { CoreLoop } from "../core-loop.ts";
import type { IncomingSnapshot, SnapshotSink, StateSummary, Storage } from "../ports.ts";

/** Asks the Raft core whether to accept a snapshot that a leader offers. */
export function isSnapshotWanted(
  loop: CoreLoop,
  self: NodeId,
  { from, term, metadata }: IncomingSnapshot,
): boolean {
  // Reject a snapshot from a later term than its leader's. It would make the log unopenable.
  if (metadata.term > term) return false;
  const message = { type: "installSnapshot", from, to: self, term, snapshot: metadata } as const;
  if (whyImpossible(loop.status, message) !== null) return false;
  loop.input({ type: "message", message, isUntrusted: true });
  loop.step();
  const { leader, commitIndex, term: current } = loop.status;
  return leader === from && current === term && metadata.index > commitIndex;
}

export interface SnapshotReceiverOptions {
  readonly storage: Pick<Storage, "beginInstall">;
  commitIndex(): LogIndex;
  /** Called when storage has switched to the received snapshot. */
  installed(metadata: SnapshotMetadata, summary: StateSummary): void;
  /** Called after a snapshot install ends, so that Raft steps and applies can resume. */
  resumed(): void;
}

interface Reception {
  readonly incoming: IncomingSnapshot;
  sink: SnapshotSink | null;
  ended: boolean;
}

export class SnapshotReceiver {
  readonly #options: SnapshotReceiverOptions;
  #current: Reception | null = null;
  #installing = false;
  #installed = 0;

  constructor(options: SnapshotReceiverOptions) {
    this.#options = options;
  }

  /** Whether a snapshot is being installed. Meanwhile, Raft and applying entries must pause. */
  get installing(): boolean {
    return this.#installing;
  }
  /** Number of snapshots installed since the process started. */
  get installed(): number {
    return this.#installed;
  }

  /** Starts receiving a snapshot that the core accepted, replacing one from an older leader. */
  begin(incoming: IncomingSnapshot): void {
    if (this.#installing) {
      incoming.reject();
      return;
    }
    if (this.#current !== null) this.#giveUp(this.#current);
    const reception: Reception = { incoming, sink: null, ended: false };
    this.#current = reception;
    this.#options.storage.beginInstall(incoming.metadata, (sink) => this.#receive(reception, sink));
  }

  #receive(reception: Reception, sink: SnapshotSink): void {
    reception.sink = sink;
    if (reception.ended) {
      sink.abort();
      return;
    }
    reception.incoming.read(
      (chunk, next) => {
        if (reception.ended) return;
        if (chunk === null) this.#finish(reception, sink);
        else this.#write(reception, sink, { chunk, next });
      },
      // After the last chunk, ignore a broken connection: the outcome depends only on storage.
      () => {
        if (!this.#installing) this.#giveUp(reception);
      },
    );
  }

  #write(
    reception: Reception,
    sink: SnapshotSink,
    { chunk, next }: { chunk: Uint8Array; next: () => void },
  ): void {
    sink.write(chunk, (ok) => {
      if (reception.ended) return;
      if (ok) next();
      else this.#giveUp(reception);
    });
  }

  #finish(reception: Reception, sink: SnapshotSink): void {
    const { metadata } = reception.incoming;
    if (metadata.index <= this.#options.commitIndex()) {
      this.#giveUp(reception);
      return;
    }
    this.#installing = true;
    sink.install((outcome) => {
      this.#installing = false;
      if (outcome === null) this.#giveUp(reception);
      else this.#accept(reception, outcome.summary);
      this.#options.resumed();
    });
  }

  #accept(reception: Reception, summary: StateSummary): void {
    reception.ended = true;
    this.#current = null;
    this.#installed += 1;
    this.#options.installed(reception.incoming.metadata, summary);
    reception.incoming.accept();
  }

  #giveUp(reception: Reception): void {
    if (reception.ended) return;
    reception.ended = true;
    if (this.#current === reception) this.#current = null;
    reception.sink?.abort();
    reception.incoming.reject();
  }
}
