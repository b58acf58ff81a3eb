/** Metrics of the process, access control and encryption. */
import type { NodePhase } from "../replica/index.ts";
import {
  boolean,
  bytes,
  flag,
  info,
  items,
  labelled,
  type PulledMetric,
  type Sample,
  type Snapshot,
  seconds,
  single,
  stateSet,
} from "./definition.ts";

const phases: readonly NodePhase[] = [
  "blank",
  "starting",
  "serving",
  "draining",
  "removed",
  "corrupt",
  "incompatible",
  "rolledBack",
];

/** Returns one sample for each kind of auth file. */
function bySource(
  { auth }: Snapshot,
  read: (counters: Snapshot["auth"]["reloads"]["keys"]) => number,
): readonly Sample[] {
  return [
    { labels: { source: "keys" }, value: read(auth.reloads.keys) },
    { labels: { source: "jwks" }, value: read(auth.reloads.jwks) },
    { labels: { source: "policies" }, value: read(auth.reloads.policies) },
    { labels: { source: "peerSecrets" }, value: read(auth.reloads.peerSecrets) },
    ...(auth.certificate === null
      ? []
      : [{ labels: { source: "certificate" }, value: read(auth.certificate) }]),
    ...(auth.peerCertificate === null
      ? []
      : [{ labels: { source: "peerCertificate" }, value: read(auth.peerCertificate) }]),
  ];
}

/** Returns one sample for each port that has a certificate. */
function byPort({ auth }: Snapshot, at: "notBefore" | "notAfter"): readonly Sample[] {
  const ports = { client: auth.certificate, peer: auth.peerCertificate };
  return Object.entries(ports).flatMap(([port, certificate]) =>
    certificate === null ? [] : [{ labels: { port }, value: certificate[at].getTime() / 1000 }],
  );
}

export const processMetrics: readonly PulledMetric[] = [
  labelled(
    ["version", "node_version"],
    info(
      "kvcluster_build_info",
      "1, with the versions of KVCluster and Node.js in its labels.",
      ({ version }) => [{ labels: { version, node_version: process.version }, value: 1 }],
    ),
  ),
  labelled(
    ["cluster_id", "node_id", "name"],
    info(
      "kvcluster_node_info",
      "1, with the identity of this node in its labels. Absent while it is blank.",
      ({ identity }) =>
        identity === null
          ? []
          : [
              {
                labels: {
                  cluster_id: identity.clusterId,
                  node_id: String(identity.nodeId),
                  name: identity.name,
                },
                value: 1,
              },
            ],
    ),
  ),
  labelled(
    ["phase"],
    boolean(
      "kvcluster_phase",
      "1 for the current phase of this node, 0 for the others.",
      ({ phase }) => stateSet("phase", phases, phase),
    ),
  ),
  bytes(
    "kvcluster_disk_free_bytes",
    "Free space on the data volume. Below the reserve, writes are rejected.",
    ({ disk }) => single(disk?.freeBytes),
  ),
  bytes("kvcluster_disk_size_bytes", "Size of the data volume.", ({ disk }) =>
    single(disk?.sizeBytes),
  ),
];

export const accessMetrics: readonly PulledMetric[] = [
  labelled(
    ["reason"],
    items(
      "kvcluster_auth_failures_total",
      "Requests rejected by access control, by reason; verbMissing is 403, loginLimited 429, " +
        "the others 401.",
      ({ auth }) => [...auth.failures].map(([reason, value]) => ({ labels: { reason }, value })),
    ),
  ),
  labelled(
    ["limit"],
    items(
      "kvcluster_limited_requests_total",
      "Requests rejected by a per-client limit. The log names the clients.",
      ({ limited }) => [...limited].map(([limit, value]) => ({ labels: { limit }, value })),
    ),
  ),
  items(
    "kvcluster_auth_token_cache_hits_total",
    "Requests whose token was in the cache.",
    ({ auth }) => single(auth.cacheHits),
  ),
  items(
    "kvcluster_auth_token_cache_misses_total",
    "Requests whose token had to be verified.",
    ({ auth }) => single(auth.cacheMisses),
  ),
  items("kvcluster_auth_cached_tokens", "Verified tokens in the cache.", ({ auth }) =>
    single(auth.cachedTokens),
  ),
  items("kvcluster_auth_keys", "Token verification keys.", ({ auth }) => single(auth.keys.length)),
  items("kvcluster_auth_policies", "Loaded access policies.", ({ auth }) => single(auth.policies)),
  labelled(
    ["source"],
    items(
      "kvcluster_auth_reloads_total",
      "Successful reloads of keys, policies, peer secrets and certificates.",
      (snapshot) => bySource(snapshot, ({ reloads }) => reloads),
    ),
  ),
  labelled(
    ["source"],
    items(
      "kvcluster_auth_reload_failures_total",
      "Failed reloads of keys, policies, peer secrets and certificates.",
      (snapshot) => bySource(snapshot, ({ failures }) => failures),
    ),
  ),
  labelled(
    ["source"],
    boolean(
      "kvcluster_auth_files_stale",
      "1 while a file is invalid and its previous content is in use.",
      (snapshot) => bySource(snapshot, ({ stale }) => (stale ? 1 : 0)),
    ),
  ),
  items(
    "kvcluster_audit_entries_total",
    "Audit log entries. Omitted if the audit log is disabled.",
    ({ audit }) => single(audit?.entries),
  ),
  items(
    "kvcluster_audit_entries_lost_total",
    "Audit log entries dropped because the buffer was full.",
    ({ audit }) => single(audit?.lost),
  ),
  boolean(
    "kvcluster_audit_failing",
    "1 while the audit log can't be written. The node's log says why.",
    ({ audit }) => flag(audit?.isFailing),
  ),
  labelled(
    ["port"],
    seconds(
      "kvcluster_certificate_not_before_timestamp_seconds",
      "Time at which a port's certificate becomes valid. Omitted without TLS.",
      (snapshot) => byPort(snapshot, "notBefore"),
    ),
  ),
  labelled(
    ["port"],
    seconds(
      "kvcluster_certificate_not_after_timestamp_seconds",
      "Time at which a port's certificate expires. Omitted without TLS.",
      (snapshot) => byPort(snapshot, "notAfter"),
    ),
  ),
];

export const encryptionMetrics: readonly PulledMetric[] = [
  items(
    "kvcluster_values_encrypted_total",
    "Values that this node encrypted before it proposed them.",
    ({ encryption }) => single(encryption?.sealed),
  ),
  items(
    "kvcluster_values_decrypted_total",
    "Values that this node decrypted to respond to a read.",
    ({ encryption }) => single(encryption?.opened),
  ),
  items(
    "kvcluster_decryption_failures_total",
    "Values that failed to decrypt because they're corrupt or their key is missing.",
    ({ encryption }) => single(encryption?.rejected),
  ),
  items(
    "kvcluster_keyring_keys",
    "Keys in the key ring: the active one and those that older values need.",
    ({ encryption }) => single(encryption?.keyIds.length),
  ),
  items(
    "kvcluster_keyring_older_keys_needed",
    "Old encryption keys that this node's data may still need. 0 once a rotation is complete.",
    ({ encryption }) => single(encryption?.olderKeys.length),
  ),
  labelled(
    ["key_id"],
    info(
      "kvcluster_keyring_active_key_info",
      "1, with the id of the key ring's active key in its label.",
      ({ encryption }) =>
        encryption === null ? [] : [{ labels: { key_id: encryption.activeKey }, value: 1 }],
    ),
  ),
  labelled(
    ["key_id"],
    info(
      "kvcluster_encryption_key_info",
      "1, with the id of the key that new values are encrypted with in its label. Omitted while " +
        "this node can't encrypt.",
      ({ encryption }) =>
        encryption?.sealingKey == null
          ? []
          : [{ labels: { key_id: encryption.sealingKey }, value: 1 }],
    ),
  ),
  items(
    "kvcluster_keyring_reloads_total",
    "Successful reloads of the key ring.",
    ({ encryption }) => single(encryption?.reloads),
  ),
  items(
    "kvcluster_keyring_reload_failures_total",
    "Failed reloads of the key ring.",
    ({ encryption }) => single(encryption?.reloadFailures),
  ),
  boolean(
    "kvcluster_keyring_stale",
    "1 while the key ring file is invalid and the previous one is in use.",
    ({ encryption }) => (encryption === null ? [] : flag(encryption.reloadProblem !== null)),
  ),
];
