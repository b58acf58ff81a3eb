/**
 * The composition root. Opens the secrets, then the data directory, then the listeners, and shuts
 * them down in reverse order. Invalid settings or files are reported before a port is opened.
 */

import { join } from "node:path";
import type { Logger } from "pino";
import { etcdMethods } from "../api/etcd/index.ts";
import { GrpcServer } from "../api/grpc/index.ts";
import { type ApiServer, createHttpServer } from "../api/http/index.ts";
import {
  type AuditLog,
  type Auth,
  AuthConfigurationError,
  openAuditLog,
  openAuth,
} from "../auth/index.ts";
import type { Config } from "../config/index.ts";
import { type Encryption, KmsPlugin, openEncryption, WrappedKeys } from "../crypto/index.ts";
import {
  EVENT_LOOP_SAMPLE_MS,
  Metrics,
  type MetricsServer,
  type MetricsSources,
  startMetricsServer,
} from "../metrics/index.ts";
import { addon } from "../native/index.ts";
import type { NodeService, ServiceRuntime } from "../replica/index.ts";
import type { BackupPort } from "../service/index.ts";
import {
  type OwnHistory,
  type PeerQueries,
  type ProcessProbe,
  recordExpiry,
  type Sealer,
  Service,
  type ShardAccess,
  shardingStats,
} from "../service/index.ts";
import {
  BINDINGS_FILE,
  type DataDir,
  KEY_USE_FILE,
  LOGINS_FILE,
  type Load,
  openDataDir,
  type StorageTiming,
} from "../storage/index.ts";
import type { CertificateSource } from "../transport/index.ts";
import { lastReserveBytes } from "./disk-monitor.ts";
import { HaltedNode, type HaltedPhase, haltedPhaseOf } from "./halted-node.ts";
import { KvNode, NodeUsage } from "./kv-node.ts";
import { listenAddress, usableListeners } from "./listen-address.ts";
import { takeProfile } from "./profiler.ts";
import type { StandardOutput } from "./standard-output.ts";
import { openTracing } from "./tracing/open.ts";
import type { Tracing } from "./tracing/provider.ts";
import { version } from "./version.ts";

export interface NodeProcessSetup {
  readonly config: Config;
  readonly log: Logger;
  readonly stdout: StandardOutput;
  readonly runtime: ServiceRuntime;
}

export interface NodeProcess {
  /** Where the API listens, `host:port`. */
  readonly httpAddress: string;
  /** Sizes the storage's caches. A node that serves nothing has none. */
  sizeFor?(load: Load): void;
  readonly work?: Metrics["work"];
  /** Transfers leadership, waits for requests in flight up to the grace period, and syncs. */
  stop(): Promise<void>;
}

interface Servers {
  readonly api: ApiServer;
  /** The gRPC server for etcd's API, or null if this node doesn't serve that API. */
  readonly etcd: GrpcServer | null;
  readonly metrics: MetricsServer;
}

/** How often the key ring file is checked for changes. */
const KEY_RING_POLL_MS = 1000;

/** How often the node checks for a leader change, to record it in its metrics history. */
const HISTORY_TICK_MS = 1000;
const LOGGED_STALL_MS = 500;

/**
 * Returns the peer certificate, or throws if there's none. The configuration's schema doesn't
 * require one, because tools that read the same settings, such as restore, connect to no peers.
 */
function requirePeerCertificate({ peerCertificate }: Auth, { name }: Config): CertificateSource {
  if (peerCertificate !== null) return peerCertificate;
  throw new AuthConfigurationError(
    "nodes connect to each other with mutual TLS, and this node has no certificate. Run " +
      `\`kv peer-certs --dir DIR ${name}\`, with the same DIR for all nodes. Then set ` +
      `peers.tls.certificateFile to DIR/${name}.crt, peers.tls.keyFile to DIR/${name}.key and ` +
      "peers.tls.caFile to DIR/ca.crt",
  );
}

/**
 * Starts the node.
 * @throws StorageError, CryptoError, AuthConfigurationError, or the system's error for listening
 */
export async function startNodeProcess(wanted: NodeProcessSetup): Promise<NodeProcess> {
  const listen = await usableListeners(wanted.config.listen);
  const setup = { ...wanted, config: { ...wanted.config, listen } };
  const { config, log } = setup;
  const peers = { ...config.peers, ownName: config.name };
  const clock = { nowMs: Date.now, every: setup.runtime.every };
  const auth = await openAuth({ config: config.auth, peers, tls: config.tls, log, ...clock });
  const peerCertificate = requirePeerCertificate(auth, config);
  const directory = openDirectory(setup);
  // Open the audit log only now: the data directory's lock keeps other processes from writing it.
  const audit = await openAudit(setup);
  if ("haltedAs" in directory) return await startHalted(setup, { auth, audit }, directory);
  const encryption = await openKeys(setup, { auth, audit, directory });
  const stopSavingLogins = await auth.keepLogins(join(directory.path, LOGINS_FILE));
  const saveBindings = await auth.keepBindings(join(directory.path, BINDINGS_FILE));
  const tracing = await openTracing(config, log);
  const usage = new NodeUsage();
  let metrics: Metrics | null = null;
  const node = new KvNode({
    ...setup,
    directory,
    peerSecrets: auth.peerSecrets,
    peerCertificate,
    keys: encryption,
    destination: await loadDestination(config, encryption),
    usage,
    onTiming: (timing) => observe(metrics, timing),
    onLeaseExpired: (expired) => recordExpiry(audit, config.name, expired),
    isAuditBlocked: () => config.audit.whenFull !== "drop" && audit?.stats().isFailing === true,
    onFatal: (error) => setup.runtime.fatal(error),
  });
  const service = makeService(setup, {
    node,
    auth,
    audit,
    sealer: encryption,
    history: (everyMs, sinceMs) => made.history(everyMs, sinceMs),
    usage,
    peers: node.peers,
    shards: node.shards,
    backup: (action, deadline) => node.backup(action, deadline),
    trace: tracing?.trace,
    probe: {
      resources: () => ({ ...made.resources(), zone: config.replica.zone }),
      profile: takeProfile,
    },
  });
  auth.followQuotas((quotas) => service.quotas.follow(quotas));
  const made: Metrics = new Metrics({
    ...metricsSources(config, { node, auth, audit }, service),
    transport: () => node.transportStats(),
    disk: () => node.diskSpace(),
    engine: () => node.engineStats(),
    encryption: () => encryption.stats(),
    sharding: () => shardingStats(node.shards.current()),
    backup: () => node.backupStats(),
  });
  metrics = made;
  const stopTicks = startTicks(setup, { node, metrics, service, saveBindings });
  const servers = await startServers(setup, { service, auth, metrics });
  await node.start();
  service.userSync.start();
  log.info({ http: servers.httpAddress, phase: node.phase() }, "serving");
  return {
    httpAddress: servers.httpAddress,
    work: made.work,
    sizeFor: (load) => node.sizeFor(load),
    stop: async () => {
      await stopAll({ node, auth, encryption, log, stopSavingLogins }, servers);
      await Promise.all([audit?.close(), tracing?.close()]);
      stopTicks();
    },
  };
}

/** Starts the periodic work that belongs to no component. Returns a function that stops it. */
function startTicks(
  { runtime, log }: NodeProcessSetup,
  parts: Pick<ServerParts, "metrics" | "service"> & { node: KvNode; saveBindings(): Promise<void> },
): () => void {
  const { node, metrics, service, saveBindings } = parts;
  const stops = [
    runtime.every(EVENT_LOOP_SAMPLE_MS, () => {
      const ms = Math.round(metrics.eventLoop.sample(runtime.monotonicMs()));
      if (ms >= LOGGED_STALL_MS)
        log.warn({ ms }, "the event loop stalled, and requests waited unread");
    }),
    runtime.every(HISTORY_TICK_MS, () => {
      metrics.keepHistory(Date.now());
      service.monitor.tick();
      if (service.userSync.isValid) service.diagnostics.forgetDeletedTenants();
      const status = node.replica()?.status();
      if (status?.ready) service.revisionClock.record(Date.now(), status.state.revision);
      service.tenants.refresh();
      void service.users.saveBindings();
      void saveBindings();
    }),
  ];
  return () => {
    for (const stop of stops) stop();
  };
}

function openAudit({ config, log, stdout }: NodeProcessSetup): Promise<AuditLog | null> {
  return openAuditLog(config.audit, {
    node: config.name,
    log,
    freeBytesMin: (volumeBytes) => lastReserveBytes(config.storage.freeBytesMin, volumeBytes),
    writeStdout: (lines) => stdout.writeAll(lines),
  });
}

/** Opens the continuous backups' destination, if any. Importing it lazily saves memory. */
async function loadDestination(config: Config, encryption: Encryption) {
  if (config.backup.url === "") return undefined;
  const { openDestination } = await import("../backup/restore/destination.ts");
  return openDestination(config, encryption);
}

/** A data directory that is damaged or too new. */
interface UnusableDirectory {
  readonly haltedAs: HaltedPhase;
  readonly error: Error;
}

/**
 * Opens the data directory.
 * @throws StorageError if the process must exit
 */
function openDirectory({ config, log }: NodeProcessSetup): DataDir | UnusableDirectory {
  try {
    const onNotice = (text: string): void => log.warn(text);
    return openDataDir(config.dataDir, { name: config.name, onNotice });
  } catch (error) {
    const haltedAs = haltedPhaseOf(error);
    if (haltedAs === null || !(error instanceof Error)) throw error;
    return { haltedAs, error };
  }
}

/** Starts a node that rejects every request with the reason why it's halted. */
async function startHalted(
  setup: NodeProcessSetup,
  { auth, audit }: Pick<Served, "auth" | "audit">,
  { haltedAs, error }: UnusableDirectory,
): Promise<NodeProcess> {
  const node = new HaltedNode(setup.config.name, haltedAs, () => error.message);
  const servers = await serveReason(setup, { auth, audit, node });
  setup.log.error({ err: error }, `the node serves nothing: ${error.message}`);
  const stop = async (): Promise<void> => {
    await closeServers(servers);
    await audit?.close();
    auth.close();
  };
  return { httpAddress: servers.httpAddress, stop };
}

/** Listens on all ports for a node that can't serve requests. */
async function serveReason(
  setup: NodeProcessSetup,
  { auth, audit, node }: Pick<Served, "auth" | "audit"> & { readonly node: HaltedNode },
): ReturnType<typeof startServers> {
  const history: OwnHistory = (everyMs, sinceMs) => metrics.history(everyMs, sinceMs);
  const service = makeService(setup, { node, auth, audit, sealer: node, history });
  const metrics = new Metrics(metricsSources(setup.config, { node, auth, audit }, service));
  return await startServers(setup, { service, auth, metrics });
}

/** Returns the sources of the metrics that every node has, even one that can't use its data. */
function metricsSources(
  config: Config,
  { node, auth, audit }: Pick<Served, "node" | "auth" | "audit">,
  service: Service,
): MetricsSources {
  return {
    node,
    version,
    transport: () => null,
    disk: () => null,
    auth: () => auth.stats(),
    encryption: () => null,
    watches: () => service.watches.stats(),
    memory: () => service.memory.usage(),
    limited: () => service.clients.rejected,
    tenants: () => service.tenants.usage(),
    audit: () => audit?.stats() ?? null,
    namesTenants: config.monitoring.tenantsInMetrics === "shown",
    slowRequests: () => service.monitor.slowRequests,
    engine: () => null,
    shard: config.sharding.shard,
    sharding: () => null,
    backup: () => null,
  };
}

async function closeServers({ api, etcd, metrics }: Servers): Promise<void> {
  await Promise.all([api.close(), etcd?.close()]);
  api.options.service.logins.stop();
  api.options.service.userSync.stop();
  await metrics.close();
}

/** Loads the encryption keys. While the key service is down, the ports are open and report that. */
async function openKeys(
  setup: NodeProcessSetup,
  { directory, ...served }: Pick<Served, "auth" | "audit"> & { readonly directory: DataDir },
): Promise<Encryption> {
  const { config, log, runtime } = setup;
  const { socket } = config.keyService;
  const waiting: { reason: string; servers: Servers | null } = { reason: "", servers: null };
  const encryption = await openEncryption({
    keyRingPath: config.keyRingFile,
    keyUsePath: join(directory.path, KEY_USE_FILE),
    wrappedKeys: new WrappedKeys(socket === "" ? null : new KmsPlugin(socket)),
    pollMs: KEY_RING_POLL_MS,
    runtime,
    log,
    onWaiting: async (problem) => {
      const reason = `waits for the keys of its key ring: ${problem}`;
      if (waiting.reason !== reason) log.error(`the node ${reason}`);
      waiting.reason = reason;
      const node = new HaltedNode(config.name, "starting", () => waiting.reason);
      waiting.servers ??= await serveReason(setup, { ...served, node });
    },
  });
  if (waiting.servers !== null) {
    log.info("the key service has decrypted the key ring: the node starts");
    await closeServers(waiting.servers);
  }
  return encryption;
}

function observe(metrics: Metrics | null, timing: StorageTiming): void {
  if (timing.type === "append")
    metrics?.observeLogSync(timing.ms / 1000, timing.entries, timing.bytes);
  else metrics?.observeApply(timing.ms / 1000);
}

interface Parts {
  readonly node: KvNode;
  readonly auth: Auth;
  readonly encryption: Encryption;
  readonly stopSavingLogins: () => Promise<void>;
}

interface Served {
  readonly node: NodeService;
  readonly auth: Auth;
  readonly audit: AuditLog | null;
  readonly sealer: Sealer;
  readonly history: OwnHistory;
  readonly usage?: NodeUsage;
  readonly peers?: PeerQueries;
  readonly shards?: ShardAccess;
  readonly backup?: BackupPort;
  readonly probe?: ProcessProbe;
  readonly trace?: Tracing["trace"] | undefined;
}

function makeService(
  { config, log, runtime }: NodeProcessSetup,
  { auth, usage, ...ports }: Served,
): Service {
  return new Service({
    ...ports,
    runtime,
    authorizer: auth.authorizer,
    logins: auth.logins,
    config,
    log,
    version,
    native: (["cipher", "storage"] as const).filter((part) => addon[part] !== null),
    ...(usage === undefined ? {} : { usage, observer: usage }),
    certificates: { client: auth.certificate, peer: auth.peerCertificate },
  });
}

interface ServerParts {
  readonly service: Service;
  readonly auth: Auth;
  readonly metrics: Metrics;
}

/** Listens before the node has recovered, so that probes see it starting. */
async function startServers(
  { config, log }: NodeProcessSetup,
  { service, auth, metrics }: ServerParts,
): Promise<Servers & { readonly httpAddress: string }> {
  service.logins.start();
  const { certificate } = auth;
  const api = createHttpServer({ service, config, metrics, logger: log, certificate });
  const { host, port } = listenAddress(config.listen.metrics);
  const metricsServer = await startMetricsServer({
    host,
    port,
    page: metrics,
    health: service.health,
    onError: (error) => log.error({ err: error }, "metrics request failed"),
  });
  const httpAddress = await api.listen(config.listen.http);
  const etcd = await startEtcdServer({ config, log }, { service, auth, metrics });
  return { api, etcd, metrics: metricsServer, httpAddress };
}

async function startEtcdServer(
  { config, log }: Pick<NodeProcessSetup, "config" | "log">,
  { service, auth, metrics }: ServerParts,
): Promise<GrpcServer | null> {
  const { limits, timeouts, listen, tls } = config;
  if (listen.etcd === "") return null;
  const { host, port } = listenAddress(listen.etcd);
  const server = new GrpcServer({
    methods: etcdMethods,
    service,
    limits,
    timeouts,
    log,
    metrics,
    certificate: auth.certificate,
    tlsMode: tls.mode,
  });
  log.info({ etcd: await server.listen(host, port) }, "serving the etcd API");
  return server;
}

async function stopAll(parts: Parts & { readonly log: Logger }, servers: Servers): Promise<void> {
  const { node, auth, encryption, log } = parts;
  try {
    await node.drain();
  } catch (error) {
    // Shut down even if the leadership transfer failed. The others will elect a new leader.
    log.warn({ err: error }, "couldn't transfer leadership");
  }
  await Promise.all([servers.api.close(), servers.etcd?.close()]);
  await servers.api.options.service.locks.idle();
  servers.api.options.service.logins.stop();
  await parts.stopSavingLogins();
  await node.close();
  await servers.metrics.close();
  encryption.close();
  auth.close();
}
