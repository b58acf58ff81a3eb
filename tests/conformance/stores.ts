/**
 * Gives each test a new store of three nodes. None is formed in advance: that would take processor
 * time from the running test.
 */
import { createServer, type Server } from "node:http";
import { TestCluster } from "../integration/harness/cluster.test-kit.ts";
import { listenOn } from "../listen.test-kit.ts";
import { type Result, type Run, runTests } from "./go-tests.ts";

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

class NewStores {
  readonly #server: Server;
  readonly #used = new Map<string, TestCluster>();
  /** The errors of stores that stopped unexpectedly or failed to start. */
  readonly faults: string[] = [];

  constructor() {
    this.#server = createServer((request, response) => {
      const responding = request.method === "GET" ? this.#give() : this.#take(request.url ?? "");
      responding.then(
        (reply) => response.end(JSON.stringify(reply)),
        (error: unknown) => {
          this.faults.push(String(error));
          response.destroy();
        },
      );
    });
  }

  /** Starts the server that creates stores. @returns its URL */
  async listen(): Promise<string> {
    return `http://127.0.0.1:${await listenOn(this.#server)}/`;
  }

  async close(): Promise<void> {
    this.#server.close();
    const left = [...this.#used.values()];
    await Promise.all(left.map((cluster) => cluster.destroy()));
  }

  async #give(): Promise<object> {
    const cluster = await formOne();
    const endpoints = endpointsOf(cluster);
    this.#used.set(`/${endpoints[0]}`, cluster);
    return { endpoints, token: await tokenFor(cluster) };
  }

  async #take(url: string): Promise<object> {
    const cluster = this.#used.get(url);
    this.#used.delete(url);
    cluster?.assertNoUnexpectedEnd();
    await cluster?.destroy();
    return {};
  }
}

/** Runs Go tests that request their stores from the URL in `NEW_STORES`. */
export async function runOnNewStores(
  program: string,
  run: Omit<Run, "env">,
): Promise<readonly Result[]> {
  const stores = new NewStores();
  try {
    const results = await runTests(program, { ...run, env: { NEW_STORES: await stores.listen() } });
    if (stores.faults.length > 0) throw new Error(stores.faults.join("\n"));
    return results.filter(({ name }) => !name.includes("/"));
  } finally {
    await stores.close();
  }
}
