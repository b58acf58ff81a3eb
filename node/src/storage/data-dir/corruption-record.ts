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
  /** The log index of the installed snapshot, or null once a hash check has verified its data. */
  #copiedIndex: LogIndex | null;

  /**
   * Loads a member's corruption record.
   * @throws StorageError CORRUPT or UNSUPPORTED_FORMAT
   */
  constructor(files: Files, member: string) {
    this.#files = files;
    this.#member = member;
    this.#divergence = readDivergence(files, member);
    this.#copiedIndex = readCopiedIndex(files, member);
  }

  get divergence(): Divergence | null {
    return this.#divergence;
  }

  /** Whether the state came from a peer's snapshot, and no hash check has confirmed it yet. */
  get isCopy(): boolean {
    return this.#copiedIndex !== null;
  }

  /** Records that a peer's snapshot is about to replace this node's state. */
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
