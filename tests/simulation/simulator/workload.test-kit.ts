/**
 * Simulated clients. Each sends one request at a time to a random node and records the response. A
 * write without a response has an unknown outcome.
 */
import type { EventQueue } from "../../../bench/scale/event-queue.ts";
import {
  type Command,
  type Condition,
  isRetryableCommand,
  type PutOperation,
  type RetryableCommand,
  type Revision,
} from "../../../node/src/kv/index.ts";
import type { ScanRequest } from "../../../node/src/replica/index.ts";
import { drawTransaction } from "../../../node/testing/kv/random-command.ts";
import type { Coverage } from "../checks/coverage.test-kit.ts";
import type { History, RequestStart } from "../checks/history.test-kit.ts";
import { keyText } from "../checks/model.test-kit.ts";
import { Violation } from "../checks/violation.test-kit.ts";
import type { Random } from "../random.test-kit.ts";
import type { NodeProcess } from "./process.test-kit.ts";
import type { Scenario } from "./scenario.test-kit.ts";

/** The most attempts that a client makes for a write whose outcome is unknown. */
const TRIES_MAX = 5;
const DEADLINE_MS = 1_500;

/** Runs `begin` in a process, and calls `done` once, also when the process dies meanwhile. */
type Watch = (
  nodeProcess: NodeProcess,
  done: (isSettled: boolean) => void,
  begin: (end: (isSettled: boolean) => void) => void,
) => void;

interface RepeatedWrite {
  readonly command: Extract<Command, { type: "idempotent" }>;
  readonly asked: RequestStart;
  readonly done: () => void;
}

const encoder = new TextEncoder();

/** Resends writes with an unknown outcome to any node. They must take effect at most once. */
class RepeatedWrites {
  readonly #options: WorkloadOptions;
  readonly #watch: Watch;
  #marks = 0;

  constructor(options: WorkloadOptions, watch: Watch) {
    this.#options = options;
    this.#watch = watch;
  }

  send(command: RetryableCommand, done: () => void): void {
    // Gives each command a unique idempotency key.
    this.#marks += 1;
    const id = encoder.encode(`m${this.#marks}`.padEnd(16));
    const idempotent = {
      type: "idempotent",
      mark: { id, fingerprint: new Uint8Array(16) },
      command,
    } as const;
    this.#try({ command: idempotent, asked: this.#options.history.ask(), done }, TRIES_MAX);
  }

  #try(write: RepeatedWrite, triesLeft: number): void {
    const { random, serving } = this.#options;
    const nodeProcesses = serving();
    if (triesLeft === 0 || nodeProcesses.length === 0) {
      write.done();
      return;
    }
    const again = (isSettled: boolean): void => {
      if (isSettled) write.done();
      else this.#try(write, triesLeft - 1);
    };
    const nodeProcess = random.pick(nodeProcesses);
    this.#watch(nodeProcess, again, (end) => {
      this.#propose(nodeProcess, write).then(end, this.#options.failed);
    });
  }

  /**
   * Proposes the write once.
   * @returns whether its outcome is now known
   */
  async #propose({ replica }: NodeProcess, { command, asked }: RepeatedWrite): Promise<boolean> {
    if (replica === null) return false;
    try {
      const result = await replica.propose(command, replica.deadline(DEADLINE_MS));
      const isRepeated = result.type === "repeated";
      const first = isRepeated ? replica.reader.idempotencyRecord(result.record)?.result : result;
      if (first === undefined) throw new Error("a repeated command has no record");
      this.#options.history.wrote(asked, command, first);
      if (isRepeated) this.#options.coverage.count("completed repeated command");
      return true;
    } catch (error) {
      if (error instanceof Error && "code" in error) return false;
      throw error;
    }
  }
}

export interface WorkloadOptions {
  readonly queue: EventQueue;
  readonly random: Random;
  readonly coverage: Coverage;
  readonly history: History;
  readonly scenario: Pick<Scenario, "keys" | "thinkUs" | "clients">;
  readonly seal: (value: Uint8Array) => Uint8Array;
  /** Returns the nodes that can currently serve requests. */
  readonly serving: () => readonly NodeProcess[];
  /** Whether a node has a corrupt row. Reading it may fail, but must not return wrong data. */
  readonly hasRot: (nodeProcess: NodeProcess) => boolean;
  /** Returns the highest known revision, which is the upper bound for historical reads. */
  readonly revision: () => number;
  /** Reports a violation or an unexpected exception, which ends the run. */
  readonly failed: (error: unknown) => void;
}

const LEASES = [1n, 2n, 2n ** 64n - 1n];
/** The error codes that guarantee that a write wasn't proposed and has no effect. */
const NO_EFFECT: ReadonlySet<string> = new Set([
  "NO_LEADER",
  "DEADLINE_EXCEEDED",
  "OVERLOADED",
  "SHUTTING_DOWN",
  "REMOVED",
  "CORRUPT",
  "UPGRADE_PENDING",
]);

type Batch = Extract<Command, { type: "batch" }>;

/** Builds keys that differ only in trailing 0x00 and 0xff bytes, to test the key escaping. */
function toKey(number: number): Uint8Array {
  const base = encoder.encode(`k${number >> 2}`);
  const tails: readonly (readonly number[])[] = [[], [0], [0, 255], [255]];
  return Uint8Array.from([...base, ...(tails[number & 3] ?? [])]);
}

function codeOf(error: unknown): string {
  return error instanceof Error && "code" in error ? String(error.code) : "";
}

/** Reports whether a read failed only because it continued after its simulated process died. */
function hasOutlived(nodeProcess: NodeProcess, error: unknown): boolean {
  return !nodeProcess.isAlive && codeOf(error) === "CLOSED";
}

export class Workload {
  readonly #options: WorkloadOptions;
  readonly #repeated: RepeatedWrites;
  #values = 0;
  #isOn = true;
  #inFlight = 0;

  constructor(options: WorkloadOptions) {
    this.#options = options;
    this.#repeated = new RepeatedWrites(options, (...watched) => this.#watch(...watched));
    this.resume();
  }

  /** Starts all clients. None of them may have a request in flight. */
  resume(): void {
    this.#isOn = true;
    for (let client = 0; client < this.#options.scenario.clients; client += 1) this.#think();
  }

  get inFlight(): number {
    return this.#inFlight;
  }

  /** Stops sending new requests. Requests in flight may still complete. */
  stop(): void {
    this.#isOn = false;
  }

  /** Sends one unconditional write to `nodeProcess`, and reports whether it was acknowledged. */
  probe(nodeProcess: NodeProcess, done: (acknowledged: boolean) => void): void {
    const key = encoder.encode("probe");
    const command = {
      type: "put",
      key,
      value: this.#value(),
      condition: { type: "none" },
    } as const;
    this.#propose(nodeProcess, command, done);
  }

  #think(): void {
    const { queue, random, scenario } = this.#options;
    queue.schedule(random.exponential(scenario.thinkUs), () => this.#ask());
  }

  #ask(): void {
    if (!this.#isOn) return;
    const serving = this.#options.serving();
    if (serving.length === 0) {
      this.#think();
      return;
    }
    const nodeProcess = this.#options.random.pick(serving);
    const next = (): void => this.#think();
    if (!this.#options.random.chance(0.6)) {
      this.#read(nodeProcess, next);
      return;
    }
    const command = this.#command();
    if (isRetryableCommand(command) && this.#options.random.chance(0.25)) {
      this.#repeated.send(command, next);
    } else this.#propose(nodeProcess, command, next);
  }

  #propose(
    nodeProcess: NodeProcess,
    command: Command,
    done: (acknowledged: boolean) => void,
  ): void {
    const { history, coverage, failed } = this.#options;
    const asked = history.ask();
    this.#watch(nodeProcess, done, (end) => {
      const { replica } = nodeProcess;
      if (replica === null) return;
      const response = replica.propose(command, replica.deadline(DEADLINE_MS)).then(
        (result) => {
          history.wrote(asked, command, result);
          end(true);
        },
        (error: unknown) => {
          const code = codeOf(error);
          coverage.count(`write ended ${code === "" ? String(error) : code}`);
          if (NO_EFFECT.has(code)) history.rejected(command);
          else if (code !== "OUTCOME_UNKNOWN") throw error;
          end(false);
        },
      );
      response.catch(failed);
    });
  }

  #read(nodeProcess: NodeProcess, done: () => void): void {
    const { history, coverage, random, failed } = this.#options;
    const asked = history.ask();
    const { replica } = nodeProcess;
    if (replica === null) return;
    if (random.chance(0.1)) {
      const key = this.#key();
      nodeProcess.run(() => {
        const { isRecovering, state, raft } = replica.status();
        if (isRecovering) return coverage.count("stale read rejected after a restart");
        history.served(raft.id, state.appliedIndex);
        const ageMs = replica.stalenessMs();
        const ageUs = ageMs === null ? null : nodeProcess.trueUs(ageMs);
        history.readStale(key, replica.reader.getMany([key])[0], ageUs);
      });
      done();
      return;
    }
    this.#watch(nodeProcess, done, (end) => {
      const response = replica.readBarrier(replica.deadline(DEADLINE_MS)).then(
        () => (nodeProcess.isAlive ? this.#serveRead(nodeProcess, asked) : undefined),
        (error: unknown) => {
          coverage.count(`read ended ${codeOf(error)}`);
          if (codeOf(error) === "") throw error;
        },
      );
      const isRot = (error: unknown): boolean =>
        codeOf(error) === "CORRUPT" && this.#options.hasRot(nodeProcess);
      response
        .then(() => end(true))
        .catch((error: unknown) => {
          if (hasOutlived(nodeProcess, error)) return end(false);
          if (!isRot(error)) failed(classifyReadError(error));
          coverage.count("reads rejected for corruption");
          end(false);
        });
    });
  }

  /** Serves a read from the node's local state after the read barrier, and checks the result. */
  async #serveRead(nodeProcess: NodeProcess, asked: RequestStart): Promise<void> {
    const { history, random } = this.#options;
    const { replica } = nodeProcess;
    if (replica === null) return;
    const kind = random.next();
    if (kind < 0.5) {
      const keys = [this.#key(), this.#key()];
      const records = replica.reader.getMany(keys);
      keys.forEach((key, position) => {
        history.read(asked, key, records[position]);
      });
    } else if (kind < 0.7) {
      const key = this.#key();
      const revision = this.#pastRevision(asked.floor);
      history.readAt(asked, { key, revision }, replica.reader.getAt(key, revision));
    } else {
      const request = this.#scanRequest(asked.floor);
      history.scanned(asked, request, await replica.reader.scan(request));
    }
  }

  /** Runs a request in a simulated process, and calls `done` once it ends or the process dies. */
  #watch(
    nodeProcess: NodeProcess,
    done: (acknowledged: boolean) => void,
    begin: (end: (acknowledged: boolean) => void) => void,
  ): void {
    let isOver = false;
    this.#inFlight += 1;
    const end = (acknowledged: boolean): void => {
      if (isOver) return;
      isOver = true;
      this.#inFlight -= 1;
      done(acknowledged);
    };
    nodeProcess.onEnd(() => end(false));
    nodeProcess.run(() => begin(end));
  }

  #command(): Command {
    const { random, revision } = this.#options;
    const kind = random.next();
    if (kind < 0.55) {
      const condition = this.#condition();
      return { type: "put", key: this.#key(), value: this.#value(), ...this.#lease(), condition };
    }
    if (kind < 0.7) return { type: "delete", key: this.#key(), condition: this.#condition() };
    if (kind < 0.76) return { type: "batch", operations: this.#operations() };
    if (kind < 0.85) return this.#transaction();
    if (kind < 0.91) return this.#deleteRange();
    if (kind < 0.94) return this.#leaseCommand();
    const behind = random.integer(-2, 30);
    return { type: "compact", revision: Math.max(0, revision() - behind) as Revision };
  }

  /** Builds a random transaction. All clients use the same few keys, so transactions contend. */
  #transaction(): Command {
    const { random, revision } = this.#options;
    return drawTransaction({
      draw: (below) => random.integer(0, below - 1),
      revision: revision(),
      key: () => this.#key(),
      put: () => ({ type: "put", key: this.#key(), value: this.#value(), ...this.#lease() }),
    });
  }

  #operations(): Batch["operations"] {
    const { random } = this.#options;
    const operations = Array.from({ length: random.integer(1, 4) }, () => {
      const key = this.#key();
      return random.chance(0.75)
        ? ({ type: "put", key, value: this.#value() } as const)
        : ({ type: "delete", key } as const);
    });
    // Now and then a batch names a key twice and must be rejected whole.
    if (random.chance(0.1)) return operations;
    const unique = new Map(operations.map((operation) => [keyText(operation.key), operation]));
    return [...unique.values()];
  }

  /** Picks the lease for a put. Most puts have none. */
  #lease(): Pick<PutOperation, "lease"> {
    const { random } = this.#options;
    if (random.chance(0.8)) return {};
    return { lease: random.chance(0.3) ? "kept" : random.pick(LEASES) };
  }

  #leaseCommand(): Command {
    const { random } = this.#options;
    const lease = random.pick(LEASES);
    if (random.chance(0.2)) return { type: "revokeLease", lease };
    const ttlMs = random.integer(100, 5000);
    const leasesMax = random.chance(0.5) ? LEASES.length - 1 : LEASES.length;
    return { type: "grantLease", lease, ttlMs, owner: "client", leasesMax };
  }

  #deleteRange(): Command {
    const { random } = this.#options;
    const [start, end] = [this.#key(), this.#key()].sort((a, b) =>
      keyText(a) < keyText(b) ? -1 : 1,
    ) as [Uint8Array, Uint8Array];
    const isOpen = random.chance(0.1);
    const keysMax = random.pick([1, 5, 1000]);
    return {
      type: "deleteRange",
      start,
      end: isOpen ? new Uint8Array(0) : end,
      keysMax,
      bytesMax: 2 ** 24,
    };
  }

  #scanRequest(floor: number): ScanRequest {
    const { random } = this.#options;
    const [start, end] = [this.#key(), this.#key()].sort((a, b) =>
      keyText(a) < keyText(b) ? -1 : 1,
    ) as [Uint8Array, Uint8Array];
    return {
      start,
      end: random.chance(0.3) ? new Uint8Array(0) : end,
      revision: random.chance(0.5) ? null : (this.#pastRevision(floor) as Revision),
      limit: random.pick([1, 3, 1000]),
      bytesMax: 1024 * 1024,
      keysOnly: random.chance(0.2),
      countMax: 0,
    };
  }

  #pastRevision(floor: number): Revision {
    return Math.max(0, floor - this.#options.random.integer(0, 40)) as Revision;
  }

  #condition(): Condition {
    const { random, revision } = this.#options;
    const kind = random.next();
    if (kind < 0.6) return { type: "none" };
    if (kind < 0.7) return { type: "absent" };
    if (kind < 0.8) return { type: "exists" };
    const guess = Math.max(0, revision() - random.integer(0, 6));
    return { type: "modRevision", revision: guess as Revision };
  }

  #key(): Uint8Array {
    const { random, scenario } = this.#options;
    return toKey(random.integer(0, scenario.keys - 1));
  }

  /** Returns a value that no other write uses. */
  #value(): Uint8Array {
    this.#values += 1;
    const filler = ".".repeat(this.#options.random.pick([0, 10, 100]));
    return this.#options.seal(encoder.encode(`v${this.#values}${filler}`));
  }
}

/** Treats a CORRUPT error on an intact disk as a violation: a past version is missing. */
function classifyReadError(error: unknown): unknown {
  return codeOf(error) === "CORRUPT" ? new Violation("reads of the past", String(error)) : error;
}
