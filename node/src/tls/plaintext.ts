/**
 * Plain and encrypted connections on one port, for as long as a cluster and its clients switch from
 * one to the other. Clients speak first, and only a TLS handshake begins with the byte 0x16.
 */
import type { Socket } from "node:net";
import type { Server } from "node:tls";

const HANDSHAKE_RECORD = 0x16;

/**
 * Detects TLS by a connection's first byte, which stays in the socket. `done` isn't
 * called for a connection that ends without one.
 */
export function awaitFirstByte(socket: Socket, done: (isEncrypted: boolean) => void): void {
  const cut = (): void => {
    socket.destroy();
  };
  const onReadable = (): void => {
    const first: Buffer | null = socket.read(1);
    if (first === null) return;
    socket.off("readable", onReadable).off("end", cut).off("error", cut);
    socket.unshift(first);
    done(first[0] === HANDSHAKE_RECORD);
  };
  socket.on("readable", onReadable).on("end", cut).on("error", cut);
}

/**
 * Makes a TLS server accept plaintext, too. It emits `secureConnection` for both, with a
 * TLSSocket only if the connection is encrypted.
 * @param silentMs Time limit for a connection's first byte.
 */
export function acceptPlaintext(server: Server, silentMs: number): void {
  const shakeHands = server.listeners("connection");
  server.removeAllListeners("connection");
  server.on("connection", (socket: Socket) => {
    const cut = (): void => {
      socket.destroy();
    };
    socket.setTimeout(silentMs, cut);
    awaitFirstByte(socket, (isEncrypted) => {
      socket.setTimeout(0, cut);
      if (!isEncrypted) server.emit("secureConnection", socket);
      else for (const listener of shakeHands) listener.call(server, socket);
    });
  });
}
