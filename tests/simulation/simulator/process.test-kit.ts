/**
 * One run of a node's process, from its start to its crash. It owns the replica's clock and timers,
 * which stop while it is paused. Nothing of it runs after it has ended.
 */

import type { EventQueue } from "../../../bench/scale/event-queue.ts";
import type { LogIndex, NodeId } from "../../../node/src/raft/index.ts";
import type { PeerMessage, Replica, Runtime } from "../../../node/src/replica/index.ts";
import type { MemberChecker } from "../checks/member-checker.test-kit.ts";
import type { Random } from "../random.test-kit.ts";
import type { Station } from "./network.test-kit.ts";
import type { Trace } from "./trace.test-kit.ts";

/** The error that ends a simulated process, after a fatal error of the replica or the storage. */
export class ProcessEnded extends Error {
  override readonly name = "ProcessEnded";
}

/** Observes each message that a process sends, and its Raft status after each task. */
export type ProcessWatch = Pick<MemberChecker, "sending" | "stepped">;

export interface NodeProcessOptions<Watch extends ProcessWatch> {
  readonly host: string;
  readonly nodeId: NodeId;
  readonly queue: EventQueue;
  readonly random: Random;
  readonly trace: Trace;
  readonly watch: Watch;
  /** The speed of this machine's clock, where 1 is true time. */
  readonly clockRate: number;
  /** What the monotonic clock shows when the process starts. Default: 0. */
  readonly clockOriginMs?: number | undefined;
  readonly wallMs: () => number;
  /** Called when an exception is thrown that the process can't survive. */
  readonly failed: (error: unknown) => void;
}

/** The delay between a `setImmediate` call and its callback, in µs. */
const TURN_US = 20;

export class NodeProcess<Watch extends ProcessWatch = MemberChecker> implements Station {
  readonly host: string;
  readonly nodeId: NodeId;
  readonly watch: Watch;
  readonly runtime: Runtime;
  replica: Replica | null = null;
  readonly #options: NodeProcessOptions<Watch>;
  readonly #startedUs: number;
  #isAlive = true;
  #isPaused = false;
  #pausedAtUs = 0;
  #pausedUs = 0;
  #backlog: (() => void)[] = [];
  #endings: (() => void)[] = [];

  constructor(options: NodeProcessOptions<Watch>) {
    this.#options = options;
    this.host = options.host;
    this.nodeId = options.nodeId;
    this.watch = options.watch;
    this.#startedUs = options.queue.nowUs;
    this.runtime = this.#createRuntime();
  }

  get startedUs(): number {
    return this.#startedUs;
  }
  get isAlive(): boolean {
    return this.#isAlive;
  }
  get isPaused(): boolean {
    return this.#isPaused;
  }
  /** The total length of the pauses that have ended. */
  get pausedUs(): number {
    return this.#pausedUs;
  }
  /** Whether the process is alive, isn't paused, and has started its replica. */
  get isServing(): boolean {
    return this.#isAlive && !this.#isPaused && this.replica !== null;
  }

  run(task: () => void): void {
    if (!this.#isAlive) return;
    if (this.#isPaused) {
      this.#backlog.push(task);
      return;
    }
    try {
      task();
      if (this.#isAlive && this.replica !== null) this.#observe(this.replica);
    } catch (error) {
      this.#options.failed(error);
    }
  }

  /** Converts a duration on this machine's skewed clock to true simulated time. */
  trueUs(ms: number): number {
    return (ms * 1000) / this.#options.clockRate;
  }

  /** Runs a task in this process after a delay in true simulated time. */
  later(delayUs: number, task: () => void): () => void {
    return this.#options.queue.schedule(delayUs, () => this.run(task));
  }

  pause(): void {
    this.#isPaused = true;
    this.#pausedAtUs = this.#options.queue.nowUs;
  }

  resume(): void {
    if (!this.#isPaused) return;
    this.#isPaused = false;
    this.#pausedUs += this.#options.queue.nowUs - this.#pausedAtUs;
    const backlog = this.#backlog;
    this.#backlog = [];
    for (const task of backlog) this.run(task);
  }

  end(): void {
    if (!this.#isAlive) return;
    this.#isAlive = false;
    this.#backlog = [];
    const endings = this.#endings;
    this.#endings = [];
    for (const ending of endings) ending();
  }

  onEnd(task: () => void): void {
    this.#endings.push(task);
  }

  sending(message: PeerMessage): void {
    if (message.type !== "raft") {
      this.#record("sends", [message.type, message]);
      return;
    }
    this.watch.sending(message.message);
    const { to, term, type } = message.message;
    this.#record(type, [to, term, message.message]);
  }

  received(from: NodeId, message: PeerMessage): void {
    if (message.type === "raft") this.#record("receives", [from, message.message]);
    else this.#record("receives", [from, message]);
  }

  /** The commit index in the replica's status, or null if the replica isn't running. */
  get commitIndex(): LogIndex | null {
    return this.replica?.status().raft.commitIndex ?? null;
  }

  #observe(replica: Replica): void {
    this.watch.stepped(replica.status().raft);
  }

  #record(what: string, details: readonly unknown[]): void {
    const { trace, queue } = this.#options;
    trace.record({ atUs: queue.nowUs, who: this.host, what, details });
  }

  #createRuntime(): Runtime {
    const { queue, random, wallMs, clockRate, clockOriginMs = 0 } = this.#options;
    return {
      soon: (task) => void this.later(0, task),
      defer: (task) => {
        this.later(TURN_US + random.integer(0, TURN_US), task);
      },
      every: (ms, task) => this.#every(this.trueUs(ms), task),
      after: (ms, task) => this.later(this.trueUs(ms), task),
      monotonicMs: () => clockOriginMs + ((queue.nowUs - this.#startedUs) * clockRate) / 1000,
      wallMs,
      random: random.next,
      fatal: (error) => {
        throw new ProcessEnded(error.message, { cause: error });
      },
    };
  }

  /** Repeats a task like setInterval. Runs that are missed during a pause aren't made up for. */
  #every(intervalUs: number, task: () => void): () => void {
    let isOn = true;
    const arm = (): void => {
      this.later(intervalUs, () => {
        if (!isOn) return;
        arm();
        task();
      });
    };
    arm();
    return () => {
      isOn = false;
    };
  }
}
