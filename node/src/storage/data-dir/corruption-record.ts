/**
 * Stores what the corruption check has found: a divergence, which is permanent, and whether the
 * state is a snapshot that no check has confirmed yet. Both are files next to the state, so that
 * installing a snapshot doesn't clear them.
 */
import type { LogIndex } from "../../raft/index.ts";
import type { ComparedHashes, Divergence } from "../../replica/index.ts";
import type { Files } from "../files.ts";
import {
  readCopiedIndex,
  readDivergence,
  removeCopiedIndex,
  writeCopiedIndex,
  writeDivergence,
} from "./member-files.ts";

export class CorruptionRecord {
  readonly #files: Files;
  readonly #member: string;
  #divergence: Divergence | null;
  /** The index of the snapshot that the state came from, or null once a hash check confirms it. */
  #copiedIndex: LogIndex | null;

  /** @throws StorageError CORRUPT or UNSUPPORTED_FORMAT */
  constructor(files: Files, member: string) {
    this.#files = files;
    this.#member = member;
    this.#divergence = readDivergence(files, member);
    this.#copiedIndex = readCopiedIndex(files, member);
  }

  get divergence(): Divergence | null {
    return this.#divergence;
  }

  /** Whether the state is an unconfirmed snapshot, which would share any errors of its sender. */
  get isCopy(): boolean {
    return this.#copiedIndex !== null;
  }

  /** Records that a snapshot is about to replace the state. */
  copied(index: LogIndex): void {
    writeCopiedIndex(this.#files, this.#member, index);
    this.#copiedIndex = index;
  }

  /** Durably records the result of comparing this replica's hash with the majority's. */
  compared(comparison: ComparedHashes): void {
    const { index, expected, actual } = comparison;
    if (actual !== expected) {
      if (this.#divergence !== null) return;
      writeDivergence(this.#files, this.#member, comparison);
      this.#divergence = comparison;
    } else if (this.#copiedIndex !== null && index >= this.#copiedIndex) {
      removeCopiedIndex(this.#files, this.#member);
      this.#copiedIndex = null;
    }
  }
}
