/**
 * A TCP proxy from etcd clients to a ready node. All calls of a connection go to one node. If that
 * node stops, the client reconnects.
 */
import { connect, createServer, type Server, type Socket } from "node:net";
import { pipeline } from "node:stream";

export interface EtcdRelayOptions {
  readonly host: string;
  readonly port: number;
  /** Returns the port of a ready node, or null if there is none. */
  readonly choose: () => number | null;
}

/** Maximum connections: ample for a laptop, and within a process's file descriptor limit. */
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

  /**
   * Starts listening.
   * @throws the listener's error, for example EADDRINUSE
   */
  async start(): Promise<void> {
    const { host, port } = this.#options;
    await new Promise<void>((resolve, reject) => {
      this.#server.once("error", reject).listen(port, host, resolve);
    });
  }

  /** Closes the relay and disconnects its clients at once, because the nodes stop too. */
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
    // If either side closes, both are closed. Errors are ignored, as the client notices them.
    pipeline(client, node, client, () => undefined);
  }
}
