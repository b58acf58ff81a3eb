/**
 * Closes a connection whose client still sends the body of a request that has its response. If it
 * were closed at once, the system would reset it, and a client that reads the response only after
 * its upload would never see it (RFC 9112, 9.6).
 */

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
 * the server's time limit for a whole request.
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
