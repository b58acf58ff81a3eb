/** Ends a connection of node:http at once, on either client port. */
import type { Socket } from "node:net";

/** A parse error, in the terms of llhttp's callbacks. */
const STOP = -1;

/**
 * Destroys the socket, and stops its parser. That would otherwise turn the rest of its last read
 * into thousands of requests. Node resets the callback before it reuses a parser.
 */
export function abortHttp1(socket: Socket): void {
  const parser: unknown = Reflect.get(socket, "parser");
  if (typeof parser === "object" && parser !== null) Reflect.set(parser, "onIncoming", () => STOP);
  socket.destroy();
}
