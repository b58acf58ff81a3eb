/**
 * Both sides prove that they know the peer secret before any frame is decoded. Pure.
 *
 *   dialler  → acceptor   hello: magic, version, purpose, cluster id, id and incarnation of both
 *                         nodes, its nonce
 *   acceptor → dialler    its nonce
 *   dialler  → acceptor   HMAC-SHA-256(secret, dialler's label, hello, acceptor's nonce, binding)
 *   acceptor → dialler    HMAC-SHA-256(secret, acceptor's label, hello, acceptor's nonce, binding)
 *
 * Fresh nonces from both sides prevent replays, and the two labels prevent reflection. The dialler
 * proves itself first, so an attacker who connects never gets anything derived from the secret.
 * Every message has a fixed length, and an extra byte fails the handshake. Only the two ends of a
 * TLS connection know the binding, so a proof can't be relayed to another connection.
 */
import { createHmac, randomBytes, timingSafeEqual } from "node:crypto";
import { ByteReader, ByteWriter } from "../../codec/index.ts";
import {
  type ClusterId,
  type Incarnation,
  type NodeId,
  RAFT_GROUP,
  toIncarnation,
  toNodeId,
} from "../../raft/index.ts";
import { PROTOCOL_VERSION } from "./frame.ts";

/** Minimum size of the peer secret. A shorter one could be guessed from a recorded handshake. */
export const SECRET_BYTES_MIN = 32;

/**
 * What a connection is for: messages of all kinds, one snapshot, one query, or the messages that
 * must not wait behind large ones. A trial only shows that a connection could be made. A shard
 * connection carries the calls of a router, which may belong to another Raft group.
 */
export type Purpose = (typeof PURPOSES)[number];
/** A purpose is encoded as its index in this list, so add new ones at the end. */
export const PURPOSES = ["messages", "snapshot", "urgent", "trial", "query", "shard"] as const;

/** Why a connection was rejected before its first frame; each has a counter. */
export type RejectionReason =
  /** The peer speaks another protocol, or an unsupported version of this one. */
  | "badHello"
  | "wrongCluster"
  /** The connection was meant for another node, which used to have this address. */
  | "wrongNode"
  /** One of the two nodes lost its data after the cluster admitted it, and then restarted. */
  | "wrongIncarnation"
  /** The peer claims this node's ID: it has a copy of the data directory, or is this node. */
  | "ownId"
  | "wrongProof"
  /** The other side didn't begin with a TLS handshake. */
  | "unencrypted"
  /** The TLS handshake failed. */
  | "tlsFailed"
  /** The peer's certificate has expired, or belongs to another cluster or member. */
  | "badCertificate"
  /** The peer sent more bytes than this handshake step allows. */
  | "unexpectedBytes"
  | "deadline"
  /** The other side closed, or the socket failed. */
  | "closed"
  /** The connection was dropped because too many connections were still unauthenticated. */
  | "crowded"
  /** There are too many connections from nodes that aren't members. */
  | "tooManyStrangers"
  /** The maximum number of snapshots is already being received. */
  | "tooManySnapshots"
  /** The peer has as many queries in progress as allowed. */
  | "tooManyQueries"
  /** The query comes from a node that isn't in this node's configuration. */
  | "notMember"
  /** The connection is for urgent messages, but the peer has no main connection. */
  | "unaccompanied"
  /** This node's replica hasn't started yet. */
  | "notReady";

export interface HandshakeOptions {
  readonly clusterId: ClusterId;
  readonly self: NodeId;
  readonly incarnation: Incarnation;
  /** The peer secrets, each at least 32 bytes. A dialler uses the first, an acceptor any. */
  readonly secrets: readonly Uint8Array[];
  /** Returns the TLS connection's keying material. Called once the other side has responded. */
  readonly binding: () => Uint8Array;
  /** Overrides the generator of the handshake's random nonces. Only tests set it. */
  readonly nonce?: () => Uint8Array;
}

/** The handshake options that a node knows before it has a connection. */
export type Credentials = Omit<HandshakeOptions, "binding">;

/** The next action of a handshake after it has received some bytes. */
export type HandshakeStep =
  | { readonly type: "wait" }
  | { readonly type: "send"; readonly bytes: Uint8Array }
  | { readonly type: "rejected"; readonly reason: RejectionReason }
  | {
      readonly type: "proved";
      readonly peer: NodeId;
      /** The data directory ID that the peer claims, which the acceptor must verify. */
      readonly incarnation: Incarnation;
      readonly purpose: Purpose;
      /** The final handshake message, which the acceptor still has to send. */
      readonly bytes: Uint8Array | null;
      /** The bytes received after the last handshake message, which already belong to frames. */
      readonly rest: Uint8Array;
    };

/** The peer to dial, as the configuration describes it, and the connection's purpose. */
export interface DialTarget {
  readonly peer: NodeId;
  readonly incarnation: Incarnation;
  readonly purpose: Purpose;
}

/** One side of a handshake. Don't call `push` after it has returned `rejected` or `proved`. */
export interface Handshake {
  push(chunk: Uint8Array): HandshakeStep;
}

const MAGIC = 0x4b56_5043; // "KVPC"
const NONCE_BYTES = 32;
const PROOF_BYTES = 32;
const CLUSTER_BYTES = 16;
const NODE_BYTES = 8 + 16;
export const HELLO_BYTES: number = 4 + 1 + 1 + CLUSTER_BYTES + 2 * NODE_BYTES + NONCE_BYTES;
const DIALLER_LABEL = "kvcluster peer handshake v1: the dialler knows the secret";
const ACCEPTOR_LABEL = "kvcluster peer handshake v1: the acceptor knows the secret";

const WAIT: HandshakeStep = { type: "wait" };
const NOTHING = new Uint8Array(0);

interface Challenge {
  readonly hello: Uint8Array;
  readonly nonce: Uint8Array;
  readonly binding: Uint8Array;
}

function proof(
  secret: Uint8Array,
  label: string,
  { hello, nonce, binding }: Challenge,
): Uint8Array {
  const hmac = createHmac("sha256", secret).update(label);
  return hmac.update(hello).update(nonce).update(binding).digest();
}

function firstOf({ secrets }: HandshakeOptions): Uint8Array {
  const [first] = secrets;
  if (first === undefined) throw new Error("a node without a peer secret dials");
  return first;
}

function drawNonce(options: HandshakeOptions): Uint8Array {
  return options.nonce?.() ?? randomBytes(NONCE_BYTES);
}

function rejected(reason: RejectionReason): HandshakeStep {
  return { type: "rejected", reason };
}

/** Gathers exactly the bytes of one message. */
class FixedBytes {
  readonly #bytes: Uint8Array;
  #filled = 0;

  constructor(count: number) {
    this.#bytes = new Uint8Array(count);
  }

  /** Returns the complete message and the bytes after it, or null while bytes are missing. */
  push(chunk: Uint8Array): { readonly whole: Uint8Array; readonly rest: Uint8Array } | null {
    const taken = chunk.subarray(0, this.#bytes.length - this.#filled);
    this.#bytes.set(taken, this.#filled);
    this.#filled += taken.length;
    if (this.#filled < this.#bytes.length) return null;
    return { whole: this.#bytes, rest: chunk.subarray(taken.length) };
  }
}

/** The handshake of the side that opened the connection. Send `hello` first. */
export class DialHandshake implements Handshake {
  readonly hello: Uint8Array;
  readonly #options: HandshakeOptions;
  readonly #target: DialTarget;
  #awaited: FixedBytes = new FixedBytes(NONCE_BYTES);
  #challenge: Challenge | null = null;

  constructor(options: HandshakeOptions, target: DialTarget) {
    this.#options = options;
    this.#target = target;
    this.hello = new ByteWriter(HELLO_BYTES)
      .u32(MAGIC)
      .u8(PROTOCOL_VERSION)
      .u8(PURPOSES.indexOf(target.purpose))
      .raw(Buffer.from(options.clusterId, "hex"))
      .u64(options.self)
      .raw(Buffer.from(options.incarnation, "hex"))
      .u64(target.peer)
      .raw(Buffer.from(target.incarnation, "hex"))
      .raw(drawNonce(options))
      .finish();
  }

  push(chunk: Uint8Array): HandshakeStep {
    const message = this.#awaited.push(chunk);
    if (message === null) return WAIT;
    return this.#challenge === null
      ? this.#respond(message.whole, message.rest)
      : this.#verify(this.#challenge, message.whole, message.rest);
  }

  #respond(nonce: Uint8Array, rest: Uint8Array): HandshakeStep {
    if (rest.length > 0) return rejected("unexpectedBytes");
    this.#challenge = { hello: this.hello, nonce, binding: this.#options.binding() };
    this.#awaited = new FixedBytes(PROOF_BYTES);
    const bytes = proof(firstOf(this.#options), DIALLER_LABEL, this.#challenge);
    return { type: "send", bytes };
  }

  #verify(challenge: Challenge, response: Uint8Array, rest: Uint8Array): HandshakeStep {
    const wanted = proof(firstOf(this.#options), ACCEPTOR_LABEL, challenge);
    if (!timingSafeEqual(wanted, response)) return rejected("wrongProof");
    return { type: "proved", ...this.#target, bytes: null, rest };
  }
}

/** The handshake of the side that accepted the connection. */
export class AcceptHandshake implements Handshake {
  readonly #options: HandshakeOptions;
  #awaited: FixedBytes = new FixedBytes(HELLO_BYTES);
  #claim: DialTarget | null = null;
  #challenge: Challenge = { hello: NOTHING, nonce: NOTHING, binding: NOTHING };

  constructor(options: HandshakeOptions) {
    this.#options = options;
  }

  push(chunk: Uint8Array): HandshakeStep {
    const message = this.#awaited.push(chunk);
    if (message === null) return WAIT;
    // Reject extra bytes, because the connecting peer must await the reply to each message.
    if (message.rest.length > 0) return rejected("unexpectedBytes");
    return this.#claim === null
      ? this.#challengeHello(message.whole)
      : this.#verify(this.#claim, message.whole);
  }

  #challengeHello(hello: Uint8Array): HandshakeStep {
    const reader = new ByteReader(hello);
    const magic = reader.u32();
    const version = reader.u8();
    const purpose = PURPOSES[reader.u8()];
    if (magic !== MAGIC || version !== PROTOCOL_VERSION || purpose === undefined) {
      return rejected("badHello");
    }
    const cluster = Buffer.from(reader.raw(CLUSTER_BYTES)).toString("hex");
    if (cluster !== this.#options.clusterId) return rejected("wrongCluster");
    const from = readNode(reader);
    const to = readNode(reader);
    if (from.id < 1 || from.group !== RAFT_GROUP) return rejected("badHello");
    // Skip the node ID checks for calls between shards, as each shard has its own node IDs.
    if (purpose !== "shard") {
      if (to.id !== this.#options.self || to.group !== RAFT_GROUP) return rejected("wrongNode");
      if (from.id === this.#options.self) return rejected("ownId");
      if (to.incarnation !== this.#options.incarnation) return rejected("wrongIncarnation");
    }
    this.#claim = { peer: toNodeId(from.id), incarnation: from.incarnation, purpose };
    const nonce = drawNonce(this.#options);
    this.#challenge = { hello, nonce, binding: this.#options.binding() };
    this.#awaited = new FixedBytes(PROOF_BYTES);
    return { type: "send", bytes: nonce };
  }

  #verify(claim: DialTarget, response: Uint8Array): HandshakeStep {
    const secret = this.#options.secrets.find((one) =>
      timingSafeEqual(proof(one, DIALLER_LABEL, this.#challenge), response),
    );
    if (secret === undefined) return rejected("wrongProof");
    const bytes = proof(secret, ACCEPTOR_LABEL, this.#challenge);
    return { type: "proved", ...claim, bytes, rest: NOTHING };
  }
}

interface NodeInHello {
  readonly group: number;
  readonly id: number;
  readonly incarnation: Incarnation;
}

/** Reads a node from a hello without validating it, because untrusted input must not throw. */
function readNode(reader: ByteReader): NodeInHello {
  const group = reader.u16();
  const id = reader.u16() * 2 ** 32 + reader.u32();
  return { group, id, incarnation: toIncarnation(Buffer.from(reader.raw(16)).toString("hex")) };
}
