/**
 * Provides stores for etcd's robustness tests, whose clients write, read and watch during a fault,
 * and whose validators check that the history is linearizable. The Go program calls this server to
 * create stores, inject faults, and get the applied commands at the end.
 */
import assert from "node:assert/strict";
import { createServer, type IncomingMessage } from "node:http";
import { setTimeout } from "node:timers/promises";
import { seed } from "../budget.test-kit.ts";
import { TestCluster } from "../integration/harness/cluster.test-kit.ts";
import { MovingShards } from "../integration/harness/moving-shards.test-kit.ts";
import type { TestNode } from "../integration/harness/node.test-kit.ts";
import { FaultNetwork } from "../integration/linearizability/fault-network.test-kit.ts";
import { listenOn } from "../listen.test-kit.ts";
import { Random } from "../simulation/random.test-kit.ts";
import { readAppliedCommands, readShardedCommands } from "./applied-commands.ts";
import { tokenFor } from "./stores.ts";

/** How long a fault lasts, which is longer than an election takes. */
const FAULT_MS = 3_000;

/** How many times a key range moves between shards under traffic, before and after a fault. */
const MOVES = 3;

/** Where shards are cut at first, within the keys of both workloads. */
const CUTS = ["key1", "key2", "/registry/"];

type Fault = (
  site: { readonly cluster: TestCluster; readonly network: FaultNetwork },
  node: TestNode,
) => Promise<void>;

const kill: Fault = async ({ cluster }, node) => {
  await node.kill();
  await setTimeout(FAULT_MS);
  await cluster.start(node);
};

const pause: Fault = async ({ cluster }, node) => {
  node.pause();
  await setTimeout(FAULT_MS);
  node.resume();
  await cluster.isReady(node);
};

const cutOff: Fault = async ({ cluster, network }, node) => {
  for (const { name } of cluster.others(node)) {
    network.set(node.name, name, { type: "held" });
    network.set(name, node.name, { type: "held" });
  }
  await setTimeout(FAULT_MS);
  network.heal();
  await cluster.isReady(node);
};

const killAll: Fault = async ({ cluster }) => {
  await Promise.all(cluster.nodes.map((node) => node.kill()));
  for (const node of cluster.nodes) node.start();
  await cluster.areReady();
};

/** The faults, by the names that appear in the test results. */
const faults: Readonly<Record<string, Fault>> = { kill, pause, cutOff, killAll };

class RobustnessStore {
  /** The store's clusters, one for each shard. */
  readonly clusters: readonly TestCluster[];
  readonly #network = new FaultNetwork();
  readonly #store: TestCluster | MovingShards;
  /** The cluster that gets the fault. */
  readonly #victim: TestCluster;

  constructor(shards: number, random: Random) {
    // Keep the whole log, because the validators need every command.
    const log = { snapshotCatchupEntries: 10_000_000, snapshotCatchupEntriesMax: 10_000_000 };
    const options = { servesEtcd: true, network: this.#network, settings: { log } };
    // The other shards have one node each, or two cores couldn't serve the load that etcd requires.
    const victim = random.integer(0, shards - 1);
    const nodesByShard = Array.from({ length: shards }, (_, shard) => (shard === victim ? 3 : 1));
    const store =
      shards === 1
        ? new TestCluster(options)
        : new MovingShards({ ...options, nodesByShard }, CUTS);
    this.#store = store;
    this.clusters = store instanceof MovingShards ? store.store.shards : [store];
    this.#victim = this.clusters[victim] ?? assert.fail();
  }

  get #shards(): MovingShards | null {
    return this.#store instanceof MovingShards ? this.#store : null;
  }

  get #nodes(): readonly TestNode[] {
    return this.clusters.flatMap(({ nodes }) => nodes);
  }

  async form(): Promise<object> {
    const store = this.#store;
    await (store instanceof MovingShards ? store.start() : store.form());
    const token = await tokenFor(store instanceof MovingShards ? store.store.shard(0) : store);
    // The tests watch on every endpoint. With shards, they get three too: one node of each shard.
    const nodes = this.#shards
      ? this.clusters.flatMap(({ nodes }) => nodes.slice(0, 1))
      : this.#nodes;
    return { endpoints: nodes.map(({ etcdAddress }) => etcdAddress), token };
  }

  /** Injects a fault into the leader, since that is the worst node to lose. */
  async inflict(fault: Fault): Promise<void> {
    const cluster = this.#victim;
    await this.#shards?.moves.progresses(MOVES);
    await fault({ cluster, network: this.#network }, await cluster.leader());
    await cluster.leader();
    await this.#shards?.moves.progresses(MOVES);
  }

  /** Stops the store, and returns the commands that it has applied. */
  async end(): Promise<object> {
    const moves = await this.#shards?.stop();
    const leaders = await Promise.all(this.clusters.map((cluster) => cluster.leader()));
    for (const cluster of this.clusters) cluster.assertNoUnexpectedEnd();
    await Promise.all(this.#nodes.map((node) => node.terminate()));
    const account =
      moves === undefined
        ? { applied: leaders.flatMap(readAppliedCommands) }
        : { ...readShardedCommands(leaders), moves };
    await this.destroy();
    return account;
  }

  async destroy(): Promise<void> {
    await this.#store.destroy();
    this.#network.close();
  }
}

export class RobustnessStores {
  readonly #random = new Random(seed);
  #store: RobustnessStore | null = null;
  readonly #server = createServer((request, response) => {
    this.#respond(request).then(
      (reply) => response.end(JSON.stringify(reply)),
      (error: unknown) => {
        for (const cluster of this.#store?.clusters ?? []) cluster.showLogs();
        response.writeHead(500).end(String(error));
      },
    );
  });

  /**
   * Starts the server that provides stores.
   * @returns its URL
   */
  async listen(): Promise<string> {
    return `http://127.0.0.1:${await listenOn(this.#server)}`;
  }

  async close(): Promise<void> {
    this.#server.close();
    await this.#store?.destroy();
  }

  async #respond({ url = "" }: IncomingMessage): Promise<object> {
    if (url.startsWith("/new/")) return await this.#begin(Number(url.replace("/new/", "")));
    const store = this.#store;
    if (store === null) throw new Error("there is no store yet");
    if (url === "/end") {
      const account = await store.end();
      this.#store = null;
      return account;
    }
    const fault = faults[url.replace("/fault/", "")];
    if (fault === undefined) throw new Error(`there is no fault ${url}`);
    await store.inflict(fault);
    return {};
  }

  async #begin(shards: number): Promise<object> {
    await this.#store?.destroy();
    this.#store = new RobustnessStore(shards, this.#random);
    return await this.#store.form();
  }
}
