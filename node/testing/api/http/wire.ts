/** Raw connections to a listening server. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { connect as connectSecurely } from "node:tls";
import { createCa, issueCertificate, validForDays } from "../../../../local/src/index.ts";
import { makeApi, makeApiWith, type TestApi, until } from "./api.ts";

export const HOST = "Host: x";

/** A raw connection that sends exactly the bytes that the test provides. */
export class Wire implements AsyncDisposable {
  readonly socket: Socket;
  received = "";
  closed = false;

  private constructor(socket: Socket) {
    this.socket = socket;
    socket.setEncoding("latin1");
    socket.on("data", (chunk) => {
      this.received += String(chunk);
    });
    socket.on("close", () => {
      this.closed = true;
    });
    // A server that drops a connection resets it, and some tests wait for that reset.
    socket.on("error", () => {
      this.closed = true;
    });
  }

  /**
   * Connects to a server.
   * @param ca the PEM of the server's CA, or null for plain HTTP
   */
  static async open(address: string, ca: string | null = null): Promise<Wire> {
    const at = { host: "127.0.0.1", port: Number(address.slice(address.lastIndexOf(":") + 1)) };
    const wire = new Wire(ca === null ? connect(at) : connectSecurely({ ...at, ca }));
    await once(wire.socket, ca === null ? "connect" : "secureConnect");
    return wire;
  }

  send(...lines: readonly string[]): this {
    this.socket.write(`${lines.join("\r\n")}\r\n\r\n`, "latin1");
    return this;
  }

  /** The HTTP status codes of the responses received so far. */
  get statuses(): number[] {
    return [...this.received.matchAll(/HTTP\/1\.1 (\d{3}) /g)].map(([, status]) => Number(status));
  }

  async until(count: number): Promise<void> {
    await until(() => this.statuses.length >= count || this.closed);
    assert.equal(this.statuses.length, count, this.received);
  }

  async untilClosed(): Promise<void> {
    await until(() => this.closed);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.socket.destroy();
    await this.untilClosed();
  }
}

export interface Listening extends AsyncDisposable {
  readonly api: TestApi;
  readonly address: string;
  readonly auth: string;
  open(): Promise<Wire>;
}

/** Starts a server that listens on a free local port. */
export async function listen(...flags: readonly string[]): Promise<Listening> {
  return await listenWith(await makeApi(...flags), null);
}

/** Starts a server that listens with TLS on a free local port. */
export async function listenSecurely(...flags: readonly string[]): Promise<Listening> {
  const ca = await createCa("Tests", validForDays(1));
  const certificate = await issueCertificate(ca, ["127.0.0.1"], validForDays(1));
  const source = { current: () => certificate, start: () => undefined };
  return await listenWith(await makeApiWith(flags, source), ca.cert);
}

async function listenWith(api: TestApi, ca: string | null): Promise<Listening> {
  const address = await api.server.listen("127.0.0.1:0");
  return {
    api,
    address,
    auth: `Authorization: ${api.bearer()}`,
    open: () => Wire.open(address, ca),
    [Symbol.asyncDispose]: () => api[Symbol.asyncDispose](),
  };
}
