/** A valid spec that uses every field, and helpers to change one of its fields. */
import { isJsonObject, type Json, type JsonObject } from "../../../operator/src/model/index.ts";

const quantities = { cpu: "500m", memory: "1Gi" };

/** A container security context that satisfies the restricted pod security standard. */
const restricted = {
  allowPrivilegeEscalation: false,
  readOnlyRootFilesystem: true,
  capabilities: { drop: ["ALL"] },
};

/** The full spec. A test checks that it and the specs below cover every field of the schema. */
export const fullSpec: JsonObject = {
  replicas: 5,
  image: "registry.example:5000/kvcluster/node:1.2.3",
  imagePullPolicy: "Always",
  bootstrap: {
    restore: {
      persistentVolumeClaim: { claimName: "backups", path: "daily/store.kvsnap" },
      timeoutSeconds: 600,
    },
  },
  storage: {
    size: "20Gi",
    storageClassName: "fast",
    retention: { whenDeleted: "Delete", whenScaled: "Retain" },
    labels: { "backup.example/policy": "daily" },
    annotations: { "backup.example/keep": "30d" },
  },
  resources: { requests: quantities, limits: { cpu: 2, memory: "2Gi" } },
  auth: {
    serviceAccountTokens: true,
    audiences: ["store", "https://store.example"],
    issuers: [
      {
        name: "corporate",
        issuer: "https://login.example",
        audiences: ["kv"],
        consoleClientId: "kv",
        consoleScopes: ["email", "roles"],
        jwks: { configMapKeyRef: { name: "login", key: "jwks.json" } },
      },
      {
        name: "partner",
        issuer: "https://partner.example",
        audiences: ["kv"],
        publicKey: { algorithm: "ES256", configMapKeyRef: { name: "partner", key: "key.pem" } },
      },
      {
        name: "id",
        issuer: "https://id.example",
        audiences: ["kv"],
        jwksUrl: "https://id.example/keys",
      },
    ],
    users: [
      { name: "patroni", passwordGeneration: 2, keepPreviousPassword: false, namespace: "/a/" },
    ],
    policies: [
      {
        name: "app",
        serviceAccounts: [{ name: "app" }, { name: "job", namespace: "batch" }],
        namespaces: ["batch"],
        users: ["patroni"],
        namespace: "/a/",
        claims: { issuer: "https://login.example", match: { groups: ["kv-users", "kv-admins"] } },
        grants: [
          { prefix: "app/", verbs: ["read", "write"] },
          { prefix: "", verbs: ["admin"] },
        ],
        limits: {
          requestsPerSecond: 500,
          bytesPerSecond: 10_485_760,
          requestsInFlight: 100,
          watches: 50,
          leases: 1000,
        },
      },
    ],
    userNamespaces: [{ name: "shop", prefix: "shop/", usersMax: 4 }],
    releasedNamespaces: ["former/"],
    quotas: [{ prefix: "app/", keys: 100_000, bytes: 1_073_741_824 }],
  },
  encryption: { secretName: "my-ring", keyServiceSocket: "/run/kms/socket" },
  tls: {
    mode: "Secret",
    secretName: "store-certificate",
    acceptPlainHttp: false,
    hosts: ["store.example.com", "*.stores.example.com", "10.0.0.1"],
    certificateLifetime: "720h",
  },
  service: {
    type: "LoadBalancer",
    annotations: { "example.com/Pool": "internal" },
    labels: { team: "storage" },
    allowPlainHttp: true,
    nodePort: 30_500,
    externalTrafficPolicy: "Local",
    loadBalancerClass: "example.com/internal",
    loadBalancerSourceRanges: ["10.0.0.0/8"],
    ipFamilyPolicy: "PreferDualStack",
    ipFamilies: ["IPv4"],
  },
  serviceAccount: { annotations: { "example.com/role": "backups" } },
  monitoring: {
    serviceMonitor: { enabled: true, interval: "15s", labels: { release: "prometheus" } },
    prometheusRule: { enabled: false, labels: { release: "prometheus" } },
    tracing: { endpoint: "http://collector:4317", protocol: "grpc", samplingRatePerMillion: 100 },
    dashboard: { enabled: true, labels: { "example.com/directory": "Stores" } },
  },
  etcd: {
    enabled: true,
    clientCaCerts: "-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----\n",
  },
  networkPolicy: {
    enabled: true,
    clients: [{ namespaceSelector: { matchLabels: { "kubernetes.io/metadata.name": "shop" } } }],
    egress: [{ to: [{ ipBlock: { cidr: "10.0.0.0/8" } }] }],
  },
  raft: { electionTimeoutMs: 60_000, heartbeatIntervalMs: 50, snapshotCatchupEntries: 5000 },
  repair: { enabled: true, replaceAfterSeconds: 300, replacementsPerDayMax: 2 },
  logLevel: "debug",
  settings: {
    limits: {
      keyBytesMax: 1024,
      valueBytesMax: 4_194_304,
      batchOperationsMax: 64,
      pageItemsMax: 500,
      rangeDeleteKeysMax: 1000,
      connectionsMax: 2000,
      requestsInFlightMax: 4000,
      leasesMax: 5000,
    },
    storage: {
      blockCacheBytes: 16_777_216,
      writeBufferBytes: 33_554_432,
      recordCacheBytes: 8_388_608,
    },
    compaction: {
      retentionRevisions: 50_000,
      retentionMs: 600_000,
      historyBytesMax: 1_073_741_824,
      oldKeyRetentionMs: 60_000,
    },
    replica: { featureVersionMax: 1, preferredZones: ["zone-a", "zone-b"] },
    auth: { loginLifetimeMs: 600_000, tokenLifetimeMaxMs: 86_400_000 },
    cors: { origins: ["https://shop.example"] },
    monitoring: {
      slowRequestMs: 250,
      keysInLogs: "shown",
      keysInTraces: "shown",
      tenantsInMetrics: "shown",
    },
    audit: {
      file: "/var/lib/kvcluster/audit.log",
      whenFull: "block",
      readPrefixes: ["hr/", "payments/"],
    },
  },
  podTemplate: {
    labels: { team: "storage" },
    annotations: { "example.com/owner": "storage" },
    nodeSelector: { disk: "ssd" },
    patch: { dnsConfig: { options: [{ name: "ndots", value: "3" }] } },
    affinity: { podAntiAffinity: { preferredDuringSchedulingIgnoredDuringExecution: [] } },
    tolerations: [{ key: "dedicated", operator: "Exists" }],
    topologySpreadConstraints: [
      { maxSkew: 1, topologyKey: "zone", whenUnsatisfiable: "ScheduleAnyway" },
    ],
    priorityClassName: "high",
    imagePullSecrets: [{ name: "registry" }],
    securityContext: {
      runAsNonRoot: true,
      runAsUser: 1000,
      fsGroup: 1000,
      seccompProfile: { type: "RuntimeDefault" },
    },
    containerSecurityContext: restricted,
    env: [{ name: "TZ", value: "UTC" }],
    volumes: [{ name: "scratch", emptyDir: {} }],
    volumeMounts: [{ name: "scratch", mountPath: "/scratch" }],
    initContainers: [{ name: "prepare", image: "example/prepare:1", securityContext: restricted }],
    containers: [{ name: "proxy", image: "example/proxy:1", securityContext: restricted }],
  },
  updatePolicy: { pause: false },
  operatorClass: "stores/kvcluster-operator",
  paused: true,
};

/** A path into a JSON value, made of field names and list indexes. */
export type Path = readonly (string | number)[];

/** Returns a copy of `value` with `replacement` at `path`. `undefined` removes the field. */
export function put(value: Json, path: Path, replacement: Json | undefined): Json {
  const [step, ...rest] = path;
  if (step === undefined) return replacement ?? null;
  if (typeof step === "number") {
    const list = Array.isArray(value) ? value : [];
    return list.map((item, i) => (i === step ? put(item, rest, replacement) : item));
  }
  const object = isJsonObject(value) ? value : {};
  if (rest.length === 0 && replacement === undefined) {
    return Object.fromEntries(Object.entries(object).filter(([name]) => name !== step));
  }
  return { ...object, [step]: put(object[step] ?? {}, rest, replacement) };
}

/** A spec whose TLS certificates are issued by cert-manager. */
export const certManagerSpec: Json = put(fullSpec, ["tls"], {
  mode: "CertManager",
  issuerRef: { name: "company", kind: "ClusterIssuer", group: "cert-manager.io" },
});

const webRestore = {
  http: {
    url: "https://backups.example/store.kvsnap?version=3",
    authorization: { secretKeyRef: { name: "backup-access", key: "authorization" } },
  },
  timeoutSeconds: 600,
};

/** A spec that restores a backup from a URL, and lets the operator manage the encryption keys. */
export const webRestoreSpec: Json = put(
  put(fullSpec, ["bootstrap", "restore"], webRestore),
  ["encryption"],
  { rotateEvery: "2160h", deleteOldKeysAfter: "8760h" },
);

const s3 = {
  ...{ url: "s3://backups/shop/store", endpoint: "https://s3.example:9000", region: "eu" },
  ...{ pathStyle: true, credentialsSecret: "bucket", caConfigMap: "bucket-ca" },
  ...{ serverSideEncryption: "aws:kms", kmsKeyId: "alias/backups" },
};
const persistentVolumeClaim = { claimName: "archives", path: "shop/store" };

export const backupSpec: JsonObject = {
  s3,
  interval: "30s",
  full: { schedule: "*/30 1-5 * JAN mon-fri", timeZone: "Europe/Berlin" },
  retention: { period: "48h", fullBackupsMin: 2 },
  test: { enabled: true, schedule: "0 5 1,15 * *", timeZone: "UTC" },
  recoveryKeys: [
    "age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p",
    `age1pq1${"q".repeat(1952)}`,
  ],
};

function restoring(archive: JsonObject, backup: JsonObject = { s3 }): JsonObject {
  return { backup, bootstrap: { restore: { archive } } };
}

/** Specs that restore from an archive. There are several, as most fields exclude each other. */
export const archiveSpecs: Readonly<
  Record<"age" | "bucket" | "claim" | "past" | "standby", JsonObject>
> = {
  age: restoring({ s3, toTime: "1h30m" }),
  bucket: restoring({ s3, timeline: "5f0c", toTime: "2026-05-04T13:59:00.5+02:00" }, backupSpec),
  claim: restoring({ persistentVolumeClaim, toRevision: 7 }, { persistentVolumeClaim }),
  past: restoring({ asOf: "2026-05-04T13:59:00Z" }),
  standby: restoring({ follow: true, promote: "Planned", ifEmpty: "Fail", recoveryKeySecret: "a" }),
};

export const shardedSpec: JsonObject = {
  ...fullSpec,
  sharding: { shards: 3, prefixes: ["users/"], balance: false, retainSeconds: 60 },
};

/** The spec of a KVCluster that is shard 1 of the sharded KVCluster named "store". */
export const shardSpec: JsonObject = {
  paused: true,
  shardOf: {
    name: "store",
    uid: "5f0c",
    number: 1,
    joined: true,
    restoreTime: "2026-11-22T10:00:00Z",
    restartedAt: "2026-11-22T10:00:00Z",
  },
};

/** Returns the part of a JSON value at `path`. */
export function at(value: Json, path: Path): Json | undefined {
  const [step, ...rest] = path;
  if (step === undefined) return value;
  const next: unknown = Reflect.get(Object(value), step);
  return next === undefined ? undefined : at(JSON.parse(JSON.stringify(next)), rest);
}

/** Formats a path as the API server does: `spec.auth.policies[0].name`. */
export function shownPath(path: Path): string {
  return ["spec", ...path]
    .reduce<string>(
      (shown, step) => (typeof step === "number" ? `${shown}[${step}]` : `${shown}.${step}`),
      "",
    )
    .slice(1);
}
