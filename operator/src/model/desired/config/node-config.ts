/**
 * The nodes' configuration file, with the settings that are the same for all of them
 * (docs/reference/configuration.md). A node's name and addresses come from its environment.
 */

import { KEY_BYTES_MAX_MAX } from "../../api/settings-schema.ts";
import type { BackupSpec, IssuerSpec, KVCluster, SettingsSpec } from "../../api/types.ts";
import { ADMIN_ISSUER, paths, ports } from "../../names.ts";
import type { IssuerView } from "../../observed.ts";
import { shardNumberOf, storeOf } from "../../store.ts";
import { durationMs } from "../../time.ts";
import { archiveUrl } from "../archive/location.ts";
import type { JsonObject } from "../json.ts";

/** How long a node may finish requests after SIGTERM, in ms. The pod's grace period covers it. */
export const SHUTDOWN_GRACE_MS = 10_000;

/** Returns the file name of an external issuer's key or key set, below `paths.issuers`. */
export function issuerFile(issuer: IssuerSpec): string {
  return `${issuer.name}.${issuer.jwks === undefined ? "pem" : "json"}`;
}

interface AuthKey {
  readonly name: string;
  readonly algorithm?: string;
  readonly file?: string;
  readonly jwksFile?: string;
  readonly jwksUrl?: string;
  readonly issuer: string;
  readonly audiences: readonly string[];
  readonly consoleClientId?: string;
  readonly consoleScopes?: readonly string[];
  readonly grants: "trusted" | "policies";
  /** Whether a node may start without this token key, so that a missing key causes no outage. */
  readonly optional?: boolean;
}

/** The generated key that signs the tokens of administrators, the operator and preStop hooks. */
const adminKey: AuthKey = {
  name: "admin",
  algorithm: "HS256",
  file: paths.authSecret,
  issuer: ADMIN_ISSUER,
  audiences: [ADMIN_ISSUER],
  grants: "trusted",
};

/** Returns the keys for service account tokens, or none while the issuer is unknown. */
function kubernetesKeys(cluster: KVCluster, issuer: IssuerView): readonly AuthKey[] {
  const { metadata, spec } = cluster;
  if (!spec.auth.serviceAccountTokens || issuer.type === "unknown") return [];
  const { audiences } = spec.auth;
  return issuer.issuers.map((url, i) => ({
    // Name the signing keys. The slash avoids clashes with the spec's issuers, which have none.
    name: i === 0 ? "kubernetes" : `kubernetes/${i + 1}`,
    jwksFile: paths.jwks,
    issuer: url,
    audiences:
      audiences.length > 0 ? audiences : [`${metadata.namespace}/${storeOf(cluster).name}`],
    grants: "policies",
    optional: true,
  }));
}

function keysOf(spec: IssuerSpec): Partial<AuthKey> {
  const { jwksUrl, publicKey } = spec;
  if (jwksUrl !== undefined) return { jwksUrl };
  const file = `${paths.issuers}/${issuerFile(spec)}`;
  return publicKey === undefined ? { jwksFile: file } : { algorithm: publicKey.algorithm, file };
}

/** Returns the key of an external issuer. The schema rejects the names of the built-in keys. */
function foreignKey(spec: IssuerSpec): AuthKey {
  return {
    name: spec.name,
    ...keysOf(spec),
    issuer: spec.issuer,
    audiences: spec.audiences,
    ...(spec.consoleClientId === undefined ? {} : { consoleClientId: spec.consoleClientId }),
    ...(spec.consoleScopes === undefined ? {} : { consoleScopes: spec.consoleScopes }),
    grants: "policies",
    optional: true,
  };
}

const BODY_BYTES_DEFAULT = 4 * 1024 * 1024;

/** Returns the node's limits. A request body must fit one put of the largest value as base64. */
function limitsOf({ limits }: SettingsSpec): JsonObject {
  if (limits?.valueBytesMax === undefined) return limits === undefined ? {} : { limits };
  const longestPut = Math.ceil(((limits.valueBytesMax + KEY_BYTES_MAX_MAX) * 4) / 3) + 1024;
  return { limits: { ...limits, bodyBytesMax: Math.max(BODY_BYTES_DEFAULT, longestPut) } };
}

function backupSettings(cluster: KVCluster, backup: BackupSpec): JsonObject {
  const { interval, full, retention, recoveryKeys } = backup;
  return {
    url: archiveUrl(backup),
    name: storeOf(cluster).name,
    namespace: cluster.metadata.namespace,
    intervalMs: durationMs(interval),
    fullSchedule: full.schedule,
    timeZone: full.timeZone,
    retentionMs: durationMs(retention.period),
    fullBackupsMin: retention.fullBackupsMin,
    recoveryKeys,
  };
}

/** Returns the node's settings, nested as in its configuration file. Unset ones are omitted. */
export function nodeConfig(cluster: KVCluster, issuer: IssuerView): JsonObject {
  const { raft, auth, encryption, logLevel, backup, settings = {} } = cluster.spec;
  const { storage, compaction, replica, audit, monitoring, cors } = settings;
  const shard = shardNumberOf(cluster);
  return {
    ...(shard === null ? {} : { sharding: { shard } }),
    ...limitsOf(settings),
    ...(cors === undefined ? {} : { cors }),
    ...(monitoring === undefined ? {} : { monitoring }),
    ...(storage === undefined ? {} : { storage }),
    ...(compaction === undefined ? {} : { compaction }),
    ...(replica === undefined ? {} : { replica }),
    ...(audit === undefined ? {} : { audit }),
    ...(backup === undefined ? {} : { backup: backupSettings(cluster, backup) }),
    dataDir: paths.dataDir,
    logLevel,
    keyRingFile: paths.keyRing,
    ...(encryption.keyServiceSocket === undefined
      ? {}
      : { keyService: { socket: encryption.keyServiceSocket } }),
    // Listen on all IPv4 and IPv6 addresses, because a Kubernetes cluster may be IPv6-only.
    listen: {
      http: `[::]:${ports.http}`,
      peer: `[::]:${ports.peer}`,
      metrics: `[::]:${ports.metrics}`,
      ...(cluster.spec.etcd.enabled ? { etcd: `[::]:${ports.etcd}` } : {}),
    },
    auth: {
      keys: [adminKey, ...kubernetesKeys(cluster, issuer), ...auth.issuers.map(foreignKey)],
      policiesFile: paths.policies,
      ...settings.auth,
    },
    timeouts: { shutdownGraceMs: SHUTDOWN_GRACE_MS },
    raft: {
      electionTimeoutMs: raft.electionTimeoutMs,
      heartbeatIntervalMs: raft.heartbeatIntervalMs,
    },
    log: { snapshotCatchupEntries: raft.snapshotCatchupEntries },
    peers: { secretFile: paths.peerSecret },
  };
}

/** Returns the text of `node.yaml`: indented JSON, which is valid YAML. */
export function nodeConfigText(cluster: KVCluster, issuer: IssuerView): string {
  return `# Written by kvcluster-operator; changes here are put back.\n${JSON.stringify(
    nodeConfig(cluster, issuer),
    null,
    2,
  )}\n`;
}
