/** Reads the keys, history and leases of a running etcd. */

import { hash } from "node:crypto";
import { EventEmitter, once } from "node:events";
import { status } from "@grpc/grpc-js";
import { pause } from "@kvcluster/client/internal";
import {
  type KeyValue,
  LeaseLeasesRequest,
  LeaseLeasesResponse,
  LeaseTimeToLiveRequest,
  LeaseTimeToLiveResponse,
  StatusRequest,
  StatusResponse,
  type WatchCreateRequest,
  type WatchResponse,
} from "@kvcluster/protocol/etcd";
import type { LeaseRecord } from "@kvcluster/protocol/etcd-import";
import { type EtcdClient, EtcdError, mapCalls } from "./etcd-client.ts";
import { bytesOf, isInRange, type Range, rangeOfPrefix, readKey, readKeys } from "./etcd-keys.ts";
import { appendChange, type Changes, HistoryGapError, type Source } from "./source.ts";

const RECONNECT_PAUSE_MS = 250;
const PROGRESS_INTERVAL_MS = 100;
/** Interval of watch progress requests to an old etcd, whose progress can overtake events. */
const OLD_PROGRESS_INTERVAL_MS = 2_000;
/** Maximum size of the changes that are read ahead. A revision is always read in full. */
const READ_AHEAD_BYTES_MAX = 4 * 1024 * 1024;

/**
 * Reports whether this etcd version sends a watch's progress only after all earlier events.
 * Kubernetes requires the same versions for that (apiserver/pkg/storage/feature).
 */
export function hasOrderedProgress(version: string): boolean {
  const [major, minor = 0, patch = 0] = version.split(".").map((part) => Number.parseInt(part, 10));
  return major !== 3 || minor > 5 || (minor === 5 && patch >= 13) || (minor === 4 && patch >= 31);
}

/**
 * Lists the IDs of all leases.
 * @throws EtcdError
 */
export async function listLeases(client: EtcdClient): Promise<readonly bigint[]> {
  const codecs = [LeaseLeasesRequest, LeaseLeasesResponse] as const;
  const { leases } = await client.call("etcdserverpb.Lease/LeaseLeases", codecs, {});
  return leases.map(({ ID }) => ID);
}

function nullIfDenied(error: unknown): null {
  if (error instanceof EtcdError && error.status === status.PERMISSION_DENIED) return null;
  throw error;
}

export class LiveSource implements Source {
  readonly client: EtcdClient;
  readonly range: Range;
  readonly #warn: (text: string) => Promise<void>;

  constructor(client: EtcdClient, range: Range, warn: (text: string) => Promise<void>) {
    this.client = client;
    this.range = range;
    this.#warn = warn;
  }

  async identify(): Promise<string> {
    const { start, end } = this.range;
    const { header } = await readKey(this.client, start, 0n);
    return `etcd ${header?.clusterId.toString(16)} ${hash("sha256", Buffer.concat([start, end]))}`;
  }

  /** Finds the source's oldest uncompacted revision by trying to watch from revision 1. */
  async oldestRevision(): Promise<bigint> {
    try {
      for await (const _ of this.changes(1n)) break;
      return 1n;
    } catch (error) {
      if (error instanceof HistoryGapError) return error.revision;
      throw error;
    }
  }

  /** Gets the newest revision by reading a key in the range, as other keys may be forbidden. */
  async newestRevision(): Promise<bigint> {
    return (await readKey(this.client, this.range.start, 0n)).header?.revision ?? 0n;
  }

  keys(revision: bigint): AsyncGenerator<KeyValue, void, void> {
    return readKeys(this.client, this.range, revision);
  }

  /** Yields the source's changes in batches. A batch has all that arrived since the last one. */
  async *changes(from: bigint, signal?: AbortSignal): AsyncGenerator<Changes, void, void> {
    const closed = new AbortController();
    const stopped = AbortSignal.any(signal ? [signal, closed.signal] : [closed.signal]);
    const queue: Changes[] = [];
    let bytes = 0;
    const progress = new EventEmitter();
    const notify = (): void => void progress.emit("change");
    const close = (): void => {
      closed.abort();
      notify();
    };
    const read = async (): Promise<void> => {
      for await (const changes of this.#follow(from, stopped)) {
        queue.push(changes);
        bytes += bytesOf(changes.revisions.flat());
        notify();
        while (bytes >= READ_AHEAD_BYTES_MAX && !stopped.aborted) await once(progress, "change");
      }
    };
    const reading = read();
    reading.then(close, close);
    try {
      while (!stopped.aborted) {
        const upTo = queue.at(-1)?.upTo;
        const revisions = queue.splice(0).flatMap((changes) => changes.revisions);
        bytes = 0;
        notify();
        if (upTo === undefined) await once(progress, "change");
        else yield { revisions, upTo };
      }
      notify();
      await reading;
    } finally {
      close();
    }
  }

  async leases(ids: readonly bigint[]): Promise<readonly LeaseRecord[]> {
    const all = await listLeases(this.client).catch(nullIfDenied);
    if (all === null)
      await this.#warn("Leases without keys aren't copied: listing them is denied.");
    const known = new Set(ids);
    const others = (all ?? []).filter((id) => !known.has(id));
    const unused = await mapCalls(others, (id) => this.#readLease(id, true).catch(nullIfDenied));
    const used = await mapCalls(ids, (id) => this.#readLease(id, false));
    return [...used, ...unused].filter((lease) => lease !== null);
  }

  async #readLease(ID: bigint, onlyIfUnused: boolean): Promise<LeaseRecord | null> {
    const { TTL, grantedTTL, keys } = await this.client.call(
      "etcdserverpb.Lease/LeaseTimeToLive",
      [LeaseTimeToLiveRequest, LeaseTimeToLiveResponse],
      { ID, keys: onlyIfUnused },
    );
    if (keys.length > 0) return null;
    // Adds a second, because etcd rounds the TTL down and a lease must not end early.
    const remaining = Math.max(0, Math.min(Number(TTL) + 1, Number(grantedTTL)));
    return { ID, TTL: grantedTTL, remainingTTL: BigInt(remaining) };
  }

  /** Watches the source. Asks etcd to fragment responses only if needed, as that costs CPU. */
  async *#follow(from: bigint, signal: AbortSignal): AsyncGenerator<Changes, void, void> {
    let next = from;
    let fragment = false;
    while (!signal.aborted) {
      // Read before each watch, to detect an unreachable source and renew an expired auth token.
      const newest = await this.newestRevision();
      // If the source's revision went back, it was restored, and the watch can't be resumed.
      if (newest < next - 1n) throw new HistoryGapError(newest);
      try {
        for await (const changes of this.#watch(next, signal, fragment)) {
          next = changes.upTo + 1n;
          yield changes;
        }
        fragment = false;
      } catch (error) {
        if (fragment || !(error instanceof EtcdError && error.isTooLong)) throw error;
        fragment = true;
      }
      await pause(RECONNECT_PAUSE_MS, signal);
    }
  }

  /** Whether etcd's version keeps watch progress in order with events. Assumed if it's unknown. */
  async #hasOrderedProgress(): Promise<boolean> {
    const response = await this.client
      .call("etcdserverpb.Maintenance/Status", [StatusRequest, StatusResponse], {})
      .catch(nullIfDenied);
    return response === null || hasOrderedProgress(response.version);
  }

  /** Watches the source. If its etcd is too old to report progress reliably, watches all keys. */
  async *#watch(
    from: bigint,
    signal: AbortSignal,
    fragment: boolean,
  ): AsyncGenerator<Changes, void, void> {
    const isOrdered = await this.#hasOrderedProgress();
    const range = isOrdered ? this.range : rangeOfPrefix(new Uint8Array(0));
    const request = watchFrom(from, range, fragment);
    const progressMs = isOrdered ? PROGRESS_INTERVAL_MS : OLD_PROGRESS_INTERVAL_MS;
    const pending: KeyValue[][] = [];
    let upTo = from - 1n;
    for await (const response of this.client.watch(request, { signal, progressMs })) {
      const revisions = takeWholeRevisions(pending, response);
      const progress =
        response.created || pending.length > 0 ? 0n : (response.header?.revision ?? 0n);
      const trusted = isOrdered || progress === from ? progress : 0n;
      const reached = revisions.at(-1)?.[0]?.modRevision ?? trusted;
      if (reached <= upTo) continue;
      upTo = reached;
      const wanted = revisions.map((kvs) => kvs.filter(({ key }) => isInRange(key, this.range)));
      yield { revisions: wanted, upTo };
      if (fragment && !response.fragment) return;
    }
  }
}

/** Adds a response's events to `pending`, then removes and returns the complete revisions. */
function takeWholeRevisions(pending: KeyValue[][], response: WatchResponse): KeyValue[][] {
  const { events, fragment, canceled, cancelReason, compactRevision } = response;
  if (compactRevision > 0n) throw new HistoryGapError(compactRevision);
  if (canceled) throw new Error(`the source ended the watch: ${cancelReason}`);
  if (events.length === 0) return [];
  for (const { kv } of events) if (kv !== undefined) appendChange(pending, kv);
  return pending.splice(0, pending.length - Number(fragment));
}

function watchFrom(
  startRevision: bigint,
  { start, end }: Range,
  fragment: boolean,
): WatchCreateRequest {
  return {
    key: start,
    rangeEnd: end,
    startRevision,
    progressNotify: false,
    filters: [],
    prevKv: false,
    watchId: 0n,
    fragment,
  };
}
