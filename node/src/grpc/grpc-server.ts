/**
 * gRPC over node:http2. Each call is one HTTP/2 stream: the path names the method, the body holds
 * the messages, and the trailers say how it ended.
 */
import { once } from "node:events";
import {
  constants,
  type Http2SecureServer,
  type Http2Server,
  type IncomingHttpHeaders,
  type ServerHttp2Session,
  type ServerHttp2Stream,
} from "node:http2";
import type { Socket } from "node:net";
import {
  ApiError,
  type ApiLog,
  type ClientCertificate,
  type Identity,
  limitErrorLines,
  type Service,
  UploadBudget,
} from "../service/index.ts";
import { certificateOf } from "../tls/index.ts";
import { authorizationOf, readTimeout } from "./call-headers.ts";
import { readMessages, StreamOutput } from "./call-stream.ts";
import { Counts } from "./counts.ts";
import { limitCall } from "./limited-call.ts";
import { connectionWindowBytes, createListener, type ListenerSetup } from "./listener.ts";
import type { Call, Method, Output } from "./method.ts";
import { GrpcError, statusCodes, toGrpcError } from "./status.ts";

/** Told of every finished call; implemented by metrics/. */
interface RequestMetrics {
  finished(request: {
    readonly method: string;
    readonly route: string;
    readonly status: number;
    readonly code: string;
    readonly seconds: number;
  }): void;
}

export interface GrpcServerSetup extends ListenerSetup, Pick<Call, "portDistance"> {
  /** By path, `/package.Service/Method`. */
  readonly methods: ReadonlyMap<string, Method>;
  readonly service: Service;
  readonly log: ApiLog;
  readonly metrics: RequestMetrics;
}

/** This node serves nothing, and may never do again. */
const servesNothing: ReadonlySet<string> = new Set(["REMOVED", "CORRUPT", "NEWER_VERSION"]);
/** Beside the longest value, for keys and the fields of a message. */
const messageOverheadBytes = 256 * 1024;
/** Tokens and names of all who log in at the same time. */
const strangersBytesMax = 1024 * 1024;

/** What people use here, by the beginning of a path that only etcd has. */
const insteadOf: readonly (readonly [string, string])[] = [
  ["/etcdserverpb.Maintenance/Snapshot", "`kv snapshot save FILE` makes a backup"],
  ["/etcdserverpb.Maintenance/Downgrade", "KVCluster has its own versions"],
  ["/etcdserverpb.Cluster/", "`kv members` shows, adds and removes members"],
  ["/etcdserverpb.Auth/", "Tokens and policies say who may do what"],
];

const {
  HTTP2_HEADER_PATH: pathHeader,
  HTTP2_HEADER_METHOD: methodHeader,
  HTTP2_HEADER_STATUS: statusHeader,
} = constants;

/** A copy: the socket of a session that has ended throws when it's asked for its address. */
const peerOf = ({ session }: ServerHttp2Stream): Call["peer"] =>
  session === undefined || session.destroyed
    ? undefined
    : { remoteAddress: session.socket.remoteAddress };

export class GrpcServer {
  readonly #setup: GrpcServerSetup;
  readonly #server: Http2Server | Http2SecureServer;
  /** All connections, also those whose TLS handshake isn't over. */
  readonly #sockets = new Set<Socket>();
  readonly #sessions = new Set<ServerHttp2Session>();
  /** Long answers that are being made. */
  readonly #answers: UploadBudget;
  /** Requests of clients that have shown no token yet. */
  readonly #strangers = new UploadBudget(strangersBytesMax);
  /** A client that neither sends nor reads for so long is cut off. */
  readonly #stalledMs: number;
  readonly #counts = new Counts();
  /** Calls that take as long as their clients like. */
  readonly #streams = new Set<ServerHttp2Stream>();
  #isClosing = false;
  /** This node has been ready since it started. It may have no leader by now, and says so. */
  #hasBegun = false;

  constructor(setup: GrpcServerSetup) {
    this.#setup = { ...setup, log: limitErrorLines(setup.log) };
    this.#answers = new UploadBudget(setup.limits.answerBytesMax);
    const { requestMaxMs, bodyMs } = setup.timeouts;
    this.#stalledMs = requestMaxMs + bodyMs;
    this.#server = createListener(setup);
    this.#server.on("connection", (socket: Socket) => {
      if (!this.#letsIn()) {
        socket.destroy();
        return;
      }
      this.#sockets.add(socket);
      socket.once("close", () => this.#sockets.delete(socket));
    });
    this.#server.on("session", (session: ServerHttp2Session) => this.#accept(session));
    this.#server.on("stream", (stream, headers) => {
      this.#answer(stream, headers).catch((error: unknown) => {
        this.#setup.log.error({ err: error }, "a call of the etcd API ended in an unexpected way");
        stream.destroy();
      });
    });
    // A connection that breaks, or speaks another protocol.
    this.#server.on("sessionError", () => undefined);
  }

  /** Listens; resolves with `host:port`, where the port is the real one. */
  async listen(host: string, port: number): Promise<string> {
    this.#server.listen({ host, port });
    await once(this.#server, "listening");
    const address = this.#server.address();
    if (address === null || typeof address === "string") throw new Error("no port was bound");
    return `${host.includes(":") ? `[${host}]` : host}:${address.port}`;
  }

  /** Takes no more calls, and cuts those that take longer than the grace period. */
  async close(): Promise<void> {
    this.#isClosing = true;
    const closed = once(this.#server, "close");
    this.#server.close();
    // Their clients go on at another node.
    for (const stream of this.#streams) {
      new StreamOutput(stream).end(statusCodes.unavailable, "etcdserver: server stopped");
    }
    for (const session of this.#sessions) session.close();
    // A session that is closing would wait for its client to close the connection.
    const cut = setTimeout(() => {
      for (const socket of this.#sockets) socket.destroy();
    }, this.#setup.timeouts.shutdownGraceMs);
    await closed;
    clearTimeout(cut);
  }

  /** As etcd: clients send a share of their calls to whoever answers them at all. */
  #letsIn(): boolean {
    this.#hasBegun ||= this.#setup.service.health.check("/readyz", false).status === 200;
    return this.#hasBegun;
  }

  #accept(session: ServerHttp2Session): void {
    if (this.#isClosing || this.#sessions.size >= this.#setup.limits.connectionsMax) {
      session.destroy();
      return;
    }
    this.#sessions.add(session);
    // Node keeps it from now on. A client can reset the connection right after its request.
    Reflect.get(session.socket, "remoteAddress");
    session.setLocalWindowSize(connectionWindowBytes);
    session.once("close", () => this.#sessions.delete(session));
    session.on("error", () => undefined);
    // Calls keep it open. Clients connect again when they have the next one.
    session.setTimeout(this.#setup.timeouts.keepAliveMs, () => session.close());
  }

  async #answer(stream: ServerHttp2Stream, headers: IncomingHttpHeaders): Promise<void> {
    // The client learns nothing from it any more.
    stream.on("error", () => undefined);
    // A call can be canceled without an error, and before all that was sent for it is read.
    stream.once("aborted", () => stream.destroy());
    // Any website can make browsers send other types, with the certificate of whoever visits it.
    if (!headers["content-type"]?.startsWith("application/grpc")) {
      stream.respond({ [statusHeader]: 415 }, { endStream: true });
      stream.resume();
      return;
    }
    const startedAt = performance.now();
    let code = "OK";
    const method = this.#setup.methods.get(String(headers[pathHeader]));
    try {
      if (method === undefined) throw this.#unknown(headers);
      const output = new StreamOutput(stream);
      await this.#serve(method, stream, { headers, output });
      output.end(statusCodes.ok, "");
    } catch (error) {
      if (stream.destroyed) return;
      const { status, message } = toGrpcError(error, method?.mutates === true);
      code = error instanceof ApiError ? error.code : `GRPC_${status}`;
      if (status === statusCodes.internal) {
        this.#setup.log.error({ err: error }, `${headers[pathHeader]} failed`);
      }
      // Clients look for another node only when their connection ends.
      if (servesNothing.has(code)) stream.session?.close();
      const refuse = (): void => new StreamOutput(stream).end(status, message);
      const delay = error instanceof ApiError ? error.extras.delay : undefined;
      if (delay === undefined) refuse();
      else {
        // What the client still sends must not pile up meanwhile.
        stream.resume();
        void delay.then(refuse);
      }
    } finally {
      this.#setup.metrics.finished({
        method: "POST",
        route: method === undefined ? "unknown" : String(headers[pathHeader]),
        status: 200,
        code,
        seconds: (performance.now() - startedAt) / 1000,
      });
    }
  }

  async #serve(
    method: Method,
    stream: ServerHttp2Stream,
    about: {
      readonly headers: IncomingHttpHeaders;
      readonly output: Output;
    },
  ): Promise<void> {
    const { service, limits, timeouts } = this.#setup;
    const { headers, output } = about;
    let held = 0;
    const authorization = authorizationOf(headers);
    const certificate = certificateOf(stream.session?.socket, this.#setup.certificate);
    const peer = peerOf(stream);
    const asked = method.isStream ? null : readTimeout(headers);
    const call: Call = {
      service,
      limits,
      portDistance: this.#setup.portDistance,
      identify: () =>
        authorization === undefined && certificate !== null
          ? this.#identify(certificate, { session: stream.session, peer })
          : service.gate.authenticate(authorization, null, peer),
      peer,
      deadlineMs: Math.max(1, Math.min(asked ?? timeouts.requestDefaultMs, timeouts.requestMaxMs)),
      needsLeader: headers["hasleader"] === "true",
      client: stream,
      counts: this.#counts,
      hold: (bytes) => {
        this.#answers.reserve(held, bytes);
        held += bytes;
      },
      release: (bytes) => {
        this.#answers.release(bytes);
        held -= bytes;
      },
    };
    const cutWhenStalled = () => stream.setTimeout(this.#stalledMs, () => stream.destroy());
    if (!method.isStream) cutWhenStalled();
    // Strangers don't get to use this node's memory.
    const requests = method.isPublic
      ? readMessages(stream, limits.headerBytesMax, this.#strangers)
      : readMessages(
          stream,
          Math.max(limits.bodyBytesMax, limits.valueBytesMax) + messageOverheadBytes,
          service.uploads,
        );
    const { isPublic, isStream, mutates } = method;
    const all = { isStream, mutates, requests, output };
    const limited = isPublic ? null : limitCall(service.clients, call.identify(), all);
    if (isStream) this.#streams.add(stream);
    try {
      await method.serve(limited?.requests ?? requests, limited?.output ?? output, call);
    } finally {
      limited?.leave();
      this.#streams.delete(stream);
      if (isStream) cutWhenStalled();
      this.#answers.release(held);
    }
  }

  /** @throws GrpcError when it has expired since its client connected */
  #identify(
    certificate: ClientCertificate,
    { session, peer }: Pick<ServerHttp2Stream, "session"> & Pick<Call, "peer">,
  ): Identity {
    try {
      return this.#setup.service.gate.authenticateCertificate(certificate, peer);
    } catch (error) {
      if (!(error instanceof ApiError && error.code === "TOKEN_EXPIRED")) throw error;
      // Clients show a new one only when they connect again, and stay for as long as they can.
      session?.close();
      const detail = "kvcluster: the client's certificate has expired";
      throw new GrpcError(statusCodes.unavailable, detail);
    }
  }

  #unknown(headers: IncomingHttpHeaders): GrpcError {
    const path = String(headers[pathHeader]);
    const instead = insteadOf.find(([start]) => path.startsWith(start))?.[1];
    const what = `unknown method: this server has no ${headers[methodHeader]} ${path}`;
    const advice = instead === undefined ? "" : `. ${instead}`;
    return new GrpcError(statusCodes.unimplemented, `${what}${advice}`);
  }
}
