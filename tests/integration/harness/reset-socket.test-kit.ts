import type { Socket } from "node:net";

/**
 * Resets a connection. One that is already closing is only destroyed, because Node 26.10 fails to
 * reset it, counts it as closing forever, and spins when the process should exit.
 */
export function resetSocket(socket: Socket): void {
  if (socket.writableEnded) socket.destroy();
  else socket.resetAndDestroy();
}
