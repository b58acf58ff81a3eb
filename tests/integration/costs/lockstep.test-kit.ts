/**
 * Makes real nodes in this process repeat exactly, however busy the machine is. Time passes only
 * when nothing is left to do. The log is written, and the writer threads run, on the main thread.
 * Sockets, TLS and RocksDB stay real. Import this file before any of the node's code.
 */
import { EventEmitter } from "node:events";
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import net, { Server, Socket } from "node:net";
import { performance } from "node:perf_hooks";
import { mock } from "node:test";
import tls from "node:tls";
import threads from "node:worker_threads";
import { Random } from "../../simulation/random.test-kit.ts";

/** The work that was done so far, by the name of its counter. */
export const tallies: Map<string, number> = new Map();

export function tally(name: string, amount = 1): void {
  tallies.set(name, (tallies.get(name) ?? 0) + amount);
}

/** Has `listener` called with the arguments of each call of a method. */
export function onCall<K extends string, T extends Record<K, (...args: never) => unknown>>(
  owner: T,
  name: K,
  listener: (...args: Parameters<T[K]>) => void,
): void {
  const method = owner[name];
  function observed(this: unknown, ...args: Parameters<T[K]>): unknown {
    listener(...args);
    return Reflect.apply(method, this, args);
  }
  Object.assign(owner, { [name]: observed });
}

/** Turns of the event loop without any work, after which the nodes count as waiting for time. */
const QUIET_TURNS = 8;
const STEP_MS = 5;
const realImmediate = setImmediate;
let quietTurns = 0;

function noteWork(): void {
  quietTurns = 0;
}

/** Waits until the nodes have nothing left to do before their next timer. */
export async function settle(): Promise<void> {
  for (noteWork(); quietTurns < QUIET_TURNS; quietTurns += 1) {
    await new Promise((resolve) => realImmediate(resolve));
    if (process.getActiveResourcesInfo().some((one) => /Req|Connect/.test(one))) noteWork();
  }
}

/** Lets time pass, and lets the nodes finish what each timer starts. */
export async function advance(ms: number): Promise<void> {
  await settle();
  for (let left = ms; left > 0; left -= STEP_MS) {
    mock.timers.tick(STEP_MS);
    if (quietTurns === 0) await settle();
  }
}

function stopClocks(): void {
  const startMs = Date.now();
  mock.timers.enable({ apis: ["setTimeout", "setInterval", "Date"], now: startMs });
  performance.now = () => Date.now() - startMs;
  performance.eventLoopUtilization = () => ({ idle: performance.now(), active: 0, utilization: 0 });
  for (const name of ["setTimeout", "setInterval"] as const) {
    const start = globalThis[name];
    const counting = (task: () => void, ms: number) => {
      const run = (): void => {
        tally("timers");
        noteWork();
        task();
      };
      return start(run, ms);
    };
    Object.assign(globalThis, { [name]: counting });
  }
  const random = new Random(1);
  Math.random = () => random.next();
}

/** Runs a worker's module on this thread. Messages are still copied, and arrive a turn later. */
class InlineWorker extends EventEmitter {
  static #count = 0;
  readonly #parentPort = new EventEmitter();

  constructor(url: URL, { workerData }: threads.WorkerOptions) {
    super();
    const parentPort = Object.assign(this.#parentPort, {
      postMessage: (message: unknown) => deliver(this, message),
    });
    Object.assign(threads, { parentPort, workerData });
    syncBuiltinESMExports();
    InlineWorker.#count += 1;
    void import(`${url}?${InlineWorker.#count}`);
  }

  postMessage(message: unknown): void {
    tally("handovers");
    deliver(this.#parentPort, message);
  }
}

function deliver(port: EventEmitter, message: unknown): void {
  const copy = structuredClone(message);
  setImmediate(() => port.emit("message", copy));
}

/** Replaces TCP, whose windows and acknowledgments depend on real time, with Unix sockets. */
function useUnixSockets(): void {
  type Endpoint = { readonly port: number | string };
  const toPath = ({ port }: Endpoint) => ({ port: undefined, path: `\0${process.pid}:${port}` });
  const toAddress = (port: number) => ({ address: "127.0.0.1", family: "IPv4", port });
  const { listen } = Server.prototype;
  Object.assign(Server.prototype, {
    listen(this: Server, at: Endpoint, ...rest: unknown[]) {
      this.address = () => toAddress(Number(at.port));
      return Reflect.apply(listen, this, [{ path: toPath(at).path }, ...rest]);
    },
  });
  for (const module of [net, tls]) {
    const original = module.connect;
    const connect = (to: Endpoint, ...rest: unknown[]) =>
      Reflect.apply(original, module, [{ ...to, ...toPath(to) }, ...rest]);
    Object.assign(module, { connect, createConnection: connect });
  }
  Object.assign(Socket.prototype, { _getpeername: () => toAddress(1) });
}

type Done = (error: null, result: number) => void;

stopClocks();
useUnixSockets();
Object.assign(threads, { Worker: InlineWorker, receiveMessageOnPort: () => undefined });
Object.assign(fs, {
  open: (path: string, flags: number, done: Done) =>
    setImmediate(done, null, fs.openSync(path, flags & ~fs.constants.O_DSYNC)),
  writev: (...[file, chunks, at, done]: [number, Uint8Array[], number, Done]) => {
    tally("syncs");
    setImmediate(done, null, fs.writevSync(file, chunks, at));
  },
});
for (const name of ["fsyncSync", "fdatasyncSync"] as const) onCall(fs, name, () => tally("syncs"));
onCall(globalThis, "setImmediate", noteWork);
onCall(Socket.prototype, "write", noteWork);
syncBuiltinESMExports();
