/**
 * Tuning values: the queue sizes, cache sizes and intervals that a node derives from its settings
 * and its memory limit. They aren't settings, so the file, the environment and the KVCluster
 * resource can't change them. Tests override them to reach a limit quickly. Pure.
 */
import type { Settings } from "./schema.ts";

const MIB = 1024 * 1024;

/**
 * Passes overrides to a node's process as JSON: `{"log.trimEntries": 20}`. For tests only, since
 * the values aren't checked against each other. It has no equivalent in a file or the environment.
 */
export const TUNING_FLAG = "unsafe-test-tuning";

interface Rule {
  /** The setting to suggest to a user who tries to set this value. */
  readonly nearest: string;
  readonly derive: (settings: Settings, memoryBytes: number) => number;
}

function fixed(value: number, nearest: string): Rule {
  return { nearest, derive: () => value };
}

function derived(nearest: string, derive: (settings: Settings) => number): Rule {
  return { nearest, derive };
}

function clamp(value: number, min: number, max: number): number {
  return Math.min(max, Math.max(min, value));
}

/** Defines a tuning value as the node's memory limit divided by `divisor`, within MiB bounds. */
function memoryShare(divisor: number, minMiB: number, maxMiB: number): Rule {
  return {
    nearest: "memoryBytes",
    derive: (_, memoryBytes) =>
      clamp(Math.floor(memoryBytes / divisor), minMiB * MIB, maxMiB * MIB),
  };
}

/** Derives a write queue's size from the memory limit. It's at least the largest request. */
function writeQueue(divisor: number): Rule {
  const share = memoryShare(divisor, 16, 64);
  return {
    ...share,
    derive: (settings, memoryBytes) =>
      Math.max(share.derive(settings, memoryBytes), settings.limits.bodyBytesMax),
  };
}

/**
 * The length of an internal request queue: the limit on client requests in flight, plus room for
 * requests from streams and from other shards.
 */
const requestQueue = derived(
  "limits.requestsInFlightMax",
  ({ limits }) => limits.requestsInFlightMax + 16_384,
);

const rules = {
  auth: {
    /** Maximum number of verified tokens in the cache. */
    tokenCacheMax: fixed(10_000, "auth.keys"),
    /** How often key, policy and certificate files are checked for changes. */
    reloadMs: fixed(2000, "auth.keys"),
  },
  timeouts: {
    /** Time limit for a TLS handshake, and for receiving a request's headers. */
    headersMs: derived("timeouts.bodyMs", ({ timeouts }) => Math.min(10_000, timeouts.bodyMs)),
  },
  limits: {
    /** The number of items in a page if the request has no `limit`. */
    pageItemsDefault: derived("limits.pageItemsMax", ({ limits }) =>
      Math.min(100, limits.pageItemsMax),
    ),
    /** Maximum size of a page of results. Its first item may exceed it. */
    pageBytesMax: fixed(4 * MIB, "limits.pageItemsMax"),
    /** Maximum bytes that one range delete may write: for each key, twice its size plus 48. */
    rangeDeleteBytesMax: memoryShare(16, 16, 256),
    /** Maximum number of keys beyond the page that `count=true` counts. */
    countMax: fixed(1_000_000, "limits.pageItemsMax"),
    /** Maximum size of the request line and headers: an encoded key, and 20 KiB for the token. */
    headerBytesMax: derived("limits.keyBytesMax", ({ limits }) =>
      Math.max(32_768, 3 * limits.keyBytesMax + 20_480),
    ),
    /** Maximum number of concurrent backup downloads. */
    snapshotStreamsMax: fixed(2, "limits.requestsInFlightMax"),
  },
  raft: {
    /** Resolution of Raft's clock. Other times are rounded up to it. */
    tickMs: derived("raft.heartbeatIntervalMs", ({ raft }) =>
      raft.heartbeatIntervalMs % 100 === 0 && raft.electionTimeoutMs % 100 === 0
        ? 100
        : Math.min(50, raft.heartbeatIntervalMs),
    ),
    /** Maximum size of the entries in a message to a follower (etcd's `MaxSizePerMsg`). */
    appendBytesMax: fixed(MIB, "memoryBytes"),
    /** The leader batches entries once a follower has this many unacknowledged messages. */
    appendsAheadMax: fixed(2, "raft.heartbeatIntervalMs"),
    /** Maximum number of unacknowledged messages to a follower (etcd's `MaxInflightMsgs`). */
    inflightMessagesMax: fixed(256, "memoryBytes"),
    /** Maximum size of the entries that a follower hasn't acknowledged. */
    inflightBytesMax: memoryShare(64, 4, 16),
    /** Maximum size of the uncommitted writes. Further writes get OVERLOADED. */
    uncommittedBytesMax: writeQueue(16),
    /** Size of the cache of recent entries for followers. */
    cacheBytesMax: memoryShare(64, 2, 16),
    /** Maximum number of entries by which a learner may lag and still be promoted. */
    promotionGapMax: fixed(100, "raft.promotionMs"),
    /** Maximum number of reads that wait for a new leader's first commit. */
    pendingReadsMax: fixed(10_000, "limits.requestsInFlightMax"),
  },
  backup: {
    /** Target size of an archive object: a log segment, or a part of a full backup. */
    objectBytes: memoryShare(128, 2, 4),
    /** How often the leader logs its backup progress, and checks the archive for takeovers. */
    checkpointMs: fixed(60_000, "backup.intervalMs"),
    /** How often the leader lists the whole archive, and deletes what has expired. */
    scanMs: fixed(3_600_000, "backup.retentionMs"),
    /** How long an expired backup's objects stay, so that running restores finish. */
    graceMs: fixed(86_400_000, "backup.retentionMs"),
    /** The number of log entries after which a full backup is due. */
    fullEntriesMax: fixed(10_000_000, "backup.fullSchedule"),
  },
  sharding: {
    /** How long a shard's load must stay above the mean before the balancer acts. */
    imbalanceMs: fixed(300_000, "sharding.shard"),
  },
  replica: {
    /** Maximum number of queued messages from peers. Further ones are dropped. */
    inboxItemsMax: fixed(16_384, "memoryBytes"),
    inboxBytesMax: memoryShare(16, 16, 64),
    /** Maximum number of pending writes on this node. Further ones get OVERLOADED. */
    proposalsMax: requestQueue,
    proposalBytesMax: writeQueue(16),
    /** Maximum number of pending linearizable reads. Further ones get OVERLOADED. */
    readsMax: requestQueue,
    /** Maximum number of pending membership changes and leadership transfers. */
    adminRequestsMax: fixed(16, "limits.requestsInFlightMax"),
    /** How often the node checks that it can serve linearizable reads. */
    healthCheckMs: fixed(500, "raft.heartbeatIntervalMs"),
    /** How long the health check may fail before the node reports that it isn't ready. */
    healthTimeoutMs: fixed(2000, "raft.electionTimeoutMs"),
    /** How long a hung disk or a broken link may block the leader before it hands over. */
    diskStallMs: fixed(5000, "raft.electionTimeoutMs"),
  },
  log: {
    /**
     * Maximum number of entries kept for a slow follower. Beyond it, the follower gets a snapshot,
     * and later entries are kept until it has caught up, within `log.bytesMax`.
     */
    snapshotCatchupEntriesMax: derived("log.snapshotCatchupEntries", ({ log }) =>
      Math.max(100_000, log.snapshotCatchupEntries),
    ),
    /** Bytes of Raft log kept for followers that fall behind. A restart reads all of it. */
    snapshotCatchupBytes: derived("log.snapshotCatchupEntries", ({ log }) =>
      Math.ceil(256 * MIB * Math.max(1, log.snapshotCatchupEntries / 10_000)),
    ),
    /** Minimum number of entries to delete when the log is trimmed. */
    trimEntries: fixed(5000, "log.snapshotCatchupEntries"),
    /** Maximum number of snapshots that are sent to followers at once. */
    snapshotsSentMax: fixed(1, "log.snapshotCatchupEntries"),
    /** Size at which the log starts a new file. */
    segmentBytes: fixed(16 * MIB, "log.bytesMax"),
  },
  compaction: {
    /** How often the leader checks whether to compact. */
    intervalMs: fixed(60_000, "compaction.retentionRevisions"),
    /**
     * How long open watches and committed transactions can still read compacted history. It's
     * deleted at once if the disk is almost full or the history is too large.
     */
    graceMs: fixed(5000, "compaction.retentionRevisions"),
  },
  peers: {
    /** Maximum number of messages queued for a peer. Further ones are dropped. */
    queueMessagesMax: fixed(4096, "memoryBytes"),
    queueBytesMax: writeQueue(32),
    /** Time limit for connecting and authenticating. An election timeout is ten round trips. */
    connectTimeoutMs: derived("raft.electionTimeoutMs", ({ raft }) =>
      clamp(raft.electionTimeoutMs, 2000, 10_000),
    ),
    /** Idle time after which a connection is replaced. */
    idleTimeoutMs: derived("raft.electionTimeoutMs", ({ raft }) =>
      Math.max(10_000, raft.electionTimeoutMs),
    ),
    /** Bounds of the exponential backoff between attempts to connect. */
    reconnectMinMs: fixed(50, "raft.heartbeatIntervalMs"),
    reconnectMaxMs: fixed(2000, "raft.electionTimeoutMs"),
    /** Maximum number of inbound peer connections. Unauthenticated ones are closed first. */
    connectionsMax: fixed(128, "limits.connectionsMax"),
  },
  storage: {
    /** Heap limit of the writer thread. `--max-old-space-size` limits the main thread's. */
    heapBytes: memoryShare(8, 32, 256),
  },
};

/** The derived values, in the same sections as the settings. */
export type Tuning = {
  readonly [S in keyof typeof rules]: { readonly [N in keyof (typeof rules)[S]]: number };
};

/** Tuning values by path: `{ "log.trimEntries": 20 }`. */
export type TuningValues = Readonly<Record<string, number>>;

/** The rule of each tuning value, by its path. */
export const tuningRules: ReadonlyMap<string, Rule> = new Map(
  Object.entries(rules).flatMap(([section, rows]) =>
    Object.entries<Rule>(rows).map(([name, rule]) => [`${section}.${name}`, rule] as const),
  ),
);

/** Adds the tuning values to the settings. An override replaces the derived value. */
export function withTuning(
  settings: Settings,
  memoryBytes: number,
  overrides: TuningValues,
): Settings & Tuning {
  const sections = Object.entries(rules).map(([section, rows]) => {
    const values = Object.entries<Rule>(rows).map(([name, { derive }]) => [
      name,
      overrides[`${section}.${name}`] ?? derive(settings, memoryBytes),
    ]);
    return [section, { ...Reflect.get(settings, section), ...Object.fromEntries(values) }];
  });
  return { ...settings, ...Object.fromEntries(sections) };
}
