/**
 * The `ReplicaPort` of the replica in this process. It's the only part of the service that touches
 * the state reader. Reads of keys and events are synchronous and may wait for the disk, so they run
 * in the scheduler's time slices.
 */
import {
  type Command,
  type CommandResult,
  changesData,
  type EventPosition,
  type IdempotencyRecord,
  type Revision,
} from "../../kv/index.ts";
import type { LogIndex } from "../../raft/index.ts";
import type {
  Consistency,
  CurrentRecord,
  CurrentRecords,
  EventsResult,
  GetResult,
  HistoryWindow,
  LeaseQuery,
  LeaseRow,
  ReplicaPort,
  ReplicaService,
  ReplicaSummary,
  ScanRequest,
  ScanResult,
  StateAge,
  WriteGuard,
} from "../../replica/index.ts";
import { rejectionOf } from "../kv/writes.ts";
import type { TaskQueue } from "../limits/scheduler.ts";
import { catchUp } from "./catch-up.ts";
import { ReadBatcher, readCurrent } from "./read-batcher.ts";

/** Maximum number of keys in one call to the storage engine. */
const BATCH_KEYS_MAX = 512;

interface LocalReplicaOptions {
  readonly access: "read" | "write";
  readonly guard?: WriteGuard | undefined;
}

/** The replica in this process. Pass-through methods aren't `async`, to save a microtask. */
export class LocalReplica implements ReplicaPort {
  readonly driver: ReplicaService;
  readonly guard: WriteGuard | undefined;
  readonly #tasks: TaskQueue;
  readonly #batcher: ReadBatcher;
  readonly #isReadOnly: boolean;

  constructor(driver: ReplicaService, tasks: TaskQueue, { access, guard }: LocalReplicaOptions) {
    this.driver = driver;
    this.guard = guard;
    this.#tasks = tasks;
    this.#batcher = new ReadBatcher(driver, tasks, BATCH_KEYS_MAX);
    this.#isReadOnly = access === "read";
  }

  propose(command: Command, deadlineMs: number): Promise<CommandResult> {
    // Reject writes from a request that was authorized and audited only as a read.
    if (this.#isReadOnly) return Promise.reject(new Error(`a read proposed a ${command.type}`));
    if (this.guard?.hold.isHolding() && changesData(command))
      return this.guard.hold.after(deadlineMs, (leftMs) => this.propose(command, leftMs));
    const rejection = this.guard?.rejection(command);
    return rejection ? Promise.reject(rejection) : this.driver.propose(command, deadlineMs);
  }

  readBarrier(deadlineMs: number): Promise<LogIndex> {
    return this.driver.readBarrier(deadlineMs);
  }

  catchUp(consistency: Consistency, deadlineMs: number): Promise<StateAge | null> {
    return catchUp(this.driver, consistency, deadlineMs);
  }

  get(key: Uint8Array, deadlineMs: number): Promise<CurrentRecord> {
    return this.#batcher.get(key, deadlineMs);
  }

  getMany(keys: readonly Uint8Array[]): Promise<CurrentRecords> {
    return this.#tasks.run(() => readCurrent(this.driver, keys));
  }

  getAt(key: Uint8Array, revision: Revision | null, window: HistoryWindow): Promise<GetResult> {
    return this.#tasks.run(() => this.driver.reader.getAt(key, revision, window));
  }

  scan(request: ScanRequest): Promise<ScanResult> {
    const { window, revision } = request;
    if (window === "retained" && revision !== null) this.driver.touchHistory(revision);
    return this.driver.reader.scan(request);
  }

  events(from: EventPosition, bytesMax: number): Promise<EventsResult> {
    // Serve no events during an import: a watch could skip part of a half-imported revision.
    if (this.driver.isImporting()) return Promise.reject(rejectionOf("IMPORT_IN_PROGRESS", 0));
    return this.#tasks.run(() => this.driver.reader.events(from, bytesMax, "retained"));
  }

  async summary(): Promise<ReplicaSummary> {
    const { revision, compactRevision, leases, settings } = this.driver.position().state;
    return { revision, compactRevision, leases, importSteps: settings.import?.sequence ?? 0 };
  }

  async getLeases(ids: readonly bigint[]): Promise<readonly (LeaseRow | undefined)[]> {
    return ids.map((id) => this.driver.reader.lease(id));
  }

  async listLeases(from: bigint, max: number): Promise<readonly LeaseRow[]> {
    return this.driver.reader.leases(from, max);
  }

  leasedKeys(id: bigint, from: Uint8Array, max: number): Promise<readonly Uint8Array[]> {
    return this.#tasks.run(() => this.driver.reader.leasedKeys(id, from, max));
  }

  timeToLive(request: LeaseQuery, deadlineMs: number): Promise<number> {
    // Reject lease renewals during an import from etcd, because the import would overwrite them.
    if (request.renews && this.driver.isImporting()) {
      return Promise.reject(rejectionOf("IMPORT_IN_PROGRESS", 0));
    }
    // Reject lease renewals on a read-only former primary, as its replacement won't see them.
    if (request.renews && this.driver.position().state.settings.demotedAt !== undefined) {
      return Promise.reject(rejectionOf("DEMOTED", 0));
    }
    if (request.renews && this.guard?.hold.isHolding())
      return this.guard.hold.after(deadlineMs, (leftMs) => this.timeToLive(request, leftMs));
    return this.driver.lease(request, deadlineMs);
  }

  idempotencyRecord(number: number): Promise<IdempotencyRecord | undefined> {
    // Use the scheduler: after an election, thousands of retries may be checked at once.
    return this.#tasks.run(() => this.driver.reader.idempotencyRecord(number));
  }
}
