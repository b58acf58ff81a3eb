/** A proxy in front of an S3 server that counts requests and injects faults. */
import { once } from "node:events";
import {
  createServer,
  type IncomingMessage,
  request,
  type Server,
  type ServerResponse,
} from "node:http";
import { createServer as createTlsServer } from "node:https";
import { buffer } from "node:stream/consumers";
import type { CertificatePair } from "@kvcluster/certificates";
import { choosePort } from "./ports.test-kit.ts";

export type S3Call = "put" | "get" | "list" | "delete";

/** The S3 faults. `down` resets connections. With `lost-response`, the request takes effect. */
export type S3Fault =
  | "down"
  | "silent"
  | "5xx"
  | "denied"
  | "denied-deletes"
  | "wrong-region"
  | "lost-response"
  | "stalled-body"
  | "truncated-body"
  | "corrupt-body"
  | "corrupt-upload";

export class S3Proxy {
  /** The fault to inject into new requests, or a function that selects one for each request. */
  fault: S3Fault | null | ((call: S3Call, url: string) => S3Fault | null) = null;
  readonly requests: Record<S3Call, number> = { put: 0, get: 0, list: 0, delete: 0 };
  endpoint = "";
  readonly #upstreamPort: number;
  readonly #server: Server;

  private constructor(upstreamPort: number, tls?: CertificatePair) {
    this.#upstreamPort = upstreamPort;
    this.#server = tls === undefined ? createServer() : createTlsServer(tls);
    this.#server.on("request", (incoming, response) => {
      this.#handle(incoming, response).catch(() => response.destroy());
    });
  }

  static async start(upstreamPort: number, host: string, tls?: CertificatePair): Promise<S3Proxy> {
    const proxy = new S3Proxy(upstreamPort, tls);
    const port = await choosePort();
    await once(proxy.#server.listen(port, host), "listening");
    proxy.endpoint = `${tls === undefined ? "http" : "https"}://${host}:${port}`;
    return proxy;
  }

  close(): void {
    this.#server.close().closeAllConnections();
  }

  async #handle(incoming: IncomingMessage, response: ServerResponse): Promise<void> {
    const { method = "", url: path = "" } = incoming;
    const call = /[?&](list-type|versions|versioning)=/.test(path)
      ? "list"
      : (method.toLowerCase() as S3Call);
    this.requests[call] += 1;
    const fault = typeof this.fault === "function" ? this.fault(call, path) : this.fault;
    if (fault === "down") throw new Error(fault);
    const upload = await buffer(incoming);
    if (fault === "silent") return;
    if (fault === "5xx") return refuse(response, 503, "ServiceUnavailable");
    if (fault === "wrong-region")
      return refuse(
        response.setHeader("x-amz-bucket-region", "eu-west-1"),
        301,
        "PermanentRedirect",
      );
    if (fault === "denied" || (fault === "denied-deletes" && call === "delete"))
      return refuse(response, 403, "AccessDenied");
    if (fault === "corrupt-upload") flipBit(upload);
    // Drop conditional headers: some S3 servers ignore them, so nothing may rely on them.
    const { "if-match": _match, "if-none-match": _noneMatch, ...headers } = incoming.headers;
    const options = { host: "127.0.0.1", port: this.#upstreamPort, method, path, headers };
    const upstream = await new Promise<IncomingMessage>((resolve, reject) => {
      request(options, resolve).on("error", reject).end(upload);
    });
    const body = await buffer(upstream);
    const isLost = fault === "lost-response" || (fault === "truncated-body" && body.length === 0);
    if (isLost) throw new Error(fault);
    if (fault === "corrupt-body" && call === "get" && upstream.statusCode === 200) flipBit(body);
    response.writeHead(upstream.statusCode ?? 502, upstream.headers);
    const half = body.subarray(0, body.length >> 1);
    if (half.length > 0 && fault === "stalled-body") response.write(half);
    else if (fault === "truncated-body") response.write(half, () => response.destroy());
    else response.end(body);
  }
}

function flipBit(bytes: Buffer): void {
  const at = bytes.length >> 1;
  if (bytes.length > 0) bytes[at] = bytes.readUInt8(at) ^ 1;
}

function refuse(response: ServerResponse, status: number, code: string): void {
  const message = `Injected fault. Request ID: ${crypto.randomUUID()}`;
  response.writeHead(status, { "content-type": "application/xml" });
  response.end(`<Error><Code>${code}</Code><Message>${message}</Message></Error>`);
}
