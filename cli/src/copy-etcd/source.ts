/** The source of a copy: a running etcd (live-source.ts) or a snapshot (snapshot-source.ts). */
import type { KeyValue } from "@kvcluster/protocol/etcd";
import type { LeaseRecord } from "@kvcluster/protocol/etcd-import";
import { EtcdError } from "./etcd-client.ts";
import type { Range } from "./etcd-keys.ts";

/** A consecutive part of the source's history. */
export interface Changes {
  /** All changes of each revision, in order. A deleted key has version 0. */
  readonly revisions: readonly (readonly KeyValue[])[];
  /** The revision up to which all changes have been delivered. */
  readonly upTo: bigint;
}

export interface Source {
  readonly range: Range;
  /** Returns an ID of the source's data, so that an import can't resume with the wrong source. */
  identify(): Promise<string>;
  /** The first revision that isn't compacted. */
  oldestRevision(): Promise<bigint>;
  newestRevision(): Promise<bigint>;
  /** Yields the keys at a revision, in key order. */
  keys(revision: bigint): AsyncGenerator<KeyValue, void, void>;
  /** Yields the history from a revision on, until it ends or the signal fires. */
  changes(from: bigint, signal?: AbortSignal): AsyncGenerator<Changes, void, void>;
  /** Returns the source's leases with these IDs, even if ended, and its leases without keys. */
  leases(ids: readonly bigint[]): Promise<readonly LeaseRecord[]>;
}

/** Thrown if the source lacks its history before `revision`, usually after a compaction. */
export class HistoryGapError extends Error {
  override readonly name = "HistoryGapError";
  readonly revision: bigint;

  constructor(revision: bigint) {
    super(`the source's history before revision ${revision} isn't available`);
    this.revision = revision;
  }
}

/** Whether an error means that the source no longer has the history that the copy needs. */
export function isHistoryGap(error: unknown): boolean {
  return error instanceof HistoryGapError || (error instanceof EtcdError && error.isCompacted);
}

/** Appends a change to its revision, which is the last one or a new one. */
export function appendChange(revisions: KeyValue[][], change: KeyValue): void {
  const last = revisions.at(-1);
  if (last?.[0]?.modRevision === change.modRevision) last.push(change);
  else revisions.push([change]);
}
