/** One request to the gateway and its response, on either version of HTTP. */
import { encodeHeaders, type ServerStream } from "../http2/index.ts";

/** A JSON gateway request and its response. Writes after the response has ended are ignored. */
export interface Exchange extends Omit<ServerStream, "respond" | "end"> {
  respond(status: number, headers: Readonly<Record<string, string>>): void;
  /** Sends the next writes, `bytes` in total, as a single HTTP chunk. */
  beginChunk(bytes: number): void;
  /** Resets an HTTP/2 stream. On HTTP/1.1, it closes the connection after the next response. */
  reject(): void;
  /** Ends the response. Every handler must call it, even on a closed exchange. */
  end(): void;
}

const noTrailers = encodeHeaders({});

/** Wraps an HTTP/2 stream as an exchange, since curl and Go's net/http choose HTTP/2 over TLS. */
export function toExchange(stream: ServerStream): Exchange {
  return {
    headers: stream.headers,
    get isFull() {
      return stream.isFull;
    },
    get idleMsMax() {
      return stream.idleMsMax;
    },
    set idleMsMax(ms) {
      stream.idleMsMax = ms;
    },
    claim: (client) => stream.claim(client),
    requestMore: () => stream.requestMore(),
    respond: (status, headers) =>
      stream.respond(encodeHeaders({ ":status": String(status), ...headers })),
    beginChunk: () => undefined,
    write: (piece) => stream.write(piece),
    end: () => stream.end(noTrailers),
    abort: () => stream.abort(),
    reject: () => stream.reject(),
  };
}
