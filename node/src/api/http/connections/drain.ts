/**
 * Moves clients away from a node that leaves the Service or ends. A load balancer sends new
 * connections elsewhere but never moves open ones. So each response asks its client to close the
 * connection, and idle connections are closed. Never closes a connection that was in use during the
 * last interval: its next request may be on the way.
 */
import type { Socket } from "node:net";
import type { NodePhase } from "@kvcluster/protocol";

/**
 * How often the node's phase is checked, and the idle time after which a connection is closed. A
 * request may cross the end of its connection, and its client never learns what became of it. So
 * this is longer than clients pause between requests: they are told with a response instead.
 */
const CHECK_INTERVAL_MS = 1_000;

const leavingPhases: ReadonlySet<NodePhase> = new Set<NodePhase>([
  "draining",
  "removed",
  "corrupt",
]);

export interface ConnectionDrainPorts {
  readonly phase: () => NodePhase;
  /** Connections without a request in flight. */
  readonly unused: () => readonly Socket[];
}

export class ConnectionDrain {
  readonly #ports: ConnectionDrainPorts;
  /** Bytes that each unused connection had received at the last check. */
  #received: ReadonlyMap<Socket, number> = new Map();
  #isActive = false;
  #isEnding = false;
  #timer: NodeJS.Timeout | null = null;

  constructor(ports: ConnectionDrainPorts) {
    this.#ports = ports;
  }

  /** Whether clients should connect to another node. */
  get isActive(): boolean {
    return this.#isActive;
  }

  start(): void {
    this.#timer = setInterval(() => this.#check(), CHECK_INTERVAL_MS).unref();
  }

  /** The process ends: all connections have to go, whatever the phase. */
  hurry(): void {
    this.stop();
    this.#isEnding = true;
    this.#check();
    this.#timer = setInterval(() => this.#check(), CHECK_INTERVAL_MS);
  }

  stop(): void {
    if (this.#timer !== null) clearInterval(this.#timer);
  }

  #check(): void {
    this.#isActive = this.#isEnding || leavingPhases.has(this.#ports.phase());
    // After a pause of the process, timers come before what has arrived meanwhile is read.
    setImmediate(() => this.#closeUnused());
  }

  #closeUnused(): void {
    const unused = this.#isActive ? this.#ports.unused() : [];
    for (const socket of unused) {
      if (this.#received.get(socket) === socket.bytesRead) socket.destroySoon();
    }
    this.#received = new Map(unused.map((socket) => [socket, socket.bytesRead]));
  }
}
