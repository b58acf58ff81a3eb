/**
 * The one record of a request: who has sent it, its keys, its size, and its time in each stage.
 * Metrics, the log of slow requests, the load report and traces all read it. It holds no values.
 */
import type { RequestKind, StageName, StageTimes, Usage } from "@kvcluster/protocol";
import { Stage, type StageTimer } from "../../replica/index.ts";
import type { Peer } from "../audit.ts";
import type { Identity, Permission } from "../authorization.ts";

/** What a transport knows about a request. */
export interface RequestSource {
  /** The method's name: its HTTP method and route, or its gRPC path. */
  readonly name: string;
  readonly peer: Peer;
  /** The ID that an HTTP client gets with its response. */
  readonly requestId?: string;
  /** Returns a header of W3C Trace Context. */
  traceHeader?(name: "traceparent" | "tracestate"): string | undefined;
}

/** Counts finished requests. Implemented by metrics/, and called on the hot path. */
export interface RequestMetrics {
  /** @param route the OpenAPI path or the gRPC path, or "unknown" if there is none */
  finished(
    method: string,
    route: string,
    record: Pick<RequestRecord, "kind" | "code" | "durationMs">,
  ): void;
}

/** The names of the stages, by their numbers. */
export const STAGE_NAMES = [
  "receiving",
  "admission",
  "execution",
  "leader",
  "log",
  "apply",
  "shards",
  "sending",
] as const;

/** Maximum number of stages in a timeline. A long list changes its stage for every page. */
export const TIMELINE_MAX = 24;
const NO_PERMISSIONS: readonly Permission[] = [];

export function noUsage(): { -readonly [Name in keyof Usage]: number } {
  return { requests: 0, bytes: 0, rows: 0, rangeMs: 0, ms: 0, conflicts: 0 };
}

export class RequestRecord implements StageTimer {
  readonly source: RequestSource;
  kind: RequestKind;
  /** The client, or null if it's anonymous or has no permissions. */
  identity: Identity | null = null;
  /** The permissions that the request was granted, which name its keys. */
  permissions: readonly Permission[] = NO_PERMISSIONS;
  /** "OK", "CANCELED" or an error code. Empty until the request has ended. */
  code = "";
  /** The size of what was received and sent. */
  bytes = 0;
  /** The number of keys that were scanned. */
  rows = 0;
  /** Whether applying the request's write scans a range, on every member. */
  writesRange = false;
  /** The number of writes whose condition didn't hold. */
  conflicts = 0;
  /** The shards that the request has needed: bit n is shard n. */
  shards = 0;
  /** When the request and its current stage began, on the monotonic clock. */
  readonly startedAtMs: number;
  enteredAtMs: number;
  stage: Stage = Stage.receiving;
  /** The time in each finished stage. With -0, V8 starts with an array of doubles. */
  readonly stagesMs: number[] = [-0, 0, 0, 0, 0, 0, 0, 0];
  /** The first stages in their order. Null unless requests are traced. */
  timeline: { readonly stage: Stage; readonly fromMs: number; readonly toMs: number }[] | null =
    null;
  /** The part of a long request's usage that the monitor has counted already. */
  counted: Usage | null = null;

  constructor(source: RequestSource, kind: RequestKind, startedAtMs: number) {
    this.source = source;
    this.kind = kind;
    this.startedAtMs = startedAtMs;
    this.enteredAtMs = startedAtMs;
  }

  /** The time from the request's headers to its end. */
  get durationMs(): number {
    return this.enteredAtMs - this.startedAtMs;
  }

  enter(next: Stage, atMs: number): void {
    const { stage, enteredAtMs: fromMs, timeline } = this;
    this.stage = next;
    if (atMs <= fromMs) return;
    this.stagesMs[stage] = (this.stagesMs[stage] ?? 0) + atMs - fromMs;
    this.enteredAtMs = atMs;
    if (timeline === null || timeline.length >= TIMELINE_MAX) return;
    const continued = timeline.at(-1)?.stage === stage ? timeline.pop() : undefined;
    timeline.push({ stage, fromMs: continued?.fromMs ?? fromMs, toMs: atMs });
  }

  visit(shard: number): void {
    this.shards |= 1 << shard;
  }
}

/** Rounds a time to 10 µs. */
export function roundMs(ms: number): number {
  return Math.abs(Math.round(100 * ms) / 100);
}

export function toStageTimes(times: readonly number[]): StageTimes {
  const of = (name: StageName): number => roundMs(times[Stage[name]] ?? 0);
  return {
    receiving: of("receiving"),
    admission: of("admission"),
    execution: of("execution"),
    leader: of("leader"),
    log: of("log"),
    apply: of("apply"),
    shards: of("shards"),
    sending: of("sending"),
  };
}
