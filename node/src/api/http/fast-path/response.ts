/** Writes a response on the fast path, with the same bytes as `ServerResponse` of node:http. */
import { STATUS_CODES } from "node:http";
import type { Socket } from "node:net";

/** The connection that a response is written to. */
interface Connection {
  readonly socket: Socket;
  /** The Connection and Keep-Alive header lines of the next response. */
  readonly headers: string;
  finish(isLast: boolean): void;
}

/** Size of the largest body that is copied into one buffer with its headers. */
const JOINED_BYTES_MAX = 16_384;

/** Matches the characters that node:http forbids in a header value. */
const NOT_IN_VALUE = /[^\t\x20-\x7e\x80-\xff]/;

let dateSecond = 0;
let date = "";

/** Returns the value of the Date header, which is formatted only once a second. */
function dateNow(): string {
  const second = Math.floor(Date.now() / 1000);
  if (second !== dateSecond) {
    dateSecond = second;
    date = new Date(second * 1000).toUTCString();
  }
  return date;
}

function toText(bytes: Uint8Array): string {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("latin1");
}

/** The subset of `ServerResponse` that an exchange uses. */
export class PlainResponse {
  readonly #connection: Connection;
  /** The status line and headers, until they're sent with the next part of the body. */
  #head = "";
  headersSent = false;
  #isLast = false;
  #onClose: (() => void) | undefined;

  constructor(connection: Connection) {
    this.#connection = connection;
  }

  get socket(): Socket {
    return this.#connection.socket;
  }

  get destroyed(): boolean {
    return this.socket.destroyed;
  }

  destroy(): void {
    this.socket.destroy();
  }

  /** Calls `listener` when the client's connection has taken the response, or is gone. */
  once(_event: "close", listener: () => void): void {
    this.#onClose = listener;
  }

  /**
   * Sets the status and the headers.
   * @param list name, value, name, value, …
   * @throws TypeError for a value that would end its line
   */
  writeHead(status: number, list: readonly string[]): void {
    let head = `HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\n`;
    for (let at = 0; at < list.length; at += 2) {
      const name = list[at] ?? "";
      const value = list[at + 1] ?? "";
      if (NOT_IN_VALUE.test(value)) throw new TypeError(`invalid character in header ${name}`);
      head += `${name}: ${value}\r\n`;
      if (name === "connection") this.#isLast = true;
    }
    const connection = this.#isLast ? "" : this.#connection.headers;
    this.#head = `${head}Date: ${dateNow()}\r\n${connection}\r\n`;
    this.headersSent = true;
  }

  /** Writes a part of the body other than the last one. */
  write(piece: Uint8Array): void {
    const { socket } = this;
    if (!socket.writable) return;
    socket.cork();
    socket.write(this.#head, "latin1");
    this.#head = "";
    socket.write(piece);
    socket.uncork();
  }

  end(body: string | Uint8Array): void {
    const { socket } = this;
    if (!socket.writable) this.#onClose?.();
    else if (typeof body === "string") socket.write(this.#head + body, this.#onClose);
    else if (body.length <= JOINED_BYTES_MAX) {
      socket.write(this.#head + toText(body), "latin1", this.#onClose);
    } else {
      socket.cork();
      socket.write(this.#head, "latin1");
      socket.write(body, this.#onClose);
      socket.uncork();
    }
    this.#connection.finish(this.#isLast);
  }
}
