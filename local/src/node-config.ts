/** The configuration file of a node of the local cluster. Written again at every start. */
import { existsSync, mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { peerCertificateFiles } from "./certificates.ts";
import type { SecretFiles } from "./cluster-directory.ts";
import { LOCAL_HOST, type LocalNode } from "./launch-settings.ts";
import { writePrivateFile } from "./private-files.ts";

/** Returns a node's configuration as YAML. Strings are quoted as JSON, which is valid YAML. */
export function nodeConfig(node: LocalNode, secrets: SecretFiles): string {
  const text = JSON.stringify;
  const tls = `tls:
  certificateFile: ${text(secrets.certificate)}
  keyFile: ${text(secrets.certificateKey)}
`;
  const sharding = node.shard === null ? "" : `sharding:\n  shard: ${node.shard}\n`;
  const peer = peerCertificateFiles(secrets, node.name);
  return `# Written by \`make run\` at every start; changes here are lost.
name: ${text(node.name)}
dataDir: ${text(node.dataDir)}
keyRingFile: ${text(secrets.keyRing)}
listen:
  http: ${text(`${LOCAL_HOST}:${node.httpPort}`)}
  peer: ${text(node.peerAddress)}
  metrics: ${text(`${LOCAL_HOST}:${node.metricsPort}`)}
  etcd: ${text(`${LOCAL_HOST}:${node.etcdPort}`)}
advertise:
  peerAddress: ${text(node.peerAddress)}
  clientAddress: ${text(node.clientAddress)}
peers:
  secretFile: ${text(secrets.peerSecret)}
  tls:
    certificateFile: ${text(peer.certificate)}
    keyFile: ${text(peer.key)}
    caFile: ${text(peer.ca)}
auth:
  policiesFile: ${text(secrets.policies)}
  keys:
    - name: "local"
      algorithm: "HS256"
      file: ${text(secrets.tokenSecret)}
      issuer: "kvcluster"
      audiences: ["kvcluster"]
      grants: "trusted"
${sharding}${node.clientAddress.startsWith("https:") ? tls : ""}`;
}

/** Writes a node's configuration only if it changed, so a node can restart on a full disk. */
export function writeNodeConfig(node: LocalNode, secrets: SecretFiles): void {
  const config = nodeConfig(node, secrets);
  if (existsSync(node.configFile) && readFileSync(node.configFile, "utf8") === config) return;
  mkdirSync(node.directory, { recursive: true, mode: 0o700 });
  writePrivateFile(node.configFile, config);
}

/** Environment variables that must not override a node's configuration file. */
const decidedHere = [
  "KVCLUSTER_NAME",
  "KVCLUSTER_CONFIG",
  "KVCLUSTER_DATA_DIR",
  "KVCLUSTER_KEY_RING_FILE",
  "KVCLUSTER_PEERS_SECRET_FILE",
  "KVCLUSTER_PEERS_TLS_",
  "KVCLUSTER_AUTH_KEYS",
  "KVCLUSTER_SHARDING_SHARD",
  "KVCLUSTER_LISTEN_",
  "KVCLUSTER_ADVERTISE_",
  // All TLS settings except the identity CAs, which users set for the Kubernetes API server.
  "KVCLUSTER_TLS_MODE",
  "KVCLUSTER_TLS_CERTIFICATE_FILE",
  "KVCLUSTER_TLS_KEY_FILE",
  "KVCLUSTER_TLS_CLIENT_CA_FILE",
];

/** Environment variables that tune malloc and V8 for local nodes as they're tuned in Pods. */
export const MEMORY_AS_IN_PODS: Readonly<Record<string, string>> = {
  MALLOC_ARENA_MAX: "2",
  NODE_OPTIONS: "--max-semi-space-size=16",
};

/**
 * Returns a node's environment, through which users can configure all nodes at once. In a git
 * clone, Node's compile cache is kept in the clone, so that three nodes start as fast as one.
 */
export function nodeEnvironment(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  const modules = join(import.meta.dirname, "../../node_modules");
  const cache = existsSync(modules)
    ? { NODE_COMPILE_CACHE: join(modules, ".cache/kvcluster-compiled") }
    : {};
  const passed = Object.entries(env).filter(
    ([name]) => !decidedHere.some((known) => name.startsWith(known)),
  );
  return { ...MEMORY_AS_IN_PODS, ...cache, ...Object.fromEntries(passed) };
}
