/** An etcd API over a store in memory, and a client that speaks it byte by byte. */
import { once } from "node:events";
import { type ClientHttp2Session, type ClientHttp2Stream, connect } from "node:http2";
import type { Grant } from "@kvcluster/protocol";
import { PutRequest, PutResponse } from "@kvcluster/protocol/etcd";
import { etcdMethods } from "../../../src/api/etcd/index.ts";
import { MessageReader, prefixOf } from "../../../src/api/grpc/framing.ts";
import { GrpcServer } from "../../../src/api/grpc/index.ts";
import type { Service } from "../../../src/service/index.ts";
import type { MemoryNode } from "../../service/memory-node.ts";
import { makeApi } from "../http/api.ts";
import { putOf } from "./requests.ts";

interface Codec<Message> {
  encode(message: Message): Uint8Array;
  decode(bytes: Uint8Array): Message;
}

/** Returns a message with its gRPC length prefix. */
export function frame(message: Uint8Array): Buffer {
  return Buffer.concat([prefixOf(message.length), message]);
}

/** The final status of a gRPC call. */
export interface Ended {
  readonly status: number;
  readonly text: string;
}

/** A test client's gRPC call, which sends and receives messages until it ends. */
export class TestCall<Request, Response> {
  readonly #stream: ClientHttp2Stream;
  readonly #codecs: readonly [Codec<Request>, Codec<Response>];
  readonly #responses: AsyncIterator<Response>;
  readonly ended: Promise<Ended>;

  constructor(stream: ClientHttp2Stream, codecs: readonly [Codec<Request>, Codec<Response>]) {
    this.#stream = stream;
    this.#codecs = codecs;
    // Stream errors are thrown to the code that reads the responses.
    stream.on("error", () => undefined);
    this.ended = new Promise((resolve) => {
      let found: Record<string, unknown> = {};
      stream.once("response", (headers) => {
        found = headers;
      });
      stream.once("trailers", (headers) => {
        found = { ...found, ...headers };
      });
      stream.once("close", () =>
        resolve({
          status: Number(found["grpc-status"] ?? -1),
          text: decodeURIComponent(String(found["grpc-message"] ?? "")),
        }),
      );
    });
    this.#responses = this.#read();
  }

  send(request: Request): this {
    this.#stream.write(frame(this.#codecs[0].encode(request)));
    return this;
  }

  /** Closes the client's sending side of the call. */
  end(): this {
    this.#stream.end();
    return this;
  }

  /** Returns the next response, or null if the call has ended. */
  async next(): Promise<Response | null> {
    const { done, value } = await this.#responses.next();
    return done ? null : value;
  }

  cancel(): void {
    this.#stream.close();
  }

  async *#read(): AsyncGenerator<Response> {
    const reader = new MessageReader(2 ** 30);
    for await (const piece of this.#stream as AsyncIterable<Buffer>) {
      reader.append(piece);
      for (let one = reader.take(); one !== null; one = reader.take()) {
        yield this.#codecs[1].decode(one);
      }
    }
  }
}

export interface TestEtcd extends AsyncDisposable {
  readonly address: string;
  /** Lines that were logged, as JSON. */
  readonly logged: readonly string[];
  /** The in-memory node that holds the server's data. */
  readonly node: MemoryNode;
  readonly service: Service;
  readonly bearer: Api["bearer"];
  /**
   * Starts a gRPC call.
   * @param grants all permissions by default; null sends no token
   */
  call<Request, Response>(
    method: string,
    codecs: readonly [Codec<Request>, Codec<Response>],
    grants?: readonly Grant[] | null,
  ): TestCall<Request, Response>;
  /** Connects another client, whose connection the test can break. */
  connect(options?: { readonly needsLeader: boolean }): {
    readonly call: TestEtcd["call"];
    disconnect(): void;
  };
  /**
   * Sends one request and returns its response.
   * @throws Error with the gRPC status and text
   */
  ask<Request, Response>(call: TestCall<Request, Response>, request: Request): Promise<Response>;
}

type Api = Awaited<ReturnType<typeof makeApi>>;

export function makeServer({ setup }: Api): GrpcServer {
  const { service, limits, timeouts, tlsMode, logger: log, metrics } = setup;
  return new GrpcServer({
    methods: etcdMethods,
    service,
    limits,
    timeouts,
    metrics,
    log,
    certificate: setup.certificate,
    tlsMode,
  });
}

export async function makeEtcd(...flags: readonly string[]): Promise<TestEtcd> {
  return await serveEtcd(await makeApi(...flags));
}

/** Serves etcd's API for the store of `api`. Disposing of the result also disposes of `api`. */
export async function serveEtcd(api: Api): Promise<TestEtcd> {
  const { service } = api.setup;
  const server = makeServer(api);
  const address = await server.listen("127.0.0.1", 0);
  const session: ClientHttp2Session = connect(`http://${address}`);
  await once(session, "connect");
  // Session errors can be ignored, because the session's calls fail too.
  session.on("error", () => undefined);
  const callOn =
    (connection: ClientHttp2Session, needsLeader = true): TestEtcd["call"] =>
    (method, codecs, grants) => {
      const token = grants === null ? {} : { token: api.bearer(grants).slice("Bearer ".length) };
      const type = { "content-type": "application/grpc" };
      const wants = { ...type, hasleader: String(needsLeader), ...token };
      const headers = { ":path": `/${method}`, ":method": "POST", ...wants };
      return new TestCall(connection.request(headers), codecs);
    };
  return {
    address,
    logged: api.logged,
    node: api.node,
    service,
    bearer: api.bearer,
    call: callOn(session),
    connect: (options) => {
      const other = connect(`http://${address}`);
      return { call: callOn(other, options?.needsLeader), disconnect: () => other.destroy() };
    },
    ask: async (asked, request) => {
      const response = await asked.send(request).end().next();
      const { status, text } = await asked.ended;
      if (status !== 0 || response === null) throw new Error(`${status}: ${text}`);
      return response;
    },
    [Symbol.asyncDispose]: async () => {
      session.close();
      await server.close();
      await api[Symbol.asyncDispose]();
    },
  };
}

/**
 * Writes a key through the etcd API.
 * @returns the revision of the write
 */
export async function put(etcd: TestEtcd, key: string, value: string): Promise<bigint> {
  const call = etcd.call("etcdserverpb.KV/Put", [PutRequest, PutResponse]);
  return (await etcd.ask(call, putOf(key, value))).header?.revision ?? 0n;
}
