/**
 * The one limit on concurrent tasks. Waiting clients are served round-robin, and each client's
 * tasks in order. A client has its limits for each set of shards, so that a slow shard delays only
 * the tasks that need it. A waiting task leaves at its deadline, or when its client does.
 */
import { fairShare } from "../../kv/index.ts";
import { type Deadline, Stage } from "../../replica/index.ts";
import { ApiError, isUnknown } from "../api-error.ts";
import type { Identity } from "../authorization.ts";
import { clientKey } from "../context.ts";
import { currentOwner } from "./scheduler.ts";

/** How long a write of unknown outcome keeps counting, as it may still be in the leader's queue. */
export const UNKNOWN_MS = 1000;
const NO_LIMIT = Number.POSITIVE_INFINITY;

/** The limits on the total size of tasks. One that is omitted doesn't apply. */
export interface Limits {
  /** What the tasks are, in the plural, for error messages. */
  readonly name: string;
  /** For all running tasks. One set of shards gets two thirds of it at most. */
  readonly total?: number;
  readonly perShards?: number;
  /** For one client's running tasks. A larger task runs alone. */
  readonly perClient?: number;
  /** For all waiting tasks. Each client gets its fair share of it. */
  readonly waitingMax?: number;
  /** Added to the size of each running task, to limit their number. */
  readonly overhead?: number;
  /** Whether the tasks are proposals, which count for `UNKNOWN_MS` after an unknown outcome. */
  readonly proposes?: boolean;
}

/** Who runs a task, and how long it may wait. A request's context is one. */
export interface LimiterUse {
  /** null means the current task owner (`onBehalfOf`), if there is one. */
  readonly identity: Identity | null;
  /** null for work without a time limit, such as a watch's. */
  readonly deadline: Deadline | null;
  /** As `ReplicaPort.shards`. */
  readonly shards?: number | undefined;
  /** Tasks with different topics count as those of different clients. */
  readonly topic?: string;
  /** Default: 1. */
  readonly size?: number;
}

/** The tasks that need one set of shards. */
interface ShardTasks {
  readonly shards: number;
  running: number;
  readonly clients: Map<unknown, ClientTasks>;
  /** The clients that wait only for other clients. The first one is served next. */
  readonly ready: Set<ClientTasks>;
}

interface ClientTasks {
  readonly key: unknown;
  readonly group: ShardTasks;
  running: number;
  waiting: number;
  queue: Set<{ readonly size: number; start(): void }> | null;
}

export class Limiter {
  /** Called when a task has to wait. */
  onWait: (client: Identity | null) => void = () => undefined;
  readonly #limits: Required<Limits>;
  /** The first set of shards is served next. */
  readonly #groups = new Map<number, ShardTasks>();
  #running = 0;
  #waiting = 0;

  constructor(limits: Limits) {
    const running = { total: NO_LIMIT, perShards: NO_LIMIT, perClient: NO_LIMIT };
    this.#limits = { ...running, waitingMax: NO_LIMIT, overhead: 0, proposes: false, ...limits };
  }

  /** The total size of the running tasks. */
  get inUse(): number {
    return this.#running;
  }

  /** Whether no task is counted, and no client is kept in memory. */
  get isIdle(): boolean {
    const hasClients = [...this.#groups.values()].some(({ clients }) => clients.size > 0);
    return this.#running === 0 && this.#waiting === 0 && !hasClients;
  }

  /**
   * Runs a task as soon as the limits allow it.
   * @throws ApiError OVERLOADED, DEADLINE_EXCEEDED; the task doesn't run then
   */
  async run<T>(use: LimiterUse, task: () => Promise<T>): Promise<T> {
    const client = this.#tasksOf(use);
    const size = Math.max(1, use.size ?? 1) + this.#limits.overhead;
    const isFree = client.waiting === 0 && this.#fits(client, size) && this.#hasRoom(client.group);
    if (isFree) this.#count(client, size);
    else {
      use.deadline?.enter(Stage.admission);
      await this.#wait(client, size, use);
      use.deadline?.enter(Stage.execution);
    }
    let hold: Deadline | undefined;
    try {
      if (!isFree && use.deadline?.hasPassed) throw this.#timedOut();
      return await task();
    } catch (error) {
      if (this.#limits.proposes && isUnknown(error)) hold = use.deadline?.detached(UNKNOWN_MS);
      throw error;
    } finally {
      if (hold === undefined) this.#release(client, size);
      else hold.onPassed(() => this.#release(client, size));
    }
  }

  #tasksOf({ identity, shards = 0, topic }: LimiterUse): ClientTasks {
    const own = identity === null ? currentOwner() : clientKey(identity);
    const key = topic === undefined ? own : `${topic.length} ${topic}${clientKey(identity)}`;
    let group = this.#groups.get(shards);
    const known = group?.clients.get(key);
    if (known !== undefined) return known;
    group ??= { shards, running: 0, clients: new Map(), ready: new Set() };
    const client = { key, group, running: 0, waiting: 0, queue: null };
    group.clients.set(key, client);
    this.#groups.set(shards, group);
    return client;
  }

  #fits({ running }: ClientTasks, size: number): boolean {
    return running === 0 || running + size <= this.#limits.perClient;
  }

  #hasRoom({ shards, running }: ShardTasks): boolean {
    const { total, perShards } = this.#limits;
    return running < perShards && (shards && running) < fairShare(total - this.#running, 2);
  }

  #count(client: ClientTasks, running: number, waiting = 0): void {
    client.running += running;
    client.group.running += running;
    this.#running += running;
    client.waiting += waiting;
    this.#waiting += waiting;
  }

  #wait(client: ClientTasks, size: number, { identity, deadline }: LimiterUse): Promise<void> {
    const { name, overhead, waitingMax } = this.#limits;
    if (client.waiting >= fairShare(waitingMax - this.#waiting)) {
      this.#update(client);
      throw new ApiError("OVERLOADED", `this client has too many ${name} waiting`);
    }
    this.onWait(identity);
    return new Promise((resolve, reject) => {
      const leave = (running: number): void => {
        stop?.();
        client.queue?.delete(queued);
        this.#count(client, running, overhead - size);
      };
      const stop = deadline?.onPassed(() => {
        leave(0);
        reject(this.#timedOut());
        this.#release(client, 0);
      });
      const queued = { size, start: () => resolve(leave(size)) };
      client.queue ??= new Set();
      client.queue.add(queued);
      this.#count(client, 0, size - overhead);
      this.#update(client);
    });
  }

  /** Passes what is free to the next clients, which then go to the back of the queue. */
  #release(client: ClientTasks, size: number): void {
    this.#count(client, -size);
    this.#update(client);
    if (this.#waiting === 0) return;
    for (const group of this.#groups.values()) {
      const [next] = group.ready;
      if (next === undefined || !this.#hasRoom(group)) continue;
      group.ready.delete(next);
      next.queue?.values().next().value?.start();
      this.#update(next);
      // This loop visits the group again at the end of the map.
      this.#groups.delete(group.shards);
      this.#groups.set(group.shards, group);
    }
  }

  /** Notes whether a client's own limit lets its next task start, and forgets an idle client. */
  #update(client: ClientTasks): void {
    const { group, queue } = client;
    const next = queue?.values().next().value;
    if (next !== undefined && this.#fits(client, next.size)) group.ready.add(client);
    else group.ready.delete(client);
    if (client.running + client.waiting === 0) group.clients.delete(client.key);
    // An unsharded store keeps its only group, to save each request the allocations.
    if (group.clients.size === 0 && group.shards !== 0) this.#groups.delete(group.shards);
  }

  #timedOut(): ApiError {
    return new ApiError("DEADLINE_EXCEEDED", `timed out behind other ${this.#limits.name}`);
  }
}
