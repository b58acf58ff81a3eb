/** Reads a socket without the cost of Node's stream buffer, for connections with small messages. */
import type { Socket } from "node:net";

/**
 * Calls `listener` with each chunk, like the event "data". While the socket is flowing, a chunk
 * bypasses `Readable`, which would schedule a tick for each. Accepted sockets lack the option
 * `onread`, which does this for `net.connect`. Pausing works as usual.
 */
export function readDirectly(socket: Socket, listener: (chunk: Buffer) => void): void {
  const push = socket.push.bind(socket);
  socket.on("data", listener);
  socket.push = (chunk: Buffer | null, encoding) => {
    const isDirect = chunk !== null && socket.readableFlowing === true && !socket.readableLength;
    if (!isDirect) return push(chunk, encoding);
    listener(chunk);
    return true;
  };
}
