/**
 * A byte-level client for a node's peer port. It opens TLS connections with valid certificates,
 * authenticates as any node with the right or a wrong peer secret, and then sends whatever the test
 * wants.
 */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { connect, type Socket } from "node:net";
import type { TestContext } from "node:test";
import { connect as connectTls, type TLSSocket } from "node:tls";
import type { AddMemberResponse, ClusterStatus } from "@kvcluster/protocol";
import { type CertificatePair, issueCertificate, validForDays } from "../../../local/src/index.ts";
import { FEATURE_VERSION } from "../../../node/src/kv/index.ts";
import {
  type ClusterId,
  type Incarnation,
  type NodeId,
  toClusterId,
  toIncarnation,
  toNodeId,
} from "../../../node/src/raft/index.ts";
import type { PeerMessage } from "../../../node/src/replica/index.ts";
import {
  readPeerMessage,
  writePeerMessage,
} from "../../../node/src/transport/codec/peer-message.ts";
import {
  encodeFrame,
  FrameReader,
  type Route,
  route,
} from "../../../node/src/transport/connection/frame.ts";
import {
  type Credentials,
  DialHandshake,
  type DialTarget,
  type Purpose,
} from "../../../node/src/transport/connection/handshake.ts";
import { bindingOf } from "../../../node/src/transport/connection/tls.ts";
import { defaultTransportLimits } from "../../../node/src/transport/index.ts";
import { peerUri } from "../harness/peer-certificates.test-kit.ts";
import type { Target } from "./target.test-kit.ts";

/** The ID of the node under attack, which bootstrapped its cluster. */
export const SELF: NodeId = toNodeId(1);
/** A node ID that doesn't belong to any member. */
export const STRANGER: NodeId = toNodeId(9);
export const NONCE_BYTES = 32;
export const PROOF_BYTES = 32;
/** The ID of the data directory (incarnation) that every impersonated node claims to have. */
const INCARNATION = toIncarnation("9".repeat(32));

export class PeerConnection<S extends Socket = TLSSocket> {
  readonly socket: S;
  received: Buffer = Buffer.alloc(0);
  readonly #closed: Promise<void>;

  constructor(t: TestContext, socket: S) {
    this.socket = socket;
    t.after(() => this.socket.destroy());
    this.socket.on("data", (chunk: Buffer) => {
      this.received = Buffer.concat([this.received, chunk]);
    });
    // Treats a connection reset like a normal close, and keeps the data received before it.
    this.socket.on("error", () => undefined);
    this.#closed = new Promise((resolve) => this.socket.once("close", () => resolve()));
  }

  /**
   * Waits until the node closes the connection.
   * @returns all bytes received
   */
  async closed(): Promise<Buffer> {
    await this.#closed;
    return this.received;
  }

  /** Waits until at least this many bytes have been received, and returns them. */
  async gets(bytes: number): Promise<Buffer> {
    while (this.received.length < bytes) {
      assert.ok(!this.socket.closed, `closed after ${this.received.length} bytes`);
      const data = new Promise((resolve) => this.socket.once("data", resolve));
      await Promise.race([data, this.#closed]);
    }
    return this.received;
  }
}

export interface Caller {
  readonly clusterId?: ClusterId;
  readonly self?: NodeId;
  readonly peer?: NodeId;
  readonly secret?: Uint8Array;
  readonly purpose?: Purpose;
}

interface ProvingConnection {
  readonly connection: PeerConnection;
  readonly handshake: DialHandshake;
  /** The handshake bytes that were sent: the hello and the proof of the peer secret. */
  readonly sent: Buffer;
}

/** An authenticated peer connection, with helpers to send frames that the node accepts. */
export interface ProvedConnection {
  readonly connection: PeerConnection;
  readonly way: Route;
  /** The reasons that the node gave for rejecting forwarded requests. */
  readonly rejections: readonly string[];
  /** How many pings the node has responded to. */
  pongs(): number;
  say(message: PeerMessage): void;
  /** Waits until the node has processed all messages that were sent so far. */
  isHeard(): Promise<void>;
}

export class PeerPort {
  readonly clusterId: ClusterId;
  readonly term: number;
  readonly #target: Target;
  readonly #incarnation: Incarnation;
  readonly #secret: Uint8Array;
  readonly #certificates = new Map<NodeId, CertificatePair & { readonly ca: string }>();

  private constructor(target: Target, { clusterId, node, members }: ClusterStatus) {
    this.#target = target;
    this.clusterId = toClusterId(clusterId);
    this.term = node.term;
    this.#incarnation = toIncarnation(members[0]?.incarnation ?? "");
    const { peerSecret } = target.cluster.secrets;
    this.#secret = Buffer.from(readFileSync(peerSecret, "utf8").trimEnd());
  }

  static async of(target: Target): Promise<PeerPort> {
    const status = (await (await target.send("/v1/cluster")).json()) as ClusterStatus;
    const port = new PeerPort(target, status);
    await port.#certify(STRANGER, "stranger");
    for (const { id, name } of status.members) await port.#certify(toNodeId(id), name);
    return port;
  }

  /** Connects with the certificate of the given node, by default one that isn't a member. */
  connect(t: TestContext, self: NodeId = STRANGER): PeerConnection {
    const options = { ...this.#address, ...this.#certificates.get(self) };
    return new PeerConnection(t, connectTls({ ...options, checkServerIdentity: () => undefined }));
  }

  /** Connects without TLS. */
  connectPlain(t: TestContext): PeerConnection<Socket> {
    return new PeerConnection(t, connect(this.#address));
  }

  hello(caller: Caller = {}): Uint8Array {
    const binding = (): never => assert.fail("a hello doesn't depend on the connection");
    return new DialHandshake({ ...this.proofOf(caller), binding }, this.aimOf(caller)).hello;
  }

  /** Returns the credentials with which a caller authenticates in the handshake. */
  proofOf(caller: Caller): Credentials {
    return {
      clusterId: caller.clusterId ?? this.clusterId,
      self: caller.self ?? STRANGER,
      incarnation: INCARNATION,
      secrets: [caller.secret ?? this.#secret],
    };
  }

  /** Returns the peer and the connection purpose that a caller requests in the handshake. */
  aimOf(caller: Caller): DialTarget {
    return {
      peer: caller.peer ?? SELF,
      incarnation: this.#incarnation,
      purpose: caller.purpose ?? "messages",
    };
  }

  /** Sends the caller's half of the peer handshake, without waiting for the node's proof. */
  async prove(t: TestContext, caller: Caller = {}): Promise<ProvingConnection> {
    const connection = this.connect(t, caller.self);
    const binding = (): Uint8Array => bindingOf(connection.socket);
    const handshake = new DialHandshake({ ...this.proofOf(caller), binding }, this.aimOf(caller));
    connection.socket.write(handshake.hello);
    const step = handshake.push(await connection.gets(NONCE_BYTES));
    assert.ok(step.type === "send");
    connection.socket.write(step.bytes);
    return { connection, handshake, sent: Buffer.concat([handshake.hello, step.bytes]) };
  }

  /** Completes the peer handshake, and returns the authenticated connection. */
  async proved(t: TestContext, caller: Caller = {}): Promise<ProvedConnection> {
    const self = caller.self ?? STRANGER;
    const { connection, handshake } = await this.prove(t, caller);
    await connection.gets(NONCE_BYTES + PROOF_BYTES);
    const step = handshake.push(connection.received.subarray(NONCE_BYTES));
    assert.ok(step.type === "proved");
    const way = route(this.clusterId, self, SELF);
    const rejections: string[] = [];
    let pongs = 0;
    const reader = new FrameReader({
      frameBytesMax: defaultTransportLimits.frameBytesMax,
      expected: route(this.clusterId, SELF, self),
      onFrame: (type, body) => {
        if (type === "pong") pongs += 1;
        if (type !== "forwardRejected") return;
        const message = readPeerMessage(type, body, { from: SELF, to: self });
        if (message.type === type) rejections.push(message.reason);
      },
    });
    reader.push(step.rest);
    connection.socket.on("data", (chunk: Buffer) => reader.push(chunk));
    return {
      connection,
      way,
      rejections,
      pongs: () => pongs,
      say: (message) => {
        const frame = encodeFrame(message.type, way, (out) => writePeerMessage(out, message));
        connection.socket.write(Buffer.concat(frame.segments));
      },
      isHeard: async () => {
        const before = pongs;
        connection.socket.write(pingOf(way));
        while (pongs === before) await connection.gets(connection.received.length + 1);
      },
    };
  }

  /** Adds a node that only exists in the test as a learner, so it doesn't affect the quorum. */
  async admit(name: string): Promise<NodeId> {
    const response = await this.#target.send("/v1/cluster/members", {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({
        incarnation: INCARNATION,
        featureVersionSupported: FEATURE_VERSION,
        name,
        peerAddress: "127.0.0.1:1",
        clientAddress: "http://127.0.0.1:1",
      }),
    });
    assert.ok(response.ok, `admit ${name}: ${response.status}`);
    const id = toNodeId(((await response.json()) as AddMemberResponse).nodeId);
    await this.#certify(id, name);
    return id;
  }

  get #address(): { readonly host: string; readonly port: number } {
    const [host = "", port] = this.#target.node.peerAddress.split(":");
    return { host, port: Number(port) };
  }

  async #certify(id: NodeId, name: string): Promise<void> {
    const ca = await this.#target.cluster.peers.ca();
    const pair = await issueCertificate(ca, [name, peerUri(name)], validForDays(1));
    this.#certificates.set(id, { ...pair, ca: ca.cert });
  }
}

export function pingOf(way: Route): Buffer {
  return Buffer.concat(encodeFrame("ping", way, (out) => out.fields.u64(1)).segments);
}
