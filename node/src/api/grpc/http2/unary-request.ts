/**
 * A request that arrived whole: HEADERS, directly followed by one DATA frame that ends the stream.
 * Most gRPC calls do, and get a short response before anything else happens to them. They need no
 * `Stream`. One is created only when it's needed: for a long or failed response, another frame from
 * the client, a timer tick, or the end of the connection.
 */
import type { MemoryClient } from "../../../service/index.ts";
import type { RequestHeaders } from "./request-headers.ts";
import type { WholeResponse } from "./sender.ts";
import { type ServerStream, Stream, type StreamListener, type StreamOwner } from "./stream.ts";

/** What a unary request needs of its connection. */
export interface UnaryOwner extends StreamOwner {
  /** Called when a request's stream has been created. */
  promoted(stream: Stream): void;
  /** Called when a request has been responded to without a stream. */
  responded(streamId: number): void;
}

export interface UnaryListener {
  /** Called once if the request gets a stream, on which its response must then be sent. */
  attach(stream: ServerStream): StreamListener;
}

const noBytes = Buffer.alloc(0);

export class UnaryRequest {
  readonly id: number;
  readonly headers: RequestHeaders;
  /** Must be set before any method is called. */
  listener: UnaryListener | null = null;
  readonly #owner: UnaryOwner;
  #client: MemoryClient = null;
  #stream: Stream | null = null;
  #hasResponded = false;

  constructor(id: number, headers: RequestHeaders, owner: UnaryOwner) {
    this.id = id;
    this.headers = headers;
    this.#owner = owner;
  }

  /** As `ServerStream.claim`. */
  claim(client: MemoryClient): boolean {
    this.#client = client;
    return this.#owner.claim(client);
  }

  /** Sends the whole response. Returns false if it must be sent on a stream instead. */
  respond(response: WholeResponse): boolean {
    const { sender, initialWindowBytes } = this.#owner;
    if (this.#stream !== null || !sender.sendWhole(response, initialWindowBytes)) return false;
    this.#hasResponded = true;
    this.#owner.responded(this.id);
    return true;
  }

  /** Returns the request's stream, and creates it if necessary. */
  toStream(): Stream {
    if (this.#stream !== null) return this.#stream;
    if (this.listener === null || this.#hasResponded)
      throw new Error(`request ${this.id} isn't waiting for a response`);
    const stream = new Stream(this.id, this.headers, this.#owner);
    this.#stream = stream;
    stream.claim(this.#client);
    stream.receive(noBytes, 0, true);
    this.#owner.promoted(stream);
    stream.listener = this.listener.attach(stream);
    return stream;
  }

  abort(): void {
    if (!this.#hasResponded) this.toStream().abort();
  }
}
