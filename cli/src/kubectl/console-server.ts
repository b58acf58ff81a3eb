/**
 * Serves a store's web console on this machine: forwards requests to a node, and signs in anyone
 * who has the one-time link. The console handles the link as it does with `make run`.
 */
import { randomBytes, timingSafeEqual } from "node:crypto";
import { once } from "node:events";
import { createServer, type IncomingMessage, request, type ServerResponse } from "node:http";
import type { Socket } from "node:net";
import { pipeline } from "node:stream/promises";

export interface ConsoleOptions {
  /** Opens a connection to an available node. */
  readonly connect: () => Promise<Socket>;
  readonly createToken: () => Promise<string>;
  /** Called with a new one-time sign-in link after the previous link was used. */
  readonly onLink: (link: string) => void;
}

/** The path to which the web console sends its sign-in request. */
const SIGN_IN_PATH = "/balancer/sign-in";
const CODE_BYTES = 24;
const BODY_BYTES_MAX = 1_024;

export class ConsoleServer implements AsyncDisposable {
  readonly #options: ConsoleOptions;
  readonly #server = createServer((incoming, response) => {
    this.#respond(incoming, response).catch((error: unknown) => fail(response, error));
  });
  #code = randomBytes(CODE_BYTES);

  constructor(options: ConsoleOptions) {
    this.#options = options;
  }

  async open(): Promise<void> {
    this.#server.listen(0, "127.0.0.1");
    await once(this.#server, "listening");
    this.#options.onLink(this.#link);
  }

  get #link(): string {
    const address = this.#server.address();
    const port = typeof address === "object" ? address?.port : address;
    return `http://127.0.0.1:${port}/console#code=${this.#code.toString("base64url")}`;
  }

  async #respond(incoming: IncomingMessage, response: ServerResponse): Promise<void> {
    if (incoming.url !== SIGN_IN_PATH) return await this.#passOn(incoming, response);
    const code = await readCode(incoming);
    // The code is compared and replaced without an `await` in between, so it works only once.
    if (code.length !== CODE_BYTES || !timingSafeEqual(code, this.#code)) {
      const detail = "This link was used already. The terminal shows a new one.";
      return sendJson(response, 401, { status: 401, code: "TOKEN_INVALID", detail });
    }
    this.#code = randomBytes(CODE_BYTES);
    sendJson(response, 200, { token: await this.#options.createToken() });
    this.#options.onLink(this.#link);
  }

  async #passOn(incoming: IncomingMessage, response: ServerResponse): Promise<void> {
    const socket = await this.#options.connect();
    const { method, url, headers } = incoming;
    const upstream = request({
      ...(method === undefined ? {} : { method }),
      path: url ?? "/",
      headers: { ...headers, connection: "close" },
      createConnection: () => socket,
    });
    response.once("close", () => upstream.destroy());
    const responded = once(upstream, "response");
    await Promise.all([pipeline(incoming, upstream), responded]);
    const [reply]: IncomingMessage[] = await responded;
    if (reply === undefined) throw new Error("a response has a message");
    const { connection: _, ...responseHeaders } = reply.headers;
    response.writeHead(reply.statusCode ?? 502, responseHeaders);
    await pipeline(reply, response);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const closed = once(this.#server, "close");
    this.#server.close();
    this.#server.closeAllConnections();
    await closed;
  }
}

async function readCode(incoming: IncomingMessage): Promise<Buffer> {
  let text = "";
  for await (const piece of incoming.setEncoding("utf8")) {
    text += piece;
    if (text.length > BODY_BYTES_MAX) break;
  }
  return Buffer.from(/^\{"code":"([\w-]+)"\}$/.exec(text)?.[1] ?? "", "base64url");
}

function sendJson(response: ServerResponse, status: number, document: object): void {
  const type = status === 200 ? "application/json" : "application/problem+json";
  response.writeHead(status, { "content-type": type, "cache-control": "no-store" });
  response.end(JSON.stringify(document));
}

/** Sends an error to the browser, where the console shows it and retries. */
function fail(response: ServerResponse, error: unknown): void {
  const detail = error instanceof Error ? error.message : String(error);
  if (response.headersSent || response.destroyed) return void response.destroy();
  sendJson(response, 502, { status: 502, code: "UNREACHABLE", detail, retryable: true });
}
