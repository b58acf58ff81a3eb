/**
 * A TCP proxy from etcd clients to a ready node. All calls of a connection go to one node. If that
 * node stops, the client reconnects.
 */
import { connect, createServer, type Server, type Socket } from "node:net";
import { pipeline } from "node:stream";

export interface EtcdRelayOptions {
  readonly host: string;
  readonly port: number;
  /** The port of a node that is ready; null: there's none. */
  readonly choose: () => number | null;
}

/** More than clients of a laptop open, and few enough for the file descriptors of a process. */
const CONNECTIONS_MAX = 1000;

export class EtcdRelay {
  readonly #options: EtcdRelayOptions;
  readonly #server: Server;
  readonly #clients = new Set<Socket>();

  constructor(options: EtcdRelayOptions) {
    this.#options = options;
    this.#server = createServer((client) => this.#pass(client));
    this.#server.maxConnections = CONNECTIONS_MAX;
  }

  /** @throws the listener's error, for example EADDRINUSE */
  async start(): Promise<void> {
    const { host, port } = this.#options;
    await new Promise<void>((resolve, reject) => {
      this.#server.once("error", reject).listen(port, host, resolve);
    });
  }

  /** Its clients are cut off: the nodes end with the relay. */
  async close(): Promise<void> {
    const closed = new Promise<void>((resolve) => this.#server.close(() => resolve()));
    for (const client of this.#clients) client.destroy();
    await closed;
  }

  #pass(client: Socket): void {
    const port = this.#options.choose();
    if (port === null) {
      client.destroy();
      return;
    }
    this.#clients.add(client);
    client.once("close", () => this.#clients.delete(client));
    const node = connect({ host: this.#options.host, port });
    // An end of either side ends both. What was wrong, the client finds out by itself.
    pipeline(client, node, client, () => undefined);
  }
}
