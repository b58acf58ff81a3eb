/** One request to the gateway and its response, on either version of HTTP. */
import { encodeHeaders, type ServerStream } from "../http2/index.ts";

/** Like `ServerStream`, it ignores output once it has ended or closed. */
export interface Exchange extends Omit<ServerStream, "respond" | "end"> {
  respond(status: number, headers: Readonly<Record<string, string>>): void;
  /** The next writes, of this many bytes in all, form one chunk. Otherwise each write is one. */
  beginChunk(bytes: number): void;
  /** On HTTP/1.1, the response that follows is the last one of its connection instead. */
  reject(): void;
  /** Every handler must call it, even on a closed exchange. */
  end(): void;
}

const noTrailers = encodeHeaders({});

/** Over TLS, curl and Go's net/http choose HTTP/2. */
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
