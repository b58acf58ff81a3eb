/**
 * Gives each test a new store: three nodes, or three shards that keep moving. None is formed in
 * advance: that would take processor time from the running test. Shards without faults are emptied
 * and reused instead, so that tests meet the cuts and the running moves of those before them.
 */
import assert from "node:assert/strict";
import { createServer, type IncomingMessage, type Server } from "node:http";
import { TestCluster } from "../integration/harness/cluster.test-kit.ts";
import { MovingShards } from "../integration/harness/moving-shards.test-kit.ts";
import type { TestNode } from "../integration/harness/node.test-kit.ts";
import { FaultNetwork } from "../integration/linearizability/fault-network.test-kit.ts";
import { listenOn } from "../listen.test-kit.ts";
import { type Result, type Run, runTests } from "./go-tests.ts";

/** Where a suite's shards are cut at first, or null for a store without shards. */
export type Cuts = readonly string[] | null;

export async function formOne(): Promise<TestCluster> {
  const cluster = new TestCluster({ servesEtcd: true });
  await cluster.form();
  return cluster;
}

export function endpointsOf({ nodes }: TestCluster): readonly string[] {
  return nodes.map(({ etcdAddress }) => etcdAddress);
}

export async function tokenFor(cluster: TestCluster): Promise<string> {
  const grants = [{ prefix: "", verbs: ["read", "write", "admin"] as const }];
  return cluster.token("conformance", grants, 36_000);
}

/** A test's store. What etcd's tests call member n is the nth node of every shard. */
class Store {
  readonly #network = new FaultNetwork();
  readonly #shards: MovingShards | null;
  readonly #clusters: readonly TestCluster[];
  readonly isReusable: boolean;

  /** @param members 0 if the test doesn't care, because it neither stops nor isolates any */
  constructor(cuts: Cuts, members: number) {
    const faults = members > 0 && { nodes: members, network: this.#network };
    const options = { servesEtcd: true, nodes: cuts === null ? 3 : 1, ...faults };
    this.#shards = cuts && new MovingShards(options, cuts);
    this.#clusters = this.#shards?.store.shards ?? [new TestCluster(options)];
    this.isReusable = cuts !== null && members === 0;
  }

  get moves(): number {
    return this.#shards?.moves.finished ?? 0;
  }

  async start(): Promise<void> {
    await (this.#shards?.start() ?? this.#clusters[0]?.form());
  }

  async empty(): Promise<void> {
    await this.#shards?.store.client().deleteRange({ all: true });
  }

  /** Returns a token, and endpoints on different members and shards, as far as there are. */
  async access(members: number): Promise<{ endpoints: readonly string[]; token: string }> {
    const clusters = this.#clusters;
    const home = clusters[0] ?? assert.fail();
    const endpoints = Array.from({ length: members || 3 }, (_, at) => {
      const { nodes } = clusters[at % clusters.length] ?? home;
      return nodes[at % nodes.length]?.etcdAddress ?? assert.fail();
    });
    return { endpoints, token: await tokenFor(home) };
  }

  async inflict(fault: string, member: number): Promise<void> {
    const clusters = this.#clusters;
    const own = clusters.flatMap(({ nodes }) => nodes[member] ?? []);
    // In etcd's test framework, `Stop` is a hard stop: it doesn't wait for clients or hand over.
    if (fault === "stop") await Promise.all(own.map((node) => node.kill()));
    else if (fault === "restart") await Promise.all(clusters.map((one) => restart(one, member)));
    else if (fault === "elect") await Promise.all(clusters.map((one) => one.leader()));
    else if (fault === "isolate") this.#isolate(own);
    else if (fault === "heal") this.#network.heal();
    else throw new Error(`there is no fault ${fault}`);
  }

  showLogs(): void {
    for (const cluster of this.#clusters) cluster.showLogs();
  }

  async destroy(): Promise<void> {
    await (this.#shards ?? this.#clusters[0])?.destroy();
    this.#network.close();
    for (const cluster of this.#clusters) cluster.assertNoUnexpectedEnd();
  }

  #isolate(own: readonly TestNode[]): void {
    for (const other of this.#clusters.flatMap((cluster) => cluster.others(...own))) {
      for (const { name } of own) {
        this.#network.set(name, other.name, { type: "held" });
        this.#network.set(other.name, name, { type: "held" });
      }
    }
  }
}

async function restart(cluster: TestCluster, member: number): Promise<void> {
  const node = cluster.nodes[member] ?? assert.fail(`there is no member ${member}`);
  node.start();
  await cluster.responses(node);
}

class NewStores {
  readonly #server: Server;
  readonly #cuts: Cuts;
  readonly #used = new Map<string, Store>();
  readonly #emptied: Store[] = [];
  /** The errors of stores that stopped unexpectedly or failed to start. */
  readonly faults: string[] = [];
  /** How many moves have finished while tests ran. */
  moves = 0;

  constructor(cuts: Cuts) {
    this.#cuts = cuts;
    this.#server = createServer((request, response) => {
      this.#respond(request).then(
        (reply) => response.end(JSON.stringify(reply)),
        (error: unknown) => {
          // Print it now, because the Go test panics and ends the whole run.
          console.error(error);
          this.faults.push(String(error));
          response.destroy();
        },
      );
    });
  }

  /**
   * Starts the server that creates stores.
   * @returns its URL
   */
  async listen(): Promise<string> {
    return `http://127.0.0.1:${await listenOn(this.#server)}/`;
  }

  async close(): Promise<void> {
    this.#server.close();
    await Promise.all([...this.#used.values(), ...this.#emptied].map((one) => this.#end(one)));
  }

  /** `GET /MEMBERS` creates a store. `POST /ENDPOINT` ends it, unless `/FAULT/MEMBER` follows. */
  async #respond({ method, url = "" }: IncomingMessage): Promise<object> {
    const [, name = "", fault, member] = url.split("/");
    if (method === "GET") return await this.#give(Number(name));
    if (fault === undefined) await this.#take(name);
    else await this.#used.get(name)?.inflict(fault, Number(member));
    return {};
  }

  async #give(members: number): Promise<object> {
    const store = (members === 0 && this.#emptied.pop()) || (await this.#start(members));
    const access = await store.access(members);
    this.#used.set(access.endpoints[0] ?? "", store);
    return access;
  }

  async #start(members: number): Promise<Store> {
    await Promise.all(this.#emptied.splice(0).map((one) => this.#end(one)));
    const store = new Store(this.#cuts, members);
    await store.start().catch(async (error: unknown) => {
      store.showLogs();
      await store.destroy();
      throw error;
    });
    return store;
  }

  async #take(name: string): Promise<void> {
    const store = this.#used.get(name);
    if (store === undefined) return;
    this.#used.delete(name);
    if (!store.isReusable) return await this.#end(store);
    this.#emptied.push(store);
    await store.empty();
  }

  async #end(store: Store): Promise<void> {
    this.moves += store.moves;
    await store.destroy();
  }
}

/** Runs Go tests that request their stores from the URL in `NEW_STORES`. */
export async function runOnNewStores(
  program: string,
  { cuts, ...run }: Omit<Run, "env"> & { readonly cuts: Cuts },
): Promise<readonly Result[]> {
  const stores = new NewStores(cuts);
  const env = { NEW_STORES: await stores.listen(), HAS_GAPS: String(cuts !== null) };
  const results = await runTests(program, { ...run, env }).finally(() => stores.close());
  if (stores.faults.length > 0) throw new Error(stores.faults.join("\n"));
  if (cuts !== null) console.log(`${stores.moves} moves`);
  // A single test may be over before its first move is.
  if (cuts !== null && run.only === "") assert.ok(stores.moves > 0, "no range has moved");
  return results.filter(({ name }) => !name.includes("/"));
}
