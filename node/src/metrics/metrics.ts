/**
 * The metrics of one node. They are read from its components at each scrape, except durations,
 * which are recorded as they happen. This file owns the only registry; nothing is registered
 * globally.
 */
import type { MemberHistory } from "@kvcluster/protocol";
import { Counter, collectDefaultMetrics, Gauge, Registry } from "prom-client";
import type { RequestMetrics } from "../api/http/index.ts";
import type { AuthStats } from "../auth/index.ts";
import type { EncryptionStats } from "../crypto/index.ts";
import type { NodeService } from "../replica/index.ts";
import type { WatchStats } from "../service/index.ts";
import type { TransportStats } from "../transport/index.ts";
import { accessMetrics, encryptionMetrics, processMetrics } from "./access-metrics.ts";
import { backupMetrics } from "./backup-metrics.ts";
import type { MetricDoc, PulledMetric, Sample, Snapshot } from "./definition.ts";
import {
  createDurationHistogram,
  type DurationHistogram,
  renderHistograms,
  storageBuckets,
} from "./duration-histogram.ts";
import { EventLoopDelay } from "./event-loop.ts";
import { LeaderLog, MetricHistory } from "./history.ts";
import { memoryMetrics } from "./memory-metrics.ts";
import type { MetricsPage } from "./metrics-server.ts";
import { peerMetrics } from "./peer-metrics.ts";
import { leaseMetrics, replicaMetrics, watchMetrics } from "./replica-metrics.ts";
import {
  createRequestRecorder,
  type RequestRecorder,
  requestCountDoc,
  requestDurationDoc,
} from "./request-recorder.ts";
import { shardMetrics } from "./shard-metrics.ts";
import { tenantMetrics } from "./tenant-metrics.ts";

/** The sources of the metrics. Each is called once for each scrape. */
export interface MetricsSources {
  readonly node: NodeService;
  readonly version: string;
  /** Returns the statistics of the peer connections, or null while the node is blank. */
  readonly transport: () => TransportStats | null;
  /** Returns the disk space, or null while it's unknown. */
  readonly disk: () => Snapshot["disk"];
  readonly auth: () => AuthStats;
  /** Returns the encryption statistics, or null if there is no key ring. */
  readonly encryption: () => EncryptionStats | null;
  readonly watches: () => WatchStats;
  readonly memory: () => Snapshot["memory"];
  readonly limited: () => Snapshot["limited"];
  readonly tenants: () => Snapshot["tenants"];
  readonly audit: () => Snapshot["audit"];
  /** The setting `sharding.shard`. Unless it's -1, every sample has it as a label. */
  readonly shard: number;
  readonly sharding: () => Snapshot["sharding"];
  readonly backup: () => Snapshot["backup"];
}

/** The requests that a node has finished, and what it has appended to its log, since its start. */
export type Work = Record<"requests" | "entries" | "logBytes", number>;

export interface Metrics extends MetricsPage, RequestMetrics {
  readonly work: Readonly<Work>;
  /** Records the time from submitting a log write until the end of its sync. */
  observeLogSync(seconds: number, entries: number, bytes: number): void;
  /** Records how long it took to apply a batch of entries to the state. */
  observeApply(seconds: number): void;
  readonly eventLoop: Pick<EventLoopDelay, "sample">;
  /**
   * Updates the metric history. Call it every second.
   * @param nowMs the time since 1970
   */
  keepHistory(nowMs: number): void;
  /** Returns this node's metric history: the intervals that ended after `sinceMs`. */
  history(everyMs: number, sinceMs: number): MemberHistory;
}

const logSyncDoc: MetricDoc = {
  name: "kvcluster_log_sync_duration_seconds",
  type: "histogram",
  unit: "seconds",
  labels: [],
  help: "Latency of Raft log writes, including fdatasync. Every write waits for it.",
};

const applyDoc: MetricDoc = {
  name: "kvcluster_apply_duration_seconds",
  type: "histogram",
  unit: "seconds",
  labels: [],
  help: "Time to apply a batch of committed entries.",
};

const pulledGroups: readonly { readonly title: string; readonly metrics: PulledMetric[] }[] = [
  { title: "Process", metrics: [...processMetrics] },
  { title: "Raft and storage", metrics: [...replicaMetrics] },
  { title: "Leases", metrics: [...leaseMetrics] },
  { title: "Watches", metrics: [...watchMetrics] },
  { title: "Memory budget", metrics: [...memoryMetrics] },
  { title: "Peers", metrics: [...peerMetrics] },
  { title: "Sharding", metrics: [...shardMetrics] },
  { title: "Backups", metrics: [...backupMetrics] },
  { title: "Access", metrics: [...accessMetrics] },
  { title: "Tenants", metrics: [...tenantMetrics] },
  { title: "Encryption", metrics: [...encryptionMetrics] },
];

/** All of KVCluster's own metrics, grouped for the reference documentation. */
export const metricGroups: readonly {
  readonly title: string;
  readonly metrics: readonly MetricDoc[];
}[] = [
  { title: "HTTP", metrics: [requestCountDoc, requestDurationDoc] },
  { title: "Disk latency", metrics: [logSyncDoc, applyDoc] },
  ...pulledGroups,
];

/** prom-client can't turn off its sampling of the event loop, which event-loop.ts replaces. */
const NEVER_MS = 2 ** 30;

export function takeSnapshot(sources: MetricsSources): Snapshot {
  const { node } = sources;
  const replica = node.replica();
  return {
    version: sources.version,
    phase: node.phase(),
    identity: node.identity(),
    replica: replica?.status() ?? null,
    store: replica?.storageStats() ?? null,
    stalenessMs: replica?.stalenessMs() ?? null,
    transport: sources.transport(),
    disk: sources.disk(),
    auth: sources.auth(),
    encryption: sources.encryption(),
    watches: sources.watches(),
    memory: sources.memory(),
    limited: sources.limited(),
    tenants: sources.tenants(),
    audit: sources.audit(),
    sharding: sources.sharding(),
    backup: sources.backup(),
  };
}

/** Registers a metric whose samples come from calling `read` at each scrape. */
function register(registry: Registry, doc: MetricDoc, read: () => readonly Sample[]): void {
  const shared = {
    name: doc.name,
    help: doc.help,
    labelNames: [...doc.labels],
    registers: [registry],
  };
  if (doc.type === "counter") {
    const counter = new Counter({
      ...shared,
      collect: () => {
        counter.reset();
        // Remove the zero that `reset` leaves in an unlabeled counter. It would look like data.
        if (doc.labels.length === 0) counter.remove();
        for (const { labels, value } of read()) counter.inc({ ...labels }, value);
      },
    });
    return;
  }
  const gauge = new Gauge({
    ...shared,
    collect: () => {
      gauge.reset();
      if (doc.labels.length === 0) gauge.remove();
      for (const { labels, value } of read()) gauge.set({ ...labels }, value);
    },
  });
}

function makeRegistry(requests: RequestRecorder, snapshot: () => Snapshot): Registry {
  const registry = new Registry();
  collectDefaultMetrics({ register: registry, eventLoopMonitoringPrecision: NEVER_MS });
  register(registry, requestCountDoc, () => requests.readCounts());
  for (const { metrics } of pulledGroups) {
    for (const metric of metrics) register(registry, metric, () => metric.read(snapshot()));
  }
  return registry;
}

function makeStorageHistogram({ name }: MetricDoc, labels: Sample["labels"]): DurationHistogram {
  return createDurationHistogram({ name, labels, buckets: storageBuckets });
}

/** Returns the RSS, or null. Reading it fails if the process is out of file descriptors. */
function memoryBytesNow(): number | null {
  try {
    return process.memoryUsage.rss();
  } catch {
    return null;
  }
}

function diskBytesOf(node: NodeService): number {
  const { logBytes = 0, stateBytes = 0 } = node.replica()?.storageStats() ?? {};
  return logBytes + stateBytes;
}

function describeNode({
  node,
  version,
  disk,
}: MetricsSources): Omit<MemberHistory, "series" | "leaders"> {
  const state = node.replica()?.status().state;
  return {
    name: node.name,
    version,
    phase: node.phase(),
    keys: state?.keys ?? 0,
    stateBytes: node.replica()?.storageStats().stateBytes ?? 0,
    appliedIndex: state?.appliedIndex ?? 0,
    volume: disk(),
  };
}

function noteLeader(leaders: LeaderLog, { node }: MetricsSources, nowMs: number): void {
  const raft = node.replica()?.status().raft;
  if (raft === undefined) return;
  const leader = raft.configuration.members.find(({ id }) => id === raft.leader);
  leaders.tick({ at: nowMs, term: raft.term, leader: leader?.name ?? null });
}

/** Creates the metrics of a node. They cost little until they are scraped. */
export function createMetrics(sources: MetricsSources): Metrics {
  const labels = sources.shard < 0 ? {} : { shard: String(sources.shard) };
  const requests = createRequestRecorder(labels);
  const logSync = makeStorageHistogram(logSyncDoc, labels);
  const apply = makeStorageHistogram(applyDoc, labels);
  let snapshot: Snapshot | null = null;
  const registry = makeRegistry(requests, () => {
    snapshot ??= takeSnapshot(sources);
    return snapshot;
  });
  registry.setDefaultLabels(labels);
  const eventLoop = new EventLoopDelay(registry);
  let underway: Promise<string> | null = null;
  const stats = new MetricHistory();
  const work = { requests: 0, entries: 0, logBytes: 0 };
  const leaders = new LeaderLog();

  async function renderPage(): Promise<string> {
    try {
      snapshot = takeSnapshot(sources);
      eventLoop.publish();
      return [
        await registry.metrics(),
        requests.renderDurations(),
        renderHistograms(logSyncDoc, [logSync]),
        renderHistograms(applyDoc, [apply]),
        "",
      ].join("\n");
    } finally {
      snapshot = null;
    }
  }

  return {
    contentType: registry.contentType,
    render: () => {
      // Concurrent scrapes share one rendering, which costs more than any client request.
      underway ??= renderPage().finally(() => {
        underway = null;
      });
      return underway;
    },
    work,
    finished: (request) => {
      work.requests += 1;
      requests.finished(request);
    },
    observeLogSync: (seconds, entries, bytes) => {
      work.entries += entries;
      work.logBytes += bytes;
      logSync.observe(seconds);
    },
    observeApply: apply.observe,
    eventLoop,
    keepHistory: (nowMs) => {
      stats.tick(nowMs, () => ({
        ...requests.readTotals(),
        syncDurations: logSync.read(),
        memoryBytes: memoryBytesNow(),
        diskBytes: diskBytesOf(sources.node),
      }));
      noteLeader(leaders, sources, nowMs);
    },
    history: (everyMs, sinceMs) => ({
      ...describeNode(sources),
      series: stats.read(everyMs, sinceMs),
      leaders: leaders.changes(),
    }),
  };
}
