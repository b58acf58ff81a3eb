/**
 * Tracks the snapshots that are being sent or installed, and the state that the last install
 * replaced. That state is kept while it has readers, but only until the next install needs its
 * space, so the disk never holds more than two states.
 */
import { type Engine, type SnapshotExport, SnapshotImport, StorageError } from "../mvcc/index.ts";
import type { SnapshotMetadata } from "../raft/index.ts";
import type { StateSummary } from "../replica/index.ts";

/**
 * A member's state directories, with one engine per `state-<n>`. The methods take callbacks, so
 * that the simulator's fake can respond synchronously.
 */
export interface StateDirectories {
  /** Opens a state for writing, and creates it if missing. Errors go to the fatal handler. */
  open(name: string, done: (engine: Engine) => void): void;
  /** Closes an engine, and calls `done` once its files may be removed. */
  close(engine: Engine, done: () => void): void;
  /** Closes an engine and deletes its directory. */
  discard(engine: Engine, name: string, done: () => void): void;
  /** Removes a state that isn't open. Does nothing if it doesn't exist. */
  remove(name: string): void;
  /** Returns the names of the existing state directories. */
  list(): readonly string[];
  /** Returns the free space on the disk that holds the member's databases. */
  freeBytes(): number;
}

export interface InstallationOptions {
  readonly states: Pick<StateDirectories, "freeBytes">;
  /** Free disk space that a snapshot install must leave. */
  readonly freeBytesMin: number;
  readonly onNotice: (text: string) => void;
}

/** The engine and directory that an incoming snapshot is written to. */
export interface InstallationTarget {
  readonly engine: Engine;
  /** Name of the engine's directory. */
  readonly state: string;
  readonly metadata: SnapshotMetadata;
}

/**
 * An incoming snapshot, which is written to a second state next to the current one. If the disk is
 * too full for that, the snapshot is rejected and the member keeps its state. Filling the disk
 * would crash the process on every attempt.
 */
export class Installation implements InstallationTarget {
  readonly engine: Engine;
  readonly state: string;
  readonly metadata: SnapshotMetadata;
  readonly #options: InstallationOptions;
  readonly #import: SnapshotImport;

  constructor(options: InstallationOptions, { engine, state, metadata }: InstallationTarget) {
    this.engine = engine;
    this.state = state;
    this.metadata = metadata;
    this.#options = options;
    this.#import = new SnapshotImport(engine, metadata);
  }

  /** Stores a snapshot chunk. Returns false if it's damaged, out of order or doesn't fit. */
  write(chunk: Uint8Array): boolean {
    return this.#ifItFits(() => this.#import.write(chunk)) ?? false;
  }

  /**
   * Finishes receiving a snapshot.
   * @returns null if it's incomplete, or the disk is too full
   */
  finish(): StateSummary | null {
    const summary = this.#ifItFits(() => this.#import.finish());
    // Check the free space again: RocksDB may still merge the new files, which doubles their size.
    return summary && this.#ifItFits(() => summary);
  }

  #ifItFits<T>(act: () => T): T | null {
    const { states, freeBytesMin, onNotice } = this.#options;
    const freeBytes = states.freeBytes();
    let problem = `${freeBytes} bytes are free, ${freeBytesMin} are reserved`;
    if (freeBytes >= freeBytesMin) {
      try {
        return act();
      } catch (error) {
        if (!(error instanceof StorageError) || error.code !== "DISK_FULL") throw error;
        problem = error.message;
      }
    }
    onNotice(
      `rejected a snapshot: not enough disk space for a second copy of the state: ${problem}`,
    );
    return null;
  }
}

interface OpenExport {
  readonly snapshot: SnapshotExport;
  readonly engine: Engine;
}

interface ReplacedState {
  readonly engine: Engine;
  readonly name: string;
  /** Whether the main thread has stopped reading from the replaced state. */
  isReleased: boolean;
}

export class OpenSnapshots {
  readonly #states: StateDirectories;
  readonly #exports = new Map<number, OpenExport>();
  #replaced: ReplacedState | null = null;

  constructor(states: StateDirectories) {
    this.#states = states;
  }

  add(id: number, snapshot: SnapshotExport, engine: Engine): void {
    this.#exports.set(id, { snapshot, engine });
  }

  /** Returns a snapshot's next chunk, null at its end, or "aborted" if its state was removed. */
  next(id: number): Uint8Array | null | "aborted" {
    const open = this.#exports.get(id);
    return open === undefined ? "aborted" : open.snapshot.next();
  }

  close(id: number, done: () => void): void {
    this.#closeExport(id);
    this.#discardReplaced(done);
  }

  /** Records that a snapshot install has replaced the given state. */
  replaced(engine: Engine, name: string): void {
    this.#replaced = { engine, name, isReleased: false };
  }

  /** Records that the main thread has stopped reading the database that a snapshot replaced. */
  release(done: () => void): void {
    if (this.#replaced !== null) this.#replaced.isReleased = true;
    this.#discardReplaced(done);
  }

  /** Deletes the state that a snapshot install replaced, and aborts transfers that read it. */
  evictReplaced(done: () => void): void {
    const replaced = this.#replaced;
    if (replaced?.isReleased === false) throw new Error(`${replaced.name} is still read from`);
    for (const [id, { engine }] of [...this.#exports]) {
      if (engine === replaced?.engine) this.#closeExport(id);
    }
    this.#discardReplaced(done);
  }

  closeAll(done: () => void): void {
    for (const id of [...this.#exports.keys()]) this.#closeExport(id);
    this.release(done);
  }

  #closeExport(id: number): void {
    this.#exports.get(id)?.snapshot.close();
    this.#exports.delete(id);
  }

  #discardReplaced(done: () => void): void {
    const replaced = this.#replaced;
    const isRead = [...this.#exports.values()].some(({ engine }) => engine === replaced?.engine);
    if (replaced === null || !replaced.isReleased || isRead) {
      done();
      return;
    }
    this.#replaced = null;
    this.#states.discard(replaced.engine, replaced.name, done);
  }
}
