/** A raw TCP client for sending malformed HTTP, which records the response bytes and the close. */
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import type { TestContext } from "node:test";

export class RawConnection {
  readonly socket: Socket;
  /** All data received so far, with one character per byte. */
  received = "";
  readonly #closed: Promise<void>;

  constructor(address: URL) {
    this.socket = connect(Number(address.port), address.hostname);
    this.socket.setEncoding("latin1");
    this.socket.on("data", (chunk: string) => {
      this.received += chunk;
    });
    // Treats a connection reset like a normal close, and keeps the data received before it.
    this.socket.on("error", () => undefined);
    this.#closed = new Promise((resolve) => this.socket.once("close", () => resolve()));
  }

  /** Opens a connection that is destroyed when the test ends. */
  static async open(t: TestContext, address: string): Promise<RawConnection> {
    const connection = new RawConnection(new URL(address));
    t.after(() => connection.socket.destroy());
    await once(connection.socket, "connect");
    return connection;
  }

  write(text: string): void {
    this.socket.write(text, "latin1");
  }

  /** Waits until the server closes the connection, and returns all data received. */
  async closed(): Promise<string> {
    await this.#closed;
    return this.received;
  }

  /** Waits until the received data matches a pattern. */
  async gets(pattern: RegExp): Promise<string> {
    while (!pattern.test(this.received)) await once(this.socket, "data");
    return this.received;
  }
}

/** Returns the HTTP status of each response in the received data, in order. */
export function statusesOf(received: string): readonly number[] {
  return [...received.matchAll(/HTTP\/1\.1 (\d{3}) /g)].map(([, status]) => Number(status));
}

/** Sends bytes and waits for the other side to close. */
export async function exchangeRaw(t: TestContext, address: string, text: string): Promise<string> {
  const connection = await RawConnection.open(t, address);
  connection.write(text);
  return await connection.closed();
}
