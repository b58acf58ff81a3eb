/**
 * Runs the real storage code on a simulated disk, in the caller's thread. A simulated writer thread
 * handles one batch of requests at a time, and responds when the disk would have finished.
 */

import { EngineReader, READER_DEFAULTS, type ReaderOptions } from "../../src/mvcc/index.ts";
import type { Recovered, Runtime, Storage, UsageMeter } from "../../src/replica/index.ts";
import type { DurableFile } from "../../src/storage/files.ts";
import { LogAndState } from "../../src/storage/log-and-state.ts";
import type { StorageOptions } from "../../src/storage/options.ts";
import { WriteBehind } from "../../src/storage/write-behind.ts";
import { type StorageListeners, WriterClient } from "../../src/storage/writer/client.ts";
import type { WriterResponse } from "../../src/storage/writer/messages.ts";
import { Writer } from "../../src/storage/writer/writer.ts";
import { SIMULATED_ROOT, SIMULATED_STORAGE, type SimulatedDisk } from "./simulated-disk.ts";

/** The clock and the latencies of the simulated writer thread. */
export interface ThreadTime {
  nowUs(): number;
  /** The machine's clock, which may be slow or fast. */
  monotonicMs(): number;
  later(delayUs: number, task: () => void): void;
  /** The latency of a message to the writer thread. */
  readonly hopUs: number;
  /** Returns the disk time needed for the batch that produced these responses. */
  workUs(responses: readonly WriterResponse[]): number;
  /** Returns the duration of a durable write to the log. */
  syncUs(bytes: number): number;
}

/** Returns a writer thread timing in which every batch takes the same time. */
export function steadyTime(
  runtime: Pick<Runtime, "after" | "monotonicMs">,
  workUs: number,
): ThreadTime {
  return {
    nowUs: () => runtime.monotonicMs() * 1000,
    monotonicMs: () => runtime.monotonicMs(),
    later: (delayUs, task) => void runtime.after(delayUs / 1000, task),
    hopUs: 0,
    workUs: () => workUs,
    syncUs: () => workUs,
  };
}

export interface SimulatedStorageSetup extends StorageListeners {
  readonly disk: SimulatedDisk;
  readonly origin: number;
  readonly time: ThreadTime;
  /** Called when a simulated power cut interrupts a storage operation. */
  readonly onPowerLoss: (error: Error) => void;
  readonly options?: StorageOptions;
  /** Returns the options for the state reader. Called once the log and the state are open. */
  readonly readerOptions?: () => Partial<ReaderOptions>;
}

export interface SimulatedStorage {
  readonly storage: Storage;
  readonly meter: UsageMeter;
  readonly recovered: Recovered;
  /** Stops the storage, so that no task or callback runs. The caller may then crash the disk. */
  kill(): void;
}

/**
 * Opens the real storage code on a simulated disk.
 * @throws StorageError if the disk's data is unusable, or SimulatedCrash if the power fails
 */
export function openSimulatedStorage(setup: SimulatedStorageSetup): SimulatedStorage {
  const { disk, options = SIMULATED_STORAGE } = setup;
  const data = openData(setup, options);
  const readerOptions = setup.readerOptions?.();
  const thread = new SimulatedThread(setup.time);
  const { hopUs } = setup.time;
  disk.files.deferSyncs((perform, bytes) => thread.sync(perform, bytes));
  const defer = (): Promise<void> => new Promise((resolve) => thread.later(hopUs, resolve));
  const openReader = (): EngineReader =>
    new EngineReader(data.engine, { ...READER_DEFAULTS, ...readerOptions, defer });
  const isPowerLoss = (error: unknown): boolean => {
    // Detect a simulated crash by name, as its class may come from another release's code.
    if (!(error instanceof Error) || error.name !== "SimulatedCrash") return false;
    thread.end();
    setup.onPowerLoss(error);
    return true;
  };
  const openDurable = (path: string): DurableFile => {
    const file = disk.files.openDurable(path);
    return {
      ...file,
      write: (chunks, offset, done) =>
        file.write(chunks, offset, (error) => isPowerLoss(error) || done(error)),
    };
  };
  const writer = new Writer(data, {
    respond: (response) => thread.respond(response),
    access: (engine) => ({ path: engine.path, handle: null }),
    monotonicMs: () => setup.time.monotonicMs(),
    defer: (task) => thread.defer(task),
    onError: isPowerLoss,
  });
  const client = new WriterClient({
    files: { openDurable },
    limits: options,
    monotonicMs: () => setup.time.monotonicMs(),
    send: (requests) => {
      writer.enqueue(requests);
      thread.wake();
    },
    schedule: (task) => thread.later(hopUs, task),
    openReader: (_access, done) => thread.later(hopUs, () => done(openReader())),
    closeReader: () => undefined,
    // Ignore reports of corrupt data, because the read that found it fails with the same error.
    onDamage: () => undefined,
    onFatal: setup.onFatal,
    onTiming: setup.onTiming,
    onNotice: setup.onNotice,
  });
  client.open(openReader());
  thread.connect(writer, client);
  const kill = (): void => {
    thread.end();
    client.stop();
  };
  const recovered = data.recovered();
  const storage = new WriteBehind(client, {
    summary: recovered.summary,
    filter: data.filter,
    origin: setup.origin,
    limits: options.overlay,
    schedule: (task) => thread.later(0, task),
    after: (ms, task) => {
      let isCanceled = false;
      thread.later(ms * 1000, () => isCanceled || task());
      return () => {
        isCanceled = true;
      };
    },
  });
  return { storage, meter: storage, recovered, kill };
}

function openData(setup: SimulatedStorageSetup, options: StorageOptions): LogAndState {
  const { disk, origin, onNotice } = setup;
  const { files, states, random } = disk;
  const opened: LogAndState[] = [];
  LogAndState.open(
    { files, root: SIMULATED_ROOT, states, random, origin, options, onNotice },
    (data) => opened.push(data),
  );
  const [data] = opened;
  if (data === undefined) throw new Error("simulated states open within the call");
  return data;
}

class SimulatedThread {
  readonly #time: ThreadTime;
  #writer: Writer | null = null;
  #client: WriterClient | null = null;
  #responses: WriterResponse[] = [];
  #freeAtUs = 0;
  #isAwake = false;
  #isOver = false;

  constructor(time: ThreadTime) {
    this.#time = time;
  }

  connect(writer: Writer, client: WriterClient): void {
    this.#writer = writer;
    this.#client = client;
    // Discard the `opened` response, which only the code that opened the storage needs.
    this.#responses = [];
  }

  later(delayUs: number, task: () => void): void {
    this.#time.later(delayUs, () => {
      if (!this.#isOver) task();
    });
  }

  respond(response: WriterResponse): void {
    this.#responses.push(response);
  }

  defer(task: () => void): void {
    this.later(this.#time.hopUs, () => {
      task();
      this.#deliver(0);
    });
  }

  /** Schedules the end of a write to the log, which runs beside the writer thread. */
  sync(perform: () => void, bytes: number): void {
    this.later(this.#time.syncUs(bytes), perform);
  }

  wake(): void {
    if (this.#isAwake) return;
    this.#isAwake = true;
    this.later(Math.max(this.#time.hopUs, this.#freeAtUs - this.#time.nowUs()), () => {
      this.#isAwake = false;
      this.#writer?.run();
      this.#deliver(this.#time.workUs(this.#responses));
    });
  }

  end(): void {
    this.#isOver = true;
  }

  #deliver(workUs: number): void {
    const responses = this.#responses;
    if (responses.length === 0) return;
    this.#responses = [];
    const nowUs = this.#time.nowUs();
    this.#freeAtUs = Math.max(nowUs, this.#freeAtUs) + workUs;
    this.later(this.#freeAtUs - nowUs, () => {
      for (const response of responses) this.#client?.receive(response);
    });
  }
}
