/** Every method of every API, and one way to call any of them. */
import { once } from "node:events";
import { request as requestHttp1 } from "node:http";
import { type ClientHttp2Session, connect } from "node:http2";
import type { Readable, Writable } from "node:stream";
import { etcdMethods } from "../../src/api/etcd/index.ts";
import { JsonWriter } from "../../src/api/grpc/gateway/json-writer.ts";
import { methodsByRoute } from "../../src/api/grpc/gateway/routes.ts";
import { withReflection } from "../../src/api/grpc/reflection.ts";
import { apiRoutes } from "../../src/api/http/create.ts";
import type { Method } from "../../src/api/rpc/index.ts";
import type { MethodRules } from "../../src/service/index.ts";
import { frame, makeServer } from "./grpc/etcd.ts";
import { makeApi, type TestApi } from "./http/api.ts";

/** An endpoint under test: one method of one API. */
export interface Endpoint {
  readonly api: "grpc" | "gateway" | "http";
  /** The method's name in the audit log. The JSON gateway's methods use the gRPC names. */
  readonly name: string;
  readonly title: string;
  readonly rules: MethodRules & { readonly mutates: boolean };
  readonly verb: string;
  readonly path: string;
  /** The definition of the etcd method. Undefined for endpoints of the HTTP API. */
  readonly method?: Method;
}

const rpcMethods = withReflection(etcdMethods);

export const endpoints: readonly Endpoint[] = [
  ...[
    ...Object.keys(rpcMethods).map((name) => ({ api: "grpc", name, path: name }) as const),
    ...Array.from(
      methodsByRoute,
      ([route, name]) => ({ api: "gateway", name, path: `/v3/${route}` }) as const,
    ),
  ].flatMap((one) => {
    const method = rpcMethods[one.name];
    return method ? { ...one, title: one.path, verb: "POST", rules: method, method } : [];
  }),
  ...apiRoutes.map((route) => ({
    api: "http" as const,
    name: route.name,
    title: route.name,
    rules: route,
    verb: route.method,
    path: route.url.replace(/:\w+|\*/g, "1"),
  })),
];

/** A sample request: a message for an etcd method, or overrides of an HTTP route's defaults. */
export type Sample =
  | { readonly message: object }
  | { readonly path?: string; readonly body?: string };

/** An open call whose response isn't consumed until the test calls `read`. */
export class OpenCall {
  /** The part of the response body that was received so far. */
  received = "";
  hasEnded = false;
  /** Resolves with the response's status and, if a gRPC call failed at once, its error text. */
  readonly head: Promise<string>;
  readonly #endpoint: Endpoint;
  readonly #request: Writable;
  readonly #response: Promise<Readable>;

  constructor(endpoint: Endpoint, request: Writable, response: Promise<[Readable, string]>) {
    this.#endpoint = endpoint;
    this.#request = request.on("error", () => undefined);
    this.#response = response.then(([body]) => body.on("error", () => undefined));
    this.#response.catch(() => undefined);
    this.head = response.then(
      ([, head]) => head,
      () => "reset",
    );
  }

  send(sample: Sample): this {
    const { api, method } = this.#endpoint;
    if (!("message" in sample)) this.#request.write(sample.body ?? "");
    else {
      const codec = Object(method?.codecs[0]);
      const message = codec.encode({ ...codec.decode(new Uint8Array(0)), ...sample.message });
      const json = api === "grpc" ? null : new JsonWriter(codec);
      this.#request.write(json === null ? frame(message) : json.push(message) + json.closing);
    }
    return this;
  }

  /** Sends the first bytes of a request that never ends. */
  begin(bytes: number): this {
    const isGrpc = this.#endpoint.api === "grpc";
    const start = isGrpc ? frame(Buffer.alloc(bytes + 1)) : Buffer.from('{"'.padEnd(bytes, "a"));
    this.#request.write(start.subarray(0, bytes));
    return this;
  }

  end(): this {
    this.#request.end();
    return this;
  }

  /** Reads the response in the background. Resolves with all of it. */
  async read(): Promise<string> {
    try {
      for await (const piece of await this.#response) this.received += piece.toString("latin1");
    } catch {
      // A stream reset also ends the response.
    }
    this.hasEnded = true;
    return this.received;
  }

  close(): void {
    this.#request.destroy();
  }
}

export interface Options {
  readonly path?: string | undefined;
  readonly headers?: Readonly<Record<string, string>>;
}

/** A test node with both API ports. Calls to the etcd port share a connection, as via a proxy. */
export interface TestNode extends TestApi {
  /** The ports of the HTTP API and of the etcd API. */
  readonly ports: readonly number[];
  open(endpoint: Endpoint, authorization: string | null, options?: Options): OpenCall;
  /** Opens a call and sends a request. Closes the sending side unless more requests can follow. */
  call(endpoint: Endpoint, authorization: string | null, sample: Sample): OpenCall;
}

export async function startApis(...flags: readonly string[]): Promise<TestNode> {
  const api = await makeApi("--timeouts.shutdownGraceMs=0", ...flags);
  const server = makeServer(api);
  const http = await api.server.listen("127.0.0.1:0");
  const address = await server.listen("127.0.0.1", 0);
  const session: ClientHttp2Session = connect(`http://${address}`, { maxSessionMemory: 1000 });
  await once(
    session.on("error", () => undefined),
    "connect",
  );
  session.setLocalWindowSize(2 ** 30);
  const open: TestNode["open"] = (endpoint, authorization, options = {}) => {
    const { verb, path } = { ...endpoint, path: options.path ?? endpoint.path };
    const type = endpoint.api === "grpc" ? "application/grpc" : "application/json";
    const headers = {
      "content-type": type,
      ...(authorization && { authorization }),
      ...options.headers,
    };
    if (endpoint.api === "http") {
      const request = requestHttp1(`http://${http}${path}`, {
        method: verb,
        headers,
        agent: false,
      });
      request.flushHeaders();
      const response = once(request, "response");
      return new OpenCall(
        endpoint,
        request,
        response.then(([one]) => [one, `${one.statusCode}`]),
      );
    }
    const stream = session.request({ ":method": verb, ":path": path, ...headers });
    const response = once(stream, "response").then(([head]): [Readable, string] => [
      stream,
      `${head[":status"]} ${decodeURIComponent(head["grpc-message"] ?? "")}`.trim(),
    ]);
    return new OpenCall(endpoint, stream, response);
  };
  return {
    ...api,
    ports: [http, address].map((one) => Number(one.split(":")[1])),
    open,
    call: (endpoint, authorization, sample) => {
      const path = "path" in sample ? sample.path : undefined;
      const call = open(endpoint, authorization, { path }).send(sample);
      return endpoint.rules.streams === "both" ? call : call.end();
    },
    [Symbol.asyncDispose]: async () => {
      session.destroy();
      await server.close();
      await api[Symbol.asyncDispose]();
    },
  };
}
