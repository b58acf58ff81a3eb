/**
 * The entry of the writer thread, which writes a node's state and manages its log files, so that
 * the disk never blocks the event loop that serves clients. It takes all requests that have arrived
 * before it works, so that applies that waited together share one batch.
 */
import { randomBytes } from "node:crypto";
import {
  parentPort,
  receiveMessageOnPort,
  type Transferable,
  workerData,
} from "node:worker_threads";
import type { Engine } from "../../mvcc/index.ts";
import { toErrorMessage } from "../../mvcc/index.ts";
import { addon } from "../../native/index.ts";
import { MEMBER_DIRECTORY } from "../data-dir/member-files.ts";
import { RocksEngine, type RocksOptions } from "../engine/rocksdb.ts";
import { RocksDirectories } from "../engine/rocksdb-directories.ts";
import { realFiles } from "../files.ts";
import { LogAndState } from "../log-and-state.ts";
import type { StorageOptions } from "../options.ts";
import type { StateAccess, WriterRequest, WriterResponse } from "./messages.ts";
import { Writer } from "./writer.ts";

/** The startup data that the main thread passes to the writer thread. */
export interface WriterThreadSetup {
  readonly root: string;
  readonly origin: number;
  readonly options: StorageOptions;
  readonly rocks: RocksOptions;
}

if (parentPort === null) throw new Error("writer-thread.ts must be started as a worker thread");
const port = parentPort;
// Only the main thread starts this file, and it always passes a WriterThreadSetup.
const setup: WriterThreadSetup = workerData;

function respond(message: WriterResponse): void {
  const owned = ownedResponse(message);
  port.postMessage(owned, buffersOf(owned));
}

/** Copies a response's chunk, which may be a view of a pooled buffer that can't be transferred. */
function ownedResponse(message: WriterResponse): WriterResponse {
  if (message.type !== "chunk" || !(message.chunk instanceof Uint8Array)) return message;
  const { chunk } = message;
  return chunk.byteLength === chunk.buffer.byteLength
    ? message
    : { type: "chunk", chunk: Uint8Array.from(chunk) };
}

function buffersOf(message: WriterResponse): Transferable[] {
  switch (message.type) {
    case "entries":
      return toTransfer(message.blocks.map(({ bytes }) => bytes));
    case "chunk":
      return message.chunk instanceof Uint8Array ? toTransfer([message.chunk]) : [];
    default:
      return [];
  }
}

function toTransfer(views: readonly Uint8Array[]): Transferable[] {
  return views.flatMap(({ buffer }) => (buffer instanceof ArrayBuffer ? [buffer] : []));
}

function access(engine: Engine): StateAccess {
  if (!(engine instanceof RocksEngine)) throw new TypeError("not an engine of this thread");
  return { path: engine.path, handle: engine.handle };
}

let writer: Writer | null = null;

function fail(error: unknown): void {
  if (writer === null) respond({ type: "fatal", error: toErrorMessage(error) });
  else writer.fail(error);
}

function serve(data: LogAndState): void {
  const started = new Writer(data, {
    respond,
    access,
    monotonicMs: () => performance.now(),
    defer: (task) => setImmediate(task),
    shrinkHeap: () => addon.memory?.shrinkHeap(),
    onError: () => undefined,
  });
  writer = started;
  port.on("message", (first: readonly WriterRequest[]) => {
    started.enqueue(first);
    for (;;) {
      const next = receiveMessageOnPort(port);
      if (next === undefined) break;
      started.enqueue(next.message);
    }
    started.run();
  });
}

try {
  const states = new RocksDirectories(`${setup.root}/${MEMBER_DIRECTORY}`, setup.rocks, fail);
  const random = (): number => randomBytes(4).readUInt32BE() / 0x1_0000_0000;
  const onNotice = (text: string): void => respond({ type: "notice", text });
  const onProgress = (): void => respond({ type: "progress" });
  LogAndState.open({ ...setup, files: realFiles, states, random, onNotice, onProgress }, serve);
} catch (error) {
  fail(error);
}
