/**
 * Starts and stops the parts of the local cluster in order: directory, node processes, membership,
 * balancer and token. Its only access to the terminal is a `print` function.
 */
import { readFileSync } from "node:fs";
import type { CertificatePair } from "@kvcluster/certificates";
import { KVStoreClient, mintToken, readSecret } from "@kvcluster/client";
import type { ShardAddress } from "@kvcluster/protocol";
import { endStandby, hasCluster, planWholeStore, prepareArchive } from "./archive-restore.ts";
import { ArchiveWatch } from "./archive-watch.ts";
import { warnIfUnarchived, withArchive } from "./archiving.ts";
import { Balancer } from "./balancer/balancer.ts";
import { EtcdRelay } from "./balancer/etcd-relay.ts";
import { renewPeerCertificates, startTls, stopTls } from "./certificates.ts";
import { type ClusterDirectory, openClusterDirectory } from "./cluster-directory.ts";
import { ConsoleSignIn } from "./console-sign-in.ts";
import { Formation, type FormationNode } from "./formation.ts";
import { LaunchError, messageOf, systemCodeOf } from "./launch-error.ts";
import {
  describeNode,
  type LaunchSettings,
  LOCAL_HOST,
  type LocalNode,
  NODES_DEFAULT,
  shardDirectory,
} from "./launch-settings.ts";
import { adviseWithoutData, shellWord } from "./lost-data.ts";
import { defaultNodeProcessLimits, NodeProcess, stopOrphans } from "./node-process.ts";
import { assertDistinct, assertFree, neededPorts } from "./ports.ts";
import { writePrivateFile } from "./private-files.ts";
import { finishRecovery, type RecoveryParts, recover, restoreShards } from "./recovery.ts";
import { describeRolledBack, Resharding } from "./resharding.ts";
import { countShards, restoreNode } from "./restore-node.ts";
import type { LiveNode } from "./screen.ts";
import { keepTrying, type WaitLimits, type WaitOptions } from "./waiting.ts";

const TOKEN_TTL_SECONDS = 7 * 24 * 3_600;
const TOKEN_RENEW_MS = 24 * 3_600 * 1_000;
const TOKEN_SUBJECT = "local-admin";
/** Lifetime of a browser's token for the console: one working day. */
const CONSOLE_TOKEN_TTL_SECONDS = 12 * 3_600;

export interface LauncherOptions {
  readonly settings: LaunchSettings;
  readonly env: NodeJS.ProcessEnv;
  readonly limits: WaitLimits;
  readonly print: (line: string) => void;
}

export class Launcher {
  readonly #options: LauncherOptions;
  readonly #stopping = new AbortController();
  readonly #processes = new Map<string, NodeProcess>();
  #directory: ClusterDirectory | null = null;
  #isNew = false;
  #wanted: ReadonlySet<number> = new Set();
  /** How many shards the user wants, and how many may still have data from earlier runs. */
  #shards = { wanted: 1, known: 1 };
  /** Cluster IDs by shard number. The ID of shard 0 is in `cluster.json` instead. */
  readonly #clusterIds = new Map<number, string>();
  #etcdConnections = 0;
  readonly #signIn = new ConsoleSignIn({
    mintToken: () => this.#mintToken(CONSOLE_TOKEN_TTL_SECONDS),
    onUsed: () => this.#options.print(`New link: ${this.consoleLink}`),
  });
  #balancer: Balancer | null = null;
  #archiveWatch: ArchiveWatch | null = null;
  #relay: EtcdRelay | null = null;
  #certificate: CertificatePair | null = null;
  #tokenTimer: NodeJS.Timeout | null = null;
  #starting: Promise<void> = Promise.resolve();
  /** The latest membership check of each shard. One shard's checks run one at a time. */
  readonly #forming = new Map<number, Promise<void>>();

  constructor(options: LauncherOptions) {
    this.#options = options;
  }

  /** Base URL of the balancer. */
  get address(): string {
    if (this.#balancer === null) throw new Error("the local cluster is not started");
    return this.#balancer.address;
  }

  /** The nodes that should be members, with their process IDs. */
  get nodes(): readonly (LocalNode & { readonly pid: number | null })[] {
    return [...this.#processes.values()]
      .filter(({ node }) => (node.shard ?? 0) < this.shards)
      .map((process) => ({ ...process.node, pid: process.pid }));
  }

  /** The wanted number of shards. */
  get shards(): number {
    return this.#shards.wanted;
  }

  /** Whether this start created an empty store, as opposed to reopening or restoring one. */
  get isNew(): boolean {
    return this.#isNew;
  }

  /** A one-time sign-in link for the console. */
  get consoleLink(): string {
    return this.#signIn.link(this.address);
  }

  get tokenFile(): string {
    return this.#openDirectory.tokenFile;
  }

  /** Path of the CA file for clients, or null if the cluster uses plain HTTP. */
  get caFile(): string | null {
    return this.#certificate === null ? null : this.#openDirectory.caFile;
  }

  get token(): string {
    return readFileSync(this.tokenFile, "utf8").trim();
  }

  /**
   * Starts the cluster.
   * @throws LaunchError, after which `stop` must still be called
   */
  start(): Promise<void> {
    this.#starting = this.#start();
    return this.#starting;
  }

  async #start(): Promise<void> {
    const { settings, print } = this.#options;
    const directory = openClusterDirectory(settings, NODES_DEFAULT);
    this.#directory = directory;
    this.#isNew = directory.record.clusterId === null && settings.restoreFile === null;
    for (const notice of directory.notices) print(notice);
    this.#assertPeerPorts(directory);
    const count = settings.nodes ?? directory.record.nodes;
    this.#wanted = new Set(Array.from({ length: count }, (_, i) => i + 1));
    const restored = settings.restoreFile === null ? 1 : await countShards(settings.restoreFile);
    this.#countShards(restored);
    await stopOrphans(this.#allNodesToRun(), print);
    const isRecovered = finishRecovery(this.#recoveryParts);
    await this.#prepareNodes(directory);
    this.#tokenTimer = setInterval(() => this.#renewTokenLater(), TOKEN_RENEW_MS);
    this.#tokenTimer.unref();
    if (await prepareArchive(this.#recoveryParts)) {
      this.#isNew = false;
      // After a restore, recount the shards and renew the token and certificates: the archive sets
      // the shard count, and a standby may have waited for months.
      this.#countShards(1);
      await this.#prepareNodes(directory);
    }
    const { wanted } = this.#shards;
    await this.#restore(directory, restored);
    if (wanted > directory.record.shards) directory.update({ shards: wanted });
    this.#startNodes(this.#nodesToRun(0));
    if (settings.recovers && !isRecovered) await this.#recover(directory);
    await this.#form(0);
    directory.update({ nodes: count, peerPortBase: settings.peerPortBase });
    if (this.#isSharded) await this.#startShards(directory);
    else await this.#startBalancer();
    endStandby(directory);
    warnIfUnarchived(this.#recoveryParts);
    await this.#archiveWatch?.start();
  }

  /**
   * Counts existing and requested shards.
   * @param restored the restored backup's shard count
   */
  #countShards(restored: number): void {
    const directory = this.#openDirectory;
    const stored = Math.max(restored, directory.record.shards);
    const wanted = this.#options.settings.shards ?? stored;
    const present = (directory.shardNumbers().at(-1) ?? 0) + 1;
    this.#shards = { wanted, known: Math.max(wanted, present, stored) };
  }

  /** Checks the ports, and renews the token and the certificates. */
  async #prepareNodes(directory: ClusterDirectory): Promise<void> {
    const { settings } = this.#options;
    const nodes = this.#allNodesToRun();
    const ports = neededPorts(settings, nodes);
    assertDistinct(ports);
    await assertFree(ports);
    this.#assertNotStopping();
    await this.#renewToken();
    if (settings.isSecure) this.#certificate = await startTls(directory);
    else stopTls(directory);
    await renewPeerCertificates(
      directory.secrets,
      nodes.map(({ name }) => name),
    );
  }

  async #form(shard: number): Promise<void> {
    await this.#formation(shard, { deadIsFatal: true }).settle();
    this.#assertNotStopping();
    await this.#dropFormer();
  }

  /** Starts the shards after shard 0 and the balancer, and rebalances data between shards. */
  async #startShards(directory: ClusterDirectory): Promise<void> {
    const { settings } = this.#options;
    const { known } = this.#shards;
    const endpoints = describeNode(settings, 1).clientAddress;
    const client = this.#connect(endpoints);
    const resharding = new Resharding({ ...this.#waitOptions, client });
    try {
      const { shards } = await resharding.status();
      if (shards.length > known) {
        const missing = shardDirectory(directory.path, known);
        throw new LaunchError(
          `the store has ${shards.length} shards, but ${missing} is missing.\n` +
            "To keep the other shards, run `RECOVER=1 make run`.\n" +
            this.#adviseWithoutData(),
        );
      }
      const wanted = await resharding.limit(this.#shards.wanted, shards.length);
      // Check the shards that the map lacks before a shard 0 that has forgotten them gets clients.
      await this.#dropShards(Math.max(wanted, shards.length));
      this.#shards = { wanted, known };
      // Record the existing shards' cluster IDs, so that none is bootstrapped a second time.
      for (const { number, clusterId } of shards.slice(1)) this.#clusterIds.set(number, clusterId);
      for (let shard = 1; shard < Math.max(wanted, shards.length); shard += 1) {
        this.#startNodes(this.#nodesToRun(shard));
        await this.#form(shard);
      }
      const rolledBack = await resharding.findRolledBack();
      if (rolledBack.length > 0) throw new LaunchError(describeRolledBack(rolledBack));
      directory.update({ shards: wanted });
      await resharding.declare(
        Array.from({ length: wanted - 1 }, (_, at) => this.#addressOf(at + 1)),
      );
      await this.#startBalancer();
      await resharding.finish(wanted);
    } finally {
      await client.close();
    }
    await this.#dropShards(this.shards);
  }

  async #dropShards(first: number): Promise<void> {
    for (const shard of this.#openDirectory.shardNumbers())
      if (shard >= first) await this.#dropShard(shard);
  }

  #addressOf(shard: number): ShardAddress {
    const clusterId = this.#clusterIds.get(shard);
    if (clusterId === undefined) throw new Error(`shard ${shard} isn't formed`);
    const nodes = this.#processesOf(shard).map(({ node }) => node);
    return { clusterId, members: nodes.map(({ name, peerAddress }) => ({ name, peerAddress })) };
  }

  /**
   * Stops and deletes a shard that the shard map lacks.
   * @throws LaunchError unless it's empty
   */
  async #dropShard(shard: number): Promise<void> {
    await this.#forming.get(shard);
    if (this.#processesOf(shard).length === 0) this.#startNodes(this.#nodesToRun(shard));
    const { why } = await this.#formation(shard, { deadIsFatal: true }).whyShardIsKept();
    if (why !== null) {
      const path = shardDirectory(this.#openDirectory.path, shard);
      throw new LaunchError(
        `the store has no shard ${shard}, but ${path} is kept, because ${why}.\n` +
          "If shard 0 was rolled back, put its latest directories back.\n" +
          `To give that data up: rm -r ${shellWord(path)}`,
      );
    }
    const processes = this.#processesOf(shard);
    await Promise.all(processes.map((process) => process.stop()));
    for (const { node } of processes) this.#processes.delete(node.name);
    this.#openDirectory.deleteShard(shard);
    this.#options.print(`Removed shard ${shard} and its directory`);
  }

  /** The nodes, with the results of the balancer's latest health checks. */
  nodeStates(): readonly LiveNode[] {
    const found = this.#balancer?.status().nodes ?? [];
    return this.nodes.map(({ name, clientAddress, pid }) => {
      const seen = found.find(({ url }) => url === clientAddress);
      const isReady = seen?.health === "ready";
      return { name, clientAddress, pid, isReady, isLeader: isReady && seen.isLeader };
    });
  }

  /** Returns a sentence that summarizes the store's contents, once the balancer serves. */
  async describeData(): Promise<string> {
    await using client = this.#connect(this.address);
    const { signal } = this.#stopping;
    const describe = async (): Promise<string> => {
      if (this.#isSharded) {
        // For a sharded store, show estimated key counts, because an exact count is slow.
        const counts = (await client.admin.shards({ signal })).shards.map(({ keys }) => keys);
        return `Estimated keys per shard: ${counts.join(", ")}`;
      }
      const { keys, revision } = await client.status({ signal });
      return revision <= 1 ? "The store is empty" : `Keys at revision ${revision}: ${keys}`;
    };
    return await keepTrying(describe, this.#waitOptions);
  }

  #connect(endpoints: string | readonly string[]): KVStoreClient {
    const limits = { timeoutMs: this.#options.limits.requestMs };
    return new KVStoreClient({ endpoints, auth: { tokenFile: this.tokenFile }, limits });
  }

  get #waitOptions(): WaitOptions {
    const { limits, print } = this.#options;
    return { limits, print, signal: this.#stopping.signal };
  }

  /** Stops accepting requests, stops every node and unlocks the directory. Never throws. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    if (this.#tokenTimer !== null) clearInterval(this.#tokenTimer);
    // Wait for a startup in progress to end. Ignore its error, which the caller of `start` gets.
    await Promise.allSettled([this.#starting, ...this.#forming.values()]);
    await Promise.all([this.#balancer?.close(), this.#relay?.close()]);
    await this.#archiveWatch?.finish();
    await Promise.all([...this.#processes.values()].map((process) => process.stop()));
    this.#directory?.release();
    this.#directory = null;
  }

  #watchArchive(): void {
    const directory = this.#openDirectory;
    if (directory.record.archive === null) return;
    const endpoints = this.#processesOf(0).map(({ node }) => node.clientAddress);
    const client = this.#connect(endpoints);
    this.#archiveWatch = new ArchiveWatch({ ...this.#recoveryParts, client });
  }

  #adviseWithoutData(): string {
    const { record, secrets } = this.#openDirectory;
    return adviseWithoutData({ settings: this.#options.settings, record, secrets });
  }

  /** Restores a backup file into node 1. The other nodes get the data when they join. */
  async #restore(directory: ClusterDirectory, shards: number): Promise<void> {
    const { settings, env, print } = this.#options;
    const { restoreFile } = settings;
    if (restoreFile === null) return;
    if (directory.record.clusterId !== null) throw hasCluster(directory, "RESTORE");
    print(`Restoring ${restoreFile}`);
    if (shards > 1) return await restoreShards(this.#recoveryParts, restoreFile, shards);
    const signal = this.#stopping.signal;
    const node = describeNode(settings, 1);
    await restoreNode(node, { restoreFile, secrets: directory.secrets, env, signal, print });
  }

  /** Recovers from a lost quorum or a rolled-back shard, once the running nodes confirm it. */
  async #recover(directory: ClusterDirectory): Promise<void> {
    const isNew = directory.record.clusterId === null;
    if (isNew || ((await this.#hasQuorums(directory)) && !(await this.#hasRolledBackShard()))) {
      const reason = isNew
        ? `${directory.path} has no cluster`
        : "a majority of voters has its data";
      throw new LaunchError(`there is nothing to recover: ${reason}.\nRun it without RECOVER.`);
    }
    await Promise.all([...this.#processes.values()].map((process) => process.stop()));
    this.#processes.clear();
    await recover({ ...this.#recoveryParts, planWholeStore });
    this.#assertNotStopping();
    this.#startNodes(this.#nodesToRun(0));
  }

  /** Starts the shards one by one to check their quorums. False as soon as one has none. */
  async #hasQuorums(directory: ClusterDirectory): Promise<boolean> {
    // Include the recorded shards, as a lost one's directory may be gone.
    const recorded = Array.from({ length: directory.record.shards }, (_, shard) => shard);
    for (const shard of new Set([...recorded, ...directory.shardNumbers()])) {
      if (shard > 0) this.#startNodes(this.#nodesToRun(shard));
      if (!(await this.#formation(shard, { deadIsFatal: true }).hasQuorum())) return false;
    }
    return true;
  }

  async #hasRolledBackShard(): Promise<boolean> {
    if (!this.#isSharded) return false;
    const { print } = this.#options;
    const endpoints = this.#processesOf(0).map(({ node }) => node.clientAddress);
    await using client = this.#connect(endpoints);
    const resharding = new Resharding({ ...this.#waitOptions, client });
    const shards = await resharding.findRolledBack();
    for (const shard of shards) print(`Shard ${shard} has lost committed writes`);
    return shards.length > 0;
  }

  get #recoveryParts(): RecoveryParts {
    return { ...this.#options, directory: this.#openDirectory, signal: this.#stopping.signal };
  }

  get #openDirectory(): ClusterDirectory {
    if (this.#directory === null) throw new Error("the data directory is not open");
    return this.#directory;
  }

  #assertNotStopping(): void {
    if (this.#stopping.signal.aborted) throw new LaunchError("interrupted");
  }

  /** Returns the nodes to start: the requested ones, plus old members not yet removed. */
  #nodesToRun(shard: number): readonly LocalNode[] {
    const directory = this.#openDirectory;
    const former = directory.record.clusterId === null ? [] : directory.nodeIds(shard);
    const ids = [...new Set([...this.#wanted, ...former])].sort((a, b) => a - b);
    return ids.map((id) =>
      describeNode(this.#options.settings, id, this.#isSharded ? shard : null),
    );
  }

  #allNodesToRun(): readonly LocalNode[] {
    return Array.from({ length: this.#shards.known }, (_, shard) => this.#nodesToRun(shard)).flat();
  }

  #processesOf(shard: number): readonly NodeProcess[] {
    return [...this.#processes.values()].filter(({ node }) => (node.shard ?? 0) === shard);
  }

  get #isSharded(): boolean {
    return this.#shards.known > 1;
  }

  #assertPeerPorts(directory: ClusterDirectory): void {
    const { peerPortBase, clusterId } = directory.record;
    const wanted = this.#options.settings.peerPortBase;
    if (clusterId === null || peerPortBase === wanted) return;
    throw new LaunchError(
      `the nodes in ${directory.path} use peer ports from PEER_PORT_BASE=${peerPortBase}, ` +
        `not ${wanted}.\nSet PEER_PORT_BASE=${peerPortBase}, or use another KV_DATA.`,
    );
  }

  #startNodes(nodes: readonly LocalNode[]): void {
    const { print } = this.#options;
    const env = withArchive(this.#recoveryParts);
    for (const node of nodes) {
      const process = new NodeProcess(node, {
        secrets: this.#openDirectory.secrets,
        env,
        limits: defaultNodeProcessLimits,
        print,
        onRestarted: () => this.#formAgain(node),
      });
      this.#processes.set(node.name, process);
      process.start();
    }
  }

  /** Rechecks the membership after a node restarts, and re-adds the node if it lost its data. */
  #formAgain({ name, shard }: LocalNode): void {
    const diedAtMs = this.#processes.get(name)?.diedAtMs ?? performance.now();
    const earlier = this.#forming.get(shard ?? 0) ?? Promise.resolve();
    const forming = earlier.then(async () => {
      if (this.#stopping.signal.aborted) return;
      try {
        await this.#formation(shard ?? 0, { deadIsFatal: false }).settle();
        const seconds = ((performance.now() - diedAtMs) / 1_000).toFixed(1);
        if (!this.#stopping.signal.aborted)
          this.#options.print(`${name} is back after ${seconds} s`);
      } catch (error) {
        if (!this.#stopping.signal.aborted) this.#options.print(messageOf(error));
      }
    });
    this.#forming.set(shard ?? 0, forming);
  }

  #formation(shard: number, { deadIsFatal }: { deadIsFatal: boolean }): Formation {
    const directory = this.#openDirectory;
    return new Formation({
      running: () => this.#processesOf(shard).map((process) => this.#asFormationNode(process)),
      wanted: this.#wanted,
      auth: { tokenFile: directory.tokenFile },
      clusterId: shard === 0 ? directory.record.clusterId : (this.#clusterIds.get(shard) ?? null),
      onBootstrapped: (clusterId) => {
        if (shard === 0) directory.update({ clusterId });
        else this.#clusterIds.set(shard, clusterId);
      },
      adviseWithoutData: () => this.#adviseWithoutData(),
      deadIsFatal,
      ...this.#waitOptions,
    });
  }

  #asFormationNode(process: NodeProcess): FormationNode {
    return {
      node: process.node,
      isRunning: process.isRunning,
      explainFailure: (what) => process.explainFailure(what),
      startOver: async () => {
        await process.stop();
        this.#setAside(process.node);
        process.start();
      },
    };
  }

  /** Stops the processes of members that were just removed, and keeps their directories. */
  async #dropFormer(): Promise<void> {
    const former = [...this.#processes.values()].filter(({ node }) => !this.#wanted.has(node.id));
    for (const process of former) {
      await process.stop();
      this.#processes.delete(process.node.name);
      this.#setAside(process.node);
    }
  }

  #setAside(node: LocalNode): void {
    const target = this.#openDirectory.setAside(node);
    this.#options.print(`Moved the directory of ${node.name} to ${target}. You can delete it`);
  }

  async #startBalancer(): Promise<void> {
    const { settings } = this.#options;
    const nodes = this.nodes.map((node) => node.clientAddress);
    const balancer = new Balancer({
      host: LOCAL_HOST,
      port: settings.balancerPort,
      nodes,
      otherShards: this.nodes.filter(({ shard }) => shard).map((node) => node.clientAddress),
      certificate: this.#certificate,
      signIn: this.#signIn,
    });
    try {
      await balancer.start();
    } catch (error) {
      if (systemCodeOf(error) !== "EADDRINUSE") throw error;
      throw new LaunchError(`port ${settings.balancerPort}, the balancer's port, is in use`);
    }
    this.#balancer = balancer;
    writePrivateFile(this.#openDirectory.portFile, `${settings.balancerPort}\n`);
    this.#watchArchive();
    this.#relay = new EtcdRelay({
      host: LOCAL_HOST,
      port: settings.etcdPortBase,
      choose: () => this.#chooseEtcdPort(),
    });
    await this.#relay.start();
  }

  /** Picks the etcd port for a new connection: each shard's leader in turn, else a ready node. */
  #chooseEtcdPort(): number | null {
    const ready = this.nodeStates().filter(({ isReady }) => isReady);
    const leaders = ready.filter(({ isLeader }) => isLeader);
    this.#etcdConnections += 1;
    const chosen = leaders[this.#etcdConnections % leaders.length] ?? ready[0];
    return this.nodes.find(({ name }) => name === chosen?.name)?.etcdPort ?? null;
  }

  async #renewToken(): Promise<void> {
    writePrivateFile(this.tokenFile, `${await this.#mintToken(TOKEN_TTL_SECONDS)}\n`);
  }

  async #mintToken(ttlSeconds: number): Promise<string> {
    return mintToken({
      secret: await readSecret(this.#openDirectory.secrets.tokenSecret),
      subject: TOKEN_SUBJECT,
      ttlSeconds,
      grants: [{ prefix: "", verbs: ["read", "write", "admin"] }],
    });
  }

  #renewTokenLater(): void {
    this.#renewToken().catch((error: unknown) => {
      this.#options.print(`Couldn't renew the token: ${messageOf(error)}`);
    });
  }
}
