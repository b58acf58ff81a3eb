/**
 * The metrics of one node. They are read from its components at each scrape, except durations,
 * which are recorded as they happen. This file owns the only registry; nothing is registered
 * globally.
 */

import type { MemberHistory, Resources } from "@kvcluster/protocol";
import { Counter, collectDefaultMetrics, Gauge, Registry } from "prom-client";
import type { AuthStats } from "../auth/index.ts";
import type { EncryptionStats } from "../crypto/index.ts";
import type { NodeService } from "../replica/index.ts";
import type { RequestMetrics, WatchStats } from "../service/index.ts";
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
  kindDurationDoc,
  type RequestRecorder,
  requestCountDoc,
  requestDurationDoc,
} from "./request-recorder.ts";
import { resourceMetrics } from "./resource-metrics.ts";
import { type Reading, ResourceSampler, readThreadTimes } from "./resource-sampler.ts";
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
  readonly namesTenants: boolean;
  readonly engine: () => Snapshot["engine"];
  readonly slowRequests: () => number;
  readonly audit: () => Snapshot["audit"];
  /** The setting `sharding.shard`. Unless it's -1, every sample has it as a label. */
  readonly shard: number;
  readonly sharding: () => Snapshot["sharding"];
  readonly backup: () => Snapshot["backup"];
}

/** The requests that a node has finished, and what it has appended to its log, since its start. */
export type Work = Record<"requests" | "entries" | "logBytes", number>;

const logSyncDoc: MetricDoc = {
  name: "kvcluster_log_sync_duration_seconds",
  type: "histogram",
  unit: "seconds",
  labels: [],
  help: "Latency of Raft log writes, including fdatasync, without stalls of the event loop.",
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
  { title: "Causes of slow requests", metrics: [...resourceMetrics] },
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
  { title: "HTTP", metrics: [requestCountDoc, requestDurationDoc, kindDurationDoc] },
  { title: "Disk latency", metrics: [logSyncDoc, applyDoc] },
  ...pulledGroups,
];

/** prom-client can't turn off its sampling of the event loop, which event-loop.ts replaces. */
const NEVER_MS = 2 ** 30;

export function takeSnapshot(sources: MetricsSources, loopStallMs = 0): Snapshot {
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
    namesTenants: sources.namesTenants,
    engine: sources.engine(),
    slowRequests: sources.slowRequests(),
    loopStallMs,
    runQueueMs: readThreadTimes().runQueueMs,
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

function linksOf({ node, transport }: MetricsSources): Reading["links"] {
  const members = node.replica()?.position().raft.configuration.members ?? [];
  return (transport()?.peers ?? []).flatMap(({ peer, connected, roundTripMs }) => {
    const name = members.find(({ id }) => id === peer)?.name;
    return connected && name && roundTripMs !== null ? [{ name, roundTripMs }] : [];
  });
}

const monotonicMs = (): number => performance.now();

/** The metrics of a node. They cost little until they are scraped. */
export class Metrics implements MetricsPage, RequestMetrics {
  readonly contentType: string;
  readonly work: Work = { requests: 0, entries: 0, logBytes: 0 };
  readonly eventLoop: EventLoopDelay;
  readonly #sources: MetricsSources;
  readonly #registry: Registry;
  readonly #requests: RequestRecorder;
  readonly #logSync: DurationHistogram;
  readonly #apply: DurationHistogram;
  readonly #history = new MetricHistory();
  readonly #leaders = new LeaderLog();
  readonly #sampler = new ResourceSampler();
  #syncMs = 0;
  /** The work at the latest sample of the resources. */
  #sampledWork = -1;
  #snapshot: Snapshot | null = null;
  #rendering: Promise<string> | null = null;

  constructor(sources: MetricsSources) {
    const labels = sources.shard < 0 ? {} : { shard: String(sources.shard) };
    this.#sources = sources;
    this.#requests = createRequestRecorder(labels);
    this.#logSync = makeStorageHistogram(logSyncDoc, labels);
    this.#apply = makeStorageHistogram(applyDoc, labels);
    this.#registry = makeRegistry(this.#requests, () => this.#snapshot ?? takeSnapshot(sources));
    this.#registry.setDefaultLabels(labels);
    this.contentType = this.#registry.contentType;
    this.eventLoop = new EventLoopDelay(this.#registry);
  }

  render(): Promise<string> {
    // Concurrent scrapes share one rendering, which costs more than any client request.
    this.#rendering ??= this.#renderPage().finally(() => {
      [this.#rendering, this.#snapshot] = [null, null];
    });
    return this.#rendering;
  }

  readonly finished: RequestMetrics["finished"] = (method, route, record) => {
    this.work.requests += 1;
    this.#requests.finished(method, route, record);
  };

  /** Records the time from submitting a log write until the end of its sync. */
  observeLogSync(seconds: number, entries: number, bytes: number): void {
    const ms = this.eventLoop.withoutStalls(1000 * seconds, monotonicMs);
    this.work.entries += entries;
    this.work.logBytes += bytes;
    this.#syncMs += ms;
    this.#logSync.observe(ms / 1000);
  }

  /** Records how long it took to apply a batch of entries to the state. */
  observeApply(seconds: number): void {
    this.#apply.observe(seconds);
  }

  /**
   * Updates the metric history, and samples the resources. Call it every second.
   * @param nowMs the time since 1970
   */
  keepHistory(nowMs: number): void {
    this.#history.tick(nowMs, () => ({
      ...this.#requests.readTotals(),
      syncDurations: this.#logSync.read(),
      memoryBytes: memoryBytesNow(),
      diskBytes: diskBytesOf(this.#sources.node),
    }));
    noteLeader(this.#leaders, this.#sources, nowMs);
    this.#sampleResources();
  }

  /** Returns this node's metric history: the intervals that ended after `sinceMs`. */
  history(everyMs: number, sinceMs: number): MemberHistory {
    return {
      ...describeNode(this.#sources),
      series: this.#history.read(everyMs, sinceMs),
      leaders: this.#leaders.changes(),
    };
  }

  resources(): Omit<Resources, "zone"> {
    return {
      ...this.#sampler.read(),
      loopStallMs: Math.round(this.eventLoop.longestMs(monotonicMs())),
    };
  }

  #sampleResources(): void {
    const { latest } = this.#sampler;
    const work = this.work.requests + this.work.entries;
    // An idle node saves the system calls. Its next sample is too high, which a median ignores.
    const isIdle = latest !== undefined && work === this.#sampledWork && !latest.engine?.isStopped;
    this.#sampledWork = work;
    this.#sampler.add({
      ...(isIdle ? latest : { ...readThreadTimes(), engine: this.#sources.engine() }),
      atMs: monotonicMs(),
      loop: { ...this.eventLoop.totals },
      syncs: this.#logSync.count(),
      syncMs: this.#syncMs,
      links: linksOf(this.#sources),
    });
  }

  async #renderPage(): Promise<string> {
    this.#snapshot = takeSnapshot(this.#sources, this.eventLoop.longestMs(monotonicMs()));
    this.eventLoop.publish();
    return [
      await this.#registry.metrics(),
      this.#requests.renderDurations(),
      renderHistograms(logSyncDoc, [this.#logSync]),
      renderHistograms(applyDoc, [this.#apply]),
      "",
    ].join("\n");
  }
}
