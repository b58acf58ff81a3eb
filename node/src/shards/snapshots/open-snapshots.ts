/**
 * The snapshots that this member streams to the nodes that coordinate backups. Each is identified
 * by the revision at which shard 0 paused, and is closed if its coordinator stops reading.
 */
import { nextChunk, ReplicaError, type SnapshotSource, tolerate } from "../../replica/index.ts";
import type { ShardsOptions } from "../ports.ts";
import type { RequestOf, ResponseOf } from "../rpc/calls.ts";

/** Maximum open snapshots. Each keeps old data on disk and one chunk in memory. */
export const OPEN_SNAPSHOTS_MAX = 8;
export const SNAPSHOT_IDLE_MS = 120_000;

interface OpenSnapshot {
  readonly source: Promise<SnapshotSource>;
  usedAtMs: number;
  /** The most recently read chunk, which is sent again if its response was lost. */
  last: { readonly sequence: number; readonly chunk: Promise<Uint8Array | null> } | null;
}

type Options = Pick<ShardsOptions, "openSnapshot"> & {
  readonly runtime: Pick<ShardsOptions["runtime"], "monotonicMs">;
};

export class OpenSnapshots {
  readonly #options: Options;
  readonly #open = new Map<number, OpenSnapshot>();

  constructor(options: Options) {
    this.#options = options;
  }

  async open(pause: number): Promise<ResponseOf<"openSnapshot">> {
    this.close(pause);
    if (this.#open.size >= OPEN_SNAPSHOTS_MAX)
      throw new ReplicaError("OVERLOADED", `${this.#open.size} backups are already in progress`);
    const source = this.#options.openSnapshot();
    this.#open.set(pause, { source, usedAtMs: this.#options.runtime.monotonicMs(), last: null });
    const { revision, metadata } = await source;
    return { revision, index: metadata.index, term: metadata.term };
  }

  async read({ pause, sequence }: RequestOf<"readSnapshot">): Promise<Uint8Array | null> {
    const open = this.#open.get(pause);
    if (open !== undefined && sequence === (open.last?.sequence ?? -1) + 1)
      open.last = { sequence, chunk: open.source.then(nextChunk) };
    if (open?.last?.sequence !== sequence)
      throw new ReplicaError("DEADLINE_EXCEEDED", "the backup's snapshot is no longer open");
    open.usedAtMs = this.#options.runtime.monotonicMs();
    return await open.last.chunk;
  }

  close(pause: number): null {
    this.#open.get(pause)?.source.then((source) => source.close(), tolerate);
    this.#open.delete(pause);
    return null;
  }

  tick(): void {
    for (const [pause, { usedAtMs }] of this.#open)
      if (this.#options.runtime.monotonicMs() - usedAtMs > SNAPSHOT_IDLE_MS) this.close(pause);
  }
}
