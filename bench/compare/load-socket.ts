/** The socket of a load connection: plain, or with TLS as both systems' ordinary clients use it. */
import { readFileSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { splitEndpoint } from "./protocol.ts";

export interface LoadSocket {
  readonly socket: Socket;
  /** Resolves once it's connected, with TLS after the handshake. */
  readonly ready: Promise<void>;
}

export interface SocketOptions {
  /** `host:port`. */
  readonly endpoint: string;
  /** File with the CA of the server's certificate; empty: no TLS. */
  readonly caFile: string;
  /** What is spoken, by its name in TLS. */
  readonly protocol: "http/1.1" | "h2";
}

const caCerts = new Map<string, Buffer>();

/** One file for hundreds of connections. */
function readCa(path: string): Buffer {
  const ca = caCerts.get(path) ?? readFileSync(path);
  caCerts.set(path, ca);
  return ca;
}

export function openSocket({ endpoint, caFile, protocol }: SocketOptions): LoadSocket {
  const address = splitEndpoint(endpoint);
  const isSecure = caFile !== "";
  const socket = isSecure
    ? connectTls({ ...address, ca: readCa(caFile), ALPNProtocols: [protocol] })
    : connect(address);
  socket.setNoDelay(true);
  const ready = new Promise<void>((resolve, reject) => {
    socket.once(isSecure ? "secureConnect" : "connect", () => resolve());
    socket.once("error", reject);
  });
  return { socket, ready };
}
