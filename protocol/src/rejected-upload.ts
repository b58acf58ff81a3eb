/** Closes a connection whose client still sends a request that already has its response. */

/** What is used of a request of `node:http`. */
interface IncomingUpload {
  /** True when the whole body has arrived. */
  readonly complete: boolean;
  readonly socket: { destroySoon(): void; end(): unknown };
  once(event: "end", listener: () => void): unknown;
  resume(): unknown;
}

/**
 * Call before the response ends. From then on, the rest of the body is read and discarded, until
 * the server's time limit for a whole request. Closing at once would reset the connection, and a
 * client that reads only after its upload would never see the response (RFC 9112, 9.6).
 */
export function closeAfterUpload(request: IncomingUpload): void {
  const { socket } = request;
  const { destroySoon } = socket;
  // The server of node:http calls this once the last response of the connection is written.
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
 * Call after responding to a request that has timed out. The parser of node:http keeps running
 * then, so the rest of the rejected request could still arrive and take effect. Closing at once
 * could reset the connection before the client has read the response.
 */
export function closeOnInput(socket: Connection): void {
  socket.removeAllListeners("data");
  // This also detaches the parser, which otherwise reads from the socket's handle.
  socket.on("data", () => socket.destroy());
}
