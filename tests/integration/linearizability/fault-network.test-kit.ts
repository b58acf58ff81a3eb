/**
 * An in-process proxy between the nodes' peer ports that injects network faults. Each node
 * advertises a proxy address and dials from its own source address, so each link has a direction. A
 * node sends only over connections that it dialed itself, so blocking the link from A to B doesn't
 * affect what B sends to A.
 */
import { once } from "node:events";
import { connect, createServer, type Server, type Socket } from "node:net";
import { join } from "node:path";
import type { PeerNetwork } from "../harness/cluster.test-kit.ts";
import { choosePort } from "../harness/ports.test-kit.ts";
import { resetSocket } from "../harness/reset-socket.test-kit.ts";
import { SOURCE_VARIABLE } from "./source-address.test-kit.ts";

export type LinkState =
  | { readonly type: "open" }
  /** The link is blocked. Data waits until it heals, like TCP packets during a partition. */
  | { readonly type: "held" }
  | { readonly type: "delayed"; readonly delayMs: number }
  | { readonly type: "slow"; readonly delayMs: number; readonly line: Line };

/** A bandwidth limit, in bits per second, that connections share in arrival order. */
export class Line {
  readonly #bitsPerMs: number;
  #freeAtMs = 0;
  takenBytes = 0;

  constructor(megabitsPerSecond: number) {
    this.#bitsPerMs = megabitsPerSecond * 1000;
  }

  /** The time until the link has sent all queued bytes. */
  get queueMs(): number {
    return Math.max(0, this.#freeAtMs - performance.now());
  }

  /**
   * Queues bytes on the link.
   * @returns the time at which the last of them is sent
   */
  take(bytes: number): number {
    this.takenBytes += bytes;
    this.#freeAtMs = Math.max(this.#freeAtMs, performance.now()) + (bytes * 8) / this.#bitsPerMs;
    return this.#freeAtMs;
  }
}

/** Buffer limit, so that a sender feels backpressure as it would without the proxy. */
const WAITING_BYTES_MAX = 262_144;
/** A small buffer for a slow link, so that one connection can't starve the others on it. */
const SLOW_WAITING_BYTES_MAX = 32_768;
const OPEN: LinkState = { type: "open" };

export class FaultNetwork implements PeerNetwork {
  readonly #servers: Server[] = [];
  readonly #connections = new Set<ProxiedConnection>();
  readonly #states = new Map<string, LinkState>();
  /** The source address from which each node dials. */
  readonly #sources = new Map<string, string>();

  /** Returns the environment variables that make a node dial from its own source address. */
  environmentOf(name: string): Readonly<Record<string, string>> {
    const kit = join(import.meta.dirname, "source-address.test-kit.ts");
    return { NODE_OPTIONS: `--import=${kit}`, [SOURCE_VARIABLE]: this.sourceOf(name) };
  }

  sourceOf(name: string): string {
    const known = this.#sources.get(name) ?? `127.0.1.${this.#sources.size + 1}`;
    this.#sources.set(name, known);
    return known;
  }

  /**
   * Starts a proxy for the node's peer port `target`.
   * @returns the address for its peers
   */
  async lay(name: string, target: string): Promise<string> {
    const [host = "", port = ""] = target.split(":");
    const server = createServer({ noDelay: true }, (near) => {
      const connection = new ProxiedConnection(near, {
        target: { host, port: Number(port) },
        state: (from) => this.#states.get(`${this.#nameOf(from)} ${name}`) ?? OPEN,
        onClosed: () => this.#connections.delete(connection),
        to: name,
      });
      this.#connections.add(connection);
    });
    const own = await choosePort();
    server.listen(own, "127.0.0.1");
    await once(server, "listening");
    this.#servers.push(server);
    return `127.0.0.1:${own}`;
  }

  /** Sets the state of the link from one node to another. The reverse link isn't affected. */
  set(from: string, to: string, state: LinkState): void {
    this.#states.set(`${from} ${to}`, state);
    for (const connection of this.#between(from, to)) connection.changed();
  }

  /** Resets the TCP connections from one node to another. The node then reconnects. */
  reset(from: string, to: string): void {
    for (const connection of this.#between(from, to)) connection.destroy();
  }

  /**
   * Cuts each connection of a link halfway through its next chunk.
   * @returns their number
   */
  cutInFrame(from: string, to: string): number {
    const cut = this.#between(from, to);
    for (const connection of cut) connection.cutAtNextBytes();
    return cut.length;
  }

  /** Opens all links, and delivers the data that was held back, however old it is. */
  heal(): void {
    this.#states.clear();
    for (const connection of this.#connections) connection.changed();
  }

  close(): void {
    for (const server of this.#servers) server.close();
    for (const connection of this.#connections) connection.destroy();
  }

  #nameOf(source: string): string | undefined {
    return [...this.#sources].find(([, address]) => address === source)?.[0];
  }

  #between(from: string, to: string): readonly ProxiedConnection[] {
    return [...this.#connections].filter(
      (connection) => connection.to === to && this.#nameOf(connection.from) === from,
    );
  }
}

interface ConnectionOptions {
  readonly target: { readonly host: string; readonly port: number };
  readonly to: string;
  readonly state: (from: string) => LinkState;
  readonly onClosed: () => void;
}

class ProxiedConnection {
  readonly to: string;
  /** The source address of the node that opened the connection. */
  readonly from: string;
  readonly #near: Socket;
  readonly #far: Socket;
  readonly #options: ConnectionOptions;
  readonly #pipes: readonly Pipe[];
  /** Whether one end has closed. The other end notices only when the link passes data. */
  #isHalfGone = false;

  constructor(near: Socket, options: ConnectionOptions) {
    this.#near = near;
    this.#options = options;
    this.to = options.to;
    this.from = near.remoteAddress ?? "";
    const far = connect({ ...options.target, noDelay: true });
    this.#far = far;
    for (const socket of [near, far]) {
      socket.on("error", () => undefined);
      socket.once("close", () => this.#onGone());
    }
    const state = (): LinkState => this.#state;
    this.#pipes = [new Pipe(near, far, state), new Pipe(far, near, state)];
  }

  changed(): void {
    if (this.#isHalfGone) this.#onGone();
    for (const pipe of this.#pipes) pipe.pump();
  }

  cutAtNextBytes(): void {
    for (const pipe of this.#pipes) pipe.cutsNext = true;
  }

  destroy(): void {
    resetSocket(this.#near);
    resetSocket(this.#far);
    for (const pipe of this.#pipes) pipe.stop();
    this.#options.onClosed();
  }

  get #state(): LinkState {
    return this.#options.state(this.from);
  }

  #onGone(): void {
    this.#isHalfGone = true;
    if (this.#state.type === "held") return;
    this.#near.destroySoon();
    this.#far.destroySoon();
    for (const pipe of this.#pipes) pipe.stop();
    this.#options.onClosed();
  }
}

/** One direction of a connection. */
class Pipe {
  /** If set, the pipe forwards half of the next chunk and then closes the connection. */
  cutsNext = false;
  readonly #from: Socket;
  readonly #to: Socket;
  readonly #state: () => LinkState;
  #waiting: { readonly bytes: Buffer; readonly dueMs: number }[] = [];
  #timer: NodeJS.Timeout | undefined;

  constructor(from: Socket, to: Socket, state: () => LinkState) {
    this.#from = from;
    this.#to = to;
    this.#state = state;
    from.on("data", (bytes: Buffer) => this.push(bytes));
    to.on("drain", () => this.pump());
  }

  push(bytes: Buffer): void {
    const state = this.#state();
    const leavesMs = state.type === "slow" ? state.line.take(bytes.length) : performance.now();
    const delayMs = "delayMs" in state ? state.delayMs : 0;
    this.#waiting.push({ bytes, dueMs: leavesMs + delayMs });
    this.pump();
  }

  /** Forwards the data that is due, and keeps reading unless the buffer is full. */
  pump(): void {
    clearTimeout(this.#timer);
    const { type } = this.#state();
    if (type !== "held") this.#flush();
    const waitingBytes = this.#waiting.reduce((sum, { bytes }) => sum + bytes.length, 0);
    const bytesMax = type === "slow" ? SLOW_WAITING_BYTES_MAX : WAITING_BYTES_MAX;
    if (waitingBytes + this.#to.writableLength > bytesMax) this.#from.pause();
    else if (this.#from.isPaused()) this.#from.resume();
  }

  stop(): void {
    clearTimeout(this.#timer);
    this.#waiting = [];
  }

  #flush(): void {
    for (;;) {
      const [next] = this.#waiting;
      if (next === undefined) return;
      const restMs = next.dueMs - performance.now();
      if (restMs > 0) {
        this.#timer = setTimeout(() => this.pump(), restMs);
        return;
      }
      this.#waiting.shift();
      if (this.cutsNext) {
        this.#to.end(next.bytes.subarray(0, Math.ceil(next.bytes.length / 2)));
        this.#from.destroy();
        this.stop();
        return;
      }
      this.#to.write(next.bytes);
    }
  }
}
