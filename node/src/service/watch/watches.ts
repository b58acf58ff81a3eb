/**
 * Tells watchers what changed. One hub for all: it reads the events of each new revision once,
 * finds who waits for them, and remembers the latest for those who are busy writing to a client.
 * Whoever is further behind reads from the store. So no watcher has a queue, and a slow one costs
 * nothing.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import type { WatchGroup } from "@kvcluster/protocol";
import type { LimitsConfig } from "../../config/index.ts";
import { type Revision, toRevision } from "../../kv/index.ts";
import type { EventsResult, NodeService, StateReader } from "../../replica/index.ts";
import { ApiError } from "../api-error.ts";
import type { Identity, KeyRange } from "../authorization.ts";
import type { Caller, Gate } from "../gate.ts";
import { checkKeyLength } from "../kv/sizes.ts";
import type { Clients } from "../limits/clients.ts";
import type { TaskQueue } from "../limits/scheduler.ts";
import type { Sealer } from "../sealer.ts";
import { type Change, type Changes, changesOf, compacted, toOrder } from "./changes.ts";
import type { Freshness } from "./freshness.ts";
import { groupWatches } from "./watch-groups.ts";

export interface WatchRequest {
  readonly range: KeyRange;
  /** The first revision to tell of; null: the next one. */
  readonly from: number | null;
  /** null: both. */
  readonly only: Change["type"] | null;
}

/** What happened since the page before. */
export interface WatchPage {
  readonly changes: readonly Change[];
  /** Everything up to this revision was told, with this page. */
  readonly revision: number;
}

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

export interface WatchStats {
  readonly open: number;
  /** A change counts for each watch that was told. */
  readonly changesTold: number;
}

export interface WatchPorts {
  readonly node: NodeService;
  readonly gate: Gate;
  readonly turns: TaskQueue;
  readonly sealer: Sealer;
  readonly limits: LimitsConfig;
  readonly clients: Clients;
  readonly freshness: Freshness;
}

export class Watches {
  readonly #ports: WatchPorts;
  readonly #waiting = new Map<Watch, Waiter>();
  /** Everybody's, for administrators. */
  readonly #clients = new Map<Watch, Identity>();
  #open = 0;
  #changesTold = 0;
  #isClosed = false;
  /** The state can be read up to here. */
  #applied: Revision = toRevision(0);
  /** All who wait have been told of everything up to here. */
  #told: Revision = toRevision(0);
  /** Consecutive. */
  #recent: Changes[] = [];
  /** What is being read for single watches, by its first revision. */
  readonly #reading = new Map<Revision, Promise<Changes>>();
  #isReading = false;
  /** Set while watches are open. */
  #stopMonitor: (() => void) | null = null;

  constructor(ports: WatchPorts) {
    this.#ports = ports;
    ports.node.applied.add((revision) => this.#note(revision));
  }

  /** Watches that are open. */
  get count(): number {
    return this.#open;
  }

  stats(): WatchStats {
    return { open: this.#open, changesTold: this.#changesTold };
  }

  /** Who watches what, and how far behind they are. */
  groups(): readonly WatchGroup[] {
    return groupWatches(this.#clients, this.#applied);
  }

  /** @throws ApiError OVERLOADED, LIMIT_REACHED, FORBIDDEN, STALENESS_EXCEEDED, SHUTTING_DOWN, … */
  async open(caller: Caller, request: WatchRequest): Promise<Watch> {
    if (this.#isClosed) throw shuttingDown();
    const { limits } = this.#ports;
    const { watchesMax } = limits;
    if (this.#open >= watchesMax) {
      throw new ApiError("OVERLOADED", `${watchesMax} watches are open`);
    }
    const replica = this.#ports.gate.replicaFor(caller, needsOfWatch(request));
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
      if (request.from === null || replica.stalenessMs() === null)
        await replica.readBarrier(caller.deadlineMs);
      const { revision, compactRevision } = replica.status().state;
      if (revision > this.#applied) this.#applied = revision;
      const from = toRevision(request.from ?? revision + 1);
      const watch = new Watch(request, from, {
        next: async (watch, waiting) => {
          // History that is only retained is for watches that were open at the compaction.
          if (from < compactRevision) throw compacted(compactRevision);
          const page = await this.#next(watch, waiting);
          this.#changesTold += page.changes.length;
          if (page.changes[0]?.revision !== compactRevision) return page;
          const changes = page.changes.map((one) =>
            one.revision === compactRevision ? one.withoutPrevious() : one,
          );
          return { ...page, changes };
        },
        waitsFrom: (watch) =>
          this.#waiting.has(watch) ? Math.max(this.#told + 1, watch.from) : null,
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

  /** Ends all watches: their clients go on at another node. */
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
    const { reader } = this.#ports.gate.replicaForMore(caller, needsOfWatch(watch.request));
    const endsAt = performance.now() + caller.deadlineMs;
    while (watch.from <= this.#told || (this.#waiting.size === 0 && watch.from <= this.#applied)) {
      const changes = this.#remembered(watch.from) ?? (await this.#read(reader, watch.from));
      const matching = await this.#ports.turns.run(() => pick(changes.list, watch.matches));
      if (this.#isClosed) throw shuttingDown();
      watch.from = toRevision(changes.upTo + 1);
      const isLate = performance.now() >= endsAt;
      if (matching.length > 0 || isLate) return { changes: matching, revision: changes.upTo };
    }
    // While nobody waited, nobody was told anything.
    if (this.#waiting.size === 0) this.#told = this.#applied;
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
        // A watch may begin after what this node has: what it told never falls back.
        waiter.wake({ changes: [], revision: Math.max(this.#told, watch.from - 1) });
      }, waitMs);
      this.#waiting.set(watch, waiter);
    });
  }

  #note(revision: Revision): void {
    this.#applied = revision;
    if (this.#waiting.size === 0 || this.#isReading) return;
    this.#isReading = true;
    setImmediate(() => {
      this.#tellAll().catch((error: unknown) => this.#failAll(error));
    });
  }

  #failAll(error: unknown): void {
    for (const { fail } of this.#waiting.values()) fail(error);
  }

  async #tellAll(): Promise<void> {
    try {
      const reader = this.#ports.node.replica()?.reader;
      while (reader !== undefined && this.#waiting.size > 0 && this.#told < this.#applied) {
        const from = toRevision(this.#told + 1);
        const result = await this.#readEvents(reader, from);
        if (result.type === "compacted") {
          this.#skipTo(result.revision);
          continue;
        }
        const changes = changesOf(result, from, { reader, ...this.#ports });
        this.#remember(changes);
        await this.#tell(changes);
      }
    } finally {
      this.#isReading = false;
    }
  }

  /**
   * A snapshot of the leader may begin after what this node has told. Only those who wait for what
   * is gone have missed something.
   */
  #skipTo(revision: Revision): void {
    this.#told = toRevision(Math.max(this.#told, revision - 1));
    for (const { watch, fail } of this.#waiting.values()) {
      if (watch.from < revision) fail(compacted(revision));
    }
  }

  /** Whoever begins to wait in the meantime comes last in the map, so nobody is left out. */
  async #tell({ list, upTo }: Changes): Promise<void> {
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
    if (upTo > this.#told) this.#told = upTo;
  }

  #remember(changes: Changes): void {
    if (this.#recent.at(-1)?.upTo !== changes.from - 1) this.#recent = [];
    this.#recent.push(changes);
    let count = this.#recent.reduce((sum, { list }) => sum + list.length, 0);
    while (count > RECENT_MAX && this.#recent.length > 1) {
      count -= this.#recent.shift()?.list.length ?? 0;
    }
  }

  /** Changes in memory from revision `from` on: several steps, for those who fall behind. */
  #remembered(from: Revision): Changes | null {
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
   * Reads for a watch that nobody has told yet. While all are busy, they come one after the other
   * and want the same, so it's read once. @throws ApiError REVISION_COMPACTED
   */
  #read(reader: StateReader, from: Revision): Promise<Changes> {
    const known = this.#reading.get(from);
    if (known !== undefined) return known;
    const reading = this.#readAlone(reader, from).finally(() => this.#reading.delete(from));
    this.#reading.set(from, reading);
    return reading;
  }

  async #readAlone(reader: StateReader, from: Revision): Promise<Changes> {
    const result = await this.#readEvents(reader, from);
    if (result.type === "compacted") throw compacted(result.revision);
    const changes = changesOf(result, from, { reader, ...this.#ports });
    // Whoever reads the past keeps it for itself.
    if (from > (this.#recent.at(-1)?.upTo ?? 0)) this.#remember(changes);
    return changes;
  }

  #readEvents(reader: StateReader, from: Revision): Promise<EventsResult> {
    return this.#ports.turns.run(() => reader.events(from, STEP_BYTES_MAX, "retained"));
  }
}

/** Thousands of watches may get the same thousands of changes: they share one list then. */
function pick(list: readonly Change[], isWanted: (change: Change) => boolean): readonly Change[] {
  const wanted = list.filter(isWanted);
  return wanted.length === list.length ? list : wanted;
}

function needsOfWatch({ range }: WatchRequest) {
  return [{ verb: "read", ranges: [range] }] as const;
}

function shuttingDown(): ApiError {
  return new ApiError("SHUTTING_DOWN", "this node ends; watch at another one");
}

interface WatchOwner {
  readonly next: (watch: Watch, caller: Caller) => Promise<WatchPage>;
  readonly waitsFrom: (watch: Watch) => number | null;
  readonly closed: (watch: Watch) => void;
}

export class Watch {
  readonly request: WatchRequest;
  readonly matches: (change: Change) => boolean;
  /** The first revision that wasn't told yet. */
  from: Revision;
  readonly #owner: WatchOwner;
  #isClosed = false;

  constructor(request: WatchRequest, from: Revision, owner: WatchOwner) {
    this.request = request;
    this.from = from;
    this.#owner = owner;
    const { range, only } = request;
    const isWithin = within(range);
    this.matches = (change) => (only === null || change.type === only) && isWithin(change);
  }

  /**
   * The next changes in order, whole revisions; none when the caller's deadline passes first. To be
   * called again once they are sent. The caller must still have the right to read the range.
   * @throws ApiError when the watch is over
   */
  next(caller: Caller): Promise<WatchPage> {
    return this.#owner.next(this, caller);
  }

  /** The first revision that isn't told yet; null while earlier ones are on their way. */
  get waitsFrom(): number | null {
    return this.#owner.waitsFrom(this);
  }

  /** Ends a `next` that waits, with no changes. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#owner.closed(this);
  }
}

/** Whether a change's key is in the range. */
function within({ start, end }: KeyRange): (change: Change) => boolean {
  const first = toOrder(start);
  if (end === null) return ({ order }) => order === first;
  if (end.length === 0) return ({ order }) => order >= first;
  const limit = toOrder(end);
  return ({ order }) => order >= first && order < limit;
}
