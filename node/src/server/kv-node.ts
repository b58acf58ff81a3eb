/**
 * The lifecycle of a node: blank until it's bootstrapped or joins a cluster, then starting,
 * serving, draining and closed. It owns the replica, the storage and the transport, and closes
 * them in the order of their dependencies.
 */

import { statfsSync } from "node:fs";
import type { Alarm, ShardBackupStatus } from "@kvcluster/protocol";
import type { Logger } from "pino";
import { Archiver, BACKUP_ACTIONS, type ShardReport, type StorePoint } from "../archive/index.ts";
import type { CountedDestination, RequestCount } from "../backup/restore/destination.ts";
import type { Config } from "../config/index.ts";
import { type Command, isSharded, toBound } from "../kv/index.ts";
import type { Incarnation } from "../raft/index.ts";
import {
  type AppliedListeners,
  type ClientIdentity,
  Deadline,
  type Divergence,
  type EngineStats,
  type ExpiredLease,
  type HashComparison,
  type Identity,
  type JoinRequest,
  type NodePhase,
  type NodeService,
  type PendingChange,
  type PrefixObserver,
  type PrefixUsage,
  Replica,
  ReplicaError,
  type ReplicaObserver,
  type ReplicaService,
  type Runtime,
  type SealingKeys,
  type SnapshotSource,
  type UsageMeter,
  type WriteGuard,
} from "../replica/index.ts";
import type { PeerQueries, ShardAccess } from "../service/index.ts";
import { type QuotaUsage, Shards, type ShardsOptions } from "../shards/index.ts";
import {
  type DataDir,
  type Load,
  type OpenedStorage,
  openStorage,
  ROCKS_DEFAULTS,
  STORAGE_DEFAULTS,
  type StorageError,
  type StorageTiming,
} from "../storage/index.ts";
import {
  type CertificateSource,
  defaultTransportLimits,
  type QueryHandler,
  TcpTransport,
  type TransportStats,
} from "../transport/index.ts";
import { alarmsOf, SAMPLE_MS, WriteFailures } from "./alarms.ts";
import { isInOtherNamespace, lookupWithinNamespace } from "./copy-isolation.ts";
import { DiskAllowances } from "./disk-allowances.ts";
import {
  DiskMonitor,
  type DiskSpace,
  diskShares,
  GuardedTransport,
  lastReserveBytes,
  reserveBytes,
  writeBufferWithin,
} from "./disk-monitor.ts";
import { type HaltedPhase, haltedPhaseOf } from "./halted-node.ts";
import { listenAddress } from "./listen-address.ts";
import { replicaOptions } from "./replica-settings.ts";

/** The fields and message of a log line about replicas whose state hashes differ. */
type LogLine = readonly [fields: object, message: string];

function hexadecimal(hash: number): string {
  return hash.toString(16).padStart(8, "0");
}

/** Returns the log line of a replica whose state hash differs from the expected one. */
function describeDivergence({ index, expected, actual }: Divergence): LogLine {
  return [
    { index, majorityHash: hexadecimal(expected), ownHash: hexadecimal(actual) },
    "corrupt: the hash differs from that of the majority; this replica has stopped serving",
  ];
}

/** Returns the leader's log line about members whose state hashes differ. */
function describeComparison({ index, majority, members }: HashComparison): LogLine {
  const namesWhere = (isWanted: (report: (typeof members)[number]["report"]) => boolean) =>
    members.filter(({ report }) => isWanted(report)).map(({ name }) => name);
  const silent = namesWhere((report) => report === null);
  if (majority === null) {
    const hashes = members.flatMap(({ name, report }) =>
      report === null ? [] : [[name, hexadecimal(report.hash)]],
    );
    const unconfirmedCopies = namesWhere((report) => report?.isCopy === true);
    return [
      { index, hashes: Object.fromEntries(hashes), unconfirmedCopies, silent },
      "corruption check without a verdict: the hashes differ, and no majority proves one right",
    ];
  }
  const healthy = namesWhere((report) => report?.hash === majority);
  const corrupt = namesWhere((report) => report !== null && report.hash !== majority);
  return [
    { index, healthy, corrupt, silent },
    `corrupt: ${corrupt.join(", ")}; healthy: ${healthy.join(", ")}`,
  ];
}

/**
 * Measures the usage of quotas and tenants. It remembers their prefixes until the storage is
 * open, because policies are loaded before that.
 */
export class NodeUsage implements UsageMeter, PrefixObserver {
  #observing: readonly Uint8Array[] = [];
  #prefixes: readonly Uint8Array[] = [];
  /** The usage meter of the open storage, or null before the storage is opened. */
  #meter: (UsageMeter & PrefixObserver) | null = null;
  #shards: Shards | null = null;

  countUsage(prefixes: readonly Uint8Array[]): void {
    this.#prefixes = prefixes;
    this.#meter?.countUsage(prefixes);
    this.#shards?.forgetUsage();
  }

  get usage(): readonly PrefixUsage[] {
    return (this.#shards ?? this.#meter)?.usage ?? [];
  }

  observe(prefixes: readonly Uint8Array[]): void {
    this.#observing = prefixes;
    this.#meter?.observe(prefixes);
  }

  observed(): ReturnType<PrefixObserver["observed"]> {
    return this.#meter?.observed() ?? new Map();
  }

  /** Returns the quota usage on this shard only. */
  local(): readonly QuotaUsage[] {
    const usage = this.#meter?.usage ?? [];
    return this.#prefixes.map((prefix, at) => ({
      prefix: toBound(prefix),
      keys: 0,
      bytes: 0,
      ...usage[at],
    }));
  }

  /** Starts measuring the storage used under each quota prefix, once the storage is open. */
  attach(meter: UsageMeter & PrefixObserver, shards: Shards | null): void {
    this.#shards = shards;
    this.#meter = meter;
    if (this.#prefixes.length > 0) meter.countUsage(this.#prefixes);
    if (this.#observing.length > 0) meter.observe(this.#observing);
  }
}

export interface KvNodeOptions {
  readonly config: Config;
  readonly directory: DataDir;
  readonly peerSecrets: () => readonly Uint8Array[];
  readonly peerCertificate: CertificateSource;
  readonly keys: SealingKeys;
  readonly usage: NodeUsage;
  /** Where continuous backups are uploaded. Omitted if they are off. */
  readonly destination?: CountedDestination | undefined;
  readonly runtime: Runtime;
  readonly log: Logger;
  onTiming(timing: StorageTiming): void;
  onLeaseExpired(expired: ExpiredLease): void;
  /** Whether writes are rejected because the audit log can't be written. */
  isAuditBlocked?(): boolean;
  /** Called when the disk has failed. The process must then exit. */
  onFatal(error: StorageError): void;
}

/** Minimum number of segments within the history's size limit. Compaction frees whole segments. */
const HISTORY_SEGMENTS_MIN = 4;

/** The components that run once the node has an identity. */
interface Running {
  readonly replica: Replica;
  readonly guard: WriteGuard;
  readonly monitor: DiskMonitor;
  readonly failures: WriteFailures;
  readonly stopSampling: () => void;
  readonly opened: OpenedStorage;
  readonly transport: TcpTransport;
  readonly archiver: Archiver;
  readonly shards: Shards | null;
}

function sizeOfVolume(path: string): number {
  const { blocks, bsize } = statfsSync(path);
  return blocks * bsize;
}

function logPending(log: Logger, pending: readonly PendingChange[]): void {
  if (pending.length === 0) log.info("no upgrade or key rotation waits for members");
  for (const { change, to, awaited } of pending) {
    log.warn({ change, to, awaited }, `${change} ${to} waits for ${awaited.join(", ")}`);
  }
}

function loggingObserver(log: Logger, identity: Identity): Omit<ReplicaObserver, "onApplied"> {
  return {
    onLeader: (leader, term) =>
      log.info(
        { leader, term },
        leader === null ? "no leader is known" : `${leader} is the leader`,
      ),
    onConfiguration: ({ members }) => log.info({ members }, "configuration changed"),
    onRemoved: () => log.warn({ ...identity }, "removed from the cluster"),
    onDiverged: (divergence) => log.error(...describeDivergence(divergence)),
    onRolledBack: (message) => log.error(message),
    onPreferredZone: (zone) => log.info({ zone }, "transferring leadership to a preferred zone"),
    onZoneMissing: (problem) => log.warn(problem),
    onHashesDiffer: (comparison) => log.warn(...describeComparison(comparison)),
    onPendingChanges: (pending) => logPending(log, pending),
  };
}

export class KvNode implements NodeService {
  readonly name: string;
  readonly applied: AppliedListeners = new Set();
  /** Passes queries to the peer transport, which is created later than this object's users. */
  readonly peers: PeerQueries = {
    send: async (...query) => {
      if (this.#running === null) throw new Error("this node isn't connected to its cluster");
      return await this.#running.transport.query(...query);
    },
    serve: (handler) => {
      this.#onQuery = handler;
    },
  };
  readonly shards: ShardAccess = {
    current: () => this.#running?.shards ?? null,
    serve: (port) => {
      this.#localPort = port;
    },
    serveAdmin: (handler) => {
      this.#adminHandler = handler;
    },
    serveLogins: (handler) => {
      this.#loginsHandler = handler;
    },
    serveUsers: (handler) => {
      this.#usersHandler = handler;
    },
  };
  #adminHandler: ShardsOptions["admin"];
  #loginsHandler: ShardsOptions["logins"];
  #usersHandler: ShardsOptions["reloadUsers"];
  #localPort: ShardsOptions["port"] = () => {
    throw new ReplicaError("STARTING", "this node serves no routed calls");
  };
  /** Set if `sharding.shard` doesn't match the stored data. The node then serves no clients. */
  #shardMismatch: string | null = null;
  #onQuery: QueryHandler = () => Promise.reject(new Error("this node serves no queries"));
  readonly #setup: KvNodeOptions;
  readonly #allowances: DiskAllowances;
  #running: Running | null = null;
  #load: Load = "heavy";
  #isStarting = false;
  /** When the current drain ends, in monotonic ms. */
  #drainsUntilMs = Number.NEGATIVE_INFINITY;
  #isClosed = false;
  /** Why the node has stopped serving. Its process keeps running. */
  #halted: { readonly phase: HaltedPhase; readonly reason: string } | null = null;

  constructor(setup: KvNodeOptions) {
    this.#setup = setup;
    this.#allowances = new DiskAllowances(setup.runtime);
    this.name = setup.config.name;
  }

  /**
   * Recovers what is on the disk; a blank node stays blank.
   * @throws StorageError, Error (ports)
   */
  async start(): Promise<void> {
    const { directory, log } = this.#setup;
    if (directory.identity === null) {
      log.info(
        { dataDir: directory.path },
        "no data yet: waiting to be bootstrapped or to join a cluster",
      );
      return;
    }
    await this.#open(directory.identity);
  }

  phase(): NodePhase {
    if (this.#halted !== null) return this.#halted.phase;
    const isDraining = this.#setup.runtime.monotonicMs() < this.#drainsUntilMs;
    if (this.#running === null) {
      if (isDraining) return "draining";
      return this.#isStarting ? "starting" : this.#phaseWithoutReplica();
    }
    const { corrupt, removed, rollback } = this.#running.replica.memberState;
    if (rollback !== null) return "rolledBack";
    if (corrupt) return "corrupt";
    if (removed) return "removed";
    if (this.#shardMismatch !== null) return "starting";
    return isDraining ? "draining" : "serving";
  }

  identity(): Identity | null {
    return this.#setup.directory.identity;
  }

  incarnation(): Incarnation {
    return this.#setup.directory.incarnation;
  }

  replica(): ReplicaService | null {
    return this.#running?.replica ?? null;
  }

  writeGuard(writer: ClientIdentity | null): WriteGuard | undefined {
    if (this.#running === null) return undefined;
    const { guard, monitor } = this.#running;
    const allowanceBytes = writer === null ? null : monitor.allowanceBytes();
    if (writer === null || allowanceBytes === null) return guard;
    const rejection = (command: Command): ReplicaError | null =>
      this.#allowances.rejection(writer, command, allowanceBytes) ?? guard.rejection(command);
    return { ...guard, rejection };
  }

  dataError(): string | null {
    return (
      this.#halted?.reason ?? this.#running?.replica.memberState.rollback ?? this.#shardMismatch
    );
  }

  alarms(): readonly Alarm[] {
    if (this.#running === null) return [];
    const { monitor, failures } = this.#running;
    return alarmsOf({
      isDiskFull: monitor.isLow,
      isLimitingWriters: monitor.allowanceBytes() !== null && this.#allowances.isRejecting,
      areWritesFailing: failures.isFailing,
    });
  }

  async bootstrap(): Promise<Identity> {
    this.#assertBlank();
    return this.#startAs(this.#setup.directory.bootstrap(this.#setup.config.advertise));
  }

  async join(request: JoinRequest): Promise<Identity> {
    this.#assertBlank();
    const problem = this.#setup.directory.admissionError(request);
    if (problem !== null) throw new ReplicaError("STALE_ADMISSION", problem);
    return this.#startAs(this.#setup.directory.join(request));
  }

  async drain(durationMs: number = Number.POSITIVE_INFINITY): Promise<void> {
    const { runtime, log, config } = this.#setup;
    const nowMs = runtime.monotonicMs();
    if (nowMs >= this.#drainsUntilMs) log.info("draining: not ready, transferring leadership");
    this.#drainsUntilMs = Math.max(this.#drainsUntilMs, nowMs + durationMs);
    const { shutdownGraceMs } = config.timeouts;
    await this.#running?.archiver.flush();
    await this.#running?.replica.drain(new Deadline(runtime, shutdownGraceMs), this.#drainsUntilMs);
  }

  openSnapshot(): Promise<SnapshotSource> {
    const running = this.#running;
    if (running === null) {
      const detail = "this node has no state to take a snapshot of";
      return Promise.reject(new ReplicaError("NOT_BOOTSTRAPPED", detail));
    }
    if (running.replica.status().corrupt) {
      const detail = "a backup of a corrupt replica would be corrupt";
      return Promise.reject(new ReplicaError("CORRUPT", detail));
    }
    const { rollback } = running.replica.memberState;
    if (rollback !== null) return Promise.reject(new ReplicaError("ROLLED_BACK", rollback));
    return new Promise((resolve) => running.opened.storage.openSnapshot(resolve, "backup"));
  }

  /** Sizes the storage's caches, also if it's only opened later. */
  sizeFor(load: Load): void {
    this.#load = load;
    this.#running?.opened.sizeFor(load);
  }

  /** Returns the statistics of the peer connections, or null while the node is blank. */
  transportStats(): TransportStats | null {
    return this.#running?.transport.stats() ?? null;
  }

  engineStats(): EngineStats | null {
    return this.#running?.opened.engineStats() ?? null;
  }

  /** Returns the free and total disk space, or null while the node is blank. */
  diskSpace(): DiskSpace | null {
    return this.#running?.monitor.space() ?? null;
  }

  /** Runs a continuous-backup command; see `Archiver.execute`. */
  async backup(name: string, deadline: Deadline): Promise<ShardReport> {
    const action = BACKUP_ACTIONS.find((one) => one === name);
    if (action === undefined) throw new ReplicaError("UPGRADE_PENDING", `unknown action ${name}`);
    if (this.#running === null) throw new ReplicaError("STARTING", "this node isn't serving");
    return await this.#running.archiver.execute(action, deadline);
  }

  /** Returns backup statistics, or null if backups are off. Only a leader has a status. */
  backupStats(): {
    readonly status: ShardBackupStatus | null;
    readonly store: StorePoint | null;
    readonly gaps: number;
    readonly requests: readonly RequestCount[];
  } | null {
    const requests = this.#setup.destination?.requests();
    const archiver = this.#running?.archiver;
    return requests
      ? {
          status: archiver?.status() ?? null,
          store: archiver?.storePoint() ?? null,
          gaps: archiver?.gaps ?? 0,
          requests,
        }
      : null;
  }

  /** Shuts down in order and rejects pending requests. The state is durable afterwards. */
  async close(): Promise<void> {
    this.#isClosed = true;
    await this.#running?.shards?.leave(this.#setup.config.raft.electionTimeoutMs);
    await this.#running?.archiver.flush();
    await this.#end();
    this.#setup.directory.close();
  }

  async #end(): Promise<void> {
    const running = this.#running;
    this.#running = null;
    if (running === null) return;
    running.archiver.stop();
    running.monitor.close();
    running.stopSampling();
    running.shards?.stop();
    running.replica.stop();
    await running.transport.close();
    await running.opened.close();
  }

  /**
   * Halts the node on damaged or too-new data, which a restart wouldn't repair. The node stops
   * taking part in its cluster, but the process keeps running and reports why.
   */
  #halt(phase: HaltedPhase, error: Error): void {
    if (this.#halted !== null) return;
    this.#halted = { phase, reason: error.message };
    const { log, runtime } = this.#setup;
    log.error({ err: error }, `the node serves nothing: ${error.message}`);
    this.#end().catch((cause: Error) => {
      // Only log a failure to close corrupt data. The next start detects the damage again.
      if (phase === "corrupt") log.error({ err: cause }, "couldn't close the damaged state");
      else runtime.fatal(cause);
    });
  }

  #failed(error: StorageError): void {
    const phase = haltedPhaseOf(error);
    if (phase === null) this.#setup.onFatal(error);
    else this.#halt(phase, error);
  }

  #phaseWithoutReplica(): NodePhase {
    return this.identity() === null ? "blank" : "starting";
  }

  #assertBlank(): void {
    const identity = this.identity();
    if (this.#halted !== null) {
      const code = this.#halted.phase === "corrupt" ? "CORRUPT" : "NEWER_VERSION";
      throw new ReplicaError(code, this.#halted.reason);
    }
    if (this.#isClosed) throw new ReplicaError("SHUTTING_DOWN", "the node is shutting down");
    if (identity === null && !this.#isStarting) return;
    const who = identity === null ? "" : ` as node ${identity.nodeId} of ${identity.clusterId}`;
    throw new ReplicaError("ALREADY_BOOTSTRAPPED", `${this.name} has an identity already${who}`);
  }

  /** Starts the node under its newly stored identity. A failure is fatal to the process. */
  async #startAs(identity: Identity): Promise<Identity> {
    try {
      await this.#open(identity);
    } catch (error) {
      const cause = error instanceof Error ? error : new Error(String(error));
      this.#setup.runtime.fatal(cause);
    }
    return identity;
  }

  async #open(identity: Identity): Promise<void> {
    this.#isStarting = true;
    try {
      this.#running = await this.#run(identity);
      if (this.#load === "light") this.sizeFor(this.#load);
    } catch (error) {
      const phase = haltedPhaseOf(error);
      if (phase === null || !(error instanceof Error)) throw error;
      this.#halt(phase, error);
    } finally {
      this.#isStarting = false;
    }
  }

  async #run(identity: Identity): Promise<Running> {
    const { config, runtime, log } = this.#setup;
    const options = replicaOptions(config);
    const transport = this.#createTransport(identity);
    await transport.listen();
    const opened = await this.#openStorage(options.origin).catch(async (error: unknown) => {
      await transport.close();
      throw error;
    });
    const monitor = this.#createMonitor();
    const parts = {
      clusterId: identity.clusterId,
      network: transport.shards,
      driver: () => replica,
    };
    const shards = this.#createShards(parts, monitor);
    this.#setup.usage.attach(opened.meter, shards);
    const replica: Replica = new Replica({
      ...(shards && { otherShards: shards }),
      options,
      recovered: opened.recovered,
      storage: opened.storage,
      transport: new GuardedTransport(transport, monitor),
      runtime,
      observer: {
        onApplied: (revision, changes) => {
          this.#checkShard(replica);
          shards?.onApplied();
          for (const listener of this.applied) listener(revision, changes);
        },
        ...loggingObserver(log, identity),
        onLeaseExpired: (expired) => this.#setup.onLeaseExpired(expired),
      },
      keys: this.#setup.keys,
      isArchived: this.#setup.destination !== undefined,
      takesExpiry: () => monitor.takesExpiry(),
      takesValues: () => !monitor.isLow,
      hasAlarm: () => this.alarms().length > 0 || this.#setup.isAuditBlocked?.() === true,
    });
    replica.start();
    this.#checkShard(replica);
    shards?.start();
    log.info({ ...identity, ...opened.recovered.summary }, "recovered");
    const failures = new WriteFailures();
    const stopSampling = runtime.every(SAMPLE_MS, () => failures.sample(replica.status().counters));
    const archiver = this.#startArchiver(replica, opened, shards);
    return {
      replica,
      guard: { hold: archiver.hold, rejection: (command) => monitor.rejection(command) },
      monitor,
      failures,
      stopSampling,
      opened,
      transport,
      shards,
      archiver,
    };
  }

  #startArchiver(
    replica: Replica,
    { storage, recovered }: OpenedStorage,
    shards: Shards | null,
  ): Archiver {
    const { config, destination = null, keys, runtime, log } = this.#setup;
    const { members } = replica.status().raft.configuration;
    const isCopy = members.some((one) =>
      isInOtherNamespace(config.advertise.peerAddress, one.peerAddress),
    );
    if (isCopy)
      log.error("the volume is a copy from another namespace: not using peers or the archive");
    const archiver = new Archiver({
      clusterId: recovered.identity.clusterId,
      shard: Math.max(0, config.sharding.shard),
      ...(shards && {
        askHome: (action) => shards.askHome(action),
        askOthers: (action) => shards.askOthers(action),
      }),
      options: config.backup,
      destination: isCopy ? null : destination,
      replica,
      storage,
      keys,
      runtime,
      log,
    });
    archiver.start();
    return archiver;
  }

  #createShards(
    parts: Pick<ShardsOptions, "clusterId" | "network" | "driver">,
    monitor: DiskMonitor,
  ): Shards | null {
    const { config, runtime, log, keys, usage } = this.#setup;
    if (config.sharding.shard < 0) return null;
    return new Shards({
      ...parts,
      ...config.sharding,
      electionTimeoutMs: config.raft.electionTimeoutMs,
      featureVersionMax: config.replica.featureVersionMax,
      zone: config.replica.zone,
      runtime,
      log,
      keys,
      port: (writer) => this.#localPort(writer),
      admin: this.#adminHandler,
      logins: this.#loginsHandler,
      reloadUsers: this.#usersHandler,
      backup: async (action, deadline) => JSON.stringify(await this.backup(action, deadline)),
      onLeaseExpired: (expired) => this.#setup.onLeaseExpired(expired),
      usage: () => usage.local(),
      openSnapshot: () => this.openSnapshot(),
      freeBytes: () => monitor.spareBytes(),
    });
  }

  #checkShard({ settings: { sharding } }: Replica): void {
    const { config, log } = this.#setup;
    const isWrong = isSharded(sharding) && sharding?.shard !== config.sharding.shard;
    const problem = isWrong
      ? `this node's data needs the setting sharding.shard=${sharding?.shard}`
      : null;
    if (problem !== null && problem !== this.#shardMismatch) log.error(problem);
    this.#shardMismatch = problem;
  }

  #createTransport({ clusterId, nodeId, incarnation }: Identity): TcpTransport {
    const { config, runtime, log, peerSecrets, peerCertificate } = this.#setup;
    const { peers } = config;
    return new TcpTransport({
      clusterId,
      self: nodeId,
      incarnation,
      listen: listenAddress(config.listen.peer),
      secrets: peerSecrets,
      certificate: peerCertificate,
      lookup: lookupWithinNamespace(config.advertise.peerAddress),
      onQuery: (from, query) => this.#onQuery(from, query),
      runtime,
      log,
      limits: {
        ...defaultTransportLimits,
        connectionsMax: peers.connectionsMax,
        queueMessagesMax: peers.queueMessagesMax,
        queueBytesMax: peers.queueBytesMax,
        connectMsMax: peers.connectTimeoutMs,
        handshakeMsMax: peers.connectTimeoutMs,
        silenceMsMax: peers.idleTimeoutMs,
        reconnectMsMin: peers.reconnectMinMs,
        reconnectMsMax: peers.reconnectMaxMs,
        snapshotsSentMax: config.log.snapshotsSentMax,
      },
    });
  }

  #openStorage(origin: number): Promise<OpenedStorage> {
    const { config, directory, log, onTiming } = this.#setup;
    const { blockCacheBytes, writeBufferBytes, recordCacheBytes } = config.storage;
    const volumeBytes = sizeOfVolume(directory.path);
    const shares = diskShares(config, volumeBytes);
    const reserve = reserveBytes(config.storage.freeBytesMin, volumeBytes);
    const { overlay } = STORAGE_DEFAULTS;
    return openStorage({
      directory,
      origin,
      heapBytes: config.storage.heapBytes,
      options: {
        ...STORAGE_DEFAULTS,
        ...shares,
        historySegmentBytes: Math.min(
          STORAGE_DEFAULTS.historySegmentBytes,
          shares.historyBytesMax / HISTORY_SEGMENTS_MIN,
        ),
        // Below this much free disk, reclaim compacted history at once, before clients are limited.
        freeBytesLow: Math.max(3 * reserve, volumeBytes / 4),
        freeBytesMin: lastReserveBytes(config.storage.freeBytesMin, volumeBytes),
        segmentBytes: config.log.segmentBytes,
        catchUpBytesMax: config.log.snapshotCatchupBytes,
        recordCacheBytes,
        overlay: { ...overlay, bytesMax: Math.min(overlay.bytesMax, recordCacheBytes / 2) },
      },
      rocks: {
        ...ROCKS_DEFAULTS,
        cacheBytes: blockCacheBytes,
        memtableBytes: writeBufferWithin(writeBufferBytes, reserve),
        hasLargeMerges: writeBufferWithin(2 * writeBufferBytes, reserve) === 2 * writeBufferBytes,
        compaction: config.storage.compactionStyle,
      },
      onTiming,
      onFatal: (error) => this.#failed(error),
      onNotice: (text) => log.warn(text),
    });
  }

  #createMonitor(): DiskMonitor {
    const { config, directory, runtime, log } = this.#setup;
    return new DiskMonitor({
      path: directory.path,
      freeBytesMin: config.storage.freeBytesMin,
      runtime,
      onChange: (isLow, freeBytes) => {
        if (isLow) log.error({ freeBytes }, "disk almost full: writes are rejected");
        else log.info({ freeBytes }, "the disk has enough free space again");
      },
      onError: (error) => log.error({ err: error }, "couldn't read the free disk space"),
    });
  }
}
