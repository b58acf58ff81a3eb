/**
 * The watch hub, which corresponds to etcd's watchableStore. It reads the events of each new
 * revision once and dispatches them to the waiting watches (etcd's "synced" watchers). It caches
 * the latest events for watches that are busy writing, and those further behind read from the
 * store. So no watch has a queue, and a slow one costs no memory. stream.ts sends the events to
 * clients.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import type { WatchGroup } from "@kvcluster/protocol";
import type { LimitsConfig } from "../../config/index.ts";
import { type Revision, toRevision } from "../../kv/index.ts";
import type { AppliedListeners } from "../../replica/index.ts";
import { ApiError } from "../api-error.ts";
import type { Identity } from "../authorization.ts";
import type { Caller, Gate } from "../gate.ts";
import { checkKeyLength } from "../kv/sizes.ts";
import type { Clients } from "../limits/clients.ts";
import type { Scheduler } from "../limits/scheduler.ts";
import type { WatchBuffers } from "../limits/watch-buffers.ts";
import type { ReplicaPort } from "../replica/port.ts";
import type { Sealer } from "../sealer.ts";
import { type Change, type Changes, changesOf, compacted } from "./changes.ts";
import { Watch, type WatchPage, type WatchRequest } from "./cursor.ts";
import type { Freshness } from "./freshness.ts";
import { type WatchClient, WatchStream } from "./stream.ts";
import { groupWatches } from "./watch-groups.ts";

/** Events that one step reads from the store. */
const STEP_BYTES_MAX = 64 * 1024;
/** Latest changes kept in memory. Only small values stay with them. */
const RECENT_MAX = 1024;
/** Changes after which no further step is joined: a client that doesn't read holds all of them. */
const JOINED_MAX = 64;

/**
 * Changes that are compared with watches in one turn of the event loop, a few milliseconds' work: a
 * range delete has thousands, and there are thousands of watches.
 */
const COMPARED_MAX = 100_000;

interface Waiter {
  readonly watch: Watch;
  readonly wake: (page: WatchPage) => void;
  readonly fail: (error: unknown) => void;
}

/** Counters for the metrics. */
export interface WatchStats {
  readonly open: number;
  /** Since the start. A change counts once for each watch that gets it. */
  readonly changesSent: number;
}

interface WatchPorts {
  readonly applied: AppliedListeners;
  readonly gate: Gate;
  readonly scheduler: Scheduler;
  readonly buffers: WatchBuffers;
  readonly sealer: Sealer;
  readonly limits: LimitsConfig;
  readonly clients: Clients;
  readonly freshness: Freshness;
}

export class Watches {
  readonly #ports: WatchPorts;
  readonly #waiting = new Map<Watch, Waiter>();
  /** The client of each open watch, for `groups`. */
  readonly #clients = new Map<Watch, Identity>();
  #open = 0;
  #changesSent = 0;
  #isClosed = false;
  /** The state can be read up to here. */
  #applied: Revision = toRevision(0);
  /** All waiting watches have seen everything up to this revision. */
  #dispatched: Revision = toRevision(0);
  /** The latest changes, without gaps. */
  #recent: Changes[] = [];
  /** What is being read for single watches, by its first revision. */
  readonly #reading = new Map<Revision, Promise<Changes>>();
  #isReading = false;
  /** The replica that the waiting watches were authorized for. */
  #replica: ReplicaPort | null = null;
  /** Set while watches are open. */
  #stopMonitor: (() => void) | null = null;

  constructor(ports: WatchPorts) {
    this.#ports = ports;
    ports.applied.add((revision) => this.#onApplied(revision));
  }

  /** Watches that are open. */
  get count(): number {
    return this.#open;
  }

  stats(): WatchStats {
    return { open: this.#open, changesSent: this.#changesSent };
  }

  /** Who watches what, and how far behind they are. */
  groups(): readonly WatchGroup[] {
    return groupWatches(this.#clients, this.#applied);
  }

  /**
   * Opens a watch, which the caller must close. A compacted start revision fails the first `next`.
   * @throws ApiError FORBIDDEN, KEY_TOO_LARGE, OVERLOADED (`limits.watchesMax`), LIMIT_REACHED (the
   * client's own limit), STALENESS_EXCEEDED, SHUTTING_DOWN; ReplicaError as `readBarrier`
   */
  async open(caller: Caller, request: WatchRequest): Promise<Watch> {
    if (this.#isClosed) throw shuttingDown();
    const { limits } = this.#ports;
    const { watchesMax } = limits;
    if (this.#open >= watchesMax) {
      throw new ApiError("OVERLOADED", `${watchesMax} watches are open`);
    }
    const replica = this.#ports.gate.authorize(caller, permissionsForWatch(request));
    // They stay in memory for as long as the watch does.
    const { start, end } = request.range;
    for (const key of [start, end]) if (key !== null) checkKeyLength(key, limits);
    this.#checkFreshness();
    const { identity } = caller;
    const leave = identity && this.#ports.clients.openWatch(identity);
    this.#count(1);
    try {
      // The next revision is the one after all that were acknowledged before. A node that has just
      // started doesn't know yet whether it can reach its cluster.
      if (request.from === null || !this.#ports.freshness.isKnown) {
        await replica.readBarrier(caller.deadlineMs);
      }
      const { revision, compactRevision } = await replica.summary();
      if (revision > this.#applied) this.#applied = revision;
      const from = toRevision(request.from ?? revision + 1);
      const watch = new Watch(request, from, {
        next: async (watch, waiting) => {
          // History that is only retained is for watches that were open at the compaction.
          if (from < compactRevision) throw compacted(compactRevision);
          const page = await this.#next(watch, waiting);
          this.#changesSent += page.changes.length;
          if (page.changes[0]?.revision !== compactRevision) return page;
          const changes = page.changes.map((one) =>
            one.revision === compactRevision ? one.withoutPrevious() : one,
          );
          return { ...page, changes };
        },
        waitsFrom: (watch) =>
          this.#waiting.has(watch) ? Math.max(this.#dispatched + 1, watch.from) : null,
        closed: (watch) => {
          this.#count(-1);
          leave?.();
          this.#clients.delete(watch);
          this.#waiting.get(watch)?.wake({ changes: [], revision: watch.from - 1 });
        },
      });
      if (identity !== null) this.#clients.set(watch, identity);
      return watch;
    } catch (error) {
      this.#count(-1);
      leave?.();
      throw error;
    }
  }

  /** Creates the stream that sends watches to one client connection. */
  stream(client: WatchClient): WatchStream {
    const { gate, scheduler, buffers } = this.#ports;
    return new WatchStream({ gate, sends: scheduler.sends, buffers }, client);
  }

  /** Fails all watches with SHUTTING_DOWN, so that their clients reconnect to another node. */
  close(): void {
    this.#isClosed = true;
    this.#failAll(shuttingDown());
  }

  #count(change: 1 | -1): void {
    this.#open += change;
    this.#stopMonitor ??= this.#ports.freshness.monitor((problem) => this.#failAll(problem));
    if (this.#open > 0) return;
    this.#stopMonitor();
    this.#stopMonitor = null;
  }

  /** @throws ApiError STALENESS_EXCEEDED */
  #checkFreshness(): void {
    const problem = this.#ports.freshness.problem();
    if (problem !== null) throw problem;
  }

  async #next(watch: Watch, caller: Caller): Promise<WatchPage> {
    if (this.#isClosed) throw shuttingDown();
    this.#checkFreshness();
    const replica = this.#ports.gate.reauthorize(caller, permissionsForWatch(watch.request));
    this.#replica = replica;
    const endsAt = performance.now() + caller.deadlineMs;
    while (
      watch.from <= this.#dispatched ||
      (this.#waiting.size === 0 && watch.from <= this.#applied)
    ) {
      const changes = this.#cached(watch.from) ?? (await this.#read(replica, watch.from));
      const matching = await this.#ports.scheduler.reads.run(() =>
        pick(changes.list, watch.matches),
      );
      if (this.#isClosed) throw shuttingDown();
      watch.from = toRevision(changes.upTo + 1);
      const isLate = performance.now() >= endsAt;
      if (matching.length > 0 || isLate) return { changes: matching, revision: changes.upTo };
    }
    // Nothing is dispatched while no watch waits.
    if (this.#waiting.size === 0) this.#dispatched = this.#applied;
    return await this.#wait(watch, endsAt - performance.now());
  }

  /** Resolves with the next matching changes, or with none when the time is over. */
  #wait(watch: Watch, waitMs: number): Promise<WatchPage> {
    return new Promise((resolve, reject) => {
      const end = (): void => {
        clearTimeout(timer);
        this.#waiting.delete(watch);
      };
      const waiter: Waiter = {
        watch,
        wake: (page) => {
          end();
          watch.from = toRevision(Math.max(watch.from, page.revision + 1));
          resolve(page);
        },
        fail: (error) => {
          end();
          reject(error);
        },
      };
      const timer = setTimeout(() => {
        // A watch may start at a future revision, and its progress must never decrease.
        waiter.wake({ changes: [], revision: Math.max(this.#dispatched, watch.from - 1) });
      }, waitMs);
      this.#waiting.set(watch, waiter);
    });
  }

  #onApplied(revision: Revision): void {
    this.#applied = revision;
    if (this.#waiting.size === 0 || this.#isReading) return;
    this.#isReading = true;
    setImmediate(() => {
      this.#dispatchAll().catch((error: unknown) => this.#failAll(error));
    });
  }

  #failAll(error: unknown): void {
    for (const { fail } of this.#waiting.values()) fail(error);
  }

  async #dispatchAll(): Promise<void> {
    try {
      const replica = this.#replica;
      while (replica !== null && this.#waiting.size > 0 && this.#dispatched < this.#applied) {
        const from = toRevision(this.#dispatched + 1);
        const result = await replica.events(from, STEP_BYTES_MAX);
        if (result.type === "compacted") {
          this.#skipTo(result.revision);
          continue;
        }
        const changes = changesOf(result, from, { replica, sealer: this.#ports.sealer });
        this.#cache(changes);
        await this.#dispatch(changes);
      }
    } finally {
      this.#isReading = false;
    }
  }

  /**
   * A snapshot from the leader may skip revisions that weren't dispatched. Only the watches that
   * wait for those revisions fail.
   */
  #skipTo(revision: Revision): void {
    this.#dispatched = toRevision(Math.max(this.#dispatched, revision - 1));
    for (const { watch, fail } of this.#waiting.values()) {
      if (watch.from < revision) fail(compacted(revision));
    }
  }

  /** A watch that starts waiting meanwhile is appended to the map, so it isn't missed. */
  async #dispatch({ list, upTo }: Changes): Promise<void> {
    let compared = 0;
    for (const { watch, wake } of this.#waiting.values()) {
      // Most watches have nothing to do with most changes, and this is done for each put.
      if (watch.from <= upTo && list.some(watch.matches)) {
        const matching = pick(
          list,
          (change) => change.revision >= watch.from && watch.matches(change),
        );
        if (matching.length > 0) wake({ changes: matching, revision: upTo });
      }
      compared += list.length;
      if (compared < COMPARED_MAX) continue;
      compared = 0;
      await nextTurn();
    }
    // Only now: a wait that ended before would have skipped them. The first to wait may have moved
    // it on while this was read.
    if (upTo > this.#dispatched) this.#dispatched = upTo;
  }

  #cache(changes: Changes): void {
    if (this.#recent.at(-1)?.upTo !== changes.from - 1) this.#recent = [];
    this.#recent.push(changes);
    let count = this.#recent.reduce((sum, { list }) => sum + list.length, 0);
    while (count > RECENT_MAX && this.#recent.length > 1) {
      count -= this.#recent.shift()?.list.length ?? 0;
    }
  }

  /** Changes in memory from revision `from` on: several steps, for those who fall behind. */
  #cached(from: Revision): Changes | null {
    const first = this.#recent.findLastIndex((one) => one.from <= from);
    const whole = this.#recent[first];
    if (whole?.from === from && whole.list.length >= JOINED_MAX) return whole;
    const list: Change[] = [];
    let upTo = 0;
    for (let at = first; at >= 0 && at < this.#recent.length && list.length < JOINED_MAX; at += 1) {
      const step = this.#recent[at];
      if (step === undefined || step.upTo < from) return null;
      // One by one: a revision can have more changes than a call takes arguments.
      for (const change of step.list) if (change.revision >= from) list.push(change);
      upTo = step.upTo;
    }
    return upTo === 0 ? null : { from, upTo: toRevision(upTo), list };
  }

  /**
   * Reads from the store for a watch that is behind. Watches that are equally far behind share one
   * read.
   * @throws ApiError REVISION_COMPACTED
   */
  #read(replica: ReplicaPort, from: Revision): Promise<Changes> {
    const known = this.#reading.get(from);
    if (known !== undefined) return known;
    const reading = this.#readAlone(replica, from).finally(() => this.#reading.delete(from));
    this.#reading.set(from, reading);
    return reading;
  }

  async #readAlone(replica: ReplicaPort, from: Revision): Promise<Changes> {
    const result = await replica.events(from, STEP_BYTES_MAX);
    if (result.type === "compacted") throw compacted(result.revision);
    const changes = changesOf(result, from, { replica, sealer: this.#ports.sealer });
    // Old changes aren't cached.
    if (from > (this.#recent.at(-1)?.upTo ?? 0)) this.#cache(changes);
    return changes;
  }
}

/** Thousands of watches may get the same thousands of changes: they share one list then. */
function pick(list: readonly Change[], isWanted: (change: Change) => boolean): readonly Change[] {
  const wanted = list.filter(isWanted);
  return wanted.length === list.length ? list : wanted;
}

function permissionsForWatch({ range }: WatchRequest) {
  return [{ verb: "read", ranges: [range] }] as const;
}

function shuttingDown(): ApiError {
  return new ApiError("SHUTTING_DOWN", "this node is shutting down. Reconnect to another node");
}
