/**
 * A snapshot on its way into a state of its own, beside the one in force. Until it is installed, it
 * needs disk space for a second state. When there is too little, it is rejected, and the member
 * goes on with the state that it has. A full disk would end the process, again at each new attempt.
 */

import { type Engine, SnapshotImport, StorageError } from "../mvcc/index.ts";
import type { SnapshotMetadata } from "../raft/index.ts";
import type { StateSummary } from "../replica/index.ts";
import type { StateDirectories } from "./state-directories.ts";

export interface InstallationSetup {
  readonly states: Pick<StateDirectories, "freeBytes">;
  /** Disk space that an installation leaves. */
  readonly freeBytesMin: number;
  readonly onNotice: (text: string) => void;
}

/** Where a snapshot goes. */
export interface InstallationTarget {
  readonly engine: Engine;
  /** Name of the engine's directory. */
  readonly state: string;
  readonly metadata: SnapshotMetadata;
}

export class Installation implements InstallationTarget {
  readonly engine: Engine;
  readonly state: string;
  readonly metadata: SnapshotMetadata;
  readonly #setup: InstallationSetup;
  readonly #import: SnapshotImport;

  constructor(setup: InstallationSetup, { engine, state, metadata }: InstallationTarget) {
    this.engine = engine;
    this.state = state;
    this.metadata = metadata;
    this.#setup = setup;
    this.#import = new SnapshotImport(engine, metadata);
  }

  /** @returns false when the chunk is damaged or out of order, or the disk has no room for it */
  write(chunk: Uint8Array): boolean {
    return this.#ifItFits(() => this.#import.write(chunk)) ?? false;
  }

  /** @returns null when the snapshot isn't complete, or the disk has no room for it */
  finish(): StateSummary | null {
    const summary = this.#ifItFits(() => this.#import.finish());
    // RocksDB merges the new files meanwhile, which needs their size once more.
    return summary && this.#ifItFits(() => summary);
  }

  #ifItFits<T>(act: () => T): T | null {
    const { states, freeBytesMin, onNotice } = this.#setup;
    const freeBytes = states.freeBytes();
    let problem = `${freeBytes} bytes are free, ${freeBytesMin} are kept in reserve`;
    if (freeBytes >= freeBytesMin) {
      try {
        return act();
      } catch (error) {
        if (!(error instanceof StorageError) || error.code !== "DISK_FULL") throw error;
        problem = error.message;
      }
    }
    onNotice(`rejected a snapshot: the disk has no room for a second state: ${problem}`);
    return null;
  }
}
