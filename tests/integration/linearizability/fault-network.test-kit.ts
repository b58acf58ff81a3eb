/**
 * The network between the nodes' peer ports, in this process: each node advertises an address here,
 * and what others send to it passes through. Each node dials from an address of its own, so
 * that a link has a direction: a node's messages leave over connections that it dialled itself,
 * hence holding the connections of A to B loses nothing of what B sends to A.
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
  /** Nothing passes: what is sent waits, as packets of a partition do that are sent again. */
  | { readonly type: "held" }
  | { readonly type: "delayed"; readonly delayMs: number }
  | { readonly type: "slow"; readonly delayMs: number; readonly line: Line };

/** So many bits a second for all connections that share it, first come, first served. */
export class Line {
  readonly #bitsPerMs: number;
  #freeAtMs = 0;
  takenBytes = 0;

  constructor(megabitsPerSecond: number) {
    this.#bitsPerMs = megabitsPerSecond * 1000;
  }

  /** How long what has been taken keeps it busy. */
  get queueMs(): number {
    return Math.max(0, this.#freeAtMs - performance.now());
  }

  /** @returns when the last of these bytes leaves */
  take(bytes: number): number {
    this.takenBytes += bytes;
    this.#freeAtMs = Math.max(this.#freeAtMs, performance.now()) + (bytes * 8) / this.#bitsPerMs;
    return this.#freeAtMs;
  }
}

/** A target that does not read must be felt by the sender, as without a proxy. */
const WAITING_BYTES_MAX = 262_144;
/** a slow link has short queues: its connections take turns. */
const SLOW_WAITING_BYTES_MAX = 32_768;
const OPEN: LinkState = { type: "open" };

export class FaultNetwork implements PeerNetwork {
  readonly #servers: Server[] = [];
  readonly #connections = new Set<ProxiedConnection>();
  readonly #states = new Map<string, LinkState>();
  /** Where each node dials from. */
  readonly #sources = new Map<string, string>();

  /** Has a node dial from its own address. */
  environmentOf(name: string): Readonly<Record<string, string>> {
    const kit = join(import.meta.dirname, "source-address.test-kit.ts");
    return { NODE_OPTIONS: `--import=${kit}`, [SOURCE_VARIABLE]: this.sourceOf(name) };
  }

  sourceOf(name: string): string {
    const known = this.#sources.get(name) ?? `127.0.1.${this.#sources.size + 1}`;
    this.#sources.set(name, known);
    return known;
  }

  /** @returns where others reach `name`, whose peer port is at `target` */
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

  /** From now on; the other direction is a link of its own. */
  set(from: string, to: string, state: LinkState): void {
    this.#states.set(`${from} ${to}`, state);
    for (const connection of this.#between(from, to)) connection.changed();
  }

  /** Ends the connections of one direction with a reset; they are dialled again. */
  reset(from: string, to: string): void {
    for (const connection of this.#between(from, to)) connection.destroy();
  }

  /** The next bytes of each connection are passed by half, then it ends. @returns how many */
  cutInFrame(from: string, to: string): number {
    const cut = this.#between(from, to);
    for (const connection of cut) connection.cutAtNextBytes();
    return cut.length;
  }

  /** Everything is open; what waited is delivered now, however old. */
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
  /** The dialler's address. */
  readonly from: string;
  readonly #near: Socket;
  readonly #far: Socket;
  readonly #options: ConnectionOptions;
  readonly #pipes: readonly Pipe[];
  /** One side is gone, which the other learns when the link lets it. */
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
  /** Half of the next bytes are passed, then it is over. */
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

  /** Passes on what is due, and reads on while not too much waits. */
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
