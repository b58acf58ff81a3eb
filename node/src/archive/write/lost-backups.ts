/**
 * Detects a bucket that accepts a full backup, but doesn't list it a moment later. Each such loss
 * makes the next full backup due, so the leader would otherwise upload the store in a loop.
 */
import type { Catalog } from "../catalog.ts";
import { incompleteListing } from "../checked-listings.ts";
import { rangeAt } from "../periods.ts";
import type { ArchiveError } from "../ports.ts";
import type { ArchiverSetup } from "./setup.ts";

/** A full backup that was just uploaded. It counts as lost if the next bucket listing lacks it. */
export interface Uploaded {
  readonly fullId: string;
  /** A log index that the bucket should also have if it has this backup. Null after a log gap. */
  readonly index: number | null;
}

export class LostBackups {
  /** The error to report once two full backups in a row have vanished from the bucket. */
  problem: ArchiveError | null = null;
  /** The last uploaded full backup, until a bucket listing has checked that it's really there. */
  unlisted: Uploaded | null = null;
  readonly #setup: Pick<ArchiverSetup, "runtime" | "options">;
  #count = 0;
  #retryAtMs = 0;

  constructor(setup: Pick<ArchiverSetup, "runtime" | "options">) {
    this.#setup = setup;
  }

  /** Whether the last full backup vanished from the bucket, so deleting old ones isn't safe. */
  get isLosing(): boolean {
    return this.#count > 0;
  }

  /** Whether automatic full backups are paused, because uploads keep vanishing from the bucket. */
  get isWaiting(): boolean {
    return this.#setup.runtime.monotonicMs() < this.#retryAtMs;
  }

  /** Checks that a bucket listing includes the full backup `expected`, which was just uploaded. */
  check({ directory, fulls, markers, ranges }: Catalog, expected: Uploaded | null): void {
    if (expected === null) return;
    if (this.unlisted === expected) this.unlisted = null;
    const { runtime, options } = this.#setup;
    const { fullId, index } = expected;
    const hasFull = [...fulls, ...markers].some(({ id }) => id === fullId);
    const hasLog = index === null || rangeAt(ranges, index) !== undefined;
    this.#count = hasFull && hasLog ? 0 : this.#count + 1;
    const isRepeated = this.#count > 1;
    const delayMs = Math.min(options.scanMs, options.checkpointMs * 2 ** (this.#count - 2));
    this.problem = isRepeated ? incompleteListing(directory) : null;
    this.#retryAtMs = isRepeated ? runtime.monotonicMs() + delayMs : 0;
  }
}
