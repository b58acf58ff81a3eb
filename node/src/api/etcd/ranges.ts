/** Range and RangeStream: sorted, filtered and of any length, read in pages of one revision. */
import {
  type KeyValue,
  RangeRequest_SortOrder as Order,
  RangeRequest,
  RangeResponse,
  RangeStreamResponse,
  type ResponseHeader,
  RangeRequest_SortTarget as Target,
} from "@kvcluster/protocol/etcd";
import { LRUCache } from "lru-cache";
import type {
  Consistency,
  KeyOfRange,
  KeyRange,
  Position,
  RangePage,
  Service,
  TaskQueue,
} from "../../service/index.ts";
import {
  type Call,
  callerOf,
  etcdError,
  etcdErrors,
  GrpcError,
  hasLeft,
  type Method,
  statusCodes,
  streaming,
  unary,
} from "../rpc/index.ts";
import { fromRevision, isEmpty, toHeader, toKeyValue, toRange } from "./keys.ts";

/** Lists that clients read at the same time. */
const LISTS_MAX = 1000;

interface Rest {
  readonly revision: number;
  readonly start: Uint8Array;
  readonly end: Uint8Array;
}

function nameOf({ revision, start, end }: Rest): string {
  const [from, to] = [start, end].map((key) => Buffer.from(key).toString("base64"));
  return `${revision} ${from} ${to}`;
}

/**
 * Caches how many keys follow a page. Clients read long lists page by page, and each response has
 * the number of all remaining keys. Counting them each time would take longer than the list.
 */
class Counts {
  readonly #known = new LRUCache<string, number>({ max: LISTS_MAX });

  /** Returns undefined if the previous page wasn't read recently. */
  find(rest: Rest): number | undefined {
    return this.#known.get(nameOf(rest));
  }

  keep(rest: Rest, keys: number): void {
    this.#known.set(nameOf(rest), keys);
  }
}

const byService = new WeakMap<Service, Counts>();

/** The counts of one store, shared by all transports. */
function countsOf(service: Service): Counts {
  let counts = byService.get(service);
  if (counts === undefined) {
    counts = new Counts();
    byService.set(service, counts);
  }
  return counts;
}

/** What a key takes in memory beside its bytes. */
const KEY_OVERHEAD_BYTES = 256;
/** One response can take 1/32 of the memory budget, so that several fit at a time. */
const BUDGET_DIVISOR = 32;

/** What a client asks for, beside the keys. */
type Shape = Pick<
  RangeRequest,
  | "limit"
  | "sortOrder"
  | "sortTarget"
  | "keysOnly"
  | "countOnly"
  | "minModRevision"
  | "maxModRevision"
  | "minCreateRevision"
  | "maxCreateRevision"
>;

function hasFilters(shape: Shape): boolean {
  return [
    shape.minModRevision,
    shape.maxModRevision,
    shape.minCreateRevision,
    shape.maxCreateRevision,
  ].some((bound) => bound !== 0n);
}

/** Whether the keys are wanted as the store has them: all, from the first to the last. */
function isPlain(shape: Shape): boolean {
  return shape.sortTarget === Target.KEY && shape.sortOrder !== Order.DESCEND && !hasFilters(shape);
}

function within(value: bigint, min: bigint, max: bigint): boolean {
  return (min === 0n || value >= min) && (max === 0n || value <= max);
}

function passes({ modRevision, createRevision }: KeyValue, shape: Shape): boolean {
  return (
    within(modRevision, shape.minModRevision, shape.maxModRevision) &&
    within(createRevision, shape.minCreateRevision, shape.maxCreateRevision)
  );
}

function compareBigint(one: bigint, other: bigint): number {
  return one < other ? -1 : Number(one > other);
}

const comparisons: Readonly<Record<Target, (one: KeyValue, other: KeyValue) => number>> = {
  [Target.KEY]: (one, other) => Buffer.compare(one.key, other.key),
  [Target.VERSION]: (one, other) => compareBigint(one.version, other.version),
  [Target.CREATE]: (one, other) => compareBigint(one.createRevision, other.createRevision),
  [Target.MOD]: (one, other) => compareBigint(one.modRevision, other.modRevision),
  [Target.VALUE]: (one, other) => Buffer.compare(one.value, other.value),
};

function orderOf({ sortTarget, sortOrder }: Shape): (one: KeyValue, other: KeyValue) => number {
  const compare = comparisons[sortTarget];
  return sortOrder === Order.DESCEND ? (one, other) => compare(other, one) : compare;
}

/** Enumerations are open: clients may send any number. @throws GrpcError */
export function checkOrder({ sortOrder, sortTarget }: Shape): void {
  const isKnown = sortTarget in comparisons && Object.values<number>(Order).includes(sortOrder);
  if (!isKnown) throw etcdError(etcdErrors.unknownOrder);
}

/** Whether the values needn't be read. */
export function skipsValues({ keysOnly, countOnly, sortTarget }: Shape): boolean {
  return (keysOnly || countOnly) && sortTarget !== Target.VALUE;
}

/** Filters, sorts and cuts all keys of a range, as etcd does. Pure. */
export function arrange(all: readonly KeyValue[], shape: Shape): Omit<RangeResponse, "header"> {
  const chosen = hasFilters(shape) ? all.filter((one) => passes(one, shape)) : [...all];
  if (!isPlain(shape)) chosen.sort(orderOf(shape));
  const limit = shape.limit > 0n ? Number(shape.limit) : chosen.length;
  const kvs = shape.countOnly ? [] : chosen.slice(0, limit);
  return {
    kvs: shape.keysOnly ? kvs.map((one) => ({ ...one, value: new Uint8Array(0) })) : kvs,
    more: !shape.countOnly && chosen.length > limit,
    count: BigInt(all.length),
  };
}

/** Decrypts only the values that the response has: a lock's contender asks for one of hundreds. */
export function arrangeLazily(
  keys: readonly KeyOfRange[],
  request: Shape,
): Omit<RangeResponse, "header"> {
  const needsAll = request.sortTarget === Target.VALUE;
  const byKeyValue = new Map(keys.map((key) => [toKeyValue(key, !needsAll), key]));
  const arranged = arrange([...byKeyValue.keys()], request);
  if (needsAll || skipsValues(request)) return arranged;
  const kvs = arranged.kvs.map((kv) => ({ ...kv, value: byKeyValue.get(kv)?.value() ?? kv.value }));
  return { ...arranged, kvs };
}

interface Page {
  readonly kvs: readonly KeyValue[];
  /** Number of keys that were read, including those that `Reading.candidates` dropped. */
  readonly scanned: number;
  readonly revision: number;
  readonly more: boolean;
  /** Of the whole range, with the first page only. */
  readonly count: number;
}

interface Reading {
  readonly range: KeyRange & { readonly end: Uint8Array };
  readonly keysOnly: boolean;
  /** null: all keys. */
  readonly limit: number | null;
  /** Count all keys, also those beyond the limit. */
  readonly counts: boolean;
  /** Selects the keys that may end up in the response. Default: all. */
  readonly candidates?: Shape;
}

function successor(key: Uint8Array): Uint8Array {
  return Buffer.concat([key, Buffer.alloc(1)]);
}

function consistencyOf({ revision, serializable }: RangeRequest): Consistency {
  return {
    revision: revision > 0n ? fromRevision(revision) : null,
    stale: serializable ? { maxAgeMs: null } : null,
  };
}

async function readOne(request: RangeRequest, call: Call): Promise<Page> {
  const { key, keysOnly } = request;
  const asked = consistencyOf(request);
  const { found, revision } = await call.service.keys.get(callerOf(call), { key, ...asked });
  if (found !== null) {
    const kvs = [toKeyValue({ key, ...found }, keysOnly)];
    return { kvs, scanned: 1, revision, more: false, count: 1 };
  }
  // The revision of a get that finds nothing can be too low, and clients watch from it on.
  const range = { start: key, end: successor(key) };
  const reading = { range, keysOnly, limit: 1, counts: false };
  for await (const page of readPages(request, reading, call)) return page;
  throw noPage();
}

function noPage(): Error {
  return new Error("a range has at least one page");
}

/** All pages as of the revision of the first one. */
async function* readPages(
  request: RangeRequest,
  { range, keysOnly, limit, counts, candidates }: Reading,
  call: Call,
): AsyncGenerator<Page> {
  let { revision, stale } = consistencyOf(request);
  const { start, end } = range;
  let from = start;
  let left = limit ?? Number.POSITIVE_INFINITY;
  for (let isFirst = true; ; isFirst = false) {
    if (call.client.destroyed) throw hasLeft();
    const toPage = async ({ rows, count, more, ...page }: RangePage) => ({
      kvs: candidates
        ? arrangeLazily(rows, candidates).kvs
        : rows.map((row) => toKeyValue(row, keysOnly)),
      scanned: rows.length,
      lastKey: rows.at(-1)?.key,
      revision: page.revision,
      more,
      count: count?.keys ?? 0,
    });
    const page = await call.service.keys.range(
      callerOf(call),
      {
        start,
        end,
        from,
        revision,
        stale,
        limit: Math.min(left, Number.MAX_SAFE_INTEGER),
        keysOnly,
        counts: isFirst && counts ? "all" : false,
        delimiter: null,
      },
      toPage,
    );
    left -= page.scanned;
    yield page;
    if (page.lastKey === undefined || !page.more || left <= 0) return;
    revision = page.revision;
    stale = null;
    from = successor(page.lastKey);
  }
}

const nothing = { kvs: [], more: false, count: 0n } as const;

function bytesOf(kvs: readonly KeyValue[]): number {
  return kvs.reduce(
    (sum, { key, value }) => sum + key.length + value.length + KEY_OVERHEAD_BYTES,
    0,
  );
}

/** Removes and returns the keys that sort behind the limit. */
function dropSurplus(kvs: KeyValue[], shape: Shape): readonly KeyValue[] {
  if (shape.limit <= 0n || kvs.length <= shape.limit) return [];
  return kvs.sort(orderOf(shape)).splice(Number(shape.limit));
}

/** All pages in one. @throws GrpcError, ApiError when this node has no memory for that */
async function collect(request: RangeRequest, reading: Reading, call: Call): Promise<Page> {
  const { start, end } = reading.range;
  const known = countsOf(call.service).find({ revision: Number(request.revision), start, end });
  const counts = reading.counts && known === undefined;
  const kvs: KeyValue[] = [];
  let [count, scanned, revision, more, bytes] = [known ?? 0, 0, 0, false, 0];
  for await (const page of readPages(request, { ...reading, counts }, call)) {
    revision = page.revision;
    count ||= page.count;
    scanned += page.scanned;
    more = page.more;
    // One by one: a page can have more keys than a call takes arguments.
    for (const one of page.kvs) kvs.push(one);
    const dropped = reading.candidates ? dropSurplus(kvs, reading.candidates) : [];
    const addedBytes = bytesOf(page.kvs) - bytesOf(dropped);
    if (addedBytes < 0) call.release(-addedBytes);
    else call.hold(addedBytes);
    bytes += addedBytes;
    if (bytes > call.limits.memoryBudgetBytes / BUDGET_DIVISOR) throw tooLong(bytes);
  }
  const last = kvs.at(-1);
  if (!more || last === undefined)
    return { kvs, scanned, count: Math.max(count, scanned), revision, more };
  countsOf(call.service).keep({ revision, start: successor(last.key), end }, count - kvs.length);
  return { kvs, scanned, count, revision, more };
}

/**
 * Clients watch from the header's revision on, so it's the one that was read. A read of an
 * earlier revision reports the store's.
 * @param before where the node was when it began to read
 */
function headerOf(before: Position, { revision }: RangeRequest, read: number): ResponseHeader {
  return toHeader({ ...before, revision: revision > 0n ? Math.max(before.revision, read) : read });
}

/**
 * Where this node is before it reads. An earlier revision may have been compacted, which this node
 * must have heard of. Other reads wait for the cluster by themselves.
 */
async function begin({ revision, serializable }: RangeRequest, call: Call): Promise<Position> {
  const { gate } = call.service;
  if (serializable || revision <= 0n) return gate.positionFor(callerOf(call));
  return await gate.newestPositionFor(callerOf(call));
}

/** The header for a range that can hold no key. Its revision is checked like any other. */
async function readNothing(request: RangeRequest, call: Call): Promise<ResponseHeader> {
  const consistency = consistencyOf(request);
  return toHeader(await call.service.gate.positionAt(callerOf(call), consistency));
}

/**
 * Selects the best keys so far, and one more, which shows whether the response is cut. The sort is
 * stable, so sorting these again with those of the next page gives the result for both.
 */
function candidatesOf(request: RangeRequest): Shape {
  const limit = request.limit > 0n ? request.limit + 1n : 0n;
  return { ...request, limit, keysOnly: skipsValues(request) };
}

export async function respondToRange(request: RangeRequest, call: Call): Promise<RangeResponse> {
  const range = toRange(request.key, request.rangeEnd);
  checkOrder(request);
  if (isEmpty(range)) return { header: await readNothing(request, call), ...nothing };
  const before = await begin(request, call);
  const { start, end } = range;
  if (end === null) {
    const { kvs, revision } = await readOne(request, call);
    return { header: headerOf(before, request, revision), ...arrange(kvs, request) };
  }
  const plain = isPlain(request);
  const limit = plain && request.limit > 0n ? Number(request.limit) : null;
  // As in etcd, filters don't affect the count.
  const counted = request.countOnly;
  const reading = {
    range: { start, end },
    keysOnly: skipsValues(request),
    limit: counted ? 1 : limit,
    counts: counted || limit !== null,
    ...(!(plain || counted) && { candidates: candidatesOf(request) }),
  };
  const { kvs, count, revision, more } = await collect(request, reading, call);
  const header = headerOf(before, request, revision);
  if (counted) return { header, ...nothing, count: BigInt(count) };
  if (plain) return { header, kvs, more, count: BigInt(count) };
  return { header, ...arrange(kvs, request), count: BigInt(count) };
}

/** A few milliseconds' work. */
const KEYS_PER_TASK = 2_000;

/** Encoded messages that follow each other are one, with the lists of all. */
export async function encodeRange(response: RangeResponse, queue: TaskQueue): Promise<Uint8Array> {
  const { kvs, ...about } = response;
  if (kvs.length <= KEYS_PER_TASK) return RangeResponse.encode(response);
  const pieces = [RangeResponse.encode({ ...about, kvs: [] })];
  for (let at = 0; at < kvs.length; at += KEYS_PER_TASK) {
    const part = { ...nothing, header: undefined, kvs: kvs.slice(at, at + KEYS_PER_TASK) };
    pieces.push(await queue.run(() => RangeResponse.encode(part)));
  }
  return Buffer.concat(pieces);
}

function tooLong(bytes: number): GrpcError {
  return new GrpcError(
    statusCodes.resourceExhausted,
    `kvcluster: the range has more than ${bytes} bytes: read it with a limit, or with RangeStream`,
  );
}

/** Pages as they are read; what concerns the whole range comes with the last one. */
async function streamRange(
  requests: AsyncIterable<RangeRequest>,
  send: (response: RangeStreamResponse) => Promise<void>,
  call: Call,
): Promise<void> {
  for await (const request of requests) {
    if (!isPlain(request)) {
      const detail = "RangeStream has neither orders nor filters";
      throw new GrpcError(statusCodes.unimplemented, detail);
    }
    const range = toRange(request.key, request.rangeEnd);
    const { start, end } = range;
    if (isEmpty(range) || end === null || request.countOnly) {
      await send({ rangeResponse: await respondToRange(request, call) });
      return;
    }
    const before = await begin(request, call);
    const { keysOnly } = request;
    const limit = request.limit > 0n ? Number(request.limit) : null;
    const known = countsOf(call.service).find({ revision: Number(request.revision), start, end });
    const counts = limit !== null && known === undefined;
    const reading = { range: { start, end }, keysOnly, limit, counts };
    let [count, sent] = [known ?? 0, 0];
    let last: Page | null = null;
    for await (const page of readPages(request, reading, call)) {
      call.hold(bytesOf(page.kvs));
      if (last !== null) {
        await send({ rangeResponse: { ...nothing, header: undefined, kvs: last.kvs } });
        call.release(bytesOf(last.kvs));
      }
      last = page;
      count ||= page.count;
      sent += page.kvs.length;
    }
    if (last === null) throw noPage();
    const { kvs, more, revision } = last;
    const lastKey = kvs.at(-1)?.key;
    if (more && lastKey !== undefined) {
      countsOf(call.service).keep({ revision, start: successor(lastKey), end }, count - sent);
    }
    const header = headerOf(before, request, revision);
    await send({ rangeResponse: { header, kvs, more, count: BigInt(Math.max(count, sent)) } });
    return;
  }
}

export const rangeMethods: Readonly<Record<string, Method>> = {
  "/etcdserverpb.KV/Range": unary([RangeRequest, RangeResponse], respondToRange, {
    encode: (response, { service }) => encodeRange(response, service.scheduler.bodies),
  }),
  // It ends by itself, unless its client doesn't read.
  "/etcdserverpb.KV/RangeStream": streaming([RangeRequest, RangeStreamResponse], streamRange, {
    isStream: false,
    streams: "responses",
  }),
};
