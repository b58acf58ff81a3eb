/**
 * The schema of a node's settings: the description, unit, bounds and default of each. Validation,
 * flags, environment variables and the reference are generated from it. Values that users have no
 * reason to change belong in tuning.ts.
 */
import {
  type DocumentOf,
  defaultLimits,
  logLevels,
  MEMBER_NAME_PATTERN,
  ORIGIN_PATTERN,
} from "@kvcluster/protocol";
import Type from "typebox";
import { bytes, gibibyte, mebibyte, milliseconds, number, oneOf, section, text } from "./fields.ts";

/** `host:port`; an IPv6 host is in brackets. Port 0 picks a free port. */
const HOST_PORT = "^(\\[[0-9a-fA-F:.%]+\\]|[A-Za-z0-9._-]+):[0-9]{1,5}$";

const listenSchema = section({
  http: text("Address to listen on for the HTTP API, `host:port`.", {
    default: "127.0.0.1:5000",
    pattern: HOST_PORT,
  }),
  peer: text("Address to listen on for peer traffic, `host:port`.", {
    default: "127.0.0.1:5100",
    pattern: HOST_PORT,
  }),
  metrics: text("Address to listen on for `/metrics` and the health checks, `host:port`.", {
    default: "127.0.0.1:8000",
    pattern: HOST_PORT,
  }),
  etcd: text("Address to listen on for the etcd API, `host:port`. Empty disables the API.", {
    default: "",
    pattern: `^$|${HOST_PORT}`,
  }),
});

const tlsSchema = section({
  mode: oneOf(
    "Whether clients must use TLS. Use `accepted` while you migrate to TLS: it also allows " +
      "plaintext connections, which need no client certificate.",
    { values: ["required", "accepted"], default: "required" },
  ),
  certificateFile: text(
    "Server certificate for clients, followed by its intermediate CAs (PEM). Empty disables " +
      "TLS; a listener that isn't on loopback then needs `advertise.clientAddress`.",
    { default: "", reloads: true },
  ),
  keyFile: text("Private key of the server certificate (PEM, mode 0600).", {
    default: "",
    reloads: true,
  }),
  clientCaFile: text(
    "CA bundle for verifying client certificates (PEM). If set, every client needs a " +
      "certificate in addition to its token.",
    { default: "", reloads: true },
  ),
  identityCaFile: text(
    "CA bundle for client certificates that replace a token (PEM). Policies see the common " +
      "name as `sub`, and `client-certificate` as `iss`.",
    { default: "", reloads: true },
  ),
});

const advertiseSchema = section({
  peerAddress: text(
    "Address that peers use to reach this node, `host:port`. Defaults to `listen.peer`, " +
      "unless that is a wildcard address.",
    { default: "", pattern: `^$|${HOST_PORT}` },
  ),
  clientAddress: text("URL that clients use to reach this node. Defaults to `listen.http`.", {
    default: "",
    pattern: "^$|^https?://[^/?#@\\s]+$",
  }),
  etcdAddress: text(
    "URL of this node in etcd's member list. Defaults to `clientAddress` with the port of " +
      "`listen.etcd`.",
    { default: "", pattern: "^$|^https?://[^/?#@\\s]+$" },
  ),
});

const timeoutsSchema = section({
  requestDefaultMs: milliseconds("Default request deadline.", {
    min: 1,
    max: 3_600_000,
    default: defaultLimits.requestDeadlineDefaultMs,
  }),
  requestMaxMs: milliseconds("Maximum request deadline. Longer deadlines are capped.", {
    min: 1,
    max: 3_600_000,
    default: defaultLimits.requestDeadlineMaxMs,
  }),
  bodyMs: milliseconds(
    "Time limit for receiving a whole request. Its headers get at most 10 s of it.",
    {
      min: 100,
      max: 3_600_000,
      default: 30_000,
    },
  ),
  keepAliveMs: milliseconds(
    "How long an idle HTTP/1.1 or anonymous gRPC connection is kept open.",
    {
      min: 0,
      max: 3_600_000,
      default: 72_000,
    },
  ),
  shutdownGraceMs: milliseconds("Time limit for requests in flight to finish after SIGTERM.", {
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
  pageItemsMax: number("Maximum number of items in a page. A larger `limit` is capped.", {
    min: 1,
    max: 100_000,
    default: defaultLimits.pageItemsMax,
    unit: "count",
  }),
  rangeDeleteKeysMax: number(
    "Maximum number of keys that a write deletes or compares. Memory limits a delete, too.",
    {
      min: 1,
      max: 1_000_000,
      default: defaultLimits.rangeDeleteKeysMax,
      unit: "keys",
    },
  ),
  connectionsMax: number(
    "Maximum number of connections to each client port. A further one displaces an " +
      "unauthenticated one, or one of the client that has the most.",
    {
      min: 1,
      max: 1_000_000,
      default: 10_000,
      unit: "count",
    },
  ),
  requestsInFlightMax: number(
    "Maximum number of requests in flight, over all APIs. Further ones get OVERLOADED. " +
      "One client can have four fifths of them.",
    { min: 1, max: 1_000_000, default: 20_000, unit: "count" },
  ),
  memoryBudgetBytes: bytes(
    "Memory for request bodies, unread responses, watch events, open streams and reads in " +
      "progress, over all APIs. Each kind of use and each client has a guaranteed share. " +
      "Requests that don't fit get OVERLOADED.",
    { min: 4 * mebibyte, max: 256 * gibibyte, default: gibibyte },
  ),
  watchesMax: number(
    "Maximum number of open watches. One client can have four fifths of them. " +
      "They also count against `memoryBudgetBytes`.",
    {
      min: 1,
      max: 1_000_000,
      default: 250_000,
      unit: "count",
    },
  ),
  leasesMax: number(
    "Maximum number of leases in the cluster. Each write with `ttl` has one. One client can " +
      "have four fifths of them. The leader needs about 200 bytes of memory for each.",
    { min: 1, max: 1_000_000, default: defaultLimits.leasesMax, unit: "count" },
  ),
});

const compactionSchema = section({
  retentionRevisions: number(
    "Number of revisions that automatic compaction keeps, like `--auto-compaction-retention` " +
      "in etcd. 0 disables automatic compaction.",
    { min: 0, max: 1_000_000_000, default: 100_000, unit: "revisions" },
  ),
  retentionMs: milliseconds(
    "Minimum age of the history that automatic compaction removes, like etcd's periodic " +
      "compaction. It doesn't apply while the disk is almost full. 0 keeps only " +
      "`retentionRevisions`.",
    { min: 0, max: 31_536_000_000, default: 300_000 },
  ),
  historyBytesMax: bytes(
    "Maximum size of the history. Above it, the leader keeps less than " +
      "`retentionRevisions` and `retentionMs`. 0 means a tenth of the volume.",
    { min: 0, max: 64 * 1024 * gibibyte, default: 0 },
  ),
  oldKeyRetentionMs: milliseconds(
    "How long history that was encrypted with an old key is kept after a key rotation. Then " +
      "the leader compacts it, unless `retentionRevisions` is 0.",
    { min: 0, max: 31_536_000_000, default: 3_600_000 },
  ),
});

const storageSchema = section({
  blockCacheBytes: bytes("Size of RocksDB's block cache under a heavy load.", {
    min: mebibyte,
    // RocksDB's binding takes the size modulo 2^32 (findings/rocksdb-cache-size-wraps.sh).
    max: 4095 * mebibyte,
    default: 32 * mebibyte,
  }),
  writeBufferBytes: bytes("Size of RocksDB's write buffer (memtable) under a heavy load.", {
    min: mebibyte,
    max: gibibyte,
    default: 64 * mebibyte,
  }),
  recordCacheBytes: bytes(
    "Size of the cache of recently written records under a heavy load. It speeds up overwrites.",
    {
      min: mebibyte / 16,
      max: gibibyte,
      default: 40 * mebibyte,
    },
  ),
  compactionStyle: oneOf(
    "RocksDB's compaction style. `universal` uses less CPU, but can temporarily need three " +
      "times the size of the data on disk. `level` needs about 1.5 times.",
    { values: ["level", "universal"], default: "level" },
  ),
  freeBytesMin: bytes(
    "Reserved disk space. The node reserves at least 5% of the volume, up to 1 GiB. Below " +
      "twice the reserve, it limits how much each client can store. Below the reserve, puts get " +
      "OVERLOADED; below a quarter of it, deletes too. 0 disables the reserve.",
    { min: 0, max: 1024 * gibibyte, default: 64 * mebibyte },
  ),
});

/** Algorithms that a key may be pinned to. */
export const algorithms = [
  "HS256",
  "HS384",
  "HS512",
  "RS256",
  "RS384",
  "RS512",
  "PS256",
  "PS384",
  "PS512",
  "ES256",
  "ES384",
  "ES512",
  "EdDSA",
] as const;

const plainText = Type.String({ minLength: 1, maxLength: 4096 });

const authKeySchema = section({
  name: Type.String({ minLength: 1, maxLength: 128 }),
  keyId: Type.Optional(plainText),
  algorithm: Type.Optional(
    Type.Unsafe<(typeof algorithms)[number]>(
      Type.Union(algorithms.map((algorithm) => Type.Literal(algorithm))),
    ),
  ),
  file: Type.Optional(plainText),
  jwksFile: Type.Optional(plainText),
  jwksUrl: Type.Optional(plainText),
  issuer: plainText,
  audiences: Type.Array(plainText, { minItems: 1, maxItems: 16 }),
  consoleClientId: Type.Optional(plainText),
  consoleScopes: Type.Optional(Type.Array(plainText, { maxItems: 16 })),
  grants: Type.Union([Type.Literal("trusted"), Type.Literal("policies")]),
  optional: Type.Optional(Type.Boolean()),
});

const authSchema = section({
  keys: Type.Array(authKeySchema, {
    description:
      "Keys that verify tokens. Each has a `name`, an `issuer`, `audiences` and `grants` " +
      "(`trusted` honors the tokens' `kv` claim; `policies` uses only the policies file). Give " +
      "either `algorithm` and `file` (an HS256 secret of at least 32 bytes with mode 0600, or a " +
      "PEM public key), optionally with `keyId` (the tokens' `kid`); or a key set (RFC 7517) as " +
      "`jwksFile` or `jwksUrl`. `consoleClientId`, one of the audiences, enables sign-in to the " +
      "web console at this issuer, and `consoleScopes` lists the scopes that it asks for. With " +
      "`optional: true`, the node starts even if it can't load the key, and loads it later. Use " +
      "JSON in a variable or a flag.",
    minItems: 1,
    maxItems: 32,
    unit: "",
    reloads: true,
  }),
  policiesFile: text(
    "File of users, and of policies that map claims to grants (YAML or JSON). Without it, only " +
      "the grants in trusted tokens apply.",
    { default: "", reloads: true },
  ),
  clockSkewMs: milliseconds("Allowed clock skew for `exp`, `nbf` and `iat`.", {
    min: 0,
    max: 600_000,
    default: 30_000,
  }),
  loginLifetimeMs: milliseconds(
    "How long the token of a user's login stays valid without use, up to `tokenLifetimeMaxMs`.",
    { min: 2000, max: 86_400_000, default: 900_000 },
  ),
  tokenLifetimeMaxMs: milliseconds("Maximum lifetime of a token. 0 means no limit.", {
    min: 0,
    max: 31_622_400_000,
    default: 0,
  }),
});

const auditSchema = section({
  file: text("Path of the audit log, or `-` for standard output. Empty disables the audit log.", {
    default: "",
  }),
  fileBytesMax: bytes("Size of the entries about changes at which the file is rotated.", {
    min: mebibyte,
    max: 64 * gibibyte,
    default: 100 * mebibyte,
  }),
  filesMax: number("Maximum number of files, including the current one.", {
    min: 2,
    max: 10_000,
    default: 10,
    unit: "count",
  }),
  whenFull: oneOf(
    "Behavior when the audit log can't be written and its buffer is full. `drop` discards " +
      "entries and later records how many. `block` rejects audited requests with OVERLOADED.",
    { values: ["block", "drop"], default: "drop" },
  ),
  readPrefixes: Type.Array(Type.String({ maxLength: 4096 }), {
    description: "Key prefixes whose reads are audited. Use JSON in a variable or a flag.",
    maxItems: 64,
    default: [],
    unit: "",
    reloads: false,
  }),
});

const raftSchema = section({
  electionTimeoutMs: milliseconds(
    "Time without a leader before a follower starts an election, randomized up to twice as " +
      "long. Allow at least ten round trips between the nodes.",
    { min: 50, max: 60_000, default: 700 },
  ),
  heartbeatIntervalMs: milliseconds("How often the leader sends heartbeats.", {
    min: 1,
    max: 10_000,
    default: 100,
  }),
  promotionMs: milliseconds(
    "How long a learner must stay caught up before the leader promotes it. 0 disables " +
      "automatic promotion.",
    { min: 0, max: 3_600_000, default: 1000 },
  ),
});

const replicaSchema = section({
  hashCheckMs: milliseconds(
    "How often replicas compare state hashes to detect corruption, like " +
      "`--corrupt-check-time` in etcd. 0 disables the check.",
    {
      min: 0,
      max: 86_400_000,
      default: 60_000,
    },
  ),
  featureVersionMax: number(
    "Highest feature version that this node lets the store switch to. Set it to the current one " +
      "during an upgrade, so that you can still go back. 0 means no limit.",
    { min: 0, max: 255, default: 0, unit: "count" },
  ),
  zone: text(
    "This node's zone. Without its own variable, `KV_POD_ZONE` sets it, as in the operator's pods.",
    { default: "" },
  ),
  preferredZones: Type.Array(Type.String({ minLength: 1, maxLength: 63 }), {
    description:
      "Zones for the leader, the most preferred first. Give all nodes the same list. Without one, " +
      "each shard prefers the zone of shard 0's leader; `*` turns that off. Use JSON in a " +
      'variable or a flag: `["a","b"]`.',
    maxItems: 16,
    default: [],
    unit: "",
    reloads: false,
  }),
});

const logSchema = section({
  snapshotCatchupEntries: number(
    "Number of applied Raft log entries kept so that a slow follower can catch up without a " +
      "snapshot, like `--snapshot-catchup-entries` in etcd. Fewer are kept if they exceed " +
      "256 MiB for each 10,000, unless the leader knows of a follower that lacks them.",
    {
      min: 0,
      max: 100_000_000,
      default: 10_000,
      unit: "entries",
    },
  ),
  bytesMax: bytes(
    "Maximum size of the Raft log on disk. Above it, the oldest applied entries are deleted, " +
      "even if a slow follower needs them. 0 means a tenth of the volume, up to 4 GiB.",
    { min: 0, max: 1024 * gibibyte, default: 0 },
  ),
});

const peerTlsSchema = section({
  certificateFile: text(
    "Peer certificate of this node (PEM), with the URI SAN `kvcluster://CLUSTER/NAME`. " +
      "Required to start a node. `kv peer-certs` issues it.",
    { default: "", reloads: true },
  ),
  keyFile: text("Private key of the peer certificate (PEM, mode 0600).", {
    default: "",
    reloads: true,
  }),
  caFile: text("CA bundle for verifying peer certificates (PEM).", {
    default: "",
    reloads: true,
  }),
});

const peersSchema = section({
  secretFile: text(
    "Shared secret that authenticates peers (at least 32 bytes, mode 0600). During a " +
      "rotation, it has the new secret on the first line and the old one on the second.",
  ),
  tls: peerTlsSchema,
});

const backupSchema = section({
  url: text(
    "Archive for continuous backups: `s3://BUCKET/PREFIX` or `file:///DIRECTORY`, the same on " +
      "all nodes. Empty disables them.",
    { default: "", pattern: "^$|^(s3://[^/@]+(/|\\?|$)|file:///)" },
  ),
  name: text("The store's name, which `kv backup list` shows beside its timelines.", {
    default: "",
    pattern: "^([A-Za-z0-9][\\w.-]{0,62})?$",
  }),
  namespace: text("The store's namespace or host, shown with its name.", {
    default: "",
    pattern: "^([A-Za-z0-9][\\w.-]{0,62})?$",
  }),
  intervalMs: milliseconds("How often the leader archives new log entries.", {
    min: 1000,
    max: 3_600_000,
    default: 5000,
  }),
  fullSchedule: text("Schedule of full backups, in cron's five fields.", {
    default: "0 3 * * *",
    pattern: "^\\S+( +\\S+){4}$",
  }),
  timeZone: text("IANA time zone of the schedule.", { default: "Etc/UTC" }),
  retentionMs: milliseconds("How far back the store stays restorable.", {
    min: 0,
    max: 3_153_600_000_000,
    default: 1_209_600_000,
  }),
  fullBackupsMin: number("Minimum number of full backups to keep, however old.", {
    min: 1,
    max: 10_000,
    default: 3,
    unit: "count",
  }),
  recoveryKeys: Type.Array(Type.String({ maxLength: 4096, pattern: "^age1[0-9a-z]+$" }), {
    description:
      "Public keys from `kv backup keygen` or age-keygen. The archive gets each encryption key, " +
      "encrypted to them. Use JSON in a variable or a flag.",
    maxItems: 16,
    default: [],
    unit: "",
    reloads: false,
  }),
});

const hidden = { values: ["hidden", "shown"], default: "hidden" } as const;

const corsSchema = section({
  origins: Type.Array(Type.String({ maxLength: 300, pattern: ORIGIN_PATTERN.source }), {
    description:
      "Origins whose web pages may call the HTTP API, each with its own token. Use JSON in a " +
      'variable or a flag: `["https://shop.example"]`.',
    maxItems: 64,
    default: [],
    unit: "",
    reloads: false,
  }),
});

const monitoringSchema = section({
  slowRequestMs: milliseconds("Duration from which a request is logged as slow.", {
    min: 1,
    max: 3_600_000,
    default: 100,
  }),
  keysInLogs: oneOf("Whether the log names the first key of a slow request.", hidden),
  keysInTraces: oneOf("Whether a trace names the first keys of a request.", hidden),
  tenantsInMetrics: oneOf(
    "Whether each tenant has metrics with its name. The metrics port has no authentication.",
    hidden,
  ),
});

/** The schema of all of a node's settings. */
export const configSchema = Type.Object(
  {
    name: text("Name of this node: a DNS label that is unique in the cluster.", {
      pattern: MEMBER_NAME_PATTERN.source,
    }),
    dataDir: text(
      "Directory for the Raft log, the data and the node's identity. Created if it's missing.",
    ),
    memoryBytes: bytes(
      "Memory limit of the node, from which queues and caches are sized. 0 means the " +
        "container's limit or, without one, the machine's memory.",
      { min: 0, max: 1024 * gibibyte, default: 0 },
    ),
    logLevel: oneOf("Minimum log level. `kv log-level` changes it without a restart.", {
      values: logLevels,
      default: "info",
    }),
    cors: corsSchema,
    monitoring: monitoringSchema,
    keyRingFile: text("Key ring with the keys that encrypt values (mode 0600).", { reloads: true }),
    keyService: section({
      socket: text(
        "Unix socket of the Kubernetes KMS v2 plugin that decrypts the key ring. Leave it empty " +
          "if the key ring isn't encrypted.",
        { default: "" },
      ),
    }),
    sharding: section({
      shard: number("The number of this node's shard. With -1, the store can't be sharded.", {
        min: -1,
        max: 15,
        default: -1,
        unit: "count",
      }),
    }),
    listen: listenSchema,
    tls: tlsSchema,
    advertise: advertiseSchema,
    auth: authSchema,
    audit: auditSchema,
    backup: backupSchema,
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

/** The validated settings, with defaults filled in. */
export type Settings = DocumentOf<typeof configSchema>;
