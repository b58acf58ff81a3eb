/** The settings of consensus, its driver, its log and its connections. */
import { bytes, gibibyte, mebibyte, milliseconds, number, section, text } from "./fields.ts";

/** Consensus: times and flow control. */
export const raftSchema = section({
  tickMs: milliseconds("Resolution of Raft's clock. Other times are rounded up to it.", {
    min: 1,
    max: 1000,
    default: 50,
  }),
  electionTimeoutMs: milliseconds(
    "Time without a leader before a follower starts an election, randomized up to twice " +
      "as long. Allow at least ten round trips between the nodes.",
    { min: 50, max: 60_000, default: 700 },
  ),
  heartbeatIntervalMs: milliseconds("How often the leader sends heartbeats.", {
    min: 1,
    max: 10_000,
    default: 100,
  }),
  appendBytesMax: bytes("Maximum size of the entries in a message to a follower.", {
    min: 4096,
    max: 64 * mebibyte,
    default: mebibyte,
  }),
  appendsAheadMax: number(
    "Number of response messages to a follower at which the leader starts to batch entries.",
    { min: 1, max: 65_536, default: 2, unit: "count" },
  ),
  inflightMessagesMax: number("Maximum number of unacknowledged messages to a follower.", {
    min: 1,
    max: 65_536,
    default: 256,
    unit: "count",
  }),
  inflightBytesMax: bytes("Maximum size of unacknowledged entries to a follower.", {
    min: 4096,
    max: gibibyte,
    default: 16 * mebibyte,
  }),
  uncommittedBytesMax: bytes("Maximum size of uncommitted writes. More get OVERLOADED.", {
    min: 4096,
    max: gibibyte,
    default: 64 * mebibyte,
  }),
  cacheBytesMax: bytes("Size of the cache of recent entries for followers.", {
    min: 4096,
    max: gibibyte,
    default: 16 * mebibyte,
  }),
  promotionGapMax: number("Maximum lag of a learner that may become a voter.", {
    min: 0,
    max: 1_000_000,
    default: 100,
    unit: "entries",
  }),
  promotionMs: milliseconds(
    "How long a learner must stay caught up to be promoted. 0: only on request.",
    { min: 0, max: 3_600_000, default: 1000 },
  ),
  pendingReadsMax: number("Maximum number of reads waiting for a new leader's first commit.", {
    min: 1,
    max: 1_000_000,
    default: 10_000,
    unit: "count",
  }),
});

/** The driver: queues and self-checks. */
export const replicaSchema = section({
  inboxItemsMax: number("Maximum number of queued messages from peers. More are dropped.", {
    min: 16,
    max: 1_000_000,
    default: 16_384,
    unit: "count",
  }),
  inboxBytesMax: bytes("Maximum size of the queued messages from peers.", {
    min: 65_536,
    max: gibibyte,
    default: 64 * mebibyte,
  }),
  proposalsMax: number("Maximum number of pending writes on this node. More get OVERLOADED.", {
    min: 1,
    max: 1_000_000,
    default: 16_384,
    unit: "count",
  }),
  proposalBytesMax: bytes("Maximum size of the pending writes on this node.", {
    min: 65_536,
    max: gibibyte,
    default: 64 * mebibyte,
  }),
  readsMax: number("Maximum number of pending linearizable reads. More get OVERLOADED.", {
    min: 1,
    max: 1_000_000,
    default: 16_384,
    unit: "count",
  }),
  adminRequestsMax: number("Maximum number of pending membership and leader changes.", {
    min: 1,
    max: 1024,
    default: 16,
    unit: "count",
  }),
  healthCheckMs: milliseconds("How often the node checks that it can serve linearizable reads.", {
    min: 10,
    max: 60_000,
    default: 500,
  }),
  healthTimeoutMs: milliseconds("How long that check may fail before the node isn't ready.", {
    min: 10,
    max: 600_000,
    default: 2000,
  }),
  hashCheckMs: milliseconds("How often replicas compare their state hashes. 0: never.", {
    min: 0,
    max: 86_400_000,
    default: 60_000,
  }),
  diskStallMs: milliseconds("How long the leader's disk may stall before it hands over.", {
    min: 100,
    max: 600_000,
    default: 5000,
  }),
});

/** The replicated log on disk. */
export const logSchema = section({
  entriesKept: number("Applied entries kept for followers that lag.", {
    min: 0,
    max: 100_000_000,
    default: 10_000,
    unit: "entries",
  }),
  entriesKeptMax: number(
    "Entries kept at most for a slow follower. Beyond it, the follower gets a snapshot, and " +
      "what follows the snapshot is kept until it has caught up, within `log.bytesMax`.",
    { min: 1, max: 100_000_000, default: 100_000, unit: "entries" },
  ),
  bytesMax: bytes(
    "Maximum size of the log's files. Beyond it, the oldest applied entries are deleted, " +
      "even those that a slow follower needs. 0: a tenth of the volume, at most 4 GiB.",
    { min: 0, max: 1024 * gibibyte, default: 0 },
  ),
  trimEntries: number("Minimum number of entries to delete when the log is trimmed.", {
    min: 1,
    max: 10_000_000,
    default: 5000,
    unit: "entries",
  }),
  snapshotsSentMax: number("Maximum number of concurrent snapshots to followers.", {
    min: 1,
    max: 64,
    default: 1,
    unit: "count",
  }),
  segmentBytes: bytes("Size at which the log starts a new file.", {
    min: 65_536,
    max: gibibyte,
    default: 16 * mebibyte,
  }),
});

const peerTlsSchema = section({
  certificateFile: text(
    "Certificate that proves to other nodes who this one is, PEM. It names the URI " +
      "`kvcluster://CLUSTER/MEMBER`, with this node's name at the end. A node doesn't start " +
      "without one. `kv peer-certs` issues it.",
    { default: "", reloads: true },
  ),
  keyFile: text("Private key of that certificate, PEM (mode 0600).", {
    default: "",
    reloads: true,
  }),
  caFile: text("CAs that sign the certificates of this cluster's nodes, PEM.", {
    default: "",
    reloads: true,
  }),
});

/** Connections between the nodes. */
export const peersSchema = section({
  secretFile: text(
    "Secret that proves membership to other nodes, 32 bytes or more, 0600. While it is " +
      "rotated: the new and the old one, each on its line.",
  ),
  tls: peerTlsSchema,
  queueMessagesMax: number("Maximum number of messages queued for a peer. More are dropped.", {
    min: 16,
    max: 1_000_000,
    default: 4096,
    unit: "count",
  }),
  queueBytesMax: bytes("Maximum size of the messages queued for a peer. More are dropped.", {
    min: 65_536,
    max: gibibyte,
    default: 64 * mebibyte,
  }),
  connectTimeoutMs: milliseconds("Time limit for connecting and authenticating.", {
    min: 10,
    max: 60_000,
    default: 2000,
  }),
  idleTimeoutMs: milliseconds("Idle time after which a peer connection is replaced.", {
    min: 100,
    max: 600_000,
    default: 10_000,
  }),
  reconnectMinMs: milliseconds("First pause before connecting again.", {
    min: 1,
    max: 60_000,
    default: 50,
  }),
  reconnectMaxMs: milliseconds("Longest pause before connecting again.", {
    min: 1,
    max: 600_000,
    default: 2000,
  }),
  connectionsMax: number(
    "Maximum number of inbound connections. Unauthenticated ones are closed first.",
    {
      min: 32,
      max: 10_000,
      default: 128,
      unit: "count",
    },
  ),
});
