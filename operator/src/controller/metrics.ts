/** The operator's Prometheus metrics. `docs/reference/operator.md` is generated from them. */
import { Counter, collectDefaultMetrics, Gauge, Histogram, Registry } from "prom-client";
import { conditionTypes, type KVClusterStatus } from "../model/index.ts";
import type { ClusterKey } from "../reconcile/index.ts";

export interface OperatorMetricDoc {
  readonly name: string;
  readonly type: "counter" | "gauge" | "histogram";
  readonly labels: readonly string[];
  readonly help: string;
}

function gauge(name: string, labels: readonly string[], help: string): OperatorMetricDoc {
  return {
    name: `kvcluster_operator_${name}`,
    type: "gauge",
    labels,
    help,
  };
}

function counter(name: string, labels: readonly string[], help: string): OperatorMetricDoc {
  return {
    ...gauge(name, labels, help),
    type: "counter",
  };
}

function histogram(name: string, labels: readonly string[], help: string): OperatorMetricDoc {
  return {
    ...gauge(name, labels, help),
    type: "histogram",
  };
}

const cluster = ["cluster_namespace", "cluster"];

type MetricTable = Readonly<Record<MetricKey, OperatorMetricDoc>>;
type MetricKey =
  | "build"
  | "leader"
  | "reconciles"
  | "reconcileSeconds"
  | "failures"
  | "actions"
  | "queueDepth"
  | "queueInProgress"
  | "queueLongest"
  | "queueRetries"
  | "condition"
  | "lastSuccess"
  | "kubeRequests"
  | "kubeRequestSeconds"
  | "watchOpen"
  | "watchContact"
  | "watchObjects"
  | "relists"
  | "watchFailures";

export const metricTable: MetricTable = {
  build: gauge("build_info", ["version"], "1, with the operator's version"),
  leader: gauge("leader", [], "1 if this process holds the Lease"),
  reconciles: counter(
    "reconciles_total",
    ["result"],
    "Reconciles by result: `ok`, `failed` (an action failed and will be retried), `gone` (the " +
      "KVCluster was deleted), `error` (it couldn't be read, or a bug)",
  ),
  reconcileSeconds: histogram("reconcile_duration_seconds", [], "Duration of reconciles"),
  failures: counter("failures_total", ["code"], "Failed actions, by error code"),
  actions: counter(
    "actions_total",
    [],
    "Executed actions: changes to Kubernetes objects and to clusters",
  ),
  queueDepth: gauge("queue_depth", [], "KVClusters that wait for a worker"),
  queueInProgress: gauge("queue_in_progress", [], "KVClusters that are being reconciled"),
  queueLongest: gauge("queue_longest_running_seconds", [], "Age of the oldest running reconcile"),
  queueRetries: counter("queue_retries_total", [], "Reconciles that were requeued with backoff"),
  condition: gauge(
    "cluster_condition",
    [...cluster, "condition"],
    "Each condition of the KVCluster: 1 True, 0 False, -1 Unknown. A parent reports for its shards",
  ),
  lastSuccess: gauge(
    "cluster_last_success_timestamp_seconds",
    cluster,
    "Time of the KVCluster's last successful reconcile; 0 if this process has had none",
  ),
  kubeRequests: counter(
    "kube_requests_total",
    ["method", "resource", "status"],
    "Requests to the API server; status 0: no response",
  ),
  kubeRequestSeconds: histogram(
    "kube_request_duration_seconds",
    ["method"],
    "Duration of requests to the API server",
  ),
  watchOpen: gauge("watch_open", ["kind"], "Watches that are open"),
  watchContact: gauge(
    "watch_contact_age_seconds",
    ["kind"],
    "Time since the watch last received data. Above 300, the operator isn't ready",
  ),
  watchObjects: gauge("watch_objects", ["kind"], "Objects in the cache"),
  relists: counter(
    "relists_total",
    ["kind", "reason"],
    "Full lists by reason: `start`, `gone` (the resource version expired), `periodic`",
  ),
  watchFailures: counter("watch_failures_total", ["kind"], "Lists and watches that failed"),
};

/** The sources of the metrics that are read at each scrape. */
export interface MetricSources {
  readonly queue: () => {
    readonly depth: number;
    readonly inProgress: number;
    readonly longestMs: number;
  } | null;
  readonly watches: () => readonly {
    readonly kind: string;
    readonly objects: number;
    readonly contactAgeMs: number | null;
  }[];
}

export interface KubeResponse {
  readonly method: string;
  readonly resource: string;
  /** The HTTP status, or 0 if there was no response. */
  readonly status: number;
  readonly durationMs: number;
}

type ReconcileOutcome = "ok" | "failed" | "gone" | "error";

/** Buckets, from a reconcile on cached data to one that waits for several slow nodes. */
const SECONDS = [0.005, 0.02, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60];
const conditionValue = { True: 1, False: 0, Unknown: -1 } as const;

export class OperatorMetrics {
  readonly registry: Registry = new Registry();
  readonly #counters = new Map<MetricKey, Counter>();
  readonly #gauges = new Map<MetricKey, Gauge>();
  readonly #histograms = new Map<MetricKey, Histogram>();

  constructor(version: string, sources: MetricSources) {
    collectDefaultMetrics({ register: this.registry });
    for (const key of Object.keys(metricTable)) if (isMetricKey(key)) this.#create(key);
    this.#gauge("build").set({ version }, 1);
    this.#collect("queueDepth", (gauge) => gauge.set(sources.queue()?.depth ?? 0));
    this.#collect("queueInProgress", (gauge) => gauge.set(sources.queue()?.inProgress ?? 0));
    this.#collect("queueLongest", (gauge) => gauge.set((sources.queue()?.longestMs ?? 0) / 1_000));
    this.#collect("watchContact", (gauge) => {
      gauge.reset();
      for (const { kind, contactAgeMs } of sources.watches()) {
        if (contactAgeMs !== null) gauge.set({ kind }, contactAgeMs / 1_000);
      }
    });
    this.#collect("watchObjects", (gauge) => {
      gauge.reset();
      for (const { kind, objects } of sources.watches()) gauge.set({ kind }, objects);
    });
  }

  get contentType(): string {
    return this.registry.contentType;
  }

  async render(): Promise<string> {
    return await this.registry.metrics();
  }

  setLeader(isLeader: boolean): void {
    this.#gauge("leader").set(isLeader ? 1 : 0);
  }

  noteReconcile(result: ReconcileOutcome, durationMs: number): void {
    this.#counter("reconciles").inc({ result });
    this.#histograms.get("reconcileSeconds")?.observe(durationMs / 1_000);
  }

  noteFailure(code: string): void {
    this.#counter("failures").inc({ code });
  }

  noteActions(count: number): void {
    this.#counter("actions").inc(count);
  }

  noteRetry(): void {
    this.#counter("queueRetries").inc();
  }

  /**
   * Records a cluster's status.
   * @param succeededAt epoch ms, or null if the reconcile failed
   */
  noteCluster(key: ClusterKey, status: KVClusterStatus, succeededAt: number | null): void {
    const labels = labelsOf(key);
    // The Archiving and Restorable conditions disappear when `spec.backup` is removed.
    for (const condition of conditionTypes)
      this.#gauge("condition").remove({ ...labels, condition });
    for (const { type, status: value } of status.conditions ?? []) {
      this.#gauge("condition").set({ ...labels, condition: type }, conditionValue[value]);
    }
    this.noteAttempt(key, succeededAt);
  }

  /** Records only whether the cluster's reconcile succeeded. */
  noteAttempt(key: ClusterKey, succeededAt: number | null): void {
    const gauge = this.#gauge("lastSuccess");
    if (succeededAt === null) gauge.inc(labelsOf(key), 0);
    else gauge.set(labelsOf(key), succeededAt / 1_000);
  }

  forgetCluster(key: ClusterKey): void {
    const labels = labelsOf(key);
    for (const condition of conditionTypes) {
      this.#gauge("condition").remove({ ...labels, condition });
    }
    this.#gauge("lastSuccess").remove(labels);
  }

  noteKubeResponse({ method, resource, status, durationMs }: KubeResponse): void {
    this.#counter("kubeRequests").inc({ method, resource, status: String(status) });
    this.#histograms.get("kubeRequestSeconds")?.observe({ method }, durationMs / 1_000);
  }

  noteRelist(kind: string, reason: string): void {
    this.#counter("relists").inc({ kind, reason });
  }

  noteWatch(kind: string, isOpen: boolean): void {
    this.#gauge("watchOpen").inc({ kind }, isOpen ? 1 : -1);
  }

  noteWatchFailure(kind: string): void {
    this.#counter("watchFailures").inc({ kind });
  }

  #create(key: MetricKey): void {
    const { name, type, labels, help } = metricTable[key];
    const options = { name, help, labelNames: [...labels], registers: [this.registry] };
    if (type === "counter") this.#counters.set(key, new Counter(options));
    else if (type === "gauge") this.#gauges.set(key, new Gauge(options));
    else this.#histograms.set(key, new Histogram({ ...options, buckets: SECONDS }));
  }

  /** Defines a gauge that is computed at each scrape. */
  #collect(key: MetricKey, collect: (gauge: Gauge) => void): void {
    const { name, labels, help } = metricTable[key];
    this.registry.removeSingleMetric(name);
    const gauge: Gauge = new Gauge({
      name,
      help,
      labelNames: [...labels],
      registers: [this.registry],
      collect: () => collect(gauge),
    });
    this.#gauges.set(key, gauge);
  }

  #counter(key: MetricKey): Counter {
    return present(this.#counters.get(key), key);
  }

  #gauge(key: MetricKey): Gauge {
    return present(this.#gauges.get(key), key);
  }
}

function isMetricKey(key: string): key is MetricKey {
  return Object.hasOwn(metricTable, key);
}

function present<T>(metric: T | undefined, key: MetricKey): T {
  if (metric === undefined) throw new TypeError(`metric ${key} is of another type`);
  return metric;
}

function labelsOf({ namespace, name }: ClusterKey): Record<string, string> {
  return {
    cluster_namespace: namespace,
    cluster: name,
  };
}
