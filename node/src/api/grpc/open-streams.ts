/**
 * Limits the memory of open streams over all connections. A stream counts until it's closed, which
 * can be long after its response. No client can take the room that others need.
 */
import type { Identity } from "../../service/index.ts";
import type { RequestHeaders } from "./http2/index.ts";

/** Memory of an open stream, without its headers. */
export const STREAM_BYTES: number = 2 * 1024;
/** For the streams of all clients without a valid token. */
export const STRANGER_STREAMS_BYTES_MAX: number = 8 * 1024 * 1024;
/** As for requests in flight: one client alone gets four fifths of the room. */
const BYTES_PER_FREE_BYTE = 4;

interface Stream {
  /** Closes it at once, which calls `close` here. */
  destroy(): unknown;
}

interface Counted {
  readonly client: string;
  readonly bytes: number;
}

export class OpenStreams {
  readonly #bytesMax: number;
  readonly #known = new Map<Stream, Counted>();
  readonly #bytesByClient = new Map<string, number>();
  #knownBytes = 0;
  /** The oldest comes first. */
  readonly #strangers = new Map<Stream, number>();
  #strangerBytes = 0;

  /** @param bytesMax for the streams of all clients with a valid token */
  constructor(bytesMax: number) {
    this.#bytesMax = bytesMax;
  }

  /** Returns false if the client has used up its share. */
  open(stream: Stream, headers: RequestHeaders, identity: Identity | null): boolean {
    let bytes = STREAM_BYTES;
    for (const value of headers.values()) bytes += value.length;
    if (identity === null) {
      this.#openForStranger(stream, bytes);
      return true;
    }
    const client = `${identity.issuer.length} ${identity.issuer}${identity.subject}`;
    const own = this.#bytesByClient.get(client) ?? 0;
    if (own >= BYTES_PER_FREE_BYTE * (this.#bytesMax - this.#knownBytes)) return false;
    this.#known.set(stream, { client, bytes });
    this.#bytesByClient.set(client, own + bytes);
    this.#knownBytes += bytes;
    return true;
  }

  close(stream: Stream): void {
    const counted = this.#known.get(stream);
    if (counted === undefined) {
      this.#strangerBytes -= this.#strangers.get(stream) ?? 0;
      this.#strangers.delete(stream);
      return;
    }
    const own = (this.#bytesByClient.get(counted.client) ?? 0) - counted.bytes;
    if (own === 0) this.#bytesByClient.delete(counted.client);
    else this.#bytesByClient.set(counted.client, own);
    this.#knownBytes -= counted.bytes;
    this.#known.delete(stream);
  }

  /** Strangers can't be told apart. A login takes a moment, so the oldest streams make room. */
  #openForStranger(stream: Stream, bytes: number): void {
    this.#strangerBytes += bytes;
    for (const oldest of this.#strangers.keys()) {
      if (this.#strangerBytes <= STRANGER_STREAMS_BYTES_MAX) break;
      oldest.destroy();
    }
    this.#strangers.set(stream, bytes);
  }
}
