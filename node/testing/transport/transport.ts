/**
 * Shared helpers for the transport tests: a runtime with a manual clock, and transports on real
 * loopback sockets that record what they receive.
 */
import type { TestContext } from "node:test";
import {
  type CertificatePair,
  createCa,
  issueCertificate,
  type Validity,
  validForDays,
} from "../../../certificates/src/index.ts";
import {
  type ClusterId,
  type Incarnation,
  type Member,
  type NodeId,
  toClusterId,
  toIncarnation,
  toLogIndex,
  toNodeId,
  toTerm,
} from "../../src/raft/index.ts";
import type { IncomingSnapshot, PeerMessage } from "../../src/replica/index.ts";
import {
  defaultTransportLimits,
  type PeerCertificate,
  type TransportLimits,
  type TransportOptions,
  type TransportRuntime,
} from "../../src/transport/options.ts";
import { TcpTransport } from "../../src/transport/tcp-transport.ts";

export const CLUSTER: ClusterId = toClusterId("00112233445566778899aabbccddeeff");
export const SECRET: Uint8Array = new Uint8Array(32).fill(7);

export const CA: CertificatePair = await createCa("Peers", validForDays(1));

interface Issued {
  readonly validity?: Validity;
  readonly by?: CertificatePair;
}

/** Issues a certificate for the member with this ID. */
export async function certificateOf(id: number, issued: Issued = {}): Promise<PeerCertificate> {
  const { validity = validForDays(1), by = CA } = issued;
  const member = `n${id}`;
  const names = [member, `kvcluster://tests/${member}`];
  const { cert, key } = await issueCertificate(by, names, validity);
  const name = { cluster: "tests", member };
  return { cert, key: Buffer.from(key), ca: CA.cert, notAfter: validity.notAfter, name };
}

interface Timer {
  dueMs: number;
  readonly everyMs: number | null;
  readonly task: () => void;
}

/** Timers fire only in `advance`; `defer` is the real setImmediate. */
export class ManualRuntime implements TransportRuntime {
  #nowMs = 1_000;
  readonly #startedAtMs = Date.now() - 1_000;
  /** How far the wall clock is ahead of the monotonic clock. */
  wallAheadMs = 0;
  readonly #timers = new Set<Timer>();

  get timers(): number {
    return this.#timers.size;
  }

  defer(task: () => void): void {
    setImmediate(task);
  }
  every(ms: number, task: () => void): () => void {
    return this.#add({ dueMs: this.#nowMs + ms, everyMs: ms, task });
  }
  after(ms: number, task: () => void): () => void {
    return this.#add({ dueMs: this.#nowMs + ms, everyMs: null, task });
  }
  monotonicMs(): number {
    return this.#nowMs;
  }
  wallMs(): number {
    return this.#startedAtMs + this.#nowMs + this.wallAheadMs;
  }
  random(): number {
    return 0.5;
  }
  fatal(error: Error): never {
    throw error;
  }

  /** Advances the time, and fires the due timers in order. */
  advance(ms: number): void {
    const endMs = this.#nowMs + ms;
    for (;;) {
      const due = [...this.#timers].filter((timer) => timer.dueMs <= endMs);
      const next = due.sort((a, b) => a.dueMs - b.dueMs)[0];
      if (next === undefined) break;
      this.#nowMs = Math.max(this.#nowMs, next.dueMs);
      if (next.everyMs === null) this.#timers.delete(next);
      else next.dueMs += next.everyMs;
      next.task();
    }
    this.#nowMs = endMs;
  }

  #add(timer: Timer): () => void {
    this.#timers.add(timer);
    return () => this.#timers.delete(timer);
  }
}

/** Resolves when `condition` holds. Checks it after each turn of the event loop. */
export async function until(condition: () => boolean, what: string): Promise<void> {
  const deadline = performance.now() + 20_000;
  while (!condition()) {
    if (performance.now() > deadline) throw new Error(`never happened: ${what}`);
    await new Promise((resolve) => setImmediate(resolve));
  }
}

/** Waits a few turns of the event loop, so that pending socket I/O completes. */
export async function turns(count: number = 20): Promise<void> {
  for (let at = 0; at < count; at += 1) await new Promise((resolve) => setImmediate(resolve));
}

export interface Received {
  readonly from: NodeId;
  readonly message: PeerMessage;
}

export interface TestPeer {
  readonly id: NodeId;
  readonly transport: TcpTransport;
  readonly runtime: ManualRuntime;
  readonly received: Received[];
  readonly snapshots: IncomingSnapshot[];
  readonly unreachable: NodeId[];
  readonly logs: string[];
  readonly port: number;
  member(): Member;
  /** Replaces the peer's certificate, as if its certificate files had changed. */
  replaceCertificate(certificate: PeerCertificate): void;
}

type Passed = "incarnation" | "secrets" | "clusterId" | "lookup" | "onQuery";

export interface TestPeerOptions extends Partial<Pick<TransportOptions, Passed>> {
  readonly limits?: Partial<TransportLimits>;
  readonly port?: number;
  readonly certificate?: PeerCertificate;
}

export const echo: TransportOptions["onQuery"] = async (_from, query) => query;

/** Starts a listening transport, which is closed when the test ends. */
export async function startPeer(
  t: TestContext,
  id: number,
  options: TestPeerOptions = {},
): Promise<TestPeer> {
  let certificate = options.certificate ?? (await certificateOf(id));
  const runtime = new ManualRuntime();
  const logs: string[] = [];
  const log = (fields: object, message: string): void => {
    logs.push(`${message} ${JSON.stringify(fields)}`);
  };
  const transport = new TcpTransport({
    clusterId: options.clusterId ?? CLUSTER,
    self: toNodeId(id),
    incarnation: options.incarnation ?? incarnationOf(id),
    listen: { host: "127.0.0.1", port: options.port ?? 0 },
    secrets: options.secrets ?? (() => [SECRET]),
    limits: { ...defaultTransportLimits, ...options.limits },
    runtime,
    log: { info: log, warn: log },
    certificate: { current: () => certificate },
    onQuery: options.onQuery ?? echo,
    ...(options.lookup === undefined ? {} : { lookup: options.lookup }),
  });
  t.after(() => transport.close());
  const received: Received[] = [];
  const snapshots: IncomingSnapshot[] = [];
  const unreachable: NodeId[] = [];
  transport.start({
    onMessage: (from, message) => received.push({ from, message }),
    onSnapshot: (snapshot) => snapshots.push(snapshot),
    onUnreachable: (peer) => unreachable.push(peer),
  });
  const port = await transport.listen();
  const member = (): Member => memberAt(id, port);
  return {
    id: toNodeId(id),
    transport,
    runtime,
    received,
    snapshots,
    unreachable,
    logs,
    port,
    member,
    replaceCertificate: (next) => {
      certificate = next;
    },
  };
}

/** Returns the ID of a test member's data directory (its incarnation), derived from its node ID. */
export function incarnationOf(id: number): Incarnation {
  return toIncarnation(id.toString(16).padStart(32, "0"));
}

export function memberAt(id: number, port: number): Member {
  return {
    id: toNodeId(id),
    incarnation: incarnationOf(id),
    name: `n${id}`,
    peerAddress: `127.0.0.1:${port}`,
    clientAddress: `http://127.0.0.1:${5000 + id}`,
    role: "voter",
  };
}

export function isConnected(peer: TestPeer, to: number): boolean {
  return peer.transport.stats().peers.some((stats) => stats.peer === to && stats.connected);
}

/** Joins the peers into one cluster and waits until all links are up. */
export async function connectAll(...peers: readonly TestPeer[]): Promise<void> {
  const members = peers.map((peer) => peer.member());
  for (const peer of peers) peer.transport.setPeers(members);
  await until(
    () => peers.every((a) => peers.every((b) => a === b || isConnected(a, b.id))),
    "all links are up",
  );
}

export function heartbeat(from: number, to: number, readSequence: number): PeerMessage {
  return {
    type: "raft",
    message: {
      type: "heartbeat",
      from: toNodeId(from),
      to: toNodeId(to),
      term: toTerm(3),
      leaderCommit: toLogIndex(5),
      readSequence,
    },
  };
}

/** Returns an AppendEntries message with entries of these sizes. */
export function append(from: number, to: number, sizes: readonly number[]): PeerMessage {
  return {
    type: "raft",
    message: {
      type: "appendEntries",
      from: toNodeId(from),
      to: toNodeId(to),
      term: toTerm(3),
      prevLogIndex: toLogIndex(10),
      prevLogTerm: toTerm(2),
      leaderCommit: toLogIndex(9),
      entries: sizes.map((size, at) => ({
        index: toLogIndex(11 + at),
        term: toTerm(3),
        type: "command",
        data: new Uint8Array(size).fill(at + 1),
      })),
    },
  };
}

/** Returns the sizes of a message's log entries, or null if its type carries none. */
export function entrySizes({ message }: Received): number[] | null {
  if (message.type !== "raft" || message.message.type !== "appendEntries") return null;
  return message.message.entries.map(({ data }) => data.length);
}

/** Starts the peers 1 and 2, and waits until they are connected to each other. */
export async function startPair(t: TestContext): Promise<readonly [TestPeer, TestPeer]> {
  const pair = [await startPeer(t, 1), await startPeer(t, 2)] as const;
  await connectAll(...pair);
  return pair;
}

/** Advances a peer's clock in steps of `stepMs` until it's connected to the peer 2. */
export function redial(peer: TestPeer, stepMs: number, what: string): Promise<void> {
  return until(() => {
    peer.runtime.advance(stepMs);
    return isConnected(peer, 2);
  }, what);
}
