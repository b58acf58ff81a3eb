/**
 * Starts, observes and stops a cluster of real node processes, with its own ports, secrets and
 * directory. It uses only the public client.
 */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { randomBytes } from "node:crypto";
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { after, type TestContext } from "node:test";
import { promisify } from "node:util";
import { KVStoreClient, type KVStoreClientOptions, mintToken, readSecret } from "@kvcluster/client";
import type { AddMemberResponse, KvClaim, Readiness } from "@kvcluster/protocol";
import { programOf } from "../../program.test-kit.ts";
import { type Host, type Secrets, type Settings, TestNode } from "./node.test-kit.ts";
import { PeerCertificates } from "./peer-certificates.test-kit.ts";
import { eventually, WAIT_MS, type WaitOptions } from "./polling.test-kit.ts";
import { choosePort } from "./ports.test-kit.ts";

const readWrite: KvClaim = [{ prefix: "", verbs: ["read", "write"] }];
const everything: KvClaim = [{ prefix: "", verbs: ["read", "write", "admin"] }];

/** The directories of running clusters, which are removed even if the run is interrupted. */
const directories = new Set<string>();
process.on("exit", () => {
  for (const directory of directories) rmSync(directory, { recursive: true, force: true });
});

/** A raised election timeout, since a busy machine can stall longer than the default 700 ms. */
const ELECTION_TIMEOUT_MS = 1_500;

export interface ClusterOptions {
  readonly nodes?: number;
  readonly settings?: Settings;
  /** Data directories by node name, for nodes that don't use the default. */
  readonly dataDirs?: Readonly<Record<string, string>>;
  /** Hosts by node name, for nodes that don't run directly on the test's machine. */
  readonly hosts?: Readonly<Record<string, Host>>;
  /** A node program to run instead of the one that ships. */
  readonly program?: string;
  /** Whether the nodes also serve etcd's API. */
  readonly servesEtcd?: boolean;
  /** The CA of the nodes' certificates in PEM, if `settings.tls` has certificates. */
  readonly ca?: string;
  /** Environment variables for every node's process, in addition to PATH. */
  readonly environment?: Readonly<Record<string, string>>;
  /** A network to put between the nodes. By default, they connect directly. */
  readonly network?: PeerNetwork;
  /** Whether to start from an empty store's backup, so that revisions have 16 digits. */
  readonly isRestored?: boolean;
  /** The cluster whose secrets and CA this cluster shares, as one of its shards. */
  readonly shardOf?: TestCluster;
  readonly namePrefix?: string;
}

/** Defaults for all test clusters in this process, so a file can rerun tests on restored ones. */
export const defaultOptions: { isRestored?: boolean } = {};

export interface PeerNetwork {
  /**
   * Creates a link to a node's peer port.
   * @returns the address at which peers reach it
   */
  lay(name: string, peerAddress: string): Promise<string>;
  /** Returns the environment variables that a node needs to use this network. */
  environmentOf(name: string): Readonly<Record<string, string>>;
}

export class TestCluster {
  readonly directory: string;
  readonly secrets: Secrets;
  readonly peers: PeerCertificates;
  readonly nodes: TestNode[] = [];
  readonly #options: ClusterOptions;
  readonly #clients: KVStoreClient[] = [];
  readonly #single = new Map<TestNode, KVStoreClient>();

  constructor(options: ClusterOptions = {}) {
    this.#options = { ...defaultOptions, ...options };
    this.directory = mkdtempSync(join(tmpdir(), "kvcluster-test-"));
    directories.add(this.directory);
    this.secrets = options.shardOf?.secrets ?? makeSecrets(join(this.directory, "secrets"));
    this.peers = options.shardOf?.peers ?? new PeerCertificates(join(this.directory, "peers"));
  }

  /** Starts, bootstraps and joins the nodes, and waits until all are ready voters. */
  async form(): Promise<void> {
    const count = this.#options.nodes ?? 3;
    while (this.nodes.length < count) await this.addProcess();
    const [first, ...others] = this.nodes;
    assert.ok(first !== undefined);
    await this.responses(first);
    await this.at(first).admin.bootstrap({ timeoutMs: WAIT_MS });
    if (this.#options.isRestored) await this.#restore(first);
    for (const node of others) await this.admit(node);
    await this.isComplete();
  }

  async #restore(node: TestNode): Promise<void> {
    await this.isReady(node);
    const backup = join(this.directory, "empty.kvsnap");
    await writeFile(backup, (await this.at(node).snapshot()).body);
    await node.terminate();
    rmSync(node.dataDir, { recursive: true });
    const tool = [programOf("node/src/bin/backup-tool.ts"), "restore-snapshot", backup];
    await promisify(execFile)(process.execPath, [...tool, "--config", node.configFile], {
      env: {},
    });
    await this.start(node);
  }

  /** A token for `subject`, which by default allows reading and writing all keys for an hour. */
  token(subject: string, grants: KvClaim = readWrite, ttlSeconds = 3_600): string {
    const secret = Buffer.from(readFileSync(this.secrets.tokenSecret, "utf8").trim());
    return mintToken({ secret, subject, ttlSeconds, grants });
  }

  /** A token that allows everything for two hours. */
  async adminToken(): Promise<string> {
    const secret = await readSecret(this.secrets.tokenSecret);
    return mintToken({ secret, subject: "admin", ttlSeconds: 7200, grants: everything });
  }

  /** Starts a node with an empty data directory, without adding it to the cluster. */
  async addProcess(
    name: string = `${this.#options.namePrefix ?? ""}node-${this.nodes.length + 1}`,
  ): Promise<TestNode> {
    const { program, environment, network } = this.#options;
    const dataDir = this.#options.dataDirs?.[name];
    const host = this.#options.hosts?.[name];
    const directory = join(this.directory, name);
    const node = await TestNode.make({
      name,
      directory,
      secrets: { ...this.secrets, keyRing: copyInto(directory, this.secrets.keyRing) },
      peerTls: await this.peers.issue(name),
      settings: await this.#settings(),
      ...(dataDir === undefined ? {} : { dataDir }),
      ...(host === undefined ? {} : { host }),
      ...(program === undefined ? {} : { program }),
      environment: { ...environment, ...network?.environmentOf(name) },
      ...(network === undefined ? {} : { layPeerLink: (at) => network.lay(name, at) }),
    });
    this.nodes.push(node);
    node.start();
    return node;
  }

  async #settings(): Promise<Settings> {
    const { settings: given = {}, servesEtcd } = this.#options;
    // Raise the election timeout, except for a single node, where it would only delay startup.
    const patient = this.#options.nodes === 1 ? {} : { electionTimeoutMs: ELECTION_TIMEOUT_MS };
    const raft = { ...patient, ...given["raft"] };
    const settings = { ...given, raft };
    if (servesEtcd !== true) return settings;
    return { ...settings, listen: { etcd: `127.0.0.1:${await choosePort()}` } };
  }

  /**
   * Restarts the nodes in turn with timeouts that outlast a test. Afterwards only a transfer can
   * change the leader, and a shutdown that waits for its grace period hangs. A cluster can't be
   * formed this way, because its first leader is elected after a timeout.
   */
  async disableTimeouts(): Promise<void> {
    for (const node of this.nodes) {
      await node.terminate();
      node.start({ raft: { electionTimeoutMs: 60_000 }, timeouts: { shutdownGraceMs: 3_600_000 } });
      await this.isReady(node);
    }
  }

  /**
   * Adds a blank node as a learner, which the leader later promotes.
   * @returns its ID
   */
  async admit(node: TestNode): Promise<number> {
    await this.responses(node);
    const { name, peerAddress, clientAddress } = node;
    const { incarnation, featureVersionSupported } = await this.at(node).status();
    const body = { incarnation, featureVersionSupported, name, peerAddress, clientAddress };
    const added = await this.change<AddMemberResponse>(`add ${name}`, (admin) =>
      admin.addMember(body),
    );
    const { clusterId, nodeId, members } = added;
    await this.at(node).admin.join({ clusterId, nodeId, members }, { timeoutMs: WAIT_MS });
    return nodeId;
  }

  /** Retries a membership change until the cluster accepts it, since another may be running. */
  async change<T>(
    what: string,
    task: (admin: KVStoreClient["admin"]) => Promise<T>,
    via: readonly TestNode[] = this.runningMembers(),
  ): Promise<T> {
    const client = this.client(via);
    return await eventually(what, () => task(client.admin), { everyMs: 50 });
  }

  /** Waits until all running nodes are ready and every member is a voter. */
  async isComplete(options: WaitOptions = {}): Promise<void> {
    const nodes = this.nodes.filter((node) => node.isRunning);
    await eventually("all nodes are ready voters", () => this.#areVoters(nodes), options);
  }

  async #areVoters(nodes: readonly TestNode[]): Promise<boolean> {
    for (const node of nodes) {
      const { ready, detached } = await this.at(node).readiness({ timeoutMs: 1_000 });
      if (!(ready || detached)) return false;
      const { members } = await this.at(node).cluster({ timeoutMs: 1_000 });
      if (members.some(({ role }) => role === "learner")) return false;
      if (!nodes.every(({ name }) => members.some((member) => member.name === name))) return false;
    }
    return true;
  }

  async responses(node: TestNode): Promise<Readiness> {
    return await eventually(`${node.name} responds`, async () => {
      const readiness = await this.at(node).readiness({ timeoutMs: 1_000 });
      return readiness.phase === "starting" ? null : readiness;
    });
  }

  async isReady(node: TestNode, options: WaitOptions = {}): Promise<void> {
    const ask = async (): Promise<boolean> => {
      if (node.unexpectedEnd !== null) return true;
      const {
        ready,
        detached = false,
        reasons,
      } = await this.at(node).readiness({ timeoutMs: 1_000 });
      return ready || detached || assert.fail(reasons.join("; "));
    };
    await eventually(`${node.name} is ready`, ask, options);
    assert.equal(node.unexpectedEnd, null, `${node.name} ended by itself`);
  }

  /** Starts a stopped node, and waits until it's ready. */
  async start(node: TestNode): Promise<void> {
    node.start();
    await this.isReady(node);
  }

  async areReady(nodes: readonly TestNode[] = this.nodes): Promise<void> {
    for (const node of nodes) await this.isReady(node);
  }

  /** Waits until one of the given nodes reports that it is the leader, and returns it. */
  async leader(
    among: readonly TestNode[] = this.runningMembers(),
    options: WaitOptions = {},
  ): Promise<TestNode> {
    const names = among.map(({ name }) => name).join(", ");
    return await eventually(`one of ${names} leads`, () => this.#findLeader(among), options);
  }

  async #findLeader(among: readonly TestNode[]): Promise<TestNode | null> {
    const roles = await Promise.all(
      among.map(async (node) => {
        try {
          return (await this.at(node).readiness({ timeoutMs: 500 })).role;
        } catch {
          // A node that is down or paused doesn't count as the leader.
          return null;
        }
      }),
    );
    return among[roles.indexOf("leader")] ?? null;
  }

  runningMembers(): readonly TestNode[] {
    return this.nodes.filter((node) => node.isRunning);
  }

  others(...excluded: readonly TestNode[]): readonly TestNode[] {
    return this.nodes.filter((node) => !excluded.includes(node));
  }

  node(name: string): TestNode {
    return this.nodes.find((node) => node.name === name) ?? assert.fail(`no ${name}`);
  }

  /** Returns a client of several nodes, which is closed with the cluster. */
  client(
    nodes: readonly TestNode[] = this.nodes,
    limits: KVStoreClientOptions["limits"] = {},
  ): KVStoreClient {
    return this.connect({ endpoints: nodes.map((node) => node.clientAddress), limits });
  }

  connect(
    options: Pick<KVStoreClientOptions, "endpoints" | "limits" | "tls">,
    user = "tests",
  ): KVStoreClient {
    const { ca } = this.#options;
    const client = new KVStoreClient({
      ...(ca === undefined ? {} : { tls: { ca } }),
      ...options,
      // One client stands for many applications.
      limits: { connectionsInitial: 10_000, ...options.limits },
      auth: { secretFile: this.secrets.tokenSecret, user, grants: everything },
    });
    this.#clients.push(client);
    return client;
  }

  /** Returns a client of one node that never retries. */
  at(node: TestNode): KVStoreClient {
    const known = this.#single.get(node);
    if (known !== undefined) return known;
    const made = this.client([node], { attemptsMax: 1, timeoutMs: 10_000 });
    this.#single.set(node, made);
    return made;
  }

  assertNoUnexpectedEnd(): void {
    for (const { name, unexpectedEnd } of this.nodes) {
      assert.equal(unexpectedEnd, null, `${name} ended by itself`);
    }
  }

  /** Prints the end of every node's log. Call it after a failure, before `destroy`. */
  showLogs(): void {
    for (const node of this.nodes) {
      const ended = node.unexpectedEnd === null ? "" : `, ${JSON.stringify(node.unexpectedEnd)}`;
      process.stderr.write(`  the end of the log of ${node.name}${ended}:\n${node.logTail()}\n`);
    }
  }

  async destroy(): Promise<void> {
    await Promise.all(this.#clients.map((client) => client.close()));
    await Promise.all(this.nodes.map((node) => node.destroy()));
    rmSync(this.directory, { recursive: true, force: true });
    directories.delete(this.directory);
  }
}

function makeSecrets(directory: string): Secrets {
  mkdirSync(directory);
  const write = (name: string, text: string): string => {
    const path = join(directory, name);
    writeFileSync(path, text, { mode: 0o600 });
    return path;
  };
  const ring = { version: 1, id: "ring-1", active: "key-1", keys: { "key-1": newKey() } };
  return {
    tokenSecret: write("jwt-secret", `${randomBytes(32).toString("base64url")}\n`),
    peerSecret: write("peer-secret", `${randomBytes(32).toString("base64url")}\n`),
    keyRing: write("key-ring.json", JSON.stringify(ring)),
  };
}

/** Gives a node its own copy of a file, so that a change can reach one node before another. */
function copyInto(directory: string, file: string): string {
  mkdirSync(directory, { recursive: true });
  const copy = join(directory, basename(file));
  copyFileSync(file, copy);
  return copy;
}

/** Generates a random encryption key for a key ring. */
export function newKey(): string {
  return randomBytes(32).toString("base64");
}

export type Scenario = (cluster: TestCluster, t: TestContext) => Promise<void>;

/** The test timeout. A test that takes longer is considered hung. */
export const DEADLINE: { readonly timeout: number } = { timeout: 180_000 };

/** Wraps a test's body so that it runs on a cluster of its own. */
export function onCluster(scenario: Scenario, options: ClusterOptions = {}) {
  return (t: TestContext): Promise<void> => runScenario(t, scenario, options);
}

/** Runs a test on a cluster, and always removes its processes and directories afterwards. */
export async function runScenario(
  t: TestContext,
  scenario: Scenario,
  options: ClusterOptions = {},
): Promise<void> {
  const cluster = new TestCluster(options);
  try {
    await play(scenario, cluster, t);
  } finally {
    await cluster.destroy();
  }
}

/**
 * Shares one cluster among the tests of a file, because forming it takes longer than most of them.
 * Each test but the last must leave it intact. After a failure, the next test gets a new cluster.
 */
export function shareCluster(
  options: ClusterOptions = {},
): (scenario: Scenario) => (t: TestContext) => Promise<void> {
  let shared: TestCluster | null = null;
  const destroy = async (): Promise<void> => {
    await shared?.destroy();
    shared = null;
  };
  after(destroy);
  return (scenario) => async (t) => {
    shared ??= new TestCluster(options);
    await play(scenario, shared, t).catch(async (error: unknown) => {
      await destroy();
      throw error;
    });
  };
}

/** Deletes the keys of the previous test's load, because the next test checks the same keys. */
async function forgetLoad(cluster: TestCluster): Promise<void> {
  await cluster.isComplete();
  await cluster.client(cluster.runningMembers()).deleteRange({ prefix: "load/" });
}

/** Runs a test's body. On failure, it prints the end of every node's log. */
async function play(scenario: Scenario, cluster: TestCluster, t: TestContext): Promise<void> {
  try {
    if (cluster.nodes.length === 0) await cluster.form();
    else await forgetLoad(cluster);
    await scenario(cluster, t);
    cluster.assertNoUnexpectedEnd();
  } catch (error) {
    cluster.showLogs();
    throw error;
  }
}
