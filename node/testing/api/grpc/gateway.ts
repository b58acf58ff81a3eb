/** A client of etcd's JSON gateway that shows the chunks of a response, as etcd3gw reads them. */
import { connect, type Socket } from "node:net";

export function base64(text: string): string {
  return Buffer.from(text).toString("base64");
}

type Headers = Readonly<Record<string, string>>;

export interface Head {
  readonly status: number;
  readonly headers: Headers;
}

/** A client of etcd's JSON gateway on one HTTP/1.1 connection. */
export class GatewayClient implements Disposable {
  readonly socket: Socket;
  readonly #headers: Headers;
  readonly #pieces: AsyncIterator<Buffer>;
  #pending: Buffer = Buffer.alloc(0);

  /**
   * Connects to the JSON gateway.
   * @param to `host:port`, or an open socket
   */
  constructor(to: string | Socket, headers: Headers = {}) {
    this.socket = typeof to === "string" ? connect(Number(to.split(":").at(-1)), "127.0.0.1") : to;
    // Socket errors are thrown to the code that reads the response.
    this.socket.on("error", () => undefined);
    this.#headers = headers;
    this.#pieces = this.socket[Symbol.asyncIterator]();
  }

  /**
   * Sends a request.
   * @param target a route such as `kv/put`, or a method and a path
   */
  send(target: string, body: string | object = ""): this {
    const text = typeof body === "string" ? body : JSON.stringify(body);
    const headers = { host: "etcd", "content-length": Buffer.byteLength(text), ...this.#headers };
    const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
    const start = target.includes(" ") ? target : `POST /v3/${target}`;
    this.socket.write(`${start} HTTP/1.1\r\n${lines.join("")}\r\n${text}`);
    return this;
  }

  async head(): Promise<Head> {
    const [first = "", ...lines] = (await this.#until("\r\n\r\n")).trim().split("\r\n");
    const headers = Object.fromEntries(lines.map((line) => line.toLowerCase().split(": ")));
    return { status: Number(first.split(" ")[1]), headers };
  }

  /** Returns the next chunk of the response, or "" at its end. */
  async chunk(): Promise<string> {
    const bytes = Number.parseInt(await this.#until("\r\n"), 16);
    if (bytes === 0) {
      while ((await this.#until("\r\n")) !== "\r\n");
      return "";
    }
    const text = await this.#take(bytes);
    if ((await this.#take(2)) !== "\r\n") throw new Error("a chunk has the wrong length");
    return text;
  }

  async response(): Promise<Head & { readonly text: string }> {
    const head = await this.head();
    const length = head.headers["content-length"];
    if (length !== undefined) return { ...head, text: await this.#take(Number(length)) };
    let text = "";
    for (let chunk = await this.chunk(); chunk !== ""; chunk = await this.chunk()) text += chunk;
    return { ...head, text };
  }

  /** Returns the parsed body of the response. */
  async call(target: string, body: string | object = ""): Promise<ReturnType<typeof JSON.parse>> {
    return JSON.parse((await this.send(target, body).response()).text);
  }

  [Symbol.dispose](): void {
    this.socket.destroy();
  }

  async #until(end: string): Promise<string> {
    while (!this.#pending.includes(end)) await this.#fill(this.#pending.length + 1);
    return await this.#take(this.#pending.indexOf(end) + end.length);
  }

  async #take(bytes: number): Promise<string> {
    if (this.#pending.length < bytes) await this.#fill(bytes);
    const text = this.#pending.toString("utf8", 0, bytes);
    this.#pending = this.#pending.subarray(bytes);
    return text;
  }

  async #fill(bytesMin: number): Promise<void> {
    const pieces = [this.#pending];
    for (let bytes = this.#pending.length; bytes < bytesMin; ) {
      const { done, value } = await this.#pieces.next();
      if (done) throw new Error("the connection is closed");
      pieces.push(value);
      bytes += value.length;
    }
    this.#pending = Buffer.concat(pieces);
  }
}
