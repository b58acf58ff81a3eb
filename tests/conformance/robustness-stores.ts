/**
 * etcd's own robustness tests against three nodes: its clients write, read and watch at the same
 * time while something breaks, and its judges look for an order in which all of that could have
 * happened. The Go program asks here for stores, faults, and what was applied in the end.
 */
import { once } from "node:events";
import { createServer, type IncomingMessage } from "node:http";
import { setTimeout } from "node:timers/promises";
import { TestCluster } from "../integration/harness/cluster.test-kit.ts";
import type { TestNode } from "../integration/harness/node.test-kit.ts";
import { FaultNetwork } from "../integration/linearizability/fault-network.test-kit.ts";
import { readAppliedCommands } from "./applied-commands.ts";
import { tokenFor } from "./stores.ts";

/** Longer than an election takes. */
const FAULT_MS = 3_000;

type Fault = (store: RobustnessStore, node: TestNode) => Promise<void>;

const kill: Fault = async ({ cluster }, node) => {
  await node.kill();
  await setTimeout(FAULT_MS);
  node.start();
  await cluster.isReady(node);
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

/** By name, as the results have them. */
const faults: Readonly<Record<string, Fault>> = { kill, pause, cutOff, killAll };

class RobustnessStore {
  readonly network: FaultNetwork = new FaultNetwork();
  readonly cluster: TestCluster = new TestCluster({
    servesEtcd: true,
    network: this.network,
    // The judges need every command that there was.
    settings: {
      log: { snapshotCatchupEntries: 10_000_000, snapshotCatchupEntriesMax: 10_000_000 },
    },
  });

  /** To the node that leads, since that is the worst one to lose. */
  async inflict(fault: Fault): Promise<void> {
    await fault(this, await this.cluster.leader());
    await this.cluster.leader();
  }

  /** Ends the store. */
  async end(): Promise<readonly object[]> {
    const leader = await this.cluster.leader();
    this.cluster.assertNoUnexpectedEnd();
    await Promise.all(this.cluster.nodes.map((node) => node.terminate()));
    const applied = readAppliedCommands(leader);
    await this.destroy();
    return applied;
  }

  async destroy(): Promise<void> {
    await this.cluster.destroy();
    this.network.close();
  }
}

export class RobustnessStores {
  #store: RobustnessStore | null = null;
  readonly #server = createServer((request, response) => {
    this.#respond(request).then(
      (reply) => response.end(JSON.stringify(reply)),
      (error: unknown) => {
        this.#store?.cluster.showLogs();
        response.writeHead(500).end(String(error));
      },
    );
  });

  /** @returns where to ask */
  async listen(): Promise<string> {
    this.#server.listen(0, "127.0.0.1");
    await once(this.#server, "listening");
    const address = this.#server.address();
    if (address === null || typeof address === "string") throw new Error("no port was bound");
    return `http://127.0.0.1:${address.port}`;
  }

  async close(): Promise<void> {
    this.#server.close();
    await this.#store?.destroy();
  }

  async #respond({ url = "" }: IncomingMessage): Promise<object> {
    if (url === "/new") return await this.#begin();
    const store = this.#store;
    if (store === null) throw new Error("there is no store yet");
    if (url === "/end") {
      this.#store = null;
      return await store.end();
    }
    const fault = faults[url.replace("/fault/", "")];
    if (fault === undefined) throw new Error(`there is no fault ${url}`);
    await store.inflict(fault);
    return {};
  }

  async #begin(): Promise<object> {
    await this.#store?.destroy();
    const store = new RobustnessStore();
    this.#store = store;
    await store.cluster.form();
    const { cluster } = store;
    const endpoints = cluster.nodes.map(({ etcdAddress }) => etcdAddress);
    return { endpoints, token: await tokenFor(cluster) };
  }
}
