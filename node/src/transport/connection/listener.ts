/**
 * The peer listener. It hands over only connections that authenticate within a deadline. When too
 * many handshakes are pending, the oldest is dropped, so an attacker's idle sockets can't keep
 * members out.
 */
import { createServer, type Server, type Socket } from "node:net";
import {
  boundPort,
  type HostPort,
  type TransportLimits,
  type TransportRuntime,
} from "../options.ts";
import type { Credentials, RejectionReason } from "./handshake.ts";
import { accept, type ProvedSocket, type RejectedSocket } from "./handshake-socket.ts";
import type { SecureSockets } from "./tls.ts";

export interface PeerListenerOptions {
  readonly secure: SecureSockets;
  /** Returns the credentials. Called for each connection, because secrets can change. */
  readonly handshake: () => Credentials;
  readonly limits: TransportLimits;
  readonly runtime: Pick<TransportRuntime, "after">;
  /** Returns why to reject an authenticated peer, or null. Runs before the handshake ends. */
  admit(proved: ProvedSocket): RejectionReason | null;
  /** Returns the number of accepted connections that are authenticated and open. */
  proved(): number;
  /** Takes over an authenticated socket. It must add a data listener before it returns. */
  adopt(proved: ProvedSocket): void;
  rejected(rejection: RejectedSocket, remoteAddress: string): void;
  /** Called if accepting fails, as when no file descriptor is left. The listener continues. */
  failed(error: Error): void;
}

export class PeerListener {
  readonly #options: PeerListenerOptions;
  readonly #server: Server;
  /** The pending handshakes, oldest first, each with the function that aborts it. */
  readonly #pending = new Map<Socket, (reason: RejectionReason) => void>();

  constructor(options: PeerListenerOptions) {
    this.#options = options;
    const ways = { noDelay: true, keepAlive: true };
    this.#server = createServer(ways, (socket) => this.#accept(socket));
  }

  get pendingHandshakes(): number {
    return this.#pending.size;
  }

  /**
   * Starts listening.
   * @returns the port.
   * @throws Error naming the address if that fails
   */
  listen({ host, port }: HostPort): Promise<number> {
    return new Promise((resolve, reject) => {
      const onError = (cause: Error): void => {
        const message = `cannot listen for peers on ${host}:${port}: ${cause.message}`;
        reject(new Error(message, { cause }));
      };
      this.#server.once("error", onError);
      this.#server.listen({ host, port }, () => {
        this.#server.off("error", onError);
        this.#server.on("error", (error) => this.#options.failed(error));
        resolve(boundPort(this.#server));
      });
    });
  }

  /** Stops listening and drops the pending handshakes. */
  close(): Promise<void> {
    for (const reject of [...this.#pending.values()]) reject("closed");
    if (!this.#server.listening) return Promise.resolve();
    return new Promise((resolve, reject) => {
      this.#server.close((error) => (error === undefined ? resolve() : reject(error)));
    });
  }

  #accept(socket: Socket): void {
    const { limits, handshake, runtime, secure } = this.#options;
    const remoteAddress = socket.remoteAddress ?? "unknown";
    if (this.#isCrowded()) {
      const [oldest] = this.#pending.values();
      oldest?.("crowded");
    }
    if (this.#isCrowded()) {
      // All remaining connections are authenticated and are kept, so reject the new one.
      socket.on("error", () => undefined).destroy();
      this.#options.rejected({ type: "rejected", reason: "crowded", detail: "" }, remoteAddress);
      return;
    }
    const reject = accept(socket, {
      secure,
      handshake: handshake(),
      runtime,
      timeoutMs: limits.handshakeMsMax,
      done: (outcome) => {
        this.#pending.delete(socket);
        if (outcome.type === "rejected") this.#options.rejected(outcome, remoteAddress);
        else this.#admit(outcome, remoteAddress);
      },
    });
    this.#pending.set(socket, reject);
  }

  /** Whether another connection would exceed a limit. */
  #isCrowded(): boolean {
    const { limits, proved } = this.#options;
    const pending = this.#pending.size;
    return pending >= limits.pendingHandshakesMax || pending + proved() >= limits.connectionsMax;
  }

  #admit(proved: ProvedSocket, remoteAddress: string): void {
    const reason = this.#options.admit(proved);
    if (reason !== null) {
      proved.socket.destroy();
      const detail = `its certificate is that of ${proved.secured.member}`;
      this.#options.rejected({ type: "rejected", reason, detail }, remoteAddress);
      return;
    }
    if (proved.bytes !== null) proved.socket.write(proved.bytes);
    this.#options.adopt(proved);
  }
}
