/**
 * The disk of one simulated node, with its files and state databases. A power cut loses what wasn't
 * synced, but a killed process loses nothing that it had written.
 */

import { type Engine, StateMachine } from "../../src/mvcc/index.ts";
import type { Identity } from "../../src/replica/index.ts";
import {
  type BootstrapRequest,
  bootstrapMember,
  type JoinRecord,
  joinMember,
} from "../../src/storage/data-dir/bootstrap.ts";
import {
  createMember,
  logDirectory,
  MEMBER_DIRECTORY,
  readMember,
  stateName,
  UNFINISHED_MEMBER_DIRECTORY,
} from "../../src/storage/data-dir/member-files.ts";
import type { LogOptions } from "../../src/storage/log/log.ts";
import type { StorageOptions } from "../../src/storage/options.ts";
import type { StateDirectories } from "../../src/storage/snapshots.ts";
import { MemoryEngine } from "../mvcc/memory-engine.ts";
import { SimulatedFiles } from "./simulated-files.ts";

export const SIMULATED_ROOT = "/data";

/** Tiny storage limits, so that even a short simulation fills log segments and caches. */
export const SIMULATED_STORAGE: StorageOptions = {
  segmentBytes: 32 * 1024,
  logBytesMax: 1024 ** 3,
  catchUpBytesMax: 256 * 1024 * 1024,
  trimBytesMax: 16 * 1024 ** 2,
  historyBytesMax: 1024 ** 3,
  freeBytesLow: 1024 ** 2,
  freeBytesMin: 1024 ** 2,
  zeroFillBytes: 4 * 1024,
  groupBytesMax: 64 * 1024,
  applyBytesMax: 16 * 1024,
  tailBytesMax: 64 * 1024,
  writeBackBytes: 8 * 1024,
  recordCacheBytes: 64 * 1024,
  overlay: { bytesMax: 512 * 1024, entriesMax: 8, keysMax: 16, flushMs: 20, filterBytes: 1024 },
  hashSecret: [1, 2],
  historySegmentRevisions: 16,
  historySegmentBytes: 4 * 1024,
};

/** The state databases of a simulated disk: in-memory engines, by name. */
export class SimulatedStates implements StateDirectories {
  readonly #engines = new Map<string, MemoryEngine>();
  /** The simulated disk's free space in bytes. Tests may lower it. */
  availableBytes: number = Number.POSITIVE_INFINITY;

  open(name: string, done: (engine: Engine) => void): void {
    const found = this.#engines.get(name);
    // Keep all writes of the previous process, synced or not. Only a power cut loses them.
    const engine = found?.crash(found.unsyncedBatches) ?? new MemoryEngine(name);
    this.#engines.set(name, engine);
    done(engine);
  }

  close(_engine: Engine, done: () => void): void {
    done();
  }

  discard(_engine: Engine, name: string, done: () => void): void {
    this.remove(name);
    done();
  }

  /** Stores a copy of an engine. */
  add(name: string, engine: MemoryEngine): void {
    this.#engines.set(name, engine.copy());
  }

  copyTo(target: SimulatedStates): void {
    for (const [name, engine] of this.#engines) target.add(name, engine);
  }

  remove(name: string): void {
    this.#engines.delete(name);
  }

  list(): readonly string[] {
    return [...this.#engines.keys()].sort();
  }

  freeBytes(): number {
    return this.availableBytes;
  }

  /**
   * Corrupts one row of the newest state.
   * @returns a description of it, or null if empty
   */
  corrupt(random: () => number): string | null {
    const name = this.list().at(-1) ?? "";
    const key = this.#engines.get(name)?.corrupt(random()) ?? null;
    return key === null ? null : `${name}, row ${Buffer.from(key).toString("hex")}`;
  }

  /** Makes every later write-back of the open state databases fail with this error. */
  rejectWriteBacks(error: Error): void {
    for (const engine of this.#engines.values()) engine.rejectWriteBacks(error);
  }

  crash(random: () => number): void {
    for (const [name, engine] of this.#engines) {
      const kept = Math.floor(random() * (engine.unsyncedBatches + 1));
      this.#engines.set(name, engine.crash(kept));
    }
  }
}

export class SimulatedDisk {
  /** The disk's files, with fault injection such as `failNext`, `crashAfter` and `flipBit`. */
  readonly files: SimulatedFiles;
  readonly states: SimulatedStates = new SimulatedStates();
  readonly random: () => number;
  readonly #options: StorageOptions;

  /**
   * Creates an empty disk.
   * @param random a seeded generator that decides what a crash loses
   */
  constructor(random: () => number, options: StorageOptions = SIMULATED_STORAGE) {
    this.random = random;
    this.#options = options;
    this.files = new SimulatedFiles(random);
    this.files.makeDirectory(SIMULATED_ROOT);
    this.files.syncDirectory("/");
  }

  /** Returns the identity of the node on this disk, or null if the disk is blank. */
  identity(): Identity | null {
    const unfinished = `${SIMULATED_ROOT}/${UNFINISHED_MEMBER_DIRECTORY}`;
    this.files.removeTree(unfinished);
    const member = `${SIMULATED_ROOT}/${MEMBER_DIRECTORY}`;
    return this.files.exists(member) ? readMember(this.files, member).identity : null;
  }

  bootstrap(request: BootstrapRequest): Identity {
    return bootstrapMember(this.files, SIMULATED_ROOT, { ...request, log: this.#logOptions() });
  }

  join(record: JoinRecord): Identity {
    return joinMember(this.files, SIMULATED_ROOT, { ...record, log: this.#logOptions() });
  }

  /** Creates a member on this disk from a restored state, with an empty log that follows it. */
  restore(identity: Identity, engine: MemoryEngine): void {
    const { appliedIndex: index, appliedTerm: term } = StateMachine.open(engine).summary;
    this.states.add(stateName(1), engine);
    createMember(this.files, SIMULATED_ROOT, {
      identity,
      provisional: { members: [] },
      hardState: { currentTerm: term, votedFor: null },
      entries: [],
      base: { index, term },
      log: this.#logOptions(),
    });
  }

  /** Copies everything written so far to the blank disk `target`, like a volume snapshot. */
  copyTo(target: SimulatedDisk): void {
    this.files.copyTo(target.files, SIMULATED_ROOT);
    this.states.copyTo(target.states);
  }

  /** Simulates a power cut. The node on this disk must be stopped before or at the same time. */
  crash(): void {
    this.files.crash();
    this.states.crash(this.random);
  }

  /**
   * Flips one bit of a log segment.
   * @returns where, for the failure message
   */
  corruptLog(): string {
    const directory = logDirectory(`${SIMULATED_ROOT}/${MEMBER_DIRECTORY}`);
    const names = this.files.list(directory);
    const path = `${directory}/${names[Math.floor(this.random() * names.length)] ?? ""}`;
    const offset = Math.floor(this.random() * this.files.open(path).size());
    this.files.flipBit(path, offset, Math.floor(this.random() * 8));
    return `${path} at byte ${offset}`;
  }

  /**
   * Corrupts a block of the state, so that reads fail its checksum.
   * @returns the location
   */
  corruptState(): string | null {
    return this.states.corrupt(this.random);
  }

  #logOptions(): LogOptions {
    return { ...this.#options, random: this.random, onNotice: () => undefined };
  }
}
