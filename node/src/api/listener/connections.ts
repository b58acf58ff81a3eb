/**
 * Enforces `limits.connectionsMax` on each client port, so that no client can lock others out. A
 * new connection is always accepted, and at the limit it displaces another one.
 *
 * A connection is anonymous until a request on it is authenticated. Anonymous connections displace
 * only each other, and some always fit, even beyond the limit. An authenticated connection
 * displaces one of the client that has the most.
 */
import type { Server, Socket } from "node:net";
import type { Identity } from "../../service/index.ts";
import { clientKey, Groups } from "../../service/index.ts";

/** The connection limit divided by this is reserved for unauthenticated connections. */
const ANONYMOUS_DIVISOR = 16;
const ANONYMOUS_MIN = 32;

/** A function that returns the client sockets that have a request or stream in progress. */
export type FindBusy = () => ReadonlySet<Socket>;

interface Connection {
  /** The TCP socket, and later the TLS socket on top of it. */
  socket: Socket;
  readonly address: string;
  /** The identity of the connection's latest authenticated request. */
  identity: Identity | null;
  /** The client whose share the connection counts against, or null if it's anonymous. */
  owner: string | null;
  isClosed: boolean;
}

/** The connections of one listener. */
export class Connections {
  readonly #byEndpoints = new Map<string, Connection>();
  readonly #bySocket = new WeakMap<Socket, Connection>();
  readonly #max: number;
  readonly #anonymousMin: number;
  readonly #findBusy: FindBusy;
  readonly #anonymous = new Groups<Connection>();
  readonly #owned = new Groups<Connection>();

  /** Limits a server's connections. Call it after its `connection` listeners are replaced. */
  constructor(server: Server, max: number, findBusy: FindBusy) {
    server.on("connection", (socket: Socket) => this.#accept(socket));
    this.#max = max;
    this.#anonymousMin = Math.min(max, Math.max(ANONYMOUS_MIN, Math.ceil(max / ANONYMOUS_DIVISOR)));
    this.#findBusy = findBusy;
  }

  #addAnonymous(connection: Connection): void {
    if (this.#anonymous.size >= Math.max(this.#anonymousMin, this.#max - this.#owned.size)) {
      const [oldest] = this.#anonymous.largest ?? [];
      if (oldest !== undefined) this.#close(oldest);
    }
    this.#anonymous.add(connection.address, connection);
  }

  #identify(connection: Connection, identity: Identity): void {
    const { owner, address } = connection;
    const isFirst = connection.identity === null;
    const key = clientKey(identity);
    connection.identity = identity;
    if (owner === key) return;
    if (owner === null && this.#owned.size >= this.#max) {
      // At the connection limit, close another connection. If none qualifies, don't count this one.
      const displaced = isFirst ? this.#displacedBy(key) : undefined;
      if (displaced === undefined) return;
      this.#close(displaced);
    }
    // A proxy's connection serves several clients, and must not be closed because of one of them.
    const next = owner === null ? key : `shared by ${address}`;
    if (next === owner) return;
    this.#remove(connection);
    connection.owner = next;
    this.#owned.add(next, connection);
  }

  #remove(connection: Connection): void {
    if (connection.owner === null) this.#anonymous.delete(connection.address, connection);
    else this.#owned.delete(connection.owner, connection);
  }

  /**
   * Picks a connection to close for a new one of `owner`: an idle one of a client with among the
   * most, else an idle one of `owner`, else the newest of a client that has far more than `owner`.
   */
  #displacedBy(owner: string): Connection | undefined {
    const own = this.#owned.of(owner);
    const largest = this.#owned.largest ?? own;
    const busy = this.#findBusy();
    for (const group of [...this.#owned.largerThan(Math.max(own.size, largest.size >> 1)), own]) {
      for (const connection of group) {
        const { socket } = connection;
        if (!busy.has(socket) && socket.writableLength === 0) return connection;
      }
    }
    return largest.size > own.size + 1 ? [...largest].at(-1) : undefined;
  }

  #close(connection: Connection): void {
    this.#remove(connection);
    connection.isClosed = true;
    connection.socket.destroy();
  }

  /** Attributes a connection to an authenticated client. At the limit, it may close another. */
  identified(socket: Socket, identity: Identity): void {
    const connection = this.#bySocket.get(socket) ?? this.#adopt(socket);
    if (connection === undefined || connection.isClosed) return;
    if (connection.identity === identity && connection.owner !== null) return;
    this.#identify(connection, identity);
  }

  #accept(socket: Socket): void {
    const address = socket.remoteAddress;
    // A socket without a remote address has already been reset by the client.
    if (address === undefined || socket.destroyed) {
      socket.destroy();
      return;
    }
    const endpoints = endpointsOf(socket);
    const connection = { socket, address, identity: null, owner: null, isClosed: false };
    this.#byEndpoints.set(endpoints, connection);
    this.#addAnonymous(connection);
    socket.once("close", () => {
      if (this.#byEndpoints.get(endpoints) === connection) this.#byEndpoints.delete(endpoints);
      this.#remove(connection);
      connection.isClosed = true;
    });
  }

  #adopt(socket: Socket): Connection | undefined {
    const connection = this.#byEndpoints.get(endpointsOf(socket));
    if (connection === undefined) return undefined;
    connection.socket = socket;
    this.#bySocket.set(socket, connection);
    return connection;
  }
}

/** Returns a socket's addresses, the only public link from a TLS socket to its TCP socket. */
function endpointsOf({ localAddress, localPort, remoteAddress, remotePort }: Socket): string {
  return `${localAddress} ${localPort} ${remoteAddress} ${remotePort}`;
}
