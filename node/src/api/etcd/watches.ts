/**
 * etcd's Watch service: any number of watches on one stream. This file maps requests to watches and
 * encodes the responses. service/watch/stream.ts decides what is sent, and when.
 */

import {
  type Event,
  Event_EventType as EventType,
  WatchCreateRequest_FilterType as Filter,
  type WatchCreateRequest,
  WatchRequest,
  WatchResponse,
} from "@kvcluster/protocol/etcd";
import { LRUCache } from "lru-cache";
import {
  ApiError,
  type Change,
  type Position,
  type Watch,
  type WatchEncoder,
  type WatchStream,
} from "../../service/index.ts";
import {
  type Call,
  callerOf,
  hasLeft,
  type Methods,
  streaming,
  toCancelReason,
  toGrpcError,
} from "../rpc/index.ts";
import { fromRevision, isEmpty, toHeader, toKeyValue, toRange } from "./keys.ts";

/** Events share a response up to this size. A single revision may be longer. */
const RESPONSE_BYTES_MAX = 1024 * 1024;
/** A longer revision isn't kept in memory as a whole. */
const REVISION_BYTES_MAX = 4 * 1024 * 1024;
/** A longer response counts against the memory budget until its client has read it. */
const UNRESERVED_BYTES_MAX = 8_192;
/** No gRPC client reads longer messages. */
const MESSAGE_BYTES_MAX = 2 ** 31 - 1;
/** The ID in the response to a rejected create request. */
const NO_WATCH = -1n;
/** The ID in the response to a progress request. */
const ALL_WATCHES = -1n;

const CACHED_EVENTS_MAX = 256;
const CACHED_EVENT_BYTES_MAX = 4_096;

/** Errors that cancel one watch. Any other one ends the stream, and its client changes nodes. */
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

const blank = {
  created: false,
  canceled: false,
  compactRevision: 0n,
  cancelReason: "",
  fragment: false,
  events: [],
} as const;
const emptyResponse = WatchResponse.decode(new Uint8Array(0));

/** A small event is read and decrypted once for all of its watches. */
const cacheWithPrevious = new LRUCache<Change, Promise<Event>>({ max: CACHED_EVENTS_MAX });
const cacheWithoutPrevious = new LRUCache<Change, Promise<Event>>({ max: CACHED_EVENTS_MAX });

async function toEvent(change: Change, withPrevious: boolean): Promise<Event> {
  const [current, previous] = [
    await change.current(),
    withPrevious ? await change.previous() : null,
  ];
  const prevKv = previous === null ? undefined : toKeyValue(previous);
  if (current !== null) return { type: EventType.PUT, kv: toKeyValue(current), prevKv };
  const { key, revision } = change;
  const none = { createRevision: 0n, version: 0n, value: new Uint8Array(0), lease: 0n };
  const kv = { ...none, key, modRevision: BigInt(revision) };
  return { type: EventType.DELETE, kv, prevKv };
}

function bytesOf({ kv, prevKv }: Event): number {
  return (kv?.key.length ?? 0) * 2 + (kv?.value.length ?? 0) + (prevKv?.value.length ?? 0);
}

/** See `WatchEncoder.addEvent`. */
async function addEvent(events: Event[], change: Change, withPrevious: boolean): Promise<number> {
  const cache = withPrevious ? cacheWithPrevious : cacheWithoutPrevious;
  const reading = cache.get(change) ?? toEvent(change, withPrevious);
  cache.set(change, reading);
  try {
    const event = await reading;
    const bytes = bytesOf(event);
    if (bytes > CACHED_EVENT_BYTES_MAX) cache.delete(change);
    events.push(event);
    return bytes;
  } catch (error) {
    cache.delete(change);
    throw error;
  }
}

function onlyOf(filters: readonly Filter[]): Change["type"] | "none" | null {
  const [noPuts, noDeletes] = [filters.includes(Filter.NOPUT), filters.includes(Filter.NODELETE)];
  if (noPuts && noDeletes) return "none";
  if (noPuts) return "delete";
  return noDeletes ? "put" : null;
}

type Send = (response: WatchResponse) => Promise<void>;

/** One call of Watch. */
class WatchCall {
  readonly #send: Send;
  readonly #call: Call;
  readonly #stream: WatchStream;
  readonly #watches = new Map<bigint, Watch>();
  /** One for each watch, until it has ended. */
  readonly #deliveries = new Set<Promise<void>>();
  readonly #failure = Promise.withResolvers<never>();
  #nextId = 0n;

  constructor(send: Send, call: Call) {
    this.#send = send;
    this.#call = call;
    this.#stream = call.service.watches.stream({
      connection: call.client,
      owner: call.owner,
      authenticate: () => callerOf(call),
      reauthenticateMs: 0,
    });
  }

  async serve(requests: AsyncIterable<WatchRequest>): Promise<void> {
    try {
      await Promise.race([this.#handleAll(requests), this.#failure.promise]);
    } finally {
      this.#stream.close();
    }
  }

  async #handleAll(requests: AsyncIterable<WatchRequest>): Promise<void> {
    for await (const request of requests) await this.#handle(request);
    // As with etcd, a client that has closed its side of the stream still gets its events.
    await Promise.race([Promise.all(this.#deliveries), this.#call.client.whenClosed()]);
  }

  async #handle({ requestUnion }: WatchRequest): Promise<void> {
    switch (requestUnion?.$case) {
      case "createRequest":
        return await this.#create(requestUnion.value);
      case "cancelRequest":
        return await this.#cancel(requestUnion.value.watchId, {});
      case "progressRequest":
        // The next request doesn't wait for the response.
        this.#stream
          .requestProgress((revision) => this.#send(this.#responseOf(ALL_WATCHES, revision)))
          .catch(this.#failure.reject);
        return;
      case undefined:
        return;
    }
  }

  async #create(request: WatchCreateRequest): Promise<void> {
    const { key, rangeEnd, startRevision, watchId } = request;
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
      const id = watchId === 0n ? this.#newId() : watchId;
      const encoder = this.#encoderOf(id, watch, request);
      this.#watches.set(id, watch);
      await this.#stream.add(watch, encoder);
      const delivery: Promise<void> = this.#deliver(id, watch, encoder)
        .catch(this.#failure.reject)
        .finally(() => this.#deliveries.delete(delivery));
      this.#deliveries.add(delivery);
    } catch (error) {
      await this.#reject(toCancelReason(error));
    }
  }

  #newId(): bigint {
    while (this.#watches.has(this.#nextId)) this.#nextId += 1n;
    const id = this.#nextId;
    this.#nextId += 1n;
    return id;
  }

  async #deliver(id: bigint, watch: Watch, encoder: WatchEncoder<Event>): Promise<void> {
    try {
      await this.#stream.deliver(watch, encoder);
    } catch (error) {
      if (this.#call.client.destroyed) return;
      if (!(error instanceof ApiError && endsWatch.has(error.code))) throw error;
      // The client has canceled it, and another watch may have its ID.
      if (watch.isClosed) return;
      const isCompacted = error.code === "REVISION_COMPACTED";
      await this.#cancel(id, {
        compactRevision: isCompacted ? BigInt(error.extras.revision ?? 0) : 0n,
        cancelReason: isCompacted ? "" : toGrpcError(error, false).message,
      });
    }
  }

  /** Like etcd, it ignores an unknown ID. */
  async #cancel(id: bigint, fields: Partial<WatchResponse>): Promise<void> {
    const watch = this.#watches.get(id);
    if (watch === undefined) return;
    this.#watches.delete(id);
    this.#stream.remove(watch);
    await this.#sendCanceled(id, fields);
  }

  #reject(cancelReason: string): Promise<void> {
    return this.#sendCanceled(NO_WATCH, { created: true, cancelReason });
  }

  #sendCanceled(id: bigint, fields: Partial<WatchResponse>): Promise<void> {
    return this.#stream.inOrder(() =>
      this.#send({ ...this.#responseOf(id, 0), canceled: true, ...fields }),
    );
  }

  #encoderOf(
    id: bigint,
    watch: Watch,
    { prevKv, fragment, progressNotify }: WatchCreateRequest,
  ): WatchEncoder<Event> {
    const sendLong = (changes: readonly Change[], revision: number): Promise<void> =>
      this.#sendLong(this.#responseOf(id, revision), changes, prevKv);
    return {
      batchBytes: RESPONSE_BYTES_MAX,
      unreservedBytesMax: UNRESERVED_BYTES_MAX,
      wholeRevisions: fragment ? null : { bytesMax: REVISION_BYTES_MAX, sendLong },
      addEvent: (events, change) => addEvent(events, change, prevKv),
      sendCreated: () => {
        const revision = watch.request.from === null ? watch.from - 1 : this.#position().revision;
        return this.#send({ ...this.#responseOf(id, revision), created: true });
      },
      sendEvents: ({ events, revision, isPartial }) =>
        this.#send({ ...this.#responseOf(id, revision), events, fragment: isPartial }),
      sendProgress: (revision) => {
        // A watch may start at a future revision, which the others' headers would then report.
        if (revision > this.#position().revision || !progressNotify) return undefined;
        return this.#send(this.#responseOf(id, revision));
      },
    };
  }

  /**
   * Sends a revision that doesn't fit in memory as one response. If it were split, a client that
   * reconnects between the parts would resume at the next revision and miss the rest.
   *
   * A message begins with its length, so every event is read twice: to measure it and to send it.
   * Protobuf merges concatenated messages into one that has the events of all.
   * @param head the response without its events
   */
  async #sendLong(head: WatchResponse, changes: readonly Change[], prevKv: boolean): Promise<void> {
    const { client, service } = this.#call;
    const encode = async (change: Change): Promise<Uint8Array> => {
      if (client.destroyed) throw hasLeft();
      const events: Event[] = [];
      await addEvent(events, change, prevKv);
      return await service.scheduler.sends.run(() =>
        WatchResponse.encode({ ...emptyResponse, events }),
      );
    };
    const first = WatchResponse.encode(head);
    const measured: { readonly change: Change; readonly bytes: number }[] = [];
    let total = first.length;
    const meter = client.createMeter();
    await meter.add(first);
    for (const change of changes) {
      const part = await encode(change);
      const bytes = part.length;
      await meter.add(part);
      measured.push({ change, bytes });
      total += bytes;
      if (total <= MESSAGE_BYTES_MAX) continue;
      const why = `revision ${change.revision} has over 2 GiB of events: watch it with fragments`;
      throw new ApiError("RANGE_TOO_LARGE", why);
    }
    client.beginMessage(total, meter.total());
    try {
      await client.write(first);
      for (const { change, bytes } of measured) {
        await this.#stream.sendPart(bytes, async () => {
          const part = await encode(change);
          if (part.length !== bytes) throw new Error("a compaction has removed a previous value");
          await client.write(part);
        });
      }
    } catch (error) {
      // The client discards half a message, and resumes at the same revision.
      client.destroy();
      throw error;
    }
  }

  #position(): Position {
    return this.#call.service.gate.positionFor(callerOf(this.#call));
  }

  /** The header's revision never decreases within a stream. */
  #responseOf(watchId: bigint, revision: number): WatchResponse {
    const reported = this.#stream.report(revision);
    return { ...blank, header: toHeader({ ...this.#position(), revision: reported }), watchId };
  }
}

export const watchMethods: Methods = {
  "/etcdserverpb.Watch/Watch": streaming([WatchRequest, WatchResponse], (requests, send, call) =>
    new WatchCall(send, call).serve(requests),
  ),
};
