/**
 * Request-response queries between members. Each query has a connection of its own, authenticated
 * like every peer connection, so a long response never delays Raft's messages and closing the
 * connection cancels the query. The bytes are opaque here (see service/admin/member-queries.ts).
 *
 *   dialler  → acceptor   one `query` frame
 *   acceptor → dialler    one `queryResponse` frame, or `queryError` with a message in UTF-8
 */
import { DecodeError } from "../codec/index.ts";
import type { NodeId } from "../raft/index.ts";
import type { Connection } from "./connection/connection.ts";
import { FRAME_HEADER_BYTES, type FrameType } from "./connection/frame.ts";
import type { RejectionReason } from "./connection/handshake.ts";
import type { HandshakeOutcome, ProvedSocket } from "./connection/handshake-socket.ts";
import type { TransportContext } from "./context.ts";
import { parseAddress, type QueryHandler } from "./options.ts";
import type { PeerLink } from "./peer-link.ts";

type Member = Pick<PeerLink, "address" | "incarnation" | "name">;

interface Outgoing {
  readonly peer: NodeId;
  /** The query's connection, or null while it's being dialled. */
  connection: Connection | null;
  /** Ends the query. Only the first call has an effect. */
  readonly settle: (result: Uint8Array | Error) => void;
}

const ERROR_CHARS_MAX = 256;

function countOf(queries: Iterable<{ readonly peer: NodeId }>, peer: NodeId): number {
  return [...queries].filter((one) => one.peer === peer).length;
}

function write(connection: Connection, type: FrameType, body: Uint8Array): void {
  connection.write(connection.encode(type, (out) => out.rest(body)));
}

/**
 * Decodes a peer's response to a query: its body or its error.
 * @throws DecodeError
 */
function readResult(type: FrameType, body: Uint8Array): Uint8Array | Error {
  if (type === "queryResponse") return body;
  if (type !== "queryError") throw new DecodeError(`frame ${type} in response to a query`);
  const message = new TextDecoder().decode(body).slice(0, ERROR_CHARS_MAX);
  return new Error(`it responded with an error: ${message}`);
}

export class Queries {
  readonly #context: TransportContext;
  readonly #outgoing = new Set<Outgoing>();
  readonly #incoming = new Set<Connection>();

  constructor(context: TransportContext) {
    this.#context = context;
  }

  /** Sends a query to a member and returns its response. See `TcpTransport.query`. */
  async send(
    [peer, member]: readonly [NodeId, Member],
    query: Uint8Array,
    timeoutMs: number,
  ): Promise<Uint8Array> {
    const { limits, runtime } = this.#context.options;
    const { incarnation, name } = member;
    const address = parseAddress(member.address);
    if (address === null) throw new Error("its peer address isn't host:port");
    if (query.length > limits.queryBytesMax) throw new Error("the query is too large");
    if (countOf(this.#outgoing, peer) >= limits.queriesPerPeerMax) {
      throw new Error("too many queries to it are in progress");
    }
    const { promise, resolve, reject } = Promise.withResolvers<Uint8Array>();
    const outgoing: Outgoing = {
      peer,
      connection: null,
      settle: (result) => {
        if (!this.#outgoing.delete(outgoing)) return;
        cancelTimer();
        cancelDial();
        outgoing.connection?.close("the query has ended");
        if (result instanceof Error) reject(result);
        else resolve(result);
      },
    };
    const cancelDial = this.#context.dial(
      { address, peer, incarnation, name, purpose: "query" },
      (outcome) => this.#onDialled(outgoing, outcome, query),
    );
    const waitMs = Math.ceil(Math.min(timeoutMs, limits.queryMsMax));
    const cancelTimer = runtime.after(waitMs, () =>
      outgoing.settle(new Error(`it didn't respond within ${waitMs} ms`)),
    );
    this.#outgoing.add(outgoing);
    return await promise;
  }

  /** Rejects a peer's query beyond twice its limit. The slack covers queries that just ended. */
  admit(peer: NodeId): RejectionReason | null {
    const { queriesPerPeerMax } = this.#context.options.limits;
    return countOf(this.#incoming, peer) >= 2 * queriesPerPeerMax ? "tooManyQueries" : null;
  }

  /** Adopts a connection on which a member will send a query. */
  adopt(proved: ProvedSocket): void {
    const { limits, runtime } = this.#context.options;
    const from = { name: proved.secured.member, remoteAddress: proved.socket.remoteAddress };
    let hasQuery = false;
    const connection: Connection = this.#context.connection(
      proved,
      {
        onFrame: (type, body) => {
          if (hasQuery || type !== "query") throw new DecodeError(`unexpected frame ${type}`);
          hasQuery = true;
          void this.#respond(connection, from, body);
        },
        onDrain: () => undefined,
        onClosed: () => {
          cancelTimer();
          this.#incoming.delete(connection);
        },
      },
      FRAME_HEADER_BYTES + limits.queryBytesMax,
    );
    const cancelTimer = runtime.after(limits.queryMsMax, () => connection.close("timed out"));
    this.#incoming.add(connection);
    connection.start(proved.rest);
  }

  /**
   * Ends the queries to and from one peer.
   * @param peer null for all peers
   */
  close(peer: NodeId | null, reason: string): void {
    for (const one of this.#outgoing) {
      if (peer === null || one.peer === peer) one.settle(new Error(reason));
    }
    for (const one of this.#incoming) if (peer === null || one.peer === peer) one.close(reason);
  }

  beat(nowMs: number): void {
    for (const { connection } of this.#outgoing) connection?.beat(nowMs);
    for (const connection of this.#incoming) connection.beat(nowMs);
  }

  #onDialled(outgoing: Outgoing, outcome: HandshakeOutcome, query: Uint8Array): void {
    if (outcome.type === "rejected") {
      outgoing.settle(new Error(`couldn't connect: ${outcome.detail || outcome.reason}`));
      return;
    }
    const connection = this.#context.connection(
      outcome,
      {
        onFrame: (type, body) => outgoing.settle(readResult(type, body)),
        onDrain: () => undefined,
        onClosed: (reason) => outgoing.settle(new Error(reason)),
      },
      FRAME_HEADER_BYTES + this.#context.options.limits.queryResponseBytesMax,
    );
    outgoing.connection = connection;
    write(connection, "query", query);
    connection.start(outcome.rest);
  }

  /** Responds to a query, and never rejects. The sender then closes the connection. */
  async #respond(connection: Connection, ...query: Parameters<QueryHandler>): Promise<void> {
    const { onQuery, limits } = this.#context.options;
    try {
      const response = await onQuery(...query);
      if (response.length > limits.queryResponseBytesMax) {
        throw new Error(`the response is larger than ${limits.queryResponseBytesMax} bytes`);
      }
      write(connection, "queryResponse", response);
    } catch (error) {
      const message = error instanceof Error ? error.message : String(error);
      write(connection, "queryError", Buffer.from(message.slice(0, ERROR_CHARS_MAX)));
    }
  }
}
