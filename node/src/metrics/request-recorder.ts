/**
 * Counts finished requests by route, method, code and kind. On the hot path: after the first request
 * to a route, recording one is four lookups and a few additions.
 */
import { type RequestKind, requestKinds } from "@kvcluster/protocol";
import type { RequestMetrics } from "../service/index.ts";
import type { MetricDoc, Sample } from "./definition.ts";
import {
  createDurationHistogram,
  type DurationHistogram,
  type Durations,
  renderHistograms,
  requestBuckets,
} from "./duration-histogram.ts";

export const requestCountDoc: MetricDoc = {
  name: "kvcluster_http_requests_total",
  type: "counter",
  unit: "items",
  labels: ["method", "route", "code"],
  help: "Finished HTTP requests. The label code is the error code, OK, or CANCELED if the client left.",
};

export const requestDurationDoc: MetricDoc = {
  name: "kvcluster_http_request_duration_seconds",
  type: "histogram",
  unit: "seconds",
  labels: ["method", "route"],
  help: "Time from a request's headers to the end of its response.",
};

export const kindDurationDoc: MetricDoc = {
  name: "kvcluster_request_duration_seconds",
  type: "histogram",
  unit: "seconds",
  labels: ["kind"],
  help: `The same time for all APIs, by the kind of request: ${requestKinds.join(", ")}.`,
};

const methods: ReadonlySet<string> = new Set([
  "GET",
  "HEAD",
  "PUT",
  "POST",
  "PATCH",
  "DELETE",
  "OPTIONS",
]);

/** Maximum number of route labels, more than the API has. Further ones count as `unknown`. */
export const REQUEST_ROUTES_MAX = 128;
/** Maximum number of code labels, more than there are errors. Further ones count as `other`. */
export const REQUEST_CODES_MAX = 128;

interface Counts {
  readonly method: string;
  readonly route: string;
  readonly duration: DurationHistogram;
  readonly codes: Map<string, number>;
}

/** The number of requests since startup, by kind. */
export interface RequestTotals {
  readonly reads: number;
  readonly writes: number;
  readonly transactions: number;
  /** The durations of writes and transactions. */
  readonly writeDurations: Durations;
}

type KindHistograms = ReadonlyMap<RequestKind, DurationHistogram>;

function makeKindHistograms(labels: Sample["labels"]): KindHistograms {
  const shared = { name: kindDurationDoc.name, buckets: requestBuckets };
  const make = (kind: RequestKind) =>
    createDurationHistogram({ ...shared, labels: { kind, ...labels } });
  return new Map(requestKinds.map((kind) => [kind, make(kind)]));
}

function sumUp(kinds: KindHistograms): RequestTotals {
  const countOf = (kind: RequestKind): number => kinds.get(kind)?.count() ?? 0;
  const cellsOf = (kind: RequestKind) => kinds.get(kind)?.read().cells ?? [];
  const transactions = cellsOf("transaction");
  const cells = cellsOf("write").map((cell, at) => cell + (transactions[at] ?? 0));
  return {
    reads: countOf("read") + countOf("list"),
    writes: countOf("write"),
    transactions: countOf("transaction"),
    writeDurations: { bounds: requestBuckets, cells },
  };
}

export interface RequestRecorder extends RequestMetrics {
  readTotals(): RequestTotals;
  readCounts(): readonly Sample[];
  renderDurations(): string;
}

function makeCounts(method: string, route: string, labels: Sample["labels"]): Counts {
  const duration = createDurationHistogram({
    name: requestDurationDoc.name,
    labels: { method, route, ...labels },
    buckets: requestBuckets,
  });
  return { method, route, duration, codes: new Map() };
}

/**
 * Creates a recorder.
 * @param labels added to the histograms, which bypass the registry
 */
export function createRequestRecorder(labels: Sample["labels"] = {}): RequestRecorder {
  const routes = new Map<string, Map<string, Counts>>();
  const kinds = makeKindHistograms(labels);

  function addRoute(route: string): Map<string, Counts> {
    // A path that a client invents must never become a label (prometheus.io, "Instrumentation").
    const name = routes.size < REQUEST_ROUTES_MAX ? route : "unknown";
    const known = routes.get(name) ?? new Map<string, Counts>();
    routes.set(name, known);
    return known;
  }

  function addCounts(byMethod: Map<string, Counts>, method: string, route: string): Counts {
    const counts = byMethod.get(method) ?? makeCounts(method, route, labels);
    byMethod.set(method, counts);
    return counts;
  }

  function findCounts(route: string, method: string): Counts {
    const known = routes.get(route)?.get(method);
    if (known !== undefined) return known;
    const byMethod = addRoute(route);
    const label = routes.get(route) === byMethod ? route : "unknown";
    return addCounts(byMethod, methods.has(method) ? method : "other", label);
  }

  const allCounts = (): Counts[] =>
    [...routes.values()].flatMap((byMethod) => [...byMethod.values()]);

  return {
    finished: (method, route, { kind, code, durationMs }) => {
      const { duration, codes } = findCounts(route, method);
      duration.observe(durationMs / 1000);
      kinds.get(kind)?.observe(durationMs / 1000);
      const before = codes.get(code);
      if (before === undefined && codes.size >= REQUEST_CODES_MAX) {
        codes.set("other", (codes.get("other") ?? 0) + 1);
      } else {
        codes.set(code, (before ?? 0) + 1);
      }
    },
    readTotals: () => sumUp(kinds),
    readCounts: () =>
      allCounts().flatMap(({ method, route, codes }) =>
        [...codes].map(([code, value]) => ({ labels: { method, route, code }, value })),
      ),
    renderDurations: () =>
      [
        renderHistograms(
          requestDurationDoc,
          allCounts().map(({ duration }) => duration),
        ),
        renderHistograms(kindDurationDoc, kinds.values()),
      ].join("\n"),
  };
}
