/** Disks for the model test. They hold a replica's state and decide what survives a restart. */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Engine } from "../../src/mvcc/engine.ts";
import { ROCKS_DEFAULTS, RocksEngine } from "../../src/storage/engine/rocksdb.ts";
import { removeUnprovenLog } from "../../src/storage/engine/rocksdb-wal.ts";
import { realFiles } from "../../src/storage/files.ts";
import type { Draw } from "../kv/random-command.ts";
import { MemoryEngine } from "./memory-engine.ts";

export interface ModelDisk {
  /** The storage engine on this disk. Each restart replaces it. */
  readonly engine: Engine;
  /** Ends the process and starts the next one. A power cut may lose what wasn't synced. */
  restart(options: { readonly isPowerCut: boolean }): Promise<void>;
  /** Creates a blank disk of the same kind. */
  createBlank(): Promise<ModelDisk>;
  remove(): Promise<void>;
}

export class MemoryDisk implements ModelDisk {
  readonly #draw: Draw;
  engine: MemoryEngine = new MemoryEngine();

  constructor(draw: Draw) {
    this.#draw = draw;
  }

  restart({ isPowerCut }: { readonly isPowerCut: boolean }): Promise<void> {
    const { unsyncedBatches } = this.engine;
    this.engine = this.engine.crash(isPowerCut ? this.#draw(unsyncedBatches + 1) : unsyncedBatches);
    return Promise.resolve();
  }

  createBlank(): Promise<ModelDisk> {
    return Promise.resolve(new MemoryDisk(this.#draw));
  }

  remove(): Promise<void> {
    return this.engine.close();
  }
}

/** RocksDB options with small memtables, so that even a short test flushes and compacts. */
const ROCKS_OPTIONS = { ...ROCKS_DEFAULTS, memtableBytes: 256 * 1024 };

export class RocksDisk implements ModelDisk {
  readonly #directory: string;
  engine: RocksEngine;

  private constructor(directory: string, engine: RocksEngine) {
    this.#directory = directory;
    this.engine = engine;
  }

  static async create(): Promise<RocksDisk> {
    const directory = mkdtempSync(join(tmpdir(), "kvcluster-model-"));
    return new RocksDisk(directory, await RocksEngine.open(directory, ROCKS_OPTIONS));
  }

  async restart({ isPowerCut }: { readonly isPowerCut: boolean }): Promise<void> {
    await this.engine.close();
    if (isPowerCut) removeUnprovenLog(realFiles, this.#directory);
    this.engine = await RocksEngine.open(this.#directory, ROCKS_OPTIONS);
  }

  createBlank(): Promise<ModelDisk> {
    return RocksDisk.create();
  }

  async remove(): Promise<void> {
    await this.engine.close();
    rmSync(this.#directory, { recursive: true });
  }
}
