/**
 * Passes the record of each request to all who read it: the load report, the log and the tracer.
 * It runs for every request, so an ordinary one must cost only a few additions.
 */
import type { MemberLoad, RequestKind } from "@kvcluster/protocol";
import type { Config } from "../../config/index.ts";
import { type Runtime, Stage } from "../../replica/index.ts";
import type { Authorizer, Identity } from "../authorization.ts";
import { DELAYED_MS, DelayTracker } from "./delay-tracker.ts";
import { LoadTracker, type LoadView } from "./load-tracker.ts";
import { RequestRecord, type RequestSource } from "./request-record.ts";
import { describeRequest, SlowLog } from "./slow-log.ts";
import { addUsage } from "./usage-table.ts";

/** The part of pino's logger that the service uses. */
export interface ServiceLog {
  level: string;
  isLevelEnabled(level: string): boolean;
  debug(fields: object, message: string): void;
  info(fields: object, message: string): void;
  warn(fields: object, message: string): void;
}

export interface MonitorOptions {
  readonly runtime: Runtime;
  readonly log: ServiceLog;
  readonly config: Pick<Config, "monitoring">;
  readonly authorizer: Pick<Authorizer, "tenantOf">;
  /** Gets each finished request of a client that has permissions. Omitted if tracing is off. */
  readonly trace?: ((record: RequestRecord) => void) | undefined;
}

/** A long request is counted while it runs, each time that it has grown by this much. */
const PROGRESS = { bytes: 64 * 1024, rows: 1024 } as const;

/** Whether a request's duration says something about the store's speed. */
function isTimed(kind: RequestKind): boolean {
  return kind !== "stream" && kind !== "admin";
}

export class RequestMonitor {
  readonly #options: MonitorOptions;
  readonly #delays = new DelayTracker();
  readonly #slow: SlowLog;
  readonly #tenants = new WeakMap<Identity, string | null>();
  #load: LoadTracker;

  constructor(options: MonitorOptions) {
    const { runtime, log, config } = options;
    const logsKeys = config.monitoring.keysInLogs === "shown";
    this.#options = options;
    this.#slow = new SlowLog({ runtime, log, logsKeys, tenantOf: this.tenantOf });
    this.#load = new LoadTracker(runtime, this.tenantOf);
  }

  /** Returns the prefix of a client's tenant, or null. */
  readonly tenantOf = (identity: Identity): string | null => {
    if (!this.#tenants.has(identity))
      this.#tenants.set(identity, this.#options.authorizer.tenantOf(identity));
    return this.#tenants.get(identity) ?? null;
  };

  /** The number of slow requests since the start. */
  get slowRequests(): number {
    return this.#slow.total;
  }

  open(source: RequestSource, kind: RequestKind, atMs: number): RequestRecord {
    const record = new RequestRecord(source, kind, atMs);
    if (this.#options.trace !== undefined && isTimed(kind)) record.timeline = [];
    return record;
  }

  /** Counts what a request has cost so far, if that is much. A watch may never end. */
  progress(record: RequestRecord): void {
    const { bytes, rows, counted } = record;
    if (bytes - (counted?.bytes ?? 0) >= PROGRESS.bytes) this.#count(record);
    else if (rows - (counted?.rows ?? 0) >= PROGRESS.rows) this.#count(record);
  }

  /** Reads the record of a request that has ended. */
  finish(record: RequestRecord): void {
    const { log, config, trace } = this.#options;
    const { identity, kind, durationMs, source } = record;
    if (log.isLevelEnabled("debug")) {
      const about = { requestId: source.requestId, subject: identity?.subject ?? null };
      log.debug({ ...describeRequest(record), ...about }, "request");
    }
    if (identity === null) return;
    this.#count(record);
    trace?.(record);
    if (!isTimed(kind)) return;
    if (record.shards !== 0 || durationMs >= DELAYED_MS) this.#delays.add(record);
    if (durationMs >= config.monitoring.slowRequestMs) this.#slow.add(record, identity);
  }

  /** Forgets old requests. Call it every second. */
  tick(): void {
    this.#load.tick(this.#options.runtime.monotonicMs());
  }

  /** Forgets all clients and keys. */
  clear(): void {
    this.#load = new LoadTracker(this.#options.runtime, this.tenantOf);
    this.#slow.clear();
  }

  read(view: LoadView): Omit<MemberLoad, "name" | "shard" | "watches" | "resources"> {
    const delays = view.tenant === null && this.#delays.read(this.#options.runtime.monotonicMs());
    return { ...this.#load.read(view), slow: this.#slow.read(view), ...(delays && { delays }) };
  }

  #count(record: RequestRecord): void {
    const { identity, bytes, rows, conflicts, counted } = record;
    if (identity === null) return;
    const ms = isTimed(record.kind) ? record.durationMs : 0;
    const rangeMs = record.writesRange ? (record.stagesMs[Stage.apply] ?? 0) : 0;
    const usage = { requests: 1, bytes, rows, rangeMs, ms, conflicts };
    record.counted = usage;
    this.#load.add(record, identity, counted ? addUsage({ ...usage }, counted, -1) : usage);
  }
}
