/**
 * The snapshots of the state that are being read, and the state that the last install replaced: it
 * stays while anything reads from it, at most until the next install needs its space. So the disk
 * never holds more than two states.
 */
import type { Engine, SnapshotExport } from "../mvcc/index.ts";
import type { StateDirectories } from "./state-directories.ts";

interface OpenExport {
  readonly snapshot: SnapshotExport;
  readonly engine: Engine;
}

interface ReplacedState {
  readonly engine: Engine;
  readonly name: string;
  /** The main thread no longer reads from it. */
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

  /** The next chunk, null after the last, "aborted" when the state had to make room. */
  next(id: number): Uint8Array | null | "aborted" {
    const open = this.#exports.get(id);
    return open === undefined ? "aborted" : open.snapshot.next();
  }

  close(id: number, done: () => void): void {
    this.#closeExport(id);
    this.#discardReplaced(done);
  }

  /** An install has put another state in the place of this one. */
  replaced(engine: Engine, name: string): void {
    this.#replaced = { engine, name, isReleased: false };
  }

  /** The main thread no longer reads from the replaced state. */
  release(done: () => void): void {
    if (this.#replaced !== null) this.#replaced.isReleased = true;
    this.#discardReplaced(done);
  }

  /** Aborts what reads from the replaced state and removes it. */
  makeRoom(done: () => void): void {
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
