/**
 * The setup for fault injection: three real nodes behind a load balancer, with a peer network that
 * can be partitioned and disks whose power can be cut.
 */
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { KVStoreClient } from "@kvcluster/client";
import { Balancer } from "../../../local/src/index.ts";
import { TestCluster } from "../harness/cluster.test-kit.ts";
import { lockWithEtcd } from "../harness/etcd-lock.test-kit.ts";
import { type Settings, shippedProgram, type TestNode } from "../harness/node.test-kit.ts";
import { eventually } from "../harness/polling.test-kit.ts";
import { FaultNetwork } from "./fault-network.test-kit.ts";
import type { TakeLock } from "./lock-contest.test-kit.ts";
import { PlainClient } from "./plain-client.test-kit.ts";
import { PowerLossDisk } from "./power-loss-disk.test-kit.ts";
import { ProductClient } from "./product-client.test-kit.ts";
import { TransactionClient } from "./transaction-client.test-kit.ts";
import { type Clients, clientsEverywhere } from "./workload.test-kit.ts";

const NAMES: readonly string[] = ["node-1", "node-2", "node-3"];
const DAY_SECONDS = 86_400;

/**
 * The nodes' settings. The Raft log is so short that a few seconds of downtime require a snapshot.
 * The write buffers are so small that RocksDB starts a new WAL file every few hundred writes, so a
 * power cut can lose the end of one file but not the next. Durability settings are the defaults.
 */
export const settings: Settings = {
  // Uses the product's default election timeout, so that most faults cause an election.
  raft: { electionTimeoutMs: 700 },
  storage: { writeBufferBytes: 1_048_576 },
  log: { snapshotCatchupEntries: 300, snapshotCatchupEntriesMax: 600, trimEntries: 150 },
  compaction: { retentionRevisions: 0 },
  replica: { hashCheckMs: 5_000 },
};

export interface SiteOptions {
  /** Whether the nodes' data is on disks whose power can be cut. Requires root. */
  readonly hasPowerLoss: boolean;
  /** A node program to run instead of the shipped one. */
  readonly program?: string;
}

export class Site {
  readonly cluster: TestCluster;
  readonly network: FaultNetwork = new FaultNetwork();
  readonly disks: ReadonlyMap<string, PowerLossDisk>;
  readonly #directory: string;
  readonly #clients: (PlainClient | KVStoreClient)[] = [];
  readonly #removeDirectory = (): void => rmSync(this.#directory, { recursive: true, force: true });
  #balancer: Balancer | null = null;
  #token = "";
  /** The number of power cuts so far, counted once for each affected disk. */
  powerCuts = 0;

  constructor({ hasPowerLoss, program }: SiteOptions) {
    this.#directory = mkdtempSync(join(tmpdir(), "kvcluster-site-"));
    const disks = hasPowerLoss ? NAMES.map((name) => [name, this.#makeDisk(name)] as const) : [];
    this.disks = new Map(disks);
    // Deletes the directory at exit. Registered last, so the disks in it are unmounted first.
    process.once("exit", this.#removeDirectory);
    const dataDirs = Object.fromEntries(disks.map(([name, disk]) => [name, disk.data]));
    const environment = { NODE_COMPILE_CACHE: join(this.#directory, "compiled") };
    // Fills the compile cache: compiling takes half of a start, and a killed node saves no cache.
    const unusable = ["--config", join(this.#directory, "none")];
    spawnSync(process.execPath, [program ?? shippedProgram(), ...unusable], { env: environment });
    this.cluster = new TestCluster({
      servesEtcd: true,
      nodes: NAMES.length,
      settings,
      dataDirs,
      environment,
      network: this.network,
      ...(program === undefined ? {} : { program }),
    });
  }

  async form(): Promise<void> {
    await this.cluster.form();
    const nodes = this.cluster.nodes.map((node) => node.clientAddress);
    this.#balancer = new Balancer({ host: "127.0.0.1", port: 0, nodes });
    await this.#balancer.start();
    const grants = [{ prefix: "", verbs: ["read", "write", "admin"] }] as const;
    this.#token = this.cluster.token("tests", grants, DAY_SECONDS);
  }

  get balancerAddress(): string {
    return this.#balancer?.address ?? "";
  }

  /** Returns non-retrying and library clients, both for the nodes and for the load balancer. */
  clients(): Clients {
    const nodes = this.cluster.nodes.map((node) => node.clientAddress);
    const [direct, balanced] = this.productClients();
    return clientsEverywhere(
      nodes.map((base) => this.plainClient(base)),
      [
        this.plainClient(this.balancerAddress),
        new ProductClient(direct),
        new ProductClient(balanced),
        new TransactionClient(direct),
      ],
    );
  }

  /** Returns two library clients: one for all nodes, and one for the load balancer. */
  productClients(): readonly [KVStoreClient, KVStoreClient] {
    const nodes = this.cluster.nodes.map((node) => node.clientAddress);
    return [this.productClient(nodes), this.productClient([this.balancerAddress])];
  }

  /** Returns lock clients that use the library's locks, and etcd's Election API on each node. */
  lockClients(clients: readonly [KVStoreClient, KVStoreClient]): readonly TakeLock[] {
    const library = clients.map(
      (client): TakeLock =>
        (name, options) =>
          client.lock(name, options),
    );
    const etcd = this.cluster.nodes.map(
      ({ etcdAddress: address }): TakeLock =>
        (name, options) =>
          lockWithEtcd(clients[0], name, { ...options, address, token: this.#token }),
    );
    return [...library, ...library, ...etcd];
  }

  plainClient(base: string): PlainClient {
    const client = new PlainClient(base, () => this.#token);
    this.#clients.push(client);
    return client;
  }

  productClient(endpoints: readonly string[]): KVStoreClient {
    const client = new KVStoreClient({ endpoints, auth: { token: this.#token } });
    this.#clients.push(client);
    return client;
  }

  diskOf(node: TestNode): PowerLossDisk {
    const disk = this.disks.get(node.name);
    if (disk === undefined) throw new Error(`${node.name} has no disk of its own`);
    return disk;
  }

  /** Cuts the power of several nodes at once, restores it, and restarts them. */
  async losePower(nodes: readonly TestNode[]): Promise<void> {
    // Expect the nodes to exit, because one may see its disk fail before it's killed.
    const ended = nodes.filter((node) => node.isRunning).map((node) => node.ends());
    await Promise.all(nodes.map((node) => this.diskOf(node).cutPower()));
    this.powerCuts += nodes.length;
    await Promise.all(nodes.map((node) => node.destroy()));
    await Promise.all(ended);
    for (const node of nodes) {
      const disk = this.diskOf(node);
      await eventually(`the disk of ${node.name} comes back`, async () => {
        await disk.comeBack();
        return true;
      });
    }
    for (const node of nodes) node.start();
  }

  /** Ends every fault and makes sure that all nodes are running. */
  async heal(): Promise<void> {
    this.network.heal();
    for (const disk of this.disks.values()) await disk.thaw();
    for (const node of this.cluster.nodes) {
      node.resume();
      if (!node.isRunning) node.start();
    }
  }

  async destroy(): Promise<void> {
    for (const disk of this.disks.values()) await disk.thaw();
    for (const client of this.#clients) await client.close();
    await this.#balancer?.close();
    await this.cluster.destroy();
    this.network.close();
    for (const disk of this.disks.values()) disk.remove();
    process.off("exit", this.#removeDirectory);
    this.#removeDirectory();
  }

  #makeDisk(name: string): PowerLossDisk {
    const directory = join(this.#directory, name);
    mkdirSync(directory);
    return new PowerLossDisk(directory);
  }
}
