/**
 * Logs slow requests, like etcd's "apply request took too long", and keeps the latest for reports.
 * Both are limited for each client, so that the slow requests of one can't hide those of another.
 */
import type { SlowRequest } from "@kvcluster/protocol";
import type { Runtime } from "../../replica/index.ts";
import type { Identity } from "../authorization.ts";
import { clientKey } from "../context.ts";
import { namesOf, nameToJson } from "./key-groups.ts";
import { describeClient, isVisibleIn, type LoadView } from "./load-tracker.ts";
import { type RequestRecord, roundMs, toStageTimes } from "./request-record.ts";

/** Maximum number of slow requests that are logged and kept in each second. */
export const SLOW_LINES_MAX = 10;
/** The bounds on the requests that are kept. */
export const KEPT = { count: 128, ms: 600_000, reported: 32 } as const;
const EVERYTHING: LoadView = { tenant: null, isRelative: false };

interface SlowLogOptions {
  readonly runtime: Runtime;
  readonly log: { warn(fields: object, message: string): void };
  readonly logsKeys: boolean;
  tenantOf(identity: Identity): string | null;
}

type Description = Pick<
  SlowRequest,
  "method" | "kind" | "code" | "bytes" | "rows" | "ms" | "stages"
>;

interface Entry {
  readonly identity: Identity;
  readonly tenant: string | null;
  readonly address: string;
  readonly endedAtMs: number;
  /** The first key, after the tenant's prefix. */
  readonly name: string | undefined;
  readonly request: Description & { readonly at: number };
}

/** Returns the fields that describe a finished request, without its client and its keys. */
export function describeRequest(record: RequestRecord): Description {
  const { source, kind, code, bytes, rows } = record;
  const times = { ms: roundMs(record.durationMs), stages: toStageTimes(record.stagesMs) };
  return { method: source.name, kind, code, bytes, rows, ...times };
}

function keyOf({ tenant, name }: Entry, view: LoadView) {
  return name !== undefined && nameToJson(view.isRelative ? "" : (tenant ?? ""), name);
}

export class SlowLog {
  /** The number of slow requests since the start, including those that weren't logged. */
  total = 0;
  readonly #options: SlowLogOptions;
  #entries: Entry[] = [];
  /** The current second, and the longest duration that was logged in it for each client. */
  #second = { number: -1, lines: 0, longestMs: new Map<string, number>() };
  #suppressed = 0;

  constructor(options: SlowLogOptions) {
    this.#options = options;
  }

  add(record: RequestRecord, identity: Identity): void {
    this.total += 1;
    if (!this.#admits(record, clientKey(identity))) {
      this.#suppressed += 1;
      return;
    }
    const { runtime, log, logsKeys, tenantOf } = this.#options;
    const { peer, requestId } = record.source;
    const client = { identity, tenant: tenantOf(identity), address: peer.remoteAddress ?? "" };
    const [name] = namesOf(record.permissions, Buffer.byteLength(client.tenant ?? "")).keys();
    const described = describeRequest(record);
    const request = { ...described, at: runtime.wallMs() };
    const entry = { ...client, name, request, endedAtMs: record.enteredAtMs };
    if (this.#entries.push(entry) > KEPT.count) this.#dropOne();
    const about = { ...described, ...describeClient(client, EVERYTHING), requestId };
    const key = logsKeys && keyOf(entry, EVERYTHING);
    log.warn({ ...about, ...key, suppressed: this.#suppressed }, "slow request");
    this.#suppressed = 0;
  }

  /** Returns the recent slow requests, the latest first. */
  read(view: LoadView): readonly SlowRequest[] {
    const sinceMs = this.#options.runtime.monotonicMs() - KEPT.ms;
    return this.#entries
      .filter((entry) => entry.endedAtMs >= sinceMs && isVisibleIn(view, entry))
      .slice(-KEPT.reported)
      .reverse()
      .map((one) => ({ ...one.request, ...describeClient(one, view), ...keyOf(one, view) }));
  }

  clear(): void {
    this.#entries = [];
  }

  /** Admits a client's first request in each second, and any that takes twice as long as that. */
  #admits({ enteredAtMs, durationMs }: RequestRecord, client: string): boolean {
    const number = Math.floor(enteredAtMs / 1000);
    if (number > this.#second.number) this.#second = { number, lines: 0, longestMs: new Map() };
    const second = this.#second;
    if (second.lines >= SLOW_LINES_MAX) return false;
    if (durationMs < 2 * (second.longestMs.get(client) ?? 0)) return false;
    second.lines += 1;
    second.longestMs.set(client, durationMs);
    return true;
  }

  /** Drops the oldest request of the tenant that has the most. */
  #dropOne(): void {
    const groups = [...Map.groupBy(this.#entries, ({ tenant }) => tenant).values()];
    const [oldest] = groups.reduce((most, one) => (one.length > most.length ? one : most));
    this.#entries = this.#entries.filter((entry) => entry !== oldest);
  }
}
