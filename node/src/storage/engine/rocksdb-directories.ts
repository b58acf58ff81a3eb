/** Stores a member's states as RocksDB directories. Only the writer thread uses it. */
import { statfsSync } from "node:fs";
import type { Engine } from "../../mvcc/index.ts";
import { ioError } from "../../mvcc/index.ts";
import { stateNumber } from "../data-dir/member-files.ts";
import { realFiles } from "../files.ts";
import type { StateDirectories } from "../snapshots.ts";
import { RocksEngine, type RocksOptions } from "./rocksdb.ts";
import { removeUnprovenLog } from "./rocksdb-wal.ts";

export class RocksDirectories implements StateDirectories {
  readonly #member: string;
  readonly #options: RocksOptions;
  readonly #onError: (error: unknown) => void;

  /** Manages a member's RocksDB directories. `onError` gets fatal errors of opening or closing. */
  constructor(member: string, options: RocksOptions, onError: (error: unknown) => void) {
    this.#member = member;
    this.#options = options;
    this.#onError = onError;
  }

  open(name: string, done: (engine: Engine) => void): void {
    const path = `${this.#member}/${name}`;
    // Sync the parent too, or a power cut could lose the directory with all synced data in it.
    realFiles.makeDirectory(path);
    realFiles.syncDirectory(this.#member);
    removeUnprovenLog(realFiles, path);
    RocksEngine.open(path, this.#options).then(done).catch(this.#onError);
  }

  close(engine: Engine, done: () => void): void {
    engine.close().then(done).catch(this.#onError);
  }

  discard(engine: Engine, name: string, done: () => void): void {
    const remove = (): void => {
      this.remove(name);
      done();
    };
    // RocksDB releases its resources even if closing fails, as it does after a full disk.
    engine.close().then(remove, remove).catch(this.#onError);
  }

  remove(name: string): void {
    realFiles.removeTree(`${this.#member}/${name}`);
  }

  list(): readonly string[] {
    return realFiles.list(this.#member).filter((name) => stateNumber(name) !== null);
  }

  freeBytes(): number {
    try {
      const { bavail, bsize } = statfsSync(this.#member);
      return bavail * bsize;
    } catch (cause) {
      throw ioError(`read the free space of ${this.#member}`, cause);
    }
  }
}
