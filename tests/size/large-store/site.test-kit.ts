/** The clusters of the large-store test. Every node has 1 GiB and the default election timeout. */
import { TestArchive } from "../../integration/archive/archive.test-kit.ts";
import { type ClusterOptions, TestCluster } from "../../integration/harness/cluster.test-kit.ts";
import { environmentWith, MIB } from "../../integration/harness/memory-limit.test-kit.ts";
import type { Host, Settings, TestNode } from "../../integration/harness/node.test-kit.ts";
import type { WaitOptions } from "../../integration/harness/polling.test-kit.ts";
import { MemoryGroup } from "../harness/memory-group.test-kit.ts";
import { diskBytes } from "../harness/usage.test-kit.ts";
import { SteadyLoad } from "./steady-load.test-kit.ts";

export const MEMORY_MIB = 1024;
export const PATIENTLY: WaitOptions = { withinMs: 90 * 60_000, everyMs: 1000 };

const SETTINGS: Settings = {
  raft: { electionTimeoutMs: 700 },
  auth: { reloadMs: 2000 },
  // Uses the history limit of a 30 GiB volume, and keeps no history for old encryption keys.
  compaction: { historyBytesMax: 3072 * MIB, oldKeyRetentionMs: 0 },
  log: { bytesMax: 3072 * MIB },
};

export class Site implements AsyncDisposable {
  readonly #groups: MemoryGroup[] = [];
  readonly #clusters: TestCluster[] = [];
  readonly archive: TestArchive = new TestArchive();
  readonly load: SteadyLoad = new SteadyLoad();
  /** The main cluster, which starts with one node. */
  readonly cluster: TestCluster = this.addCluster({ nodes: 1 });

  get oomKills(): number {
    return this.#groups.reduce((sum, group) => sum + group.oomKills, 0);
  }

  addHost(): Host {
    const group = new MemoryGroup(MEMORY_MIB * MIB);
    this.#groups.push(group);
    return group.host;
  }

  addCluster(options: ClusterOptions): TestCluster {
    const names = [1, 2, 3].map((number) => `${options.namePrefix ?? ""}node-${number}`);
    const cluster = new TestCluster({
      ...options,
      servesEtcd: true,
      settings: { ...SETTINGS, ...options.settings },
      hosts: Object.fromEntries(names.map((name) => [name, this.addHost()])),
      environment: environmentWith(MEMORY_MIB),
    });
    this.#clusters.push(cluster);
    return cluster;
  }

  async followers(): Promise<readonly TestNode[]> {
    return this.cluster.others(await this.cluster.leader());
  }

  /** Restarts the nodes with other settings, the leader last, as the operator does. */
  async roll(settings: Settings): Promise<void> {
    for (const node of [...(await this.followers()), await this.cluster.leader()]) {
      await node.terminate();
      node.start(settings);
      await this.cluster.isReady(node);
    }
  }

  async revision(): Promise<number> {
    return (await this.cluster.client().put("marker", "")).revision;
  }

  /** Returns the size of the largest data directory. */
  async diskBytes(): Promise<number> {
    const sizes = this.cluster.nodes.map(({ dataDir }) => diskBytes(dataDir));
    return Math.max(...(await Promise.all(sizes)));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.load.stop();
    await this.archive.destroy();
    for (const cluster of this.#clusters.toReversed()) await cluster.destroy();
    for (const group of this.#groups) group[Symbol.dispose]();
  }
}
