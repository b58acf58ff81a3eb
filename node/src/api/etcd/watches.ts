/** Watch: any number of watches on one stream. */

import {
  type Event,
  WatchCreateRequest_FilterType as Filter,
  type WatchCreateRequest,
  WatchRequest,
  WatchResponse,
} from "@kvcluster/protocol/etcd";
import { toRevision } from "../../kv/index.ts";
import { ApiError, type Change, type Watch } from "../../service/index.ts";
import { type Call, callerOf, type Method, streaming, toGrpcError } from "../rpc/index.ts";
import { addEvent } from "./events.ts";
import { fromRevision, isEmpty, toHeader, toRange } from "./keys.ts";
import { sendLongRevision } from "./long-revision.ts";

/** A quiet watch that wants to know how far it is learns it so often. */
const PROGRESS_MS = 5_000;
/** How long a question for the progress of all watches waits for them. */
const ALL_TOLD_MS = 1_000;
/** Events are sent together up to this size; a single revision may be longer. */
const RESPONSE_BYTES_MAX = 1024 * 1024;
/** A longer revision isn't kept in memory as a whole. */
const REVISION_BYTES_MAX = 4 * 1024 * 1024;
/** Events above this size need room while their client doesn't read. */
const SMALL_BYTES_MAX = 8_192;
/** Of watches that were never opened. */
const NO_WATCH = -1n;
/** Of all watches of a stream. */
const ALL_WATCHES = -1n;

/** They concern one watch. Any other error ends the stream, and its client goes elsewhere. */
const endsWatch: ReadonlySet<string> = new Set([
  "REVISION_COMPACTED",
  "FORBIDDEN",
  "UNAUTHENTICATED",
  "TOKEN_INVALID",
  "TOKEN_EXPIRED",
  "INVALID_KEY",
  "KEY_TOO_LARGE",
  "RANGE_TOO_LARGE",
]);

/** Another node can open the watch. Clients only try there if the whole stream ends. */
const endsStream: ReadonlySet<string> = new Set(["SHUTTING_DOWN", "STALENESS_EXCEEDED"]);

type Send = (response: WatchResponse) => Promise<void>;

const blank = {
  created: false,
  canceled: false,
  compactRevision: 0n,
  cancelReason: "",
  fragment: false,
  events: [],
} as const;

function onlyOf(filters: readonly Filter[]): Change["type"] | "none" | null {
  const [noPuts, noDeletes] = [filters.includes(Filter.NOPUT), filters.includes(Filter.NODELETE)];
  if (noPuts && noDeletes) return "none";
  if (noPuts) return "delete";
  return noDeletes ? "put" : null;
}

type Wishes = Pick<WatchCreateRequest, "prevKv" | "fragment" | "progressNotify">;

interface Receiver extends Wishes {
  readonly id: bigint;
  /** Its client hasn't canceled it. */
  readonly isOpen: () => boolean;
}

class WatchStream {
  readonly #send: Send;
  readonly #call: Call;
  readonly #watches = new Map<bigint, Watch>();
  /** One for each watch, until it has ended. */
  readonly #running = new Set<Promise<void>>();
  #nextId = 0n;
  #isClosed = false;
  /** A part of a revision is sent. Any other response now would make clients lose events. */
  #isInRevision = false;
  /** For the progress of all watches, without a response yet. */
  #questions = 0;
  #sending: Promise<void> = Promise.resolve();
  /** The highest revision that a header had: none may have a lower one after it. */
  #headed = 0;
  #fail: (error: unknown) => void = () => undefined;
  /** Rejects when the stream can't go on. */
  readonly failed: Promise<never> = new Promise((_, reject) => {
    this.#fail = reject;
  });

  constructor(send: Send, call: Call) {
    this.#send = send;
    this.#call = call;
    this.failed.catch(() => undefined);
  }

  async take({ requestUnion }: WatchRequest): Promise<void> {
    switch (requestUnion?.$case) {
      case "createRequest":
        return await this.#create(requestUnion.value);
      case "cancelRequest": {
        const { watchId } = requestUnion.value;
        if (this.#end(watchId)) await this.#cancel(watchId, {});
        return;
      }
      case "progressRequest":
        this.#questions += 1;
        // The next request needn't wait for it.
        if (this.#questions === 1) {
          this.#respondToQuestions().catch((error: unknown) => this.#fail(error));
        }
        return;
      case undefined:
        return;
    }
  }

  /** Resolves when no watch is open any more, or the client has left. */
  async ended(): Promise<void> {
    await Promise.race([Promise.all(this.#running), this.#call.client.whenClosed()]);
  }

  close(): void {
    this.#isClosed = true;
    for (const id of [...this.#watches.keys()]) this.#end(id);
  }

  #end(id: bigint): boolean {
    this.#watches.get(id)?.close();
    return this.#watches.delete(id);
  }

  async #create(request: WatchCreateRequest): Promise<void> {
    const { key, rangeEnd, startRevision, watchId, prevKv, fragment, progressNotify } = request;
    const start = key.length === 0 ? new Uint8Array(1) : key;
    const range = toRange(start, rangeEnd);
    if (isEmpty(range)) return await this.#reject("mvcc: watcher range is empty");
    if (this.#watches.has(watchId) && watchId !== 0n) {
      return await this.#reject("mvcc: duplicate watch ID provided on the WatchStream");
    }
    try {
      if (startRevision < 0n) {
        throw new ApiError("REVISION_COMPACTED", `there's no revision ${startRevision}`);
      }
      const only = onlyOf(request.filters);
      const watch = await this.#call.service.watches.open(callerOf(this.#call), {
        // Nothing matches an empty range.
        range: only === "none" ? { start, end: start } : range,
        from: startRevision > 0n ? fromRevision(startRevision) : null,
        only: only === "none" ? null : only,
      });
      // The stream may have failed meanwhile, and nobody else would end this watch.
      if (this.#isClosed) {
        watch.close();
        return;
      }
      const id = watchId === 0n ? this.#newId() : watchId;
      this.#watches.set(id, watch);
      await this.#inTurn(() => this.#tellCreated(id, watch));
      const running: Promise<void> = this.#run(id, watch, { prevKv, fragment, progressNotify })
        .catch((error: unknown) => this.#fail(error))
        .finally(() => this.#running.delete(running));
      this.#running.add(running);
    } catch (error) {
      if (!(error instanceof ApiError && !endsStream.has(error.code))) throw error;
      await this.#reject(toGrpcError(error, false).message);
    }
  }

  async #tellCreated(id: bigint, watch: Watch): Promise<void> {
    const { revision } = this.#call.service.gate.positionFor(callerOf(this.#call));
    const isNew = watch.request.from === null;
    // If its client connects again before the first change, it goes on after this header.
    if (isNew) watch.from = toRevision(Math.max(watch.from, this.#headed + 1));
    await this.#tell(id, isNew ? watch.from - 1 : revision, { created: true });
  }

  /** Answers a request for a watch that can't be. */
  #reject(cancelReason: string): Promise<void> {
    return this.#cancel(NO_WATCH, { created: true, cancelReason });
  }

  #cancel(id: bigint, more: Partial<WatchResponse>): Promise<void> {
    return this.#inTurn(() => this.#tell(id, this.#headed, { canceled: true, ...more }));
  }

  #newId(): bigint {
    while (this.#watches.has(this.#nextId)) this.#nextId += 1n;
    const id = this.#nextId;
    this.#nextId += 1n;
    return id;
  }

  async #run(id: bigint, watch: Watch, request: Wishes): Promise<void> {
    const { client } = this.#call;
    try {
      while (this.#watches.get(id) === watch && !client.destroyed) {
        const caller = { ...callerOf(this.#call), deadlineMs: PROGRESS_MS };
        const { changes, revision } = await watch.next(caller);
        if (this.#watches.get(id) !== watch) return;
        if (changes.length > 0) {
          const isOpen = () => this.#watches.get(id) === watch && !client.destroyed;
          await this.#inTurn(() => this.#sendChanges({ id, isOpen, ...request }, changes));
        } else await this.#tellQuiet(id, revision, request);
      }
    } catch (error) {
      if (client.destroyed) return;
      if (!(error instanceof ApiError && endsWatch.has(error.code))) throw error;
      this.#end(id);
      const isCompacted = error.code === "REVISION_COMPACTED";
      await this.#cancel(id, {
        compactRevision: isCompacted ? BigInt(error.extras.revision ?? 0) : 0n,
        cancelReason: toGrpcError(error, false).message,
      });
    }
  }

  /** Nothing has happened for a while. */
  async #tellQuiet(id: bigint, upTo: number, request: Wishes): Promise<void> {
    const { revision } = this.#call.service.gate.positionFor(callerOf(this.#call));
    // A watch may begin later than what there is: other watches would take that for their own.
    if (!request.progressNotify || upTo < this.#headed || upTo > revision) return;
    if (!this.#isInRevision) await this.#tell(id, upTo, {});
  }

  /**
   * One watch at a time: while the client doesn't read, the others needn't have anything in memory.
   * The beginning and the end of watches wait as well: between the parts of a revision, they would
   * make clients forget the parts before.
   */
  #inTurn(task: () => Promise<void>): Promise<void> {
    const done = this.#sending.then(task);
    this.#sending = done.catch(() => undefined);
    return done;
  }

  /** Whole revisions, unless the client takes them in parts. */
  async #sendChanges(receiver: Receiver, changes: readonly Change[]): Promise<void> {
    const { id, isOpen, fragment } = receiver;
    const { client, service } = this.#call;
    const goesOn = (): boolean => isOpen() || (this.#isInRevision && !client.destroyed);
    try {
      for (let first = 0; first < changes.length && goesOn(); ) {
        const events = await this.#collect(receiver, changes, first);
        const revision = changes[first + events.length - 1]?.revision ?? 0;
        const isSplit = changes[first + events.length]?.revision === revision;
        if (isSplit && !fragment) {
          const end = changes.findLastIndex((one) => one.revision === revision) + 1;
          events.length = 0;
          service.watchBuffers.release(client);
          await this.#sendLong(receiver, changes.slice(first, end), revision);
          first = end;
          continue;
        }
        // Thousands of streams must not delay heartbeats. Another watch may have the ID by then.
        await service.scheduler.sends.run(() => {
          if (!goesOn()) return undefined;
          const response = { ...this.#responseOf(id, revision), events, fragment: isSplit };
          this.#isInRevision = isSplit;
          return this.#send(response);
        });
        service.watchBuffers.release(client);
        first += events.length;
      }
    } finally {
      // After a failure. The client discards the parts, and watches again from that revision.
      if (this.#isInRevision) client.destroy();
      service.watchBuffers.release(client);
    }
  }

  /** Reads the events of one response, from `first` on, and takes room for them. */
  async #collect(
    { prevKv, fragment }: Receiver,
    changes: readonly Change[],
    first: number,
  ): Promise<Event[]> {
    const { client, owner, service } = this.#call;
    let events: Event[] = [];
    let bytes = 0;
    for (let at = first, change = changes[at]; change !== undefined; change = changes[at]) {
      bytes += await addEvent(events, change, prevKv);
      at += 1;
      if (!this.#hold(bytes)) {
        // Nothing is kept meanwhile: it's read again.
        events = [];
        await service.watchBuffers.reserve(client, owner, bytes);
        for (const one of changes.slice(first, at)) await addEvent(events, one, prevKv);
      }
      const canEnd = fragment || changes[at]?.revision !== change.revision;
      if (bytes >= (canEnd ? RESPONSE_BYTES_MAX : REVISION_BYTES_MAX)) break;
    }
    return events;
  }

  async #sendLong(to: Receiver, changes: readonly Change[], revision: number): Promise<void> {
    if (!to.isOpen()) return;
    const head = this.#responseOf(to.id, revision);
    this.#isInRevision = true;
    try {
      await sendLongRevision({ head, changes, prevKv: to.prevKv }, this.#call);
    } finally {
      this.#isInRevision = false;
    }
  }

  /** Clients that don't read must not fill the memory. @returns whether there's room now */
  #hold(bytes: number): boolean {
    if (bytes <= SMALL_BYTES_MAX) return true;
    const { client, owner, service } = this.#call;
    return service.watchBuffers.tryReserve(client, owner, bytes);
  }

  /** One response is for all who asked before: a client that doesn't read gets no pile of them. */
  async #respondToQuestions(): Promise<void> {
    while (this.#questions > 0) {
      const responded = this.#questions;
      await this.#respondToProgress();
      this.#questions -= responded;
    }
  }

  /** Everything up to the cluster's revision was sent, once every watch waits for a later one. */
  async #respondToProgress(): Promise<void> {
    const { revision } = await this.#call.service.gate.newestPositionFor(callerOf(this.#call));
    const endsAt = performance.now() + ALL_TOLD_MS;
    while (performance.now() < endsAt && !this.#call.client.destroyed) {
      const watches = [...this.#watches.values()];
      const wanted = Math.max(revision, this.#headed);
      // Clients that connect again go on after it, also with watches that were to begin later.
      if (watches.some(({ request }) => (request.from ?? 0) > wanted + 1)) return;
      if (!this.#isInRevision && watches.every(({ waitsFrom }) => (waitsFrom ?? 0) > wanted)) {
        await this.#tell(ALL_WATCHES, wanted, {});
        return;
      }
      await new Promise((resolve) => setTimeout(resolve, 1));
    }
    // Its client asks again.
  }

  async #tell(id: bigint, revision: number, more: Partial<WatchResponse>): Promise<void> {
    await this.#send({ ...this.#responseOf(id, revision), ...more });
  }

  #responseOf(watchId: bigint, revision: number): WatchResponse {
    this.#headed = Math.max(this.#headed, revision);
    const position = this.#call.service.gate.positionFor(callerOf(this.#call));
    return { ...blank, header: toHeader({ ...position, revision: this.#headed }), watchId };
  }
}

export const watchMethods: Readonly<Record<string, Method>> = {
  "/etcdserverpb.Watch/Watch": streaming(
    [WatchRequest, WatchResponse],
    async (requests, send, call) => {
      const stream = new WatchStream(send, call);
      const taking = (async () => {
        for await (const request of requests) await stream.take(request);
        // As with etcd, a client that asks for nothing more still hears of what it watches.
        await stream.ended();
      })();
      try {
        await Promise.race([taking, stream.failed]);
      } finally {
        stream.close();
      }
    },
  ),
};
