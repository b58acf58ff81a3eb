/**
 * Delivers watches to one client connection. Server-Sent Events and etcd's Watch both use it, and
 * only supply an encoder. It owns the delivery loop, reauthentication, the batching of events,
 * backpressure, and the order of events and progress notifications.
 *
 * Clients resume after the last revision that they saw. So nothing is sent between the parts of a
 * revision, and a progress notification never overtakes an event. This is the guarantee of etcd's
 * watch API (https://etcd.io/docs/v3.5/learning/api_guarantees/#watch-apis), and Kubernetes' watch
 * cache depends on it.
 */
import { toRevision } from "../../kv/index.ts";
import type { Caller, Gate } from "../gate.ts";
import type { MemoryClient } from "../limits/memory-budget.ts";
import type { TaskQueue } from "../limits/scheduler.ts";
import type { WatchBuffers } from "../limits/watch-buffers.ts";
import type { Change } from "./changes.ts";
import type { Watch } from "./cursor.ts";

/** How often an idle watch reports its progress and has its client's credentials checked. */
export const PROGRESS_INTERVAL_MS = 5_000;
/** How long a progress request waits for the stream's watches to catch up. */
const CATCH_UP_MS = 1_000;

/** A promise to wait for if the client doesn't keep up. It also resolves if the client leaves. */
type Written = Promise<void> | undefined;

/** The receiving end of a stream. */
export interface WatchClient {
  readonly connection: { readonly destroyed: boolean; destroy(): unknown };
  /** The client that unread events are charged to. */
  readonly owner: MemoryClient;
  /** Checks the client's credentials again. @throws ApiError if they're no longer valid */
  authenticate(): Caller;
  /** How long the result of `authenticate` is reused. 0: it's called for each page of changes. */
  readonly reauthenticateMs: number;
}

/** The events of one write. `events[i]` encodes `changes[first + i]`. */
export interface EventBatch<Event> {
  readonly events: Event[];
  readonly changes: readonly Change[];
  readonly first: number;
  /** The revision of the last event. */
  readonly revision: number;
  /** The next batch has more events of that revision. */
  readonly isPartial: boolean;
}

/** An API's wire format for one watch. */
export interface WatchEncoder<Event> {
  /** A batch ends once it has this many bytes. */
  readonly batchBytes: number;
  /** A larger batch counts against the memory budget until the client has read it. */
  readonly unreservedBytesMax: number;
  /** null: a revision may be split between batches. */
  readonly wholeRevisions: {
    /** A larger revision isn't kept in memory as a whole. */
    readonly bytesMax: number;
    /** Sends a larger revision as one message, with `WatchStream.sendPart`. */
    sendLong(changes: readonly Change[], revision: number): Promise<void>;
  } | null;
  /**
   * Appends a change's event to the list and resolves with its size in bytes. It must not retain
   * large events: the stream frees them by dropping the list.
   */
  addEvent(events: Event[], change: Change): Promise<number>;
  /** Confirms that the watch is open. It precedes all other messages of the watch. */
  sendCreated(): Written;
  /** Must encode the events before it returns: the stream then empties their list. */
  sendEvents(batch: EventBatch<Event>): Written;
  /** The watch is idle, and all of its events up to `revision` have been sent. */
  sendProgress(revision: number): Written;
}

export interface WatchStreamPorts {
  readonly gate: Pick<Gate, "newestPositionFor">;
  readonly sends: TaskQueue;
  readonly buffers: WatchBuffers;
}

export class WatchStream {
  readonly #ports: WatchStreamPorts;
  readonly #client: WatchClient;
  readonly #watches = new Set<Watch>();
  #caller: Caller | null = null;
  #authenticatedAtMs = 0;
  #isClosed = false;
  /** A part of a revision has been sent. Any other message now would make clients lose events. */
  #isInRevision = false;
  /** The last task of `inOrder`. It never rejects. */
  #sending: Promise<void> = Promise.resolve();
  /** See `report`. */
  #reportedRevision = 0;
  /** Progress requests that have no response yet. */
  #progressRequests = 0;

  constructor(ports: WatchStreamPorts, client: WatchClient) {
    this.#ports = ports;
    this.#client = client;
  }

  /**
   * Takes ownership of an open watch and confirms it to the client. Call `deliver` next. If the
   * stream is already closed, it only closes the watch.
   */
  async add<Event>(watch: Watch, encoder: WatchEncoder<Event>): Promise<void> {
    if (this.#isClosed) {
      watch.close();
      return;
    }
    this.#watches.add(watch);
    await this.inOrder(() => {
      // A client that reconnects before the first event resumes after the reported revision.
      if (watch.request.from === null) {
        watch.from = toRevision(Math.max(watch.from, this.#reportedRevision + 1));
      }
      return encoder.sendCreated();
    });
  }

  /**
   * Sends a watch's events and progress until it's removed or the client leaves. If it fails in the
   * middle of a revision, it destroys the connection, because nothing can follow half a revision.
   * @throws ApiError REVISION_COMPACTED, FORBIDDEN, TOKEN_EXPIRED, STALENESS_EXCEEDED,
   * SHUTTING_DOWN, or another reason why this node can't serve
   */
  async deliver<Event>(watch: Watch, encoder: WatchEncoder<Event>): Promise<void> {
    while (this.#isOpen(watch)) {
      const { changes, revision } = await watch.next(this.#currentCaller());
      if (!this.#isOpen(watch)) return;
      if (changes.length > 0) {
        await this.inOrder(() => this.#sendChanges(watch, encoder, changes));
      } else if (!this.#isInRevision && revision >= this.#reportedRevision) {
        await encoder.sendProgress(revision);
      }
    }
  }

  /** Closes a watch. If a revision is partly sent, its remaining events still follow. */
  remove(watch: Watch): void {
    watch.close();
    this.#watches.delete(watch);
  }

  /** Closes all watches, also those that are added later. */
  close(): void {
    this.#isClosed = true;
    for (const watch of this.#watches) this.remove(watch);
  }

  /**
   * Runs a task that sends something, after those before it. So it never falls between the parts of
   * a revision, and only one watch has events in memory while the client doesn't read.
   */
  inOrder(task: () => Written): Promise<void> {
    const done = this.#sending.then(task);
    this.#sending = done.catch(ignore);
    return done;
  }

  /**
   * For formats whose watches share one revision, like the header of etcd's responses. Records that
   * a message reports `revision`, and returns the highest one so far. No progress notification and
   * no new watch goes back behind it.
   */
  report(revision: number): number {
    this.#reportedRevision = Math.max(this.#reportedRevision, revision);
    return this.#reportedRevision;
  }

  /**
   * Reserves memory for a part of a long revision while `send` produces and writes it. Only for
   * `sendLong`; the stream releases the memory if that fails.
   */
  async sendPart(bytes: number, send: () => Promise<void>): Promise<void> {
    const { connection, owner } = this.#client;
    await this.#ports.buffers.reserve(connection, owner, bytes);
    await send();
    this.#ports.buffers.release(connection);
  }

  /**
   * Calls `send` once every watch has sent all events up to the cluster's current revision. If they
   * don't catch up within a second, it sends nothing, and the client asks again. Requests that
   * arrive meanwhile share the next response, and their promises resolve at once.
   */
  async requestProgress(send: (revision: number) => Written): Promise<void> {
    this.#progressRequests += 1;
    if (this.#progressRequests > 1) return;
    while (this.#progressRequests > 0) {
      const served = this.#progressRequests;
      await this.#sendProgressOfAll(send);
      this.#progressRequests -= served;
    }
  }

  async #sendProgressOfAll(send: (revision: number) => Written): Promise<void> {
    const { revision } = await this.#ports.gate.newestPositionFor(this.#client.authenticate());
    const endsAtMs = performance.now() + CATCH_UP_MS;
    while (performance.now() < endsAtMs && !this.#client.connection.destroyed) {
      const watches = [...this.#watches];
      const wanted = Math.max(revision, this.#reportedRevision);
      // A client that reconnects would resume all watches here, also those that start later.
      if (watches.some(({ request }) => (request.from ?? 0) > wanted + 1)) return;
      if (!this.#isInRevision && watches.every(({ waitsFrom }) => (waitsFrom ?? 0) > wanted)) {
        await send(wanted);
        return;
      }
      await new Promise((resolve) => setTimeout(resolve, 1));
    }
  }

  #isOpen(watch: Watch): boolean {
    return !watch.isClosed && !this.#client.connection.destroyed;
  }

  /** A revision that is partly sent is finished even if its watch has been removed. */
  #continues(watch: Watch): boolean {
    return (!watch.isClosed || this.#isInRevision) && !this.#client.connection.destroyed;
  }

  #currentCaller(): Caller {
    const nowMs = performance.now();
    if (this.#caller === null || nowMs - this.#authenticatedAtMs >= this.#client.reauthenticateMs) {
      this.#caller = { ...this.#client.authenticate(), deadlineMs: PROGRESS_INTERVAL_MS };
      this.#authenticatedAtMs = nowMs;
    }
    return this.#caller;
  }

  /** Sends a page in batches: the values before a range delete can exceed this node's memory. */
  async #sendChanges<Event>(
    watch: Watch,
    encoder: WatchEncoder<Event>,
    changes: readonly Change[],
  ): Promise<void> {
    const { connection } = this.#client;
    const { buffers } = this.#ports;
    try {
      for (let first = 0; first < changes.length && this.#continues(watch); ) {
        const events: Event[] = [];
        try {
          await this.#fill(events, encoder, { changes, first });
        } catch (error) {
          // The client still gets the complete revisions before the change that can't be read.
          while (events.length > 0 && toBatch(events, changes, first).isPartial) events.pop();
          if (events.length > 0) await this.#send(watch, encoder, toBatch(events, changes, first));
          throw error;
        }
        const batch = toBatch(events, changes, first);
        if (batch.isPartial && encoder.wholeRevisions !== null) {
          first = await this.#sendLong(encoder.wholeRevisions.sendLong, watch, batch);
          continue;
        }
        first += events.length;
        await this.#send(watch, encoder, batch);
        buffers.release(connection);
      }
    } finally {
      // The client discards the parts that it has, and resumes at that revision.
      if (this.#isInRevision) connection.destroy();
      buffers.release(connection);
    }
  }

  /** Reads the events of one batch, and reserves memory for them. */
  async #fill<Event>(
    events: Event[],
    encoder: WatchEncoder<Event>,
    { changes, first }: Pick<EventBatch<Event>, "changes" | "first">,
  ): Promise<void> {
    const { connection, owner } = this.#client;
    const { buffers } = this.#ports;
    const { batchBytes, unreservedBytesMax, wholeRevisions } = encoder;
    let bytes = 0;
    for (let at = first, change = changes[at]; change !== undefined; change = changes[at]) {
      bytes += await encoder.addEvent(events, change);
      at += 1;
      if (bytes > unreservedBytesMax && !buffers.tryReserve(connection, owner, bytes)) {
        // Hundreds of clients may wait for memory, so they drop their events and read them again.
        events.length = 0;
        await buffers.reserve(connection, owner, bytes);
        for (const one of changes.slice(first, at)) await encoder.addEvent(events, one);
      }
      const mustContinue = wholeRevisions !== null && changes[at]?.revision === change.revision;
      if (bytes >= (mustContinue ? wholeRevisions.bytesMax : batchBytes)) return;
    }
  }

  /** Writes through the scheduler, so that thousands of streams don't delay Raft's heartbeats. */
  #send<Event>(
    watch: Watch,
    encoder: WatchEncoder<Event>,
    batch: EventBatch<Event>,
  ): Promise<Written> {
    return this.#ports.sends.run(() => {
      // The watch may have been removed meanwhile, and another one may have its ID.
      if (!this.#continues(watch)) return undefined;
      const written = encoder.sendEvents(batch);
      this.#isInRevision = batch.isPartial;
      // The reservation covers one copy, and the connection now has it.
      batch.events.length = 0;
      return written;
    });
  }

  /** Sends a batch and the rest of its last revision. Returns the index of the next change. */
  async #sendLong<Event>(
    sendLong: (changes: readonly Change[], revision: number) => Promise<void>,
    watch: Watch,
    { events, changes, first, revision }: EventBatch<Event>,
  ): Promise<number> {
    const end = changes.findLastIndex((one) => one.revision === revision) + 1;
    events.length = 0;
    this.#ports.buffers.release(this.#client.connection);
    if (!this.#isOpen(watch)) return end;
    this.#isInRevision = true;
    try {
      await sendLong(changes.slice(first, end), revision);
    } finally {
      this.#isInRevision = false;
    }
    return end;
  }
}

function toBatch<Event>(
  events: Event[],
  changes: readonly Change[],
  first: number,
): EventBatch<Event> {
  const end = first + events.length;
  const revision = changes[end - 1]?.revision ?? 0;
  return { events, changes, first, revision, isPartial: changes[end]?.revision === revision };
}

function ignore(): void {}
