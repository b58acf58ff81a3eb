/**
 * The one schema of a node's configuration: each setting's meaning, unit, bounds and default.
 * Validation, defaults, flags, environment names and the reference are all made from it.
 */
import { defaultLimits, MEMBER_NAME_PATTERN } from "@kvcluster/protocol";
import Type from "typebox";
import { auditSchema } from "./audit-schema.ts";
import { authSchema } from "./auth-schema.ts";
import { logSchema, peersSchema, raftSchema, replicaSchema } from "./consensus-schema.ts";
import {
  bytes,
  gibibyte,
  mebibyte,
  milliseconds,
  number,
  oneOf,
  section,
  text,
  tlsModes,
} from "./fields.ts";

/** `host:port`; an IPv6 host stands in brackets; port 0 takes a free one. */
const HOST_PORT = "^(\\[[0-9a-fA-F:.%]+\\]|[A-Za-z0-9._-]+):[0-9]{1,5}$";

const listenSchema = section({
  http: text("Address of the HTTP API, `host:port`.", {
    default: "127.0.0.1:5000",
    pattern: HOST_PORT,
  }),
  peer: text("Address for the other nodes, `host:port`.", {
    default: "127.0.0.1:5100",
    pattern: HOST_PORT,
  }),
  metrics: text("Address of `/metrics` and the health routes, `host:port`.", {
    default: "127.0.0.1:8000",
    pattern: HOST_PORT,
  }),
  etcd: text("Address for clients of etcd, `host:port`. Empty: the etcd API is off.", {
    default: "",
    pattern: `^$|${HOST_PORT}`,
  }),
});

const tlsSchema = section({
  mode: oneOf(
    "Whether clients must use TLS when there is a certificate. `accepted` is for switching " +
      "over: plain connections work, too, even without a client certificate.",
    { values: tlsModes, default: "required" },
  ),
  certificateFile: text(
    "Certificate of the HTTP API, PEM, followed by its intermediate CAs. Empty: " +
      "plain HTTP, which needs `advertise.clientAddress` unless it stays on this machine.",
    { default: "", reloads: true },
  ),
  keyFile: text("Private key of the certificate, PEM (mode 0600).", {
    default: "",
    reloads: true,
  }),
  clientCaFile: text(
    "CAs that must have signed the certificates of clients, PEM. Empty: clients need " +
      "no certificate. These certificates don't replace tokens.",
    { default: "", reloads: true },
  ),
  identityCaFile: text(
    "CAs of certificates that clients can show instead of a token, PEM. " +
      "Policies see the common name as `sub`, and `client-certificate` as `iss`.",
    { default: "", reloads: true },
  ),
  memberCaFile: text(
    "CAs of the other members' certificates, PEM, besides those that Node trusts. " +
      "Members ask each other for what the console shows, and to drain.",
    { default: "", reloads: true },
  ),
});

const advertiseSchema = section({
  peerAddress: text(
    "Where other nodes reach this one, `host:port`. Empty: `listen.peer`, which must then " +
      "name a host and a port that others can use.",
    { default: "", pattern: `^$|${HOST_PORT}` },
  ),
  clientAddress: text("Where clients reach this node, a base URL. Empty: `listen.http`.", {
    default: "",
    pattern: "^$|^https?://[^/?#@\\s]+$",
  }),
});

const timeoutsSchema = section({
  requestDefaultMs: milliseconds("Default request deadline.", {
    min: 1,
    max: 3_600_000,
    default: defaultLimits.requestDeadlineDefaultMs,
  }),
  requestMaxMs: milliseconds("Maximum request deadline. Longer ones are shortened to it.", {
    min: 1,
    max: 3_600_000,
    default: defaultLimits.requestDeadlineMaxMs,
  }),
  headersMs: milliseconds("Time limit for receiving a request's headers.", {
    min: 100,
    max: 600_000,
    default: 10_000,
  }),
  bodyMs: milliseconds("Time limit for receiving a whole request.", {
    min: 100,
    max: 3_600_000,
    default: 30_000,
  }),
  keepAliveMs: milliseconds("How long an idle HTTP connection is kept open.", {
    min: 0,
    max: 3_600_000,
    default: 72_000,
  }),
  shutdownGraceMs: milliseconds("Time that requests in flight have to finish after SIGTERM.", {
    min: 0,
    max: 3_600_000,
    default: 10_000,
  }),
});

const limitsSchema = section({
  keyBytesMax: bytes("Maximum size of a key.", {
    min: 1,
    max: 65_535,
    default: defaultLimits.keyBytesMax,
  }),
  valueBytesMax: bytes("Maximum size of a value.", {
    min: 1,
    max: 64 * mebibyte,
    default: defaultLimits.valueBytesMax,
  }),
  batchOperationsMax: number("Maximum number of operations in a batch.", {
    min: 1,
    max: 10_000,
    default: defaultLimits.batchOperationsMax,
    unit: "count",
  }),
  bodyBytesMax: bytes("Maximum size of a JSON body, with its values in base64.", {
    min: 1024,
    max: 256 * mebibyte,
    default: defaultLimits.bodyBytesMax,
  }),
  pageItemsMax: number("Maximum number of items in a page, whatever its `limit` is.", {
    min: 1,
    max: 100_000,
    default: defaultLimits.pageItemsMax,
    unit: "count",
  }),
  pageItemsDefault: number("Default number of items in a page.", {
    min: 1,
    max: 100_000,
    default: defaultLimits.pageItemsDefault,
    unit: "count",
  }),
  pageBytesMax: bytes("Maximum size of a page. Its first item may exceed it.", {
    min: 1024,
    max: 256 * mebibyte,
    default: defaultLimits.pageBytesMax,
  }),
  countMax: number("Maximum number of keys that `count=true` counts beyond the page.", {
    min: 0,
    max: 1_000_000_000,
    default: defaultLimits.countMax,
    unit: "keys",
  }),
  rangeDeleteKeysMax: number("Maximum number of keys in a range delete, if they fit in 16 MiB.", {
    min: 1,
    max: 1_000_000,
    default: defaultLimits.rangeDeleteKeysMax,
    unit: "keys",
  }),
  headerBytesMax: bytes(
    "Maximum size of the request line and headers, including the encoded key and the token.",
    {
      min: 4096,
      max: mebibyte,
      default: defaultLimits.headerBytesMax,
    },
  ),
  connectionsMax: number("Maximum number of HTTP connections. Further ones are closed.", {
    min: 1,
    max: 1_000_000,
    default: 10_000,
    unit: "count",
  }),
  requestsInFlightMax: number(
    "Maximum number of requests in flight, over all APIs. Further ones get OVERLOADED. " +
      "One client can have four fifths of them.",
    { min: 1, max: 1_000_000, default: 20_000, unit: "count" },
  ),
  uploadBytesMax: bytes(
    "Maximum memory for bodies of response requests, uploads in progress included. " +
      "Beyond it, requests are OVERLOADED.",
    { min: mebibyte, max: 64 * gibibyte, default: 128 * mebibyte },
  ),
  responseBytesMax: bytes(
    "Maximum memory for unread responses above 64 KiB. Beyond it, requests get OVERLOADED.",
    { min: mebibyte, max: 64 * gibibyte, default: 256 * mebibyte },
  ),
  snapshotStreamsMax: number("Maximum number of concurrent backups.", {
    min: 1,
    max: 64,
    default: 2,
    unit: "count",
  }),
  watchesMax: number("Maximum number of open watches.", {
    min: 1,
    max: 100_000,
    default: 4096,
    unit: "count",
  }),
  leasesMax: number(
    "Maximum number of leases in the cluster. Each write with `ttl` has one. The leader " +
      "needs about 200 bytes of memory for each.",
    { min: 1, max: 1_000_000, default: defaultLimits.leasesMax, unit: "count" },
  ),
});

const compactionSchema = section({
  revisionsKept: number(
    "Number of revisions that automatic compaction keeps. 0: no automatic compaction.",
    { min: 0, max: 1_000_000_000, default: 100_000, unit: "revisions" },
  ),
  historyBytesMax: bytes(
    "Maximum size of the history. Beyond it, the leader compacts earlier than " +
      "`revisionsKept` says. 0: a tenth of the volume.",
    { min: 0, max: 64 * 1024 * gibibyte, default: 0 },
  ),
  intervalMs: milliseconds("How often the leader checks whether to compact.", {
    min: 1000,
    max: 86_400_000,
    default: 60_000,
  }),
  graceMs: milliseconds(
    "How long open watches and committed transactions can still read compacted history. It is " +
      "removed at once if the disk is almost full or the history is too large.",
    { min: 0, max: 3_600_000, default: 5000 },
  ),
  olderKeysKeptMs: milliseconds(
    "How long history that needs an older encryption key is kept after a rotation. Then " +
      "the leader compacts it, unless `revisionsKept` is 0.",
    { min: 0, max: 31_536_000_000, default: 3_600_000 },
  ),
});

const storageSchema = section({
  blockCacheBytes: bytes("Cache of data blocks.", {
    min: mebibyte,
    max: 64 * gibibyte,
    default: 32 * mebibyte,
  }),
  writeBufferBytes: bytes("Memory for writes that are not yet in a table file.", {
    min: mebibyte,
    max: gibibyte,
    default: 64 * mebibyte,
  }),
  recordCacheBytes: bytes("Cache of recently written records, which speeds up overwrites.", {
    min: mebibyte / 16,
    max: gibibyte,
    default: 40 * mebibyte,
  }),
  heapBytes: bytes(
    "Maximum JavaScript heap of the thread that writes to disk. That of the main thread is " +
      "`--max-old-space-size` in `NODE_OPTIONS`.",
    { min: 16 * mebibyte, max: 4 * gibibyte, default: 256 * mebibyte },
  ),
  compaction: oneOf(
    "How table files are merged. `universal` costs less CPU and may need three times the " +
      "state's disk for a while, `level` about one and a half.",
    { values: ["level", "universal"], default: "level" },
  ),
  freeBytesMin: bytes(
    "Disk space kept in reserve, and at least a twentieth of the volume up to 1 GiB. With " +
      "less than twice as much free, each client can store only a little; with less than the " +
      "reserve, puts are OVERLOADED; with a quarter of it, deletes too. 0: no reserve.",
    { min: 0, max: 1024 * gibibyte, default: 64 * mebibyte },
  ),
});

/** The whole configuration. */
export const configSchema = Type.Object(
  {
    name: text("Name of this node, unique in its cluster: a DNS label.", {
      pattern: MEMBER_NAME_PATTERN.source,
    }),
    dataDir: text(
      "Directory for the log, the state and the node's identity. Created if it's missing.",
    ),
    memoryBytes: bytes(
      "Memory that this node may use; defaults of queues and caches depend on it. 0: the " +
        "memory limit of its container or, without one, the machine's memory.",
      { min: 0, max: 1024 * gibibyte, default: 0 },
    ),
    logLevel: oneOf("Minimum log level.", {
      values: ["trace", "debug", "info", "warn", "error", "fatal"],
      default: "info",
    }),
    keyRingFile: text("Key ring for the encryption of values (mode 0600).", { reloads: true }),
    keyService: section({
      socket: text(
        "Unix socket of a Kubernetes KMS v2 plugin, which decrypts the keys of the key ring. " +
          "Empty: the keys aren't encrypted.",
        { default: "" },
      ),
    }),
    listen: listenSchema,
    tls: tlsSchema,
    advertise: advertiseSchema,
    auth: authSchema,
    audit: auditSchema,
    timeouts: timeoutsSchema,
    limits: limitsSchema,
    raft: raftSchema,
    replica: replicaSchema,
    log: logSchema,
    compaction: compactionSchema,
    peers: peersSchema,
    storage: storageSchema,
  },
  { additionalProperties: false, title: "Config" },
);
