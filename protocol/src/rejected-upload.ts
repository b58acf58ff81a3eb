/** Closes a connection whose client is still uploading a request that already has a response. */

/** The parts of a `node:http` request that this file uses. */
interface IncomingUpload {
  /** True when the whole body has arrived. */
  readonly complete: boolean;
  readonly socket: { destroySoon(): void; end(): unknown };
  once(event: "end", listener: () => void): unknown;
  resume(): unknown;
}

/**
 * Discards the rest of a request's body, up to the server's request timeout, and then closes. Call
 * it before the response ends. Closing at once would reset the connection, and a client that reads
 * only after its upload would never see the response (RFC 9112, 9.6).
 */
export function closeAfterUpload(request: IncomingUpload): void {
  const { socket } = request;
  const { destroySoon } = socket;
  // Override the method with which node:http closes the connection after its last response.
  socket.destroySoon = () => {
    socket.destroySoon = destroySoon;
    if (request.complete) {
      socket.destroySoon();
      return;
    }
    request.once("end", () => socket.destroySoon());
    request.resume();
    socket.end();
  };
}

interface Connection {
  removeAllListeners(event: "data"): unknown;
  on(event: "data", listener: () => void): unknown;
  destroy(): unknown;
}

/**
 * Closes a timed-out request's connection as soon as more input arrives, so that node:http can't
 * parse the rest of the request and execute it. It doesn't close any earlier, because that could
 * reset the connection before the client has read the response.
 */
export function closeOnInput(socket: Connection): void {
  socket.removeAllListeners("data");
  // A data listener also detaches the HTTP parser, which otherwise reads from the socket's handle.
  socket.on("data", () => socket.destroy());
}
