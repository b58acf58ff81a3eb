/**
 * Moves clients away from a node that leaves the Service or shuts down. A load balancer sends new
 * connections elsewhere but never moves open ones. So each response asks its client to close the
 * connection, and idle connections are closed. Never closes a connection that was in use during the
 * last interval: its next request may be on the way.
 */
import type { Server, Socket } from "node:net";
import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import type { NodePhase } from "@kvcluster/protocol";
import type { Service } from "../../../service/index.ts";

/** Node's default length of the accept queue. */
const QUEUE_MAX = 511;
/** Event loop turns without a new connection after which the accept queue counts as empty. */
const QUIET_TURNS_MIN = 2;
/** How long no client must have connected before the listener closes. */
const QUIET_MS = 100;
/** Longest wait for clients to stop connecting, since some clients know no other node. */
const WAIT_MS_MAX = 2_000;

/**
 * Resolves when clients have stopped connecting and the accept queue is empty, or after the limit.
 * Closing a listener resets the connections in its queue. Their clients may already have sent
 * requests, and would never learn the outcome.
 */
export async function awaitLastConnection(server: Server, limitMs: number): Promise<void> {
  const endMs = performance.now() + Math.min(limitMs, WAIT_MS_MAX);
  let connectedMs = performance.now();
  let quietTurns = 0;
  const onConnection = (): void => {
    connectedMs = performance.now();
    quietTurns = 0;
  };
  server.on("connection", onConnection);
  for (let leftMs = QUIET_MS; leftMs > 0; ) {
    await sleep(leftMs);
    quietTurns = 0;
    // Yield until queued connections are accepted, since after a pause timers fire before that.
    for (let turn = 0; turn < QUEUE_MAX && quietTurns < QUIET_TURNS_MIN; turn += 1) {
      quietTurns += 1;
      await nextTurn();
    }
    leftMs = Math.min(connectedMs + QUIET_MS, endMs) - performance.now();
  }
  server.off("connection", onConnection);
}

/**
 * How often to check whether the node is draining, and how long a connection may then stay idle. A
 * request that races with a close gets no outcome, so this exceeds clients' usual pauses. Busy
 * clients are asked to close their connection in a response.
 */
const CHECK_INTERVAL_MS = 1_000;

const leavingPhases: ReadonlySet<NodePhase> = new Set<NodePhase>([
  "draining",
  "removed",
  "corrupt",
  "rolledBack",
]);

export interface ConnectionDrainOptions {
  readonly every: Service["every"];
  readonly phase: () => NodePhase;
  /** Connections without a request in flight. */
  readonly unused: () => readonly Socket[];
}

export class ConnectionDrain {
  readonly #options: ConnectionDrainOptions;
  /** Bytes that each unused connection had received at the last check. */
  #received: ReadonlyMap<Socket, number> = new Map();
  #isActive = false;
  #isEnding = false;
  #stopChecks: (() => void) | undefined;

  constructor(options: ConnectionDrainOptions) {
    this.#options = options;
  }

  /** Whether clients should connect to another node. */
  get isActive(): boolean {
    return this.#isActive;
  }

  start(): void {
    this.#stopChecks = this.#options.every(CHECK_INTERVAL_MS, () => this.#check());
  }

  /** Starts asking all clients to close their connections, because the process is exiting. */
  hurry(): void {
    this.stop();
    this.#isEnding = true;
    this.#check();
    // The node's shared timer could make the next check early, and close connections in use.
    const timer = setInterval(() => this.#check(), CHECK_INTERVAL_MS);
    this.#stopChecks = () => clearInterval(timer);
  }

  stop(): void {
    this.#stopChecks?.();
  }

  #check(): void {
    this.#isActive = this.#isEnding || leavingPhases.has(this.#options.phase());
    // Read pending input before closing idle connections: after a pause, timers fire first.
    setImmediate(() => this.#closeUnused());
  }

  #closeUnused(): void {
    const unused = this.#isActive ? this.#options.unused() : [];
    for (const socket of unused) {
      if (this.#received.get(socket) === socket.bytesRead) socket.destroySoon();
    }
    this.#received = new Map(unused.map((socket) => [socket, socket.bytesRead]));
  }
}
