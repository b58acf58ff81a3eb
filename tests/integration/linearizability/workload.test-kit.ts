/**
 * The one checked workload: concurrent clients that record every operation. Start it with
 * `Workload.start` and check it with `checkWorkload` (read-back.test-kit.ts). It runs in the
 * robustness suite, in tests/integration/cluster (`startLoad`) and in a pod on Kubernetes (`Load`).
 */

import type { Random } from "../../simulation/random.test-kit.ts";
import { eventually, pause } from "../harness/polling.test-kit.ts";
import {
  type Condition,
  describeOperation,
  type History,
  isWrite,
  type Operation,
  type Request,
} from "./operation.test-kit.ts";
import { withSize } from "./padded-value.test-kit.ts";
import type { Performer } from "./plain-client.test-kit.ts";
import { TransactionClient } from "./transaction-client.test-kit.ts";

export const PREFIX = "r/";
/** The number of key prefixes in the workload. Each has ten keys. */
export const PREFIXES = 12;
export const KEYS_OF_PREFIX = 10;
/** The generous request timeout during setup and verification, when no fault is injected. */
export const CALM_TIMEOUT_MS = 30_000;
const REJECTED_PAUSE_MS = 150;
/** The number of clients at each node, and on each other route to the store. */
const CLIENTS_OF_A_KIND = 4;
/**
 * The number of read-only clients at each node. Clients that also write soon block on a leader that
 * has lost its quorum, so they would never notice that it serves stale reads.
 */
const READERS_OF_A_NODE = 2;

/** The workload's clients, one for each entry. The first writer also reads the initial state. */
export interface Clients {
  readonly writers: readonly Performer[];
  readonly readers: readonly Performer[];
}

/** Several clients at each node and on each other route, such as a balancer or a Service. */
export function clientsEverywhere(
  nodes: readonly Performer[],
  others: readonly Performer[],
): Clients {
  return {
    writers: Array.from({ length: CLIENTS_OF_A_KIND }, () => [...nodes, ...others]).flat(),
    readers: Array.from({ length: READERS_OF_A_NODE }, () => nodes).flat(),
  };
}

export interface WorkloadOptions {
  readonly random: Random;
  /** The prefix of the workload's keys. Nothing else may write under it during the run. */
  readonly prefix?: string;
  /**
   * The kind of load. "contended": all kinds of reads and writes, on the same 120 keys. "inserts":
   * each write puts a new key, so the result can be checked even after a compaction.
   */
  readonly mix?: "contended" | "inserts";
  readonly valueBytes?: number;
  /** Deadline of each operation. The default outlasts most elections. */
  readonly timeoutMs?: number;
  /** Pause between two operations of a client. */
  readonly pauseMs?: number;
  /** The pause between operations while a test waits for more writes to be acknowledged. */
  readonly awaitedPauseMs?: number;
}

export class Workload {
  readonly operations: Operation[] = [];
  /** The state before the first operation. */
  readonly base: History["base"];
  readonly options: Required<WorkloadOptions>;
  /** Number of writes that were acknowledged with a revision. */
  written = 0;
  /** Number of successful reads by the clients that only read. */
  readsServed = 0;
  readonly #running: Promise<void>[] = [];
  #newestRevision: number;
  #waiters = 0;
  #isStopping = false;
  #failure: unknown = null;

  private constructor(base: History["base"], options: Required<WorkloadOptions>) {
    this.base = base;
    this.options = options;
    this.#newestRevision = base.revision;
  }

  static async start({ writers, readers }: Clients, options: WorkloadOptions): Promise<Workload> {
    const { random, prefix = PREFIX, mix = "contended", valueBytes = 256 } = options;
    const { timeoutMs = 2_500, pauseMs = 0, awaitedPauseMs = pauseMs } = options;
    const [first] = writers;
    if (first === undefined) throw new Error("a workload needs a writer");
    const { state } = await readState(first, prefix);
    const all = { random, prefix, mix, valueBytes, timeoutMs, pauseMs, awaitedPauseMs };
    const workload = new Workload(state, all);
    const draw = mix === "inserts" ? drawInsert : drawRequest;
    for (const writer of writers) workload.#add(writer, draw);
    for (const reader of readers) workload.addReader(reader);
    return workload;
  }

  /** Adds a client that only reads. It sends its first request at once. */
  addReader(performer: Performer): void {
    this.#add(performer, drawRead);
  }

  /** Waits until this many more writes are acknowledged. */
  async progresses(writes = 50): Promise<void> {
    const wanted = this.written + writes;
    const isOver = (): boolean => this.#failure !== null || this.written >= wanted;
    this.#waiters += 1;
    await eventually(`${writes} more writes are acknowledged`, isOver, { everyMs: 10 });
    this.#waiters -= 1;
    this.throwIfFailed();
  }

  /** Waits for the operations in flight. Never throws, so it's safe during cleanup. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    await Promise.all(this.#running);
  }

  /** Throws the unexpected error that stopped the clients, if there was one. */
  throwIfFailed(): void {
    if (this.#failure !== null) throw this.#failure;
  }

  #add(performer: Performer, draw: Draw): void {
    const running = this.#run(performer, draw, this.#running.length).catch((error: unknown) => {
      this.#failure ??= error;
      this.#isStopping = true;
    });
    this.#running.push(running);
  }

  async #run(performer: Performer, draw: Draw, client: number): Promise<void> {
    const { prefix: root, valueBytes, timeoutMs, pauseMs, awaitedPauseMs } = this.options;
    const random = this.options.random.fork(`client ${client}`);
    const isTransaction = performer instanceof TransactionClient;
    const seen = new Map<string, number>();
    for (let n = 0; !this.#isStopping; n += 1) {
      // Build a unique ID. The workload's starting revision sets it apart from earlier workloads'.
      const id = `${this.base.revision}c${client}n${n}`;
      const at = random.integer(Math.max(1, this.base.revision), this.#newestRevision + 2);
      const request = draw(random, { root, id, value: withSize(id, valueBytes), seen, at });
      const calledAt = performance.now();
      const outcome = await performer.perform(request, { timeoutMs });
      const returnedAt = performance.now();
      const operation = { client, request, calledAt, returnedAt, outcome, isTransaction };
      this.#record(operation, seen);
      if (draw === drawRead && outcome.type === "ok") this.readsServed += 1;
      // Stops if the client was closed, which a failed test does without stopping the workload.
      if (outcome.type === "failed" && outcome.code === "CLOSED") return;
      const nextMs = this.#waiters > 0 ? awaitedPauseMs : pauseMs;
      if (outcome.type === "failed") await pause(REJECTED_PAUSE_MS);
      else if (nextMs > 0) await pause(nextMs);
    }
  }

  #record(operation: Operation, seen: Map<string, number>): void {
    this.operations.push(operation);
    const { request, outcome } = operation;
    if (outcome.type !== "ok") return;
    const { response } = outcome;
    if (response.type === "written") {
      this.written += 1;
      this.#newestRevision = Math.max(this.#newestRevision, response.revision);
      if (request.type === "put") seen.set(request.key, response.revision);
    }
    if (response.type === "record" && request.type === "get" && request.at === null) {
      seen.set(request.key, response.record?.modRevision ?? 0);
    }
  }
}

/** The writes that were rejected or whose outcome is unknown. */
export function failedWrites(operations: readonly Operation[]): readonly Operation[] {
  return operations.filter(({ request, outcome }) => isWrite(request) && outcome.type !== "ok");
}

/**
 * Lists a prefix and records that as an operation.
 * @param at a revision, or null for the newest
 */
export async function readState(
  performer: Performer,
  prefix: string,
  at: number | null = null,
): Promise<{ readonly operation: Operation; readonly state: History["base"] }> {
  const request = { type: "list", prefix, at } as const;
  const calledAt = performance.now();
  const outcome = await performer.perform(request, { timeoutMs: CALM_TIMEOUT_MS });
  const operation = { client: -1, request, calledAt, returnedAt: performance.now(), outcome };
  if (outcome.type === "ok" && outcome.response.type === "page") {
    return { operation, state: outcome.response };
  }
  throw new Error(`couldn't read the state: ${describeOperation(operation)}`);
}

type Draw = (random: Random, drawing: Drawing) => Request;

interface Drawing {
  /** The workload's prefix. */
  readonly root: string;
  /** An ID that no other request of the workload has. */
  readonly id: string;
  readonly value: string;
  /** Each key's modRevision as this client last saw it. Its conditional writes expect these. */
  readonly seen: ReadonlyMap<string, number>;
  /** The revision for a historical read. It's in the past, or slightly in the future. */
  readonly at: number;
}

function drawInsert(_: Random, { root, id, value }: Drawing): Request {
  return { type: "put", key: `${root}${id}`, value, condition: { type: "none" } };
}

function drawRequest(random: Random, { root, value, seen, at }: Drawing): Request {
  const prefix = `${root}${random.integer(0, PREFIXES - 1)}/`;
  const key = `${prefix}${random.integer(0, KEYS_OF_PREFIX - 1)}`;
  const condition = drawCondition(random, seen.get(key));
  const kind = random.next();
  if (kind < 0.32) return { type: "put", key, value, condition: { type: "none" } };
  if (kind < 0.46) return { type: "put", key, value, condition };
  if (kind < 0.52) return { type: "delete", key, condition: { type: "none" } };
  if (kind < 0.54 && condition.type !== "absent") return { type: "delete", key, condition };
  if (kind < 0.55) return { type: "deletePrefix", prefix };
  if (kind < 0.61) return drawBatch(random, prefix, value);
  if (kind < 0.9) return { type: "get", key, at: null };
  if (kind < 0.95) return { type: "get", key, at };
  if (kind < 0.98) return { type: "list", prefix, at: null };
  return { type: "list", prefix: root, at: random.chance(0.5) ? at : null };
}

/** Picks a random read. Most are at the newest revision, and many cover a lot of keys. */
function drawRead(random: Random, { root, at }: Drawing): Request {
  const prefix = `${root}${random.integer(0, PREFIXES - 1)}/`;
  const kind = random.next();
  if (kind < 0.3) return { type: "list", prefix, at: null };
  if (kind < 0.35) return { type: "list", prefix: root, at: random.chance(0.5) ? at : null };
  const key = `${prefix}${random.integer(0, KEYS_OF_PREFIX - 1)}`;
  return { type: "get", key, at: null };
}

function drawCondition(random: Random, seen: number | undefined): Condition {
  if (seen === undefined || seen === 0) {
    return { type: random.chance(0.8) ? "absent" : "exists" };
  }
  return random.chance(0.9) ? { type: "modRevision", revision: seen } : { type: "exists" };
}

/** Builds a random batch of two puts and a delete, on three different keys. */
function drawBatch(random: Random, prefix: string, value: string): Request {
  const first = random.integer(0, KEYS_OF_PREFIX - 1);
  const key = (n: number): string => `${prefix}${(first + n) % KEYS_OF_PREFIX}`;
  return {
    type: "batch",
    items: [
      { key: key(0), value: `${value}a` },
      { key: key(1), value: `${value}b` },
      { key: key(2), value: null },
    ],
  };
}
