/** Commands, a manual clock and simulated stores for the storage tests. */

import assert from "node:assert/strict";
import { seededRandom } from "../../../tests/seeded-random.test-kit.ts";
import { type Command, encodeCommand } from "../../src/kv/index.ts";
import { StateMachine } from "../../src/mvcc/index.ts";
import {
  type Configuration,
  type Entry,
  encodeConfiguration,
  type SnapshotMetadata,
  toClusterId,
  toIncarnation,
  toLogIndex,
  toNodeId,
  toTerm,
} from "../../src/raft/index.ts";
import type { Applied, SnapshotSink, Storage } from "../../src/replica/index.ts";
import type { BootstrapRequest } from "../../src/storage/data-dir/bootstrap.ts";
import type { StorageOptions } from "../../src/storage/options.ts";
import { MemoryEngine } from "../mvcc/memory-engine.ts";
import { SIMULATED_STORAGE, SimulatedDisk } from "./simulated-disk.ts";
import {
  openSimulatedStorage,
  type SimulatedStorage,
  steadyTime,
  type ThreadTime,
} from "./simulated-storage.ts";

export const ORIGIN = 77;
export const REQUEST: BootstrapRequest = {
  clusterId: toClusterId("00112233445566778899aabbccddeeff"),
  incarnation: toIncarnation("1".repeat(32)),
  name: "node-1",
  peerAddress: "127.0.0.1:5101",
  clientAddress: "http://127.0.0.1:5001",
};

export const CONFIGURATION: Configuration = {
  members: [
    {
      id: toNodeId(1),
      incarnation: REQUEST.incarnation,
      name: REQUEST.name,
      peerAddress: REQUEST.peerAddress,
      clientAddress: REQUEST.clientAddress,
      role: "voter",
    },
  ],
};

export function bytesOf(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}

export interface EntryOptions {
  readonly term?: number;
  readonly origin?: number;
  readonly valueBytes?: number;
}

/** An entry that puts one of a few keys; entry 1 is the configuration that bootstrap wrote. */
export function putEntry(index: number, options: EntryOptions = {}): Entry {
  const term = toTerm(options.term ?? 1);
  if (index === 1) {
    const data = encodeConfiguration(CONFIGURATION);
    return { index: toLogIndex(1), term: toTerm(1), type: "configuration", data };
  }
  const command: Command = {
    type: "put",
    key: bytesOf(`key ${index % 17}`),
    value: new Uint8Array(options.valueBytes ?? 30).fill((index * 7 + term) % 256),
    condition: { type: "none" },
  };
  const origin = options.origin ?? ORIGIN;
  const data = encodeCommand({ origin, sequence: index, timestampMs: 1 }, command);
  return { index: toLogIndex(index), term, type: "command", data };
}

export function putEntries(from: number, to: number, options: EntryOptions = {}): Entry[] {
  return Array.from({ length: to - from + 1 }, (_, n) => putEntry(from + n, options));
}

/** The hash of the state after entries 1 to `index` of a list. */
export function hashAfter(entries: readonly Entry[], index: number): number {
  const state = StateMachine.open(new MemoryEngine("reference"));
  state.apply(entries.slice(0, index), ORIGIN);
  return state.summary.hash;
}

/** A runtime whose time advances only when the test advances it. */
export class ManualRuntime {
  #now = 0;
  #tasks: { at: number; task: () => void }[] = [];

  monotonicMs(): number {
    return this.#now;
  }

  defer(task: () => void): void {
    this.after(0, task);
  }

  after(ms: number, task: () => void): () => void {
    const entry = { at: this.#now + ms, task };
    this.#tasks.push(entry);
    return () => {
      this.#tasks = this.#tasks.filter((other) => other !== entry);
    };
  }

  /** Runs all tasks, including those that they schedule, until none is left. */
  run(): void {
    while (this.step());
  }

  /** Advances the time to the next task, and runs it. Returns false if there is none. */
  step(): boolean {
    const next = this.#tasks.reduce<{ at: number; task: () => void } | undefined>(
      (first, task) => (first === undefined || task.at < first.at ? task : first),
      undefined,
    );
    if (next === undefined) return false;
    this.#tasks = this.#tasks.filter((other) => other !== next);
    this.#now = Math.max(this.#now, next.at);
    next.task();
    return true;
  }
}

export interface TestStorage extends SimulatedStorage {
  readonly runtime: ManualRuntime;
  readonly notices: readonly string[];
  /** Reports whether the power failed during an operation. */
  readonly isDown: () => boolean;
}

export function newDisk(seed: number): SimulatedDisk {
  const disk = new SimulatedDisk(seededRandom(seed));
  disk.bootstrap(REQUEST);
  return disk;
}

/** Opens the storage. Each write takes 1 ms, unless `time` says otherwise. */
export function openOn(
  disk: SimulatedDisk,
  time: Partial<ThreadTime> = {},
  options: StorageOptions = SIMULATED_STORAGE,
): TestStorage {
  const runtime = new ManualRuntime();
  const notices: string[] = [];
  let down = false;
  const opened = openSimulatedStorage({
    disk,
    options,
    origin: ORIGIN,
    time: { ...steadyTime(runtime, 1000), ...time },
    onPowerLoss: () => {
      down = true;
    },
    onFatal: (error) => {
      throw error;
    },
    onTiming: () => undefined,
    onNotice: (text) => notices.push(text),
  });
  return { ...opened, runtime, notices, isDown: () => down };
}

/** Runs a request to completion. Returns undefined if the power failed meanwhile. */
function waitFor<T>(test: TestStorage, begin: (done: (value: T) => void) => void): T | undefined {
  const responses: T[] = [];
  begin((value) => responses.push(value));
  test.runtime.run();
  assert.ok(responses.length === 1 || test.isDown(), "every request gets one response");
  return responses[0];
}

export function append(test: TestStorage, entries: readonly Entry[], term = 1): boolean {
  const hardState = { currentTerm: toTerm(term), votedFor: null };
  const done = waitFor<true>(test, (respond) =>
    test.storage.append({ hardState, entries }, () => respond(true)),
  );
  return done ?? false;
}

export function apply(test: TestStorage, index: number): Applied | undefined {
  return waitFor(test, (done) => test.storage.apply(toLogIndex(index), done));
}

export function compact(test: TestStorage, index: number): number | undefined {
  return waitFor<{ index: number }>(test, (done) =>
    test.storage.compactLog(toLogIndex(index), done),
  )?.index;
}

export function read(test: TestStorage, from: number, to: number): readonly Entry[] | undefined {
  return waitFor(test, (done) =>
    test.storage.readEntries(toLogIndex(from), toLogIndex(to), 1 << 20, done),
  );
}

/** All chunks of a snapshot of a store. */
export function exportFrom(test: TestStorage): {
  readonly metadata: SnapshotMetadata;
  readonly chunks: readonly Uint8Array[];
} {
  const source = waitFor<Parameters<Parameters<Storage["openSnapshot"]>[0]>[0]>(test, (done) =>
    test.storage.openSnapshot(done),
  );
  assert.ok(source !== undefined);
  const chunks: Uint8Array[] = [];
  for (;;) {
    const chunk = waitFor<Uint8Array | null>(test, (done) => source.next(done, assert.fail));
    if (chunk === null || chunk === undefined) break;
    chunks.push(chunk);
  }
  source.close();
  test.runtime.run();
  return { metadata: source.metadata, chunks };
}

/**
 * Installs a snapshot.
 * @returns whether it was reported installed
 */
export function installInto(
  test: TestStorage,
  { metadata, chunks }: ReturnType<typeof exportFrom>,
): boolean {
  const sink = waitFor<SnapshotSink>(test, (done) => test.storage.beginInstall(metadata, done));
  if (sink === undefined) return false;
  for (const chunk of chunks) {
    if (!(waitFor<boolean>(test, (done) => sink.write(chunk, done)) ?? false)) return false;
  }
  const outcome = waitFor<unknown>(test, (done) => sink.install(done));
  return outcome !== undefined && outcome !== null;
}
