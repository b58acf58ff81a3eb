/**
 * The disk of a machine, and how long it takes. Requests wait while it's busy or stalled and are
 * then served together. A crash loses what wasn't synced.
 */

import type { EventQueue } from "../../../bench/scale/event-queue.ts";
import type { Member, NodeId } from "../../../node/src/raft/index.ts";
import type { Identity } from "../../../node/src/replica/index.ts";
import type { BootstrapRequest } from "../../../node/src/storage/data-dir/bootstrap.ts";
import { LogAndState } from "../../../node/src/storage/log-and-state.ts";
import type { StorageOptions } from "../../../node/src/storage/options.ts";
import type { MemoryEngine } from "../../../node/testing/mvcc/memory-engine.ts";
import {
  SIMULATED_ROOT,
  type SimulatedDisk,
  type SimulatedStorage,
} from "../../../node/testing/storage/simulated.ts";
import type { Random } from "../random.test-kit.ts";
import type { System } from "../system.test-kit.ts";
import { type NodeProcess, ProcessEnded, type ProcessWatch } from "./process.test-kit.ts";

export interface DiskOptions {
  readonly system: System;
  readonly queue: EventQueue;
  readonly random: Random;
  /** Mean time of one batch of writes, µs. */
  readonly diskUs: number;
  readonly segmentBytes: number;
  readonly storage: Partial<StorageOptions>;
  readonly noticed: (text: string) => void;
}

/** The simulated process that opens a disk. */
export interface DiskUser {
  readonly nodeProcess: NodeProcess<ProcessWatch>;
  readonly origin: number;
  /** The release of the code that the process runs. */
  readonly system: System;
}

/** The parts of the storage that are written independently of each other. */
type Part = "log" | "state";

/** The delay of a message between the two threads of a process, in µs. */
const HOP_US = 15;

export class Disk {
  readonly #setup: DiskOptions;
  readonly #disk: SimulatedDisk;
  readonly #options: StorageOptions;
  #stalledUntilUs = 0;
  #stalledPart: Part | null = null;
  #slowUntilUs = 0;
  #slowness = 1;
  #hasRot = false;

  constructor(setup: DiskOptions) {
    const { SimulatedDisk, SIMULATED_STORAGE } = setup.system.storage;
    const { segmentBytes } = setup;
    const zeroFillBytes = Math.min(segmentBytes, 4096);
    this.#setup = setup;
    this.#options = { ...SIMULATED_STORAGE, segmentBytes, zeroFillBytes, ...setup.storage };
    this.#disk = new SimulatedDisk(setup.random.next, this.#options);
  }

  bootstrap(request: BootstrapRequest): NodeId {
    return this.#disk.bootstrap(request).nodeId;
  }

  join(identity: Identity, members: readonly Member[]): void {
    this.#disk.join({ identity, members });
  }

  /** The cluster ID on the disk, which is empty while the disk is blank. */
  get clusterId(): string {
    return this.#disk.identity()?.clusterId ?? "";
  }

  restore(identity: Identity, engine: MemoryEngine): void {
    this.#disk.restore(identity, engine);
  }

  /** Returns a copy of the disk at this moment, like a volume snapshot. */
  copy(): Disk {
    const copy = new Disk(this.#setup);
    this.#disk.copyTo(copy.#disk);
    return copy;
  }

  /** Returns a copy of the disk's state with the whole log applied, as disaster recovery does. */
  salvage(): MemoryEngine {
    const { files, states, random } = this.copy().#disk;
    const root = SIMULATED_ROOT;
    const setup = { files, root, states, random, origin: 0, options: this.#options };
    const opened: LogAndState[] = [];
    LogAndState.open({ ...setup, onNotice: () => undefined }, (data) => opened.push(data));
    const data = opened[0] as LogAndState;
    data.apply(data.recovered().restore.lastIndex);
    data.state.sync();
    return data.engine as MemoryEngine;
  }

  /** Opens the log and the state for a new process. If this throws, the process must exit. */
  open({ nodeProcess, origin, system }: DiskUser): SimulatedStorage {
    const { noticed, queue, random } = this.#setup;
    return system.storage.openSimulatedStorage({
      disk: this.#disk,
      origin,
      options: this.#options,
      readerOptions: () => ({ rowsPerSlice: random.pick([1, 4, 256]) }),
      time: {
        nowUs: () => queue.nowUs,
        monotonicMs: () => nodeProcess.runtime.monotonicMs(),
        later: (delayUs, task) => void nodeProcess.later(delayUs, task),
        hopUs: HOP_US,
        workUs: () => this.#busyUs("state"),
        syncUs: () => this.#busyUs("log"),
      },
      onPowerLoss: (error) => {
        // Rethrow a simulated power loss, which ends the process without a response to the request.
        throw error;
      },
      onFatal: (error) => {
        throw new ProcessEnded(`storage: ${error.message}`, { cause: error });
      },
      onTiming: () => undefined,
      onNotice: noticed,
    });
  }

  /** Simulates a power loss, which drops everything that wasn't synced. */
  crash(): void {
    this.#disk.crash();
  }

  /** Stalls the writes of one part, or of both if `part` is null. */
  stall(forUs: number, part: Part | null = null): void {
    this.#stalledPart = part;
    this.#stalledUntilUs = this.#setup.queue.nowUs + forUs;
  }

  /** Makes every disk operation take `times` as long, for a while. */
  slowDown(times: number, forUs: number): void {
    this.#slowness = times;
    this.#slowUntilUs = this.#setup.queue.nowUs + forUs;
  }

  /** Whether a row of the stored state is corrupt and can no longer be read. */
  get hasRot(): boolean {
    return this.#hasRot;
  }

  crashAfter(operations: number): void {
    this.#disk.files.crashAfter(operations);
  }

  failNextSync(): void {
    this.#disk.files.failNext("sync", "EIO");
  }

  fill(afterBytes: number): void {
    this.#disk.files.limitCapacity(afterBytes);
  }

  misdirectNextWrite(): void {
    this.#disk.files.misdirectNextWrite(this.#setup.random.integer(1, 8) * 512);
  }

  /**
   * Corrupts a row of the state database.
   * @returns false if the database is still empty
   */
  corruptState(): boolean {
    const row = this.#disk.corruptState();
    if (row === null) return false;
    this.#setup.noticed(`corrupt row in ${row}`);
    this.#hasRot = true;
    return true;
  }

  /** Flips one bit somewhere in the log. */
  flipBit(): void {
    this.#setup.noticed(`flipped bit in ${this.#disk.corruptLog()}`);
  }

  /** Ends all temporary disk faults: a full disk, a stall, slowness and a pending power loss. */
  heal(): void {
    this.#disk.files.crashAfter(Number.POSITIVE_INFINITY);
    this.#disk.files.limitCapacity(Number.POSITIVE_INFINITY);
    this.#stalledUntilUs = 0;
    this.#slowUntilUs = 0;
  }

  #busyUs(part: Part): number {
    const { queue, random, diskUs } = this.#setup;
    const isSpared = (this.#stalledPart ?? part) !== part;
    const stall = isSpared ? 0 : Math.max(0, this.#stalledUntilUs - queue.nowUs);
    const times = queue.nowUs < this.#slowUntilUs ? this.#slowness : 1;
    return stall + times * (diskUs * 0.3 + random.exponential(diskUs * 0.7));
  }
}
