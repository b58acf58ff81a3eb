/**
 * A simulated machine: a name, a disk, a clock and at most one process. It can start, crash, pause
 * and be wiped. A process that exits without an injected fault is a bug.
 */
import type { EventQueue } from "../../../bench/scale/event-queue.ts";
import type { Revision } from "../../../node/src/kv/index.ts";
import {
  type ClusterId,
  type Incarnation,
  type Member,
  type NodeId,
  toIncarnation,
} from "../../../node/src/raft/index.ts";
import type {
  ReplicaOptions,
  StateReader,
  StateSummary,
  UsageMeter,
} from "../../../node/src/replica/index.ts";
import type { ReplicaObserver } from "../../../node/src/replica/ports.ts";
import type { Shards } from "../../../node/src/shards/index.ts";
import type { StorageOptions } from "../../../node/src/storage/options.ts";
import { noKeys } from "../../../node/testing/replica/replica.ts";
import type { Archiving } from "../archiver/archiving.test-kit.ts";
import type { Coverage } from "../checks/coverage.test-kit.ts";
import type { MemberChecker } from "../checks/member-checker.test-kit.ts";
import { keyText, type Model, sameRecord } from "../checks/model.test-kit.ts";
import { observeStorage } from "../checks/observed-storage.test-kit.ts";
import { assertProperty, Violation } from "../checks/violation.test-kit.ts";
import type { Random } from "../random.test-kit.ts";
import type { System } from "../system.test-kit.ts";
import { Disk } from "./disk.test-kit.ts";
import type { Network } from "./network.test-kit.ts";
import { NodeProcess } from "./process.test-kit.ts";
import type { Trace } from "./trace.test-kit.ts";

/** Converts a key of the model, which has one character per byte, back to bytes. */
function toKey(text: string): Uint8Array {
  return Uint8Array.from(text, (character) => character.charCodeAt(0));
}

export interface Found {
  readonly reader: StateReader;
  readonly summary: StateSummary;
  readonly who: string;
}

/** Checks a replica against the model: every key ever written, now and at one past revision. */
export function checkState({ reader, summary, who }: Found, model: Model, random: Random): void {
  const { revision, compactRevision } = summary;
  const keys = model.keysEver().map(toKey);
  const records = keys.length === 0 ? [] : reader.getMany(keys);
  keys.forEach((key, position) => {
    const expected = model.at(keyText(key), revision);
    assertProperty(sameRecord(records[position], expected), "the state after a start", () => {
      const found = records[position]?.modRevision ?? "absent";
      const wanted = expected?.modRevision ?? "absent";
      return `${who} at ${revision}: ${keyText(key)} is ${found}, not ${wanted}`;
    });
  });
  const past = random.integer(compactRevision, revision) as Revision;
  for (const key of keys) {
    const got = reader.getAt(key, past);
    const record = got.type === "found" ? got.record : undefined;
    const isSame = got.type !== "failed" && sameRecord(record, model.at(keyText(key), past));
    assertProperty(isSame, "the state after a start", () => {
      return `${who} at ${past} of ${revision}: ${keyText(key)} is ${JSON.stringify(got)}`;
    });
  }
}

/** The state of a simulated machine. "rejected": its process rejected the disk at startup. */
export type MachineState = "blank" | "down" | "up" | "rejected";

/** What a process runs above its replica. */
export interface UpperLayers extends Pick<ReplicaObserver, "onApplied"> {
  readonly shards: Shards | null;
  /** Called when the replica has started. */
  start(): void;
}

export interface MachineOptions {
  readonly name: string;
  readonly clusterId: ClusterId;
  readonly system: System;
  readonly queue: EventQueue;
  readonly random: Random;
  readonly network: Network;
  readonly trace: Trace;
  readonly coverage: Coverage;
  readonly options: Omit<ReplicaOptions, "origin">;
  readonly segmentBytes: number;
  readonly storage?: Partial<StorageOptions>;
  readonly diskUs: number;
  readonly clockSkew: number;
  /** Returns what the monotonic clock of a new process shows. Default: 0. */
  readonly clockOriginMs?: () => number;
  readonly wipedKeepTheirId: boolean;
  /** Checks the stored state that a starting node reads from an undamaged disk. */
  readonly checkState: (found: Found, random: Random) => void;
  /** Creates the node's sharding layer or its service. */
  readonly createLayers?: (nodeProcess: NodeProcess, meter: UsageMeter) => UpperLayers;
  readonly archiving: Archiving | null;
  readonly watchOf: (id: NodeId) => MemberChecker;
  /** Reports a violated property, which ends the run. */
  readonly violated: (violation: Violation) => void;
}

const ORIGIN_MAX = 2 ** 48 - 1;
/** The time at which a simulation starts, in ms since 1970. */
export const EPOCH_MS = 1_800_000_000_000;

export class Machine {
  readonly name: string;
  readonly #setup: MachineOptions;
  readonly #clockRate: number;
  /** The release that the machine's next process runs. */
  #system: System;
  #disk: Disk;
  #incarnation: Incarnation;
  #nodeProcess: NodeProcess | null = null;
  #state: MachineState = "blank";
  #nodeId: NodeId | null = null;
  #wallOffsetMs = 0;
  /** Whether bytes on the machine's disk were deliberately corrupted. */
  #isDamaged = false;
  /** Whether the machine's disk will fail or lose power at the next write. */
  #isDoomed = false;

  constructor(setup: MachineOptions) {
    this.#setup = setup;
    this.name = setup.name;
    this.#system = setup.system;
    this.#clockRate = setup.random.between(1 - setup.clockSkew, 1 + setup.clockSkew);
    this.#disk = this.#createDisk();
    this.#incarnation = this.#drawIncarnation();
  }

  get state(): MachineState {
    return this.#state;
  }
  get nodeId(): NodeId | null {
    return this.#nodeId;
  }
  get nodeProcess(): NodeProcess | null {
    return this.#nodeProcess;
  }
  /** How far the machine's wall clock is ahead of the simulated time. */
  get wallOriginMs(): number {
    return EPOCH_MS + this.#wallOffsetMs;
  }
  get disk(): Disk {
    return this.#disk;
  }
  /** Whether the machine's disk is intact and holds what was written to it. */
  get isWell(): boolean {
    return !this.#isDamaged && this.#state !== "rejected";
  }
  /** Whether a row of the machine's state is corrupt. Its node may not have noticed yet. */
  get hasRot(): boolean {
    return this.#disk.hasRot;
  }
  /** The ID of the machine's data directory, which changes whenever its disk is wiped. */
  get incarnation(): Incarnation {
    return this.#incarnation;
  }
  get description(): Omit<Member, "id" | "role"> {
    const { name, incarnation } = this;
    return { name, incarnation, peerAddress: name, clientAddress: `http://${name}` };
  }

  bootstrap(): void {
    const { clusterId } = this.#setup;
    this.#nodeId = this.#disk.bootstrap({ clusterId, ...this.description });
    this.#state = "down";
    this.#record("bootstraps", [this.#nodeId]);
    this.start();
  }

  join(nodeId: NodeId, members: readonly Member[]): void {
    const { clusterId } = this.#setup;
    const { name, incarnation } = this;
    this.#disk.join({ clusterId, nodeId, incarnation, name }, members);
    this.#nodeId = nodeId;
    this.#state = "down";
    this.#record("joins", [nodeId]);
    this.start();
  }

  /** Starts a process on what is on the disk. */
  start(): void {
    if (this.#state !== "down" || this.#nodeId === null) return;
    const { queue, trace, random } = this.#setup;
    this.#state = "up";
    this.#isDoomed = false;
    const nodeProcess: NodeProcess = new NodeProcess({
      host: this.name,
      nodeId: this.#nodeId,
      queue,
      trace,
      random: random.fork(`life ${queue.nowUs}`),
      watch: this.#setup.watchOf(this.#nodeId),
      clockRate: this.#clockRate,
      clockOriginMs: this.#setup.clockOriginMs?.(),
      wallMs: () => this.wallOriginMs + Math.floor(queue.nowUs / 1000),
      failed: (error) => this.#failed(error),
    });
    this.#nodeProcess = nodeProcess;
    this.#record("starts", [this.#nodeId]);
    nodeProcess.run(() => this.#open(nodeProcess));
  }

  /** Simulates a power loss, which drops everything that wasn't synced. */
  crash(): void {
    if (this.#state !== "up") return;
    this.#record("crashes", []);
    this.#setup.coverage.count("crashes");
    this.#stop("down");
  }

  /** Ends the current process at once, and makes the next one run another release. */
  upgrade(system: System): void {
    this.#system = system;
    this.#record("is upgraded", []);
    this.#setup.coverage.count("upgrades");
    if (this.#state === "up") this.#stop("down");
  }

  pause(): void {
    this.#record("pauses", []);
    this.#nodeProcess?.pause();
  }

  resume(): void {
    this.#nodeProcess?.resume();
  }

  jumpClock(byMs: number): void {
    this.#wallOffsetMs += byMs;
  }

  /** Stops the simulated machine, and replaces its disk with an empty one. */
  wipe(): void {
    if (this.#state === "up") this.#stop("down");
    if (!this.#setup.wipedKeepTheirId) this.#incarnation = this.#drawIncarnation();
    this.#record("is wiped", []);
    this.#nodeId = null;
    this.#state = "blank";
    this.#isDamaged = false;
    this.#disk = this.#createDisk();
  }

  /** Notes that a fault has corrupted the disk, so the test tolerates this process crashing. */
  damaged(): void {
    this.#isDamaged = true;
  }

  doomed(): void {
    this.#isDoomed = true;
  }

  #drawIncarnation(): Incarnation {
    const { random, queue } = this.#setup;
    const chance = random.fork(`incarnation ${queue.nowUs}`);
    const words = Array.from({ length: 4 }, () => chance.uint32().toString(16).padStart(8, "0"));
    return toIncarnation(words.join(""));
  }

  #createDisk(): Disk {
    const { system, queue, random, trace, diskUs, segmentBytes, storage, archiving } = this.#setup;
    return new Disk({
      system,
      queue,
      random: random.fork(`disk ${queue.nowUs}`),
      diskUs,
      segmentBytes,
      storage: { ...storage, ...(archiving && { logBytesMax: archiving.logBytesMax }) },
      noticed: (text) =>
        trace.record({ atUs: queue.nowUs, who: this.name, what: text, details: [] }),
    });
  }

  #open(nodeProcess: NodeProcess): void {
    const { random, network, options, coverage } = this.#setup;
    const system = this.#system;
    const origin = random.integer(0, ORIGIN_MAX);
    const { storage, meter, recovered } = this.#disk.open({ nodeProcess, origin, system });
    nodeProcess.watch.restarted(recovered, origin);
    const who = `node ${recovered.identity.nodeId}`;
    const found = { reader: storage.reader, summary: recovered.summary, who };
    if (!this.hasRot) this.#setup.checkState(found, random.fork(`state ${nodeProcess.startedUs}`));
    coverage.count("states checked after a start");
    const transport = network.plugIn(nodeProcess);
    const layers = this.#setup.createLayers?.(nodeProcess, meter);
    const observed = observeStorage(storage, { watch: nodeProcess.watch, coverage, network });
    const archived = this.#setup.archiving?.attach(nodeProcess, this.#setup.clusterId, observed);
    nodeProcess.replica = new system.replica.Replica({
      ...(layers?.shards && { otherShards: layers.shards }),
      options: { ...options, origin },
      recovered,
      storage: observed,
      transport,
      runtime: nodeProcess.runtime,
      observer: {
        onConfiguration: () => coverage.count("configurations seen"),
        onRemoved: () => coverage.count("removals learnt"),
        onDiverged: (divergence) => this.#diverged(divergence),
        onRolledBack: (message) =>
          this.#setup.violated(new Violation("no stop without a rollback", `${who}: ${message}`)),
        onApplied: (revision, changes) => {
          coverage.count(changes ? "applies in the overlay" : "applies in the writer thread");
          layers?.onApplied(revision, changes);
        },
        onHashesDiffer: () => undefined,
        onPendingChanges: () => coverage.count("changes that wait for members"),
      },
      keys: noKeys,
      takesExpiry: () => true,
      takesValues: () => true,
      ...archived?.setup,
    });
    nodeProcess.replica.start();
    layers?.start();
    archived?.start(nodeProcess.replica);
  }

  /** Reports a state hash mismatch as a violation, because no injected fault changes a hash. */
  #diverged(divergence: object): void {
    const detail = `${this.name} was found corrupt: ${JSON.stringify(divergence)}`;
    this.#setup.violated(new Violation("same state", detail));
  }

  /** Handles an exception in the process. It's a violation unless an injected fault explains it. */
  #failed(error: unknown): void {
    if (error instanceof Violation) {
      this.#setup.violated(error);
      return;
    }
    const wasOpening = this.#nodeProcess?.replica === null;
    this.#record("ends", [error]);
    if (this.#isDoomed || this.#isDamaged) {
      this.#setup.coverage.count(wasOpening ? "rejections to start" : "ends by a bad disk");
      const isHopeless = this.#isDamaged && (wasOpening || this.hasRot);
      this.#stop(isHopeless ? "rejected" : "down");
      return;
    }
    const detail = error instanceof Error ? (error.stack ?? error.message) : String(error);
    this.#setup.violated(new Violation("no crash without a cause", `${this.name}: ${detail}`));
  }

  #stop(state: MachineState): void {
    this.#nodeProcess?.end();
    this.#nodeProcess = null;
    this.#disk.crash();
    this.#state = state;
  }

  #record(what: string, details: readonly unknown[]): void {
    const { trace, queue } = this.#setup;
    trace.record({ atUs: queue.nowUs, who: this.name, what, details });
  }
}
