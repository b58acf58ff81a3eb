/**
 * Restarts nodes in turn while clients that never retry send requests, both through the balancer
 * and through a simulated Kubernetes Service.
 */
import { connect, createServer, type Server, type Socket } from "node:net";
import { Balancer } from "../../../local/src/index.ts";
import { listenOn } from "../../listen.test-kit.ts";
import type { OrdinaryClient, Target } from "../ordinary-clients/ordinary-client.test-kit.ts";
import type { TestCluster } from "./cluster.test-kit.ts";
import type { TestNode } from "./node.test-kit.ts";
import { eventually } from "./polling.test-kit.ts";

/** Requests that each client completes between two restarts. */
const REQUESTS_BETWEEN = 10;

/**
 * Simulates a Kubernetes Service: a new connection goes to a ready node, and stays there. A node
 * gets no new connections once it is about to stop.
 */
class Service {
  readonly #server: Server = createServer({ allowHalfOpen: true }, (client) => this.#lead(client));
  readonly #sockets = new Set<Socket>();
  readonly #ready: TestNode[];

  constructor(nodes: readonly TestNode[]) {
    this.#ready = [...nodes];
  }

  async start(): Promise<string> {
    const port = await listenOn(this.#server);
    const { protocol } = new URL(this.#ready[0]?.clientAddress ?? "");
    return `${protocol}//127.0.0.1:${port}`;
  }

  leave(node: TestNode): void {
    this.#ready.splice(this.#ready.indexOf(node), 1);
  }

  join(node: TestNode): void {
    this.#ready.push(node);
  }

  close(): void {
    this.#server.close();
    for (const socket of this.#sockets) socket.destroy();
  }

  #lead(client: Socket): void {
    const next = this.#ready.shift();
    if (next === undefined) throw new Error("no node is ready");
    this.#ready.push(next);
    const { hostname: host, port } = new URL(next.clientAddress);
    const node = connect({ host, port: Number(port), allowHalfOpen: true });
    const directions = [
      [node, client],
      [client, node],
    ] as const;
    for (const [from, to] of directions) {
      this.#sockets.add(from);
      from.once("error", () => to.destroy()).once("close", () => this.#sockets.delete(from));
      from.pipe(to);
    }
  }
}

async function restart(cluster: TestCluster, service: Service, node: TestNode): Promise<void> {
  service.leave(node);
  await node.terminate();
  await cluster.start(node);
  service.join(node);
}

/** Restarts the nodes in turn for several rounds, while all clients keep sending requests. */
export async function restartInTurn(
  cluster: TestCluster,
  restarts: number,
  startClients: (target: Target, prefix: string) => readonly OrdinaryClient[],
): Promise<readonly OrdinaryClient[]> {
  const grants = [{ prefix: "ordinary/", verbs: ["read", "write"] }] as const;
  const token = cluster.token("ordinary", grants, 36_000);
  const nodes = cluster.nodes.map((node) => node.clientAddress);
  const balancer = new Balancer({ host: "127.0.0.1", port: 0, nodes });
  await balancer.start();
  const service = new Service(cluster.nodes);
  // With TLS, clients would see the balancer's listener instead of the nodes' own TLS.
  const isPlain = nodes.every((address) => address.startsWith("http:"));
  const addresses = [...(isPlain ? [balancer.address] : []), await service.start()];
  const clients = addresses.flatMap((base, i) =>
    startClients({ base, token: () => token }, `ordinary/${i}/`),
  );
  const allContinue = async (): Promise<void> => {
    const enough = clients.map(({ requests }) => requests + REQUESTS_BETWEEN);
    await eventually("every client continues", () =>
      clients.every(({ requests }, i) => requests >= (enough[i] ?? 0)),
    );
  };
  try {
    for (let i = 0; i < restarts; i += 1) {
      await allContinue();
      const node = cluster.nodes[i % cluster.nodes.length];
      if (node !== undefined) await restart(cluster, service, node);
    }
    await allContinue();
  } finally {
    await Promise.all(clients.map((client) => client.stop()));
    service.close();
    await balancer.close();
  }
  return clients;
}
