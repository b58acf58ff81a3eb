/**
 * gRPC over HTTP/2. Each call is one stream: the path names the method, the body holds the
 * messages, and the trailers say how it ended. Other requests go to the JSON gateway (gateway/),
 * whose calls differ only in their format.
 */
import {
  ApiError,
  type ApiLog,
  type Identity,
  limitErrorLines,
  type Service,
  toApiError,
} from "../../service/index.ts";
import type { Call, Messages, Method, Methods } from "../rpc/index.ts";
import {
  etcdError,
  etcdErrors,
  GrpcError,
  statusCodes,
  toGrpcError,
  toStreamError,
} from "../rpc/index.ts";
import { type CallStream, GrpcCall, type Intake, OpenStreams } from "./call-stream.ts";
import { type Exchange, toExchange } from "./gateway/exchange.ts";
import { JsonCall } from "./gateway/json-call.ts";
import { route } from "./gateway/routes.ts";
import type { ServerStream } from "./http2/index.ts";
import { Listener, type ListenerSetup, type Origin } from "./listener.ts";
import { headerNames, NodeCall, type Shared } from "./node-call.ts";
import { withReflection } from "./reflection.ts";

/** Counts finished calls. Implemented by metrics/. */
interface RequestMetrics {
  finished(request: {
    readonly method: string;
    readonly route: string;
    readonly status: number;
    readonly code: string;
    readonly seconds: number;
  }): void;
}

export interface GrpcServerSetup extends ListenerSetup {
  readonly methods: Methods;
  readonly service: Service;
  readonly log: ApiLog;
  readonly metrics: RequestMetrics;
}

/** Errors of a node that has stopped serving and may never serve again. */
const servesNothing: ReadonlySet<string> = new Set(["REMOVED", "CORRUPT", "NEWER_VERSION"]);
/** In addition to the longest value, for keys and the fields of a message. */
const MESSAGE_OVERHEAD_BYTES = 256 * 1024;
/** A request on a stream has two keys at most, and a watch keeps all of it in memory. */
const STREAM_OVERHEAD_BYTES = 8 * 1024;
/** Objects and fields of a comparison and of an operation in each branch, in JSON. */
const JSON_PARTS_PER_OPERATION = 40;
/** For any request but a transaction. */
const JSON_PARTS_MIN = 256;

/** What to use instead of etcd's unsupported methods, by path prefix. */
const insteadOf: readonly (readonly [string, string])[] = [
  ["/etcdserverpb.Maintenance/Snapshot", "`kv snapshot save FILE` makes a backup"],
  ["/etcdserverpb.Maintenance/Downgrade", "KVCluster has its own versions"],
  ["/etcdserverpb.Cluster/", "`kv members` shows, adds and removes members"],
  ["/etcdserverpb.Auth/", "`kv users` manages users, and policies grant their rights"],
];

function unknownMethod(path: string): GrpcError {
  const instead = insteadOf.find(([start]) => path.startsWith(start))?.[1];
  const advice = instead === undefined ? "" : `. ${instead}`;
  const what = `unknown method: this server has no ${path}`;
  return new GrpcError(statusCodes.unimplemented, `${what}${advice}`);
}

/** Rejecting one request of a stream would end the others, so it waits for its client's rate. */
function pace(messages: Messages, call: Call, identity: Identity): Messages {
  return {
    read: async () => {
      const message = await messages.read();
      if (message !== null) await call.service.clients.pace(identity, message.length);
      return message;
    },
    send: (message) => messages.send(message),
  };
}

/** @throws ApiError LIMIT_REACHED, OVERLOADED, or what the method throws */
function serveStream(
  method: Method,
  messages: CallStream,
  { call, identity }: { readonly call: Call; readonly identity: Identity },
): Promise<void> {
  if (!method.mutates) return method.serve(pace(messages, call, identity), call);
  // It writes a key and then waits for a lock or an election, which doesn't count as in flight.
  const { clients } = call.service;
  clients.leave(clients.enter(identity), 0);
  return method.serve(messages, call);
}

/** Both are null if the method needs no identity. */
interface Identified {
  readonly identity: Identity | null;
  readonly rejection: unknown;
}

function identify(method: Method | undefined, call: Call): Identified {
  try {
    return { identity: method?.isPublic === false ? call.identify() : null, rejection: null };
  } catch (error) {
    return { identity: null, rejection: error };
  }
}

interface Request extends Identified {
  readonly path: string;
  readonly method: Method | undefined;
  readonly origin: Origin;
  readonly needsLeader: boolean;
}

export class GrpcServer {
  readonly #setup: GrpcServerSetup;
  readonly #methods: ReadonlyMap<string, Method>;
  readonly #listener: Listener;
  readonly #shared: Shared;
  readonly #intake: Intake;
  readonly #streamsIntake: Intake;
  /** For public methods, so that unauthenticated clients can't send large messages. */
  readonly #publicIntake: Intake;
  readonly #open: OpenStreams;
  /** Streaming calls, which have no time limit. */
  readonly #streams = new Map<CallStream, Request>();
  readonly #stopMonitor: () => void;
  /** Whether this node has ever been ready. It may have lost its leader since. */
  #hasBegun = false;

  constructor(setup: GrpcServerSetup) {
    const { service, limits } = setup;
    this.#setup = { ...setup, log: limitErrorLines(setup.log) };
    this.#methods = new Map(Object.entries(withReflection(setup.methods)));
    this.#shared = { ...setup };
    this.#intake = {
      messageBytesMax: Math.max(limits.bodyBytesMax, limits.valueBytesMax) + MESSAGE_OVERHEAD_BYTES,
      budget: service.memory,
    };
    this.#streamsIntake = {
      messageBytesMax: 2 * limits.keyBytesMax + STREAM_OVERHEAD_BYTES,
      budget: service.memory,
    };
    this.#publicIntake = {
      messageBytesMax: limits.headerBytesMax,
      budget: service.memory,
    };
    this.#open = new OpenStreams(service.memory);
    this.#stopMonitor = service.freshness.monitor((problem) => {
      // Only a node that has been up to date can become stale. It still serves serializable reads.
      this.#hasBegun = true;
      for (const [messages, request] of this.#streams) this.#reject(problem, messages, request);
    });
    this.#listener = new Listener(setup, {
      headerNames,
      frames: service.scheduler.frames,
      connections: service.connections,
      // As with etcd: clients send a share of their calls to any node that accepts connections.
      acceptsConnections: () => {
        this.#hasBegun ||= service.health.check("/readyz", false).status === 200;
        // Patroni changes nodes only when it can't connect, and a removed etcd member exits.
        return this.#hasBegun && !["removed", "corrupt"].includes(service.facts.phase());
      },
      handle: (stream, origin) => this.#handle(stream, origin),
      handleHttp1: (exchange, origin) => this.#handleJson(exchange, origin),
    });
  }

  /** Starts listening. Resolves with `host:port`, with the assigned port if `port` is 0. */
  listen(host: string, port: number): Promise<string> {
    return this.#listener.listen(host, port);
  }

  /** Stops accepting calls, and aborts those that outlast the shutdown grace period. */
  close(): Promise<void> {
    // Their clients continue at another node.
    this.#stopMonitor();
    for (const one of this.#streams.keys()) {
      one.end(statusCodes.unavailable, "etcdserver: server stopped");
    }
    return this.#listener.close();
  }

  #handle(stream: ServerStream, origin: Origin): CallStream | null {
    const { headers } = stream;
    // Browsers send this type to another site only after a preflight request, which fails.
    if (headers.get("content-type")?.startsWith("application/grpc") !== true) {
      return this.#handleJson(toExchange(stream), origin);
    }
    const path = headers.get(":path") ?? "";
    const method = this.#methods.get(path);
    const { messageBytesMax, budget } = this.#intakeOf(method);
    const intake = { messageBytesMax, budget, tasks: this.#setup.service.scheduler.bodies };
    const messages = new GrpcCall(stream, intake, () => this.#open.close(messages));
    return this.#start(stream, messages, { path, method, origin }) ? messages : null;
  }

  #handleJson(exchange: Exchange, origin: Origin): CallStream {
    const { service, limits } = this.#setup;
    const target = route(exchange.headers, service);
    const method = typeof target === "string" ? this.#methods.get(target) : undefined;
    const operations = method?.mutates ? limits.batchOperationsMax : 0;
    const partsMax = JSON_PARTS_MIN + JSON_PARTS_PER_OPERATION * operations;
    const setup = { ...this.#intakeOf(method), method, partsMax, queue: service.scheduler.bodies };
    const messages = new JsonCall(exchange, setup, () => this.#open.close(messages));
    const isOpen =
      typeof target === "string"
        ? this.#start(exchange, messages, { path: target, method, origin })
        : this.#open.open(messages, exchange.headers);
    if (!isOpen) {
      // The rejection isn't charged to the budget, so its connection can't collect any more.
      origin.connection.drain();
      messages.end(...etcdErrors.tooMany);
    } else if (typeof target !== "string") messages.reply(target);
    return messages;
  }

  /** Authenticates a call and starts its method. Returns false if there's no memory for it. */
  #start(
    stream: Pick<ServerStream, "headers" | "idleMsMax">,
    messages: CallStream,
    { path, method, origin }: Pick<Request, "path" | "method" | "origin">,
  ): boolean {
    const { headers } = stream;
    const isStream = method?.isStream === true;
    const call = new NodeCall(this.#shared, { headers, origin, client: messages, isStream });
    const { identity, rejection } = identify(method, call);
    origin.connection.isAuthenticated ||= identity !== null;
    if (identity !== null) call.service.connections.identified(origin.socket, identity);
    messages.owner = identity;
    call.owner = identity;
    if (!this.#open.open(messages, headers)) return false;
    if (isStream) stream.idleMsMax = Number.POSITIVE_INFINITY;
    const request = { path, method, origin, identity, rejection, needsLeader: call.needsLeader };
    this.#respond(messages, call, request).catch((error: unknown) => {
      this.#setup.log.error({ err: error }, "a gRPC call failed unexpectedly");
      messages.end(statusCodes.internal, "kvcluster: INTERNAL: see the node's log");
    });
    return true;
  }

  #intakeOf(method: Method | undefined): Intake {
    if (method?.isPublic) return this.#publicIntake;
    return method?.isStream && !method.mutates ? this.#streamsIntake : this.#intake;
  }

  async #respond(messages: CallStream, call: NodeCall, request: Request): Promise<void> {
    const { path, method, identity, rejection } = request;
    const startedAt = performance.now();
    const isStream = method?.isStream === true;
    const { clients } = call.service;
    let client: ReturnType<typeof clients.enter> | null = null;
    let code = "OK";
    try {
      if (method === undefined) throw unknownMethod(path);
      if (rejection !== null) throw rejection;
      if (this.#lacksLeader(request)) throw etcdError(etcdErrors.noLeader);
      if (isStream) this.#streams.set(messages, request);
      else client = identity && clients.enter(identity);
      if (isStream && identity !== null) await serveStream(method, messages, { call, identity });
      else await method.serve(messages, call);
      messages.end(statusCodes.ok, "");
    } catch (error) {
      if (messages.destroyed) messages.end(statusCodes.canceled, "");
      else code = this.#reject(error, messages, request);
    } finally {
      if (isStream) this.#streams.delete(messages);
      if (client !== null) clients.leave(client, messages.bytes);
      messages.release();
      call.release();
      this.#setup.metrics.finished({
        method: "POST",
        route: method === undefined ? "unknown" : path,
        status: 200,
        code,
        seconds: (performance.now() - startedAt) / 1000,
      });
    }
  }

  /** Whether the client sent `hasleader` to a node that knows no leader. */
  #lacksLeader({ needsLeader }: Request): boolean {
    return needsLeader && this.#setup.service.freshness.isLeaderless;
  }

  #statusOf(error: ApiError, request: Request): GrpcError {
    const { method, needsLeader } = request;
    if (error.code === "STALENESS_EXCEEDED" && this.#lacksLeader(request)) {
      return etcdError(etcdErrors.noLeader);
    }
    const mutates = method?.mutates === true;
    return method?.isStream && !mutates
      ? toStreamError(error, needsLeader)
      : toGrpcError(error, mutates);
  }

  /** Ends a call that has failed. Returns the code for the metrics. */
  #reject(cause: unknown, messages: CallStream, request: Request): string {
    const { path, method, origin } = request;
    const error = cause instanceof GrpcError ? cause : toApiError(cause, method?.mutates === true);
    const { status, message } = error instanceof ApiError ? this.#statusOf(error, request) : error;
    const code = error instanceof ApiError ? error.code : `GRPC_${status}`;
    if (status === statusCodes.internal) this.#setup.log.error({ err: cause }, `${path} failed`);
    // Clients look for another node only when their connection ends.
    if (servesNothing.has(code)) origin.connection.drain();
    const delay = error instanceof ApiError ? error.extras.delay : undefined;
    if (delay === undefined) messages.end(status, message);
    else void delay.then(() => messages.end(status, message));
    return code;
  }
}
