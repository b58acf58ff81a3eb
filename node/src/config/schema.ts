/**
 * The one schema of a node's configuration: each setting's meaning, unit, bounds and default.
 * Validation, defaults, flags, environment names and the reference are all made from it.
 */
import { defaultLimits, memberNamePattern } from "@kvcluster/protocol";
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
const hostPort = "^(\\[[0-9a-fA-F:.%]+\\]|[A-Za-z0-9._-]+):[0-9]{1,5}$";

const listenSchema = section({
  http: text("Address of the HTTP API, `host:port`.", {
    default: "127.0.0.1:5000",
    pattern: hostPort,
  }),
  peer: text("Address for the other nodes, `host:port`.", {
    default: "127.0.0.1:5100",
    pattern: hostPort,
  }),
  metrics: text("Address of `/metrics` and the health routes, `host:port`.", {
    default: "127.0.0.1:8000",
    pattern: hostPort,
  }),
  etcd: text("Address for clients of etcd, `host:port`. Empty: the node serves none of them.", {
    default: "",
    pattern: `^$|${hostPort}`,
  }),
});

const tlsSchema = section({
  mode: oneOf(
    "Whether clients must use TLS when there is a certificate. `accepted` is for switching " +
      "over: plain connections work, too, even without a client certificate.",
    { values: tlsModes, default: "required" },
  ),
  certificateFile: text(
    "Certificate of the HTTP API, PEM, followed by its intermediate authorities. Empty: " +
      "plain HTTP, which needs `advertise.clientAddress` unless it stays on this machine.",
    { default: "", reloads: true },
  ),
  keyFile: text("Private key of the certificate, PEM (mode 0600).", {
    default: "",
    reloads: true,
  }),
  clientCaFile: text(
    "Authorities that must have signed the certificates of clients, PEM. Empty: clients need " +
      "no certificate. These certificates don't replace tokens.",
    { default: "", reloads: true },
  ),
  identityCaFile: text(
    "Authorities of certificates that clients can show instead of a token, PEM. " +
      "Policies see the common name as `sub`, and `client-certificate` as `iss`.",
    { default: "", reloads: true },
  ),
  memberCaFile: text(
    "Authorities of the other members' certificates, PEM, besides those that Node trusts. " +
      "Members ask each other for what the console shows, and to drain.",
    { default: "", reloads: true },
  ),
});

const advertiseSchema = section({
  peerAddress: text(
    "Where other nodes reach this one, `host:port`. Empty: `listen.peer`, which must then " +
      "name a host and a port that others can use.",
    { default: "", pattern: `^$|${hostPort}` },
  ),
  clientAddress: text("Where clients reach this node, a base URL. Empty: `listen.http`.", {
    default: "",
    pattern: "^$|^https?://[^/?#@\\s]+$",
  }),
});

const timeoutsSchema = section({
  requestDefaultMs: milliseconds("Deadline of a request that names none.", {
    min: 1,
    max: 3_600_000,
    default: defaultLimits.requestDeadlineDefaultMs,
  }),
  requestMaxMs: milliseconds(
    "Longest deadline of a request. If it names a longer one, this one applies.",
    {
      min: 1,
      max: 3_600_000,
      default: defaultLimits.requestDeadlineMaxMs,
    },
  ),
  headersMs: milliseconds("A client must have sent its headers by then.", {
    min: 100,
    max: 600_000,
    default: 10_000,
  }),
  bodyMs: milliseconds("A client must have sent headers and body by then.", {
    min: 100,
    max: 3_600_000,
    default: 30_000,
  }),
  keepAliveMs: milliseconds("An idle HTTP connection is closed after so long.", {
    min: 0,
    max: 3_600_000,
    default: 72_000,
  }),
  shutdownGraceMs: milliseconds(
    "At SIGTERM, requests in flight may take so long before connections are cut.",
    { min: 0, max: 3_600_000, default: 10_000 },
  ),
});

const limitsSchema = section({
  keyBytesMax: bytes("Longest key.", {
    min: 1,
    max: 65_535,
    default: defaultLimits.keyBytesMax,
  }),
  valueBytesMax: bytes("Longest value.", {
    min: 1,
    max: 64 * mebibyte,
    default: defaultLimits.valueBytesMax,
  }),
  batchOperationsMax: number("Puts and deletes in one batch.", {
    min: 1,
    max: 10_000,
    default: defaultLimits.batchOperationsMax,
    unit: "count",
  }),
  bodyBytesMax: bytes("Longest JSON body. A batch's values are base64 in it.", {
    min: 1024,
    max: 256 * mebibyte,
    default: defaultLimits.bodyBytesMax,
  }),
  pageItemsMax: number("Items of one list page, also if the request names a larger `limit`.", {
    min: 1,
    max: 100_000,
    default: defaultLimits.pageItemsMax,
    unit: "count",
  }),
  pageItemsDefault: number("Items of one list page when the request names no `limit`.", {
    min: 1,
    max: 100_000,
    default: defaultLimits.pageItemsDefault,
    unit: "count",
  }),
  pageBytesMax: bytes("Keys and values of one list page; at least one item is given.", {
    min: 1024,
    max: 256 * mebibyte,
    default: defaultLimits.pageBytesMax,
  }),
  countMax: number("Keys that `count=true` counts beyond the page.", {
    min: 0,
    max: 1_000_000_000,
    default: defaultLimits.countMax,
    unit: "keys",
  }),
  rangeDeleteKeysMax: number("Keys that one range delete may delete, if they fit in 16 MiB.", {
    min: 1,
    max: 1_000_000,
    default: defaultLimits.rangeDeleteKeysMax,
    unit: "keys",
  }),
  headerBytesMax: bytes("Request line and headers. Holds a percent-encoded key and a token.", {
    min: 4096,
    max: mebibyte,
    default: defaultLimits.headerBytesMax,
  }),
  connectionsMax: number("Open HTTP connections; further ones are closed at once.", {
    min: 1,
    max: 1_000_000,
    default: 10_000,
    unit: "count",
  }),
  requestsInFlightMax: number(
    "Requests in flight, of every API; further ones answer OVERLOADED. One client can have " +
      "four fifths of them.",
    { min: 1, max: 1_000_000, default: 20_000, unit: "count" },
  ),
  uploadBytesMax: bytes(
    "Maximum memory for bodies of unanswered requests, uploads in progress included. " +
      "Beyond it, requests are OVERLOADED.",
    { min: mebibyte, max: 64 * gibibyte, default: 128 * mebibyte },
  ),
  answerBytesMax: bytes(
    "Answers above 64 KiB that clients have not read yet; further ones are OVERLOADED.",
    { min: mebibyte, max: 64 * gibibyte, default: 256 * mebibyte },
  ),
  snapshotStreamsMax: number("Backups streamed at the same time.", {
    min: 1,
    max: 64,
    default: 2,
    unit: "count",
  }),
  watchesMax: number("Watches open at the same time.", {
    min: 1,
    max: 100_000,
    default: 4096,
    unit: "count",
  }),
  leasesMax: number(
    "Leases of the whole cluster; each write with `ttl` has one. The leader needs about " +
      "200 bytes of memory for each.",
    { min: 1, max: 1_000_000, default: defaultLimits.leasesMax, unit: "count" },
  ),
});

const compactionSchema = section({
  revisionsKept: number(
    "History kept by automatic compaction. 0: history is kept until it is asked for.",
    { min: 0, max: 1_000_000_000, default: 100_000, unit: "revisions" },
  ),
  historyBytesMax: bytes(
    "Maximum size of the history. Beyond it, the leader compacts earlier than " +
      "`revisionsKept` says. 0: a tenth of the volume.",
    { min: 0, max: 64 * 1024 * gibibyte, default: 0 },
  ),
  intervalMs: milliseconds("The leader compacts so often, when there is enough to forget.", {
    min: 1000,
    max: 86_400_000,
    default: 60_000,
  }),
  olderKeysKeptMs: milliseconds(
    "After a rotation has encrypted all values with a new key, the history that still needs " +
      "older keys is kept for so long. Then the leader compacts it, unless `revisionsKept` " +
      "is 0.",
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
  recordCacheBytes: bytes("Records written last, which those that overwrite them look up.", {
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
      pattern: memberNamePattern.source,
    }),
    dataFolder: text("Folder of log, state and identity; made when it is absent."),
    memoryBytes: bytes(
      "Memory that this node may use; defaults of queues and caches depend on it. 0: the " +
        "memory limit of its container or, without one, the machine's memory.",
      { min: 0, max: 1024 * gibibyte, default: 0 },
    ),
    logLevel: oneOf("Least severe level that is logged.", {
      values: ["trace", "debug", "info", "warn", "error", "fatal"],
      default: "info",
    }),
    keyRingFile: text("Key ring for the encryption of values (mode 0600).", { reloads: true }),
    keyService: section({
      socket: text(
        "Unix socket of a Kubernetes KMS v2 plugin, which decrypts the keys of the key ring. " +
          "Empty: the key ring has them as they are.",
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
