/**
 * Sample metric sources of a node, and a parser of the Prometheus text format that is strict enough
 * to find what a scraper would reject.
 */

import {
  type AuthFailureReason,
  type AuthStats,
  authFailureReasons,
} from "../../src/auth/index.ts";
import type { EncryptionStats } from "../../src/crypto/index.ts";
import { toRevision } from "../../src/kv/index.ts";
import type { MetricsSources } from "../../src/metrics/metrics.ts";
import {
  type Member,
  toClusterId,
  toIncarnation,
  toLogIndex,
  toNodeId,
  toTerm,
} from "../../src/raft/index.ts";
import type { NodeService, ReplicaService, ReplicaStatus } from "../../src/replica/index.ts";
import type { TransportStats } from "../../src/transport/index.ts";

function member(id: number, role: "voter" | "learner" = "voter"): Member {
  return {
    id: toNodeId(id),
    incarnation: toIncarnation(id.toString(16).padStart(32, "0")),
    name: `node-${id}`,
    peerAddress: `127.0.0.1:${5100 + id}`,
    clientAddress: `http://127.0.0.1:${5000 + id}`,
    role,
  };
}

export const leaderStatus: ReplicaStatus = {
  raft: {
    id: toNodeId(1),
    role: "leader",
    term: toTerm(7),
    votedFor: toNodeId(1),
    leader: toNodeId(1),
    commitIndex: toLogIndex(90),
    lastIndex: toLogIndex(100),
    lastTerm: toTerm(1),
    persistedIndex: toLogIndex(95),
    firstIndex: toLogIndex(11),
    configuration: { members: [member(1), member(2), member(3, "learner")] },
    configurationIndex: toLogIndex(3),
    transferTarget: null,
    progress: [
      {
        id: toNodeId(2),
        matchIndex: toLogIndex(90),
        nextIndex: toLogIndex(101),
        state: "replicate",
        recentActive: true,
      },
      {
        id: toNodeId(3),
        matchIndex: toLogIndex(0),
        nextIndex: toLogIndex(1),
        state: "snapshot",
        recentActive: false,
      },
    ],
  },
  state: {
    appliedIndex: toLogIndex(88),
    appliedTerm: toTerm(7),
    revision: toRevision(70),
    compactRevision: toRevision(20),
    keys: 40,
    leases: 5,
    leaseClockMs: 0,
    hash: 1,
    checkpoint: null,
    settings: { featureVersion: 1, sealingKey: null },
  },
  counters: {
    leaderChanges: 2,
    proposalsAccepted: 60,
    proposalsFailed: 3,
    proposalsPending: 4,
    readsPending: 5,
    entriesApplied: 80,
    inboxItems: 6,
    inboxBytes: 600,
    snapshotsSent: 1,
    snapshotsFailed: 2,
    snapshotsInstalled: 0,
    hashChecksUndecided: 0,
    leases: { granted: 9, expired: 3, revoked: 1, renewed: 50 },
  },
  ready: true,
  notReadyReason: "",
  isRecovering: false,
  logStalledMs: 0,
  rolledBack: false,
  corrupt: false,
  removed: false,
  pendingChanges: [],
  keyNeeds: [],
  unreadable: null,
};

const transportStats: TransportStats = {
  peers: [2, 9].map((id) => ({
    peer: toNodeId(id),
    connected: id === 2,
    urgentConnected: id === 2,
    bytesSent: 1000,
    bytesReceived: 2000,
    messagesSent: 10,
    messagesReceived: 20,
    messagesDropped: 1,
    queueMessages: 0,
    queueBytes: 0,
    connects: 1,
    connectFailures: 2,
    breaks: 0,
    roundTripMs: id === 2 ? 1.5 : null,
    snapshotBytesSent: 0,
    snapshotBytesReceived: 0,
  })),
  rejected: new Map(),
  protocolErrors: 1,
  messagesUnroutable: 2,
  pendingHandshakes: 0,
  inboundConnections: 2,
  snapshotsSending: 1,
  snapshotsReceiving: 0,
};

const noReload = { reloads: 0, failures: 0, stale: false };

const authStats: AuthStats = {
  failures: new Map(authFailureReasons.map((reason: AuthFailureReason, i) => [reason, i])),
  cacheHits: 100,
  cacheMisses: 3,
  cachedTokens: 2,
  keys: [],
  policies: 4,
  reloads: {
    keys: noReload,
    jwks: noReload,
    policies: { reloads: 1, failures: 2, stale: true },
    peerSecrets: noReload,
  },
  certificate: {
    ...noReload,
    notBefore: new Date("2026-01-01T00:00:00Z"),
    notAfter: new Date("2026-03-01T00:00:00Z"),
  },
  peerCertificate: {
    ...noReload,
    notBefore: new Date("2026-01-02T00:00:00Z"),
    notAfter: new Date("2026-04-01T00:00:00Z"),
  },
};

const encryptionStats: EncryptionStats = {
  activeKey: "k2",
  olderKeys: ["old"],
  sealingKey: "k1",
  keyIds: ["k1", "k2"],
  sealed: 11,
  opened: 12,
  rejected: 1,
  ringId: "ring",
  reloads: 1,
  reloadFailures: 0,
  reloadProblem: null,
};

function unused(): never {
  throw new Error("the metrics must not ask for this");
}

function makeReplica(status: () => ReplicaStatus): ReplicaService {
  return {
    reader: {
      getMany: unused,
      events: unused,
      getAt: unused,
      scan: unused,
      lease: unused,
      leases: unused,
      leasedKeys: unused,
      decisions: unused,
      preparedPart: unused,
      users: unused,
      idempotencyRecord: unused,
      idempotencyRecords: unused,
      sizes: unused,
      position: unused,
    },
    propose: unused,
    readBarrier: unused,
    lease: unused,
    touchHistory: () => undefined,
    isImporting: () => false,
    stalenessMs: () => 250,
    admin: unused,
    status,
    position: status,
    stopRolledBack: () => undefined,
    lineage: () => ({ index: 0, term: 0, epochs: [] }),
    storageStats: () => ({ logBytes: 5000, stateBytes: 9000 }),
  };
}

function makeNode(replica: ReplicaService | null): NodeService {
  return {
    applied: new Set(),
    name: "node-1",
    phase: () => (replica === null ? "blank" : "serving"),
    identity: () =>
      replica === null
        ? null
        : {
            clusterId: toClusterId("0".repeat(32)),
            nodeId: toNodeId(1),
            incarnation: toIncarnation("0".repeat(32)),
            name: "node-1",
          },
    incarnation: () => toIncarnation("0".repeat(32)),
    replica: () => replica,
    dataError: () => null,
    alarms: () => [],
    bootstrap: unused,
    join: unused,
    drain: unused,
    openSnapshot: unused,
  };
}

/** Returns the metric sources of a leader, or of a blank node if `status` is null. */
export function makeSources(status: (() => ReplicaStatus) | null): MetricsSources {
  return {
    node: makeNode(status === null ? null : makeReplica(status)),
    version: "1.2.3",
    transport: () => (status === null ? null : transportStats),
    disk: () => (status === null ? null : { freeBytes: 6000, sizeBytes: 20_000 }),
    auth: () => authStats,
    namesTenants: true,
    slowRequests: () => 2,
    engine: () =>
      status && {
        stalledMs: 1500,
        isStopped: false,
        compactionDebtBytes: 9,
        cache: { hits: 7, misses: 1 },
      },
    encryption: () => (status === null ? null : encryptionStats),
    memory: () => [{ kind: "upload", bytes: 100, guaranteedBytes: 800, bytesMax: 2000 }],
    watches: () => ({ open: 3, changesSent: 40 }),
    limited: () => new Map([["watches", 7]]),
    tenants: () => [
      { name: "red", prefix: "/red/", keys: 1, bytes: 2, requests: 3, watches: 4, rejections: 5 },
    ],
    audit: () => ({ entries: 50, lost: 6, isFailing: true, sealed: null }),
    shard: -1,
    sharding: () => null,
    backup: () => null,
  };
}

export interface ParsedMetric {
  readonly type: string;
  readonly help: string;
  /** The value of each sample, keyed by its name and labels as printed. */
  readonly samples: Map<string, number>;
}

const SAMPLE_FORM = /^([a-zA-Z_:][\w:]*)(?:\{((?:\w+="(?:[^"\\\n]|\\[\\"n])*",?)*)\})? (\S+)$/;

/**
 * Parses Prometheus text format 0.0.4.
 * @throws Error on invalid syntax or a duplicate
 */
export function parseExposition(text: string): Map<string, ParsedMetric> {
  const metrics = new Map<string, ParsedMetric>();
  let current: { name: string; metric: ParsedMetric } | null = null;
  let help = "";
  if (!text.endsWith("\n")) throw new Error("the page does not end with a line break");
  for (const line of text.split("\n")) {
    if (line === "") continue;
    if (line.startsWith("# HELP ")) {
      help = line.slice("# HELP ".length).split(" ").slice(1).join(" ");
      continue;
    }
    const typeLine = /^# TYPE (\S+) (counter|gauge|histogram|summary)$/.exec(line);
    if (typeLine !== null) {
      const [, name = "", type = ""] = typeLine;
      if (metrics.has(name)) throw new Error(`${name} appears twice`);
      current = { name, metric: { type, help, samples: new Map() } };
      metrics.set(name, current.metric);
      continue;
    }
    const sample = SAMPLE_FORM.exec(line);
    if (sample === null || current === null) throw new Error(`not a sample: ${line}`);
    const [, name = "", labels = "", value = ""] = sample;
    const base = name.replace(/_(bucket|sum|count)$/, "");
    const owner = current.metric.type === "histogram" ? base : name;
    if (owner !== current.name) throw new Error(`${name} stands under ${current.name}`);
    const id = labels === "" ? name : `${name}{${labels}}`;
    if (current.metric.samples.has(id)) throw new Error(`${id} appears twice`);
    const metric = value === "+Inf" ? Number.POSITIVE_INFINITY : Number(value);
    // prom-client writes "Nan". Prometheus accepts it, because Go's ParseFloat ignores case.
    if (Number.isNaN(metric) && value.toLowerCase() !== "nan")
      throw new Error(`no number: ${line}`);
    current.metric.samples.set(id, metric);
  }
  return metrics;
}
