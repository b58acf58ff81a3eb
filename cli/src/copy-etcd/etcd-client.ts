/**
 * A client of etcd's gRPC API for `kv copy-etcd`. All of its calls are idempotent, so a failed call
 * is retried on the next endpoint.
 */
import { isIP } from "node:net";
import { checkServerIdentity, createSecureContext } from "node:tls";
import {
  Client,
  type ClientOptions,
  connectivityState,
  credentials,
  Metadata,
  status,
} from "@grpc/grpc-js";
import type { TlsSettings } from "@kvcluster/client";
import { pause } from "@kvcluster/client/internal";
import {
  AuthenticateRequest,
  AuthenticateResponse,
  type Message,
  type WatchCreateRequest,
  WatchRequest,
  WatchResponse,
} from "@kvcluster/protocol/etcd";

/** How long a call is retried. An election takes seconds, but a wrong address never works. */
const RETRY_MS = 60_000;
const FIRST_CALL_RETRY_MS = 2_000;
const RETRY_PAUSE_MS = 250;
const CALL_MS_MAX = 20_000;
const CONNECT_MS_MAX = 5_000;
const CONCURRENT_CALLS_MAX = 32;
const WATCH_METHOD = "etcdserverpb.Watch/Watch";

const channelOptions: ClientOptions = {
  // The message limit fits the largest value that a KVCluster accepts.
  "grpc.max_receive_message_length": 72 * 1024 * 1024,
  "grpc-node.flow_control_window": 4 * 1024 * 1024,
  // Without pings, an idle watch wouldn't notice a network partition. etcd allows one every 5 s.
  "grpc.keepalive_time_ms": 10_000,
  "grpc.keepalive_timeout_ms": 5_000,
  // Turns off gRPC's retries, because `EtcdClient` retries by itself on a new connection.
  "grpc.enable_retries": 0,
  "grpc.use_local_subchannel_pool": 1,
  // Ignore DNS service configs and $http_proxy, so they can't redirect data or credentials.
  "grpc.service_config_disable_resolution": 1,
  "grpc.enable_http_proxy": 0,
  // Turns off channelz, gRPC's debugging service, because the bundle omits a package it needs.
  "grpc.enable_channelz": 0,
};

/** The gRPC statuses that are retried: the connection broke, or the server gave up. */
const TRANSIENT: ReadonlySet<status> = new Set([
  status.CANCELLED,
  status.UNKNOWN,
  status.DEADLINE_EXCEEDED,
  status.UNAVAILABLE,
]);
/** Matches the INTERNAL errors with which grpc-js reports that a stream was reset. */
const STREAM_RESET = /RST_STREAM|Write error/;
/** etcd's tokens expire after 5 minutes without a call, and when users or roles change. */
const TOKEN_EXPIRED = /invalid auth token|revision of auth store is old|user name is empty/;

/** A failed call, with its gRPC status and the server's message. */
export class EtcdError extends Error {
  override readonly name = "EtcdError";
  readonly status: status;

  constructor(code: status, message: string, options?: ErrorOptions) {
    super(message, options);
    this.status = code;
  }

  get isCompacted(): boolean {
    return this.message.includes("required revision has been compacted");
  }

  /** Whether an import was rejected because the store is sharded. */
  get isSharded(): boolean {
    return this.message.includes("IMPORT_SHARDED");
  }

  get isWithoutLease(): boolean {
    return this.message.includes("requested lease not found");
  }

  get isTokenExpired(): boolean {
    return TOKEN_EXPIRED.test(this.message);
  }

  get isOverloaded(): boolean {
    return this.message.includes("too many requests");
  }

  /** Whether the response would be too large, so that the caller should request less. */
  get isTooLong(): boolean {
    return this.status === status.RESOURCE_EXHAUSTED && !this.isOverloaded;
  }
}

export interface EtcdClientOptions {
  /** The URLs of the endpoints, which are tried in order. */
  readonly endpoints: readonly string[];
  readonly tls: TlsSettings;
  /** Returns the token that is sent with each call. */
  readonly getToken?: () => Promise<string | null>;
  /** An etcd user to authenticate as, instead of a token. */
  readonly user?: { readonly name: string; readonly password: string };
}

interface WatchOptions {
  readonly signal: AbortSignal;
  /** How often the watch's progress is requested. */
  readonly progressMs: number;
}

/** Makes a call for each item, a few at a time. */
export async function mapCalls<T, R>(
  items: readonly T[],
  call: (item: T) => Promise<R>,
): Promise<readonly R[]> {
  const results: R[] = [];
  for (let at = 0; at < items.length; at += CONCURRENT_CALLS_MAX) {
    results.push(...(await Promise.all(items.slice(at, at + CONCURRENT_CALLS_MAX).map(call))));
  }
  return results;
}

type Codecs<Request, Response> = readonly [Message<Request>, Message<Response>];

function serializerOf<T>(codec: Message<T>): (message: T) => Buffer {
  return (message) => {
    const { buffer, byteOffset, byteLength } = codec.encode(message);
    return Buffer.from(buffer, byteOffset, byteLength);
  };
}

/** Converts an error of grpc-js, and returns any other error as it is. */
function fromGrpc(error: unknown): unknown {
  const { code, details } = Object(error);
  if (typeof code !== "number" || typeof details !== "string") return error;
  const isReset = code === status.INTERNAL && STREAM_RESET.test(details);
  const message = details.replace(/\. Resolution note: $/, "");
  return new EtcdError(isReset ? status.UNAVAILABLE : code, message, { cause: error });
}

/** Reports whether a retry may succeed after this error. */
function isTransient(error: unknown): boolean {
  if (!(error instanceof EtcdError)) return true;
  // Also retry if a node lacks the current encryption key, as it may during a key rotation.
  const isRotating = error.message.includes("SEALING_KEY_MISSING");
  return TRANSIENT.has(error.status) || error.isOverloaded || isRotating;
}

function createGrpcClient(endpoint: string, tls: TlsSettings): Client {
  const { protocol, hostname, port } = new URL(endpoint);
  const isSecure = protocol === "https:";
  const authority = `${hostname}:${port || (isSecure ? 443 : 80)}`;
  const target = `dns:${authority}`;
  if (!isSecure) return new Client(target, credentials.createInsecure(), channelOptions);
  const host = hostname.replace(/^\[|\]$/g, "");
  const secure = credentials.createFromSecureContext(createSecureContext(tls), {
    rejectUnauthorized: true,
    checkServerIdentity: (_serverName, certificate) => checkServerIdentity(host, certificate),
  });
  // grpc-js would send an IP address as the server name, which RFC 6066 forbids and Node 26
  // rejects. The certificate is still checked against the address.
  const forAddress = {
    "grpc.ssl_target_name_override": "unnamed.invalid",
    "grpc.default_authority": authority,
  };
  return new Client(target, secure, { ...channelOptions, ...(isIP(host) === 0 ? {} : forAddress) });
}

/** A gRPC channel to one endpoint. Closing it also cancels its calls, which grpc-js doesn't do. */
class Connection {
  readonly #client: Client;
  readonly #calls = new Set<{ cancel(): void }>();
  readonly #connectTimer: NodeJS.Timeout;

  constructor(endpoint: string, tls: TlsSettings) {
    this.#client = createGrpcClient(endpoint, tls);
    this.#connectTimer = setTimeout(() => {
      const state = this.#client.getChannel().getConnectivityState(false);
      if (state === connectivityState.CONNECTING) this.#cancelCalls();
    }, CONNECT_MS_MAX).unref();
  }

  /** Makes a unary call. It sends no deadline, so the server applies its own, shorter one. */
  call<Request, Response>(
    method: string,
    [requests, responses]: Codecs<Request, Response>,
    { request, metadata }: { readonly request: Request; readonly metadata: Metadata },
  ): Promise<Response> {
    return new Promise((resolve, reject) => {
      const call = this.#client.makeUnaryRequest(
        `/${method}`,
        serializerOf(requests),
        (bytes) => responses.decode(bytes),
        request,
        metadata,
        (error, response) => {
          clearTimeout(timer);
          this.#calls.delete(call);
          if (response !== undefined) resolve(response);
          else if (error?.details !== "Cancelled on client") reject(fromGrpc(error));
          else reject(new EtcdError(status.UNAVAILABLE, "no response", { cause: error }));
        },
      );
      const timer = setTimeout(() => call.cancel(), CALL_MS_MAX);
      this.#calls.add(call);
    });
  }

  async *watch(
    request: WatchCreateRequest,
    metadata: Metadata,
    { signal, progressMs }: WatchOptions,
  ): AsyncGenerator<WatchResponse, void, void> {
    signal.throwIfAborted();
    const call = this.#client.makeBidiStreamRequest(
      `/${WATCH_METHOD}`,
      serializerOf(WatchRequest),
      (bytes) => WatchResponse.decode(bytes),
      metadata,
    );
    const cancel = (): void => call.cancel();
    // Ignore the error that gRPC emits when the watch is canceled, even after reading has ended.
    call.on("error", () => undefined);
    signal.addEventListener("abort", cancel, { once: true });
    this.#calls.add(call);
    let isWaiting = false;
    const timer = setInterval(() => {
      if (isWaiting) call.write({ requestUnion: { $case: "progressRequest", value: {} } });
    }, progressMs);
    try {
      call.write({ requestUnion: { $case: "createRequest", value: request } });
      for await (const response of call) {
        isWaiting = false;
        yield response;
        isWaiting = true;
      }
    } catch (error) {
      throw fromGrpc(error);
    } finally {
      clearInterval(timer);
      signal.removeEventListener("abort", cancel);
      this.#calls.delete(call);
      cancel();
    }
  }

  close(): void {
    clearTimeout(this.#connectTimer);
    this.#cancelCalls();
    this.#client.close();
  }

  #cancelCalls(): void {
    for (const call of this.#calls) call.cancel();
  }
}

export class EtcdClient {
  readonly #options: EtcdClientOptions;
  readonly #closed = new AbortController();
  /** How often the client has moved to the next endpoint. */
  #failovers = 0;
  #connection: Connection | null = null;
  #token: string | null = null;
  #hasSucceeded = false;

  constructor(options: EtcdClientOptions) {
    this.#options = options;
  }

  /**
   * Makes a call with one request and one response, and retries transient errors for a minute.
   * @param method Such as `etcdserverpb.KV/Range`.
   * @throws EtcdError
   */
  async call<Request, Response>(
    method: string,
    codecs: Codecs<Request, Response>,
    request: Request,
  ): Promise<Response> {
    const { endpoints, user } = this.#options;
    const endMs = performance.now() + (this.#hasSucceeded ? RETRY_MS : FIRST_CALL_RETRY_MS);
    for (let attempts = 1; ; attempts += 1) {
      const failovers = this.#failovers;
      try {
        const metadata = await this.#authenticate();
        const response = await this.#connect().call(method, codecs, { request, metadata });
        this.#hasSucceeded = true;
        return response;
      } catch (error) {
        this.#closed.signal.throwIfAborted();
        const isExpired = user !== undefined && error instanceof EtcdError && error.isTokenExpired;
        const isOver = attempts >= endpoints.length && performance.now() > endMs;
        if (isOver || !(isExpired || isTransient(error))) throw this.#explain(method, error);
        if (isExpired) this.#token = null;
        else this.#failOver(failovers);
        await pause(RETRY_PAUSE_MS, this.#closed.signal);
      }
    }
  }

  /**
   * Yields changes until the signal fires or the connection is lost. The caller then resumes after
   * the last revision that it received.
   * @throws EtcdError unless the error is transient
   */
  async *watch(
    request: WatchCreateRequest,
    options: WatchOptions,
  ): AsyncGenerator<WatchResponse, void, void> {
    const failovers = this.#failovers;
    try {
      const metadata = await this.#authenticate();
      // With this header, a member that has lost its leader ends the watch instead of stalling.
      metadata.set("hasleader", "true");
      for await (const response of this.#connect().watch(request, metadata, options)) {
        // Ends the watch if its token has expired. The next connection authenticates again.
        if (response.canceled && TOKEN_EXPIRED.test(response.cancelReason)) break;
        yield response;
      }
    } catch (error) {
      if (options.signal.aborted) return;
      if (!isTransient(error)) throw this.#explain(WATCH_METHOD, error);
    }
    this.#failOver(failovers);
  }

  close(): void {
    this.#closed.abort(new Error("the copy was stopped: run the command again to continue"));
    this.#failOver(this.#failovers);
  }

  /** Returns the gRPC metadata that authenticates a call. */
  async #authenticate(): Promise<Metadata> {
    const token = await this.#getToken();
    const metadata = new Metadata();
    if (token === null) return metadata;
    // Validates the token here, because grpc-js would quote an invalid one in its error.
    if (!/^[ -~]*$/.test(token)) {
      throw new EtcdError(status.UNAUTHENTICATED, "the token contains invalid characters");
    }
    metadata.set("token", token);
    return metadata;
  }

  async #getToken(): Promise<string | null> {
    const { user, getToken } = this.#options;
    if (getToken !== undefined) return await getToken();
    if (user === undefined || this.#token !== null) return this.#token;
    const { token } = await this.#connect().call(
      "etcdserverpb.Auth/Authenticate",
      [AuthenticateRequest, AuthenticateResponse],
      { request: user, metadata: new Metadata() },
    );
    this.#hasSucceeded = true;
    this.#token = token;
    return token;
  }

  #connect(): Connection {
    this.#closed.signal.throwIfAborted();
    this.#connection ??= new Connection(this.#endpoint, this.#options.tls);
    return this.#connection;
  }

  get #endpoint(): string {
    const { endpoints } = this.#options;
    return endpoints[this.#failovers % endpoints.length] ?? "";
  }

  /** Moves to the next endpoint, unless a concurrent call has already failed over. */
  #failOver(failovers: number): void {
    if (failovers !== this.#failovers) return;
    this.#failovers += 1;
    this.#connection?.close();
    this.#connection = null;
    this.#token = null;
  }

  #explain(method: string, error: unknown): Error {
    const call = method.slice(method.lastIndexOf("/") + 1);
    const text = error instanceof Error ? error.message : String(error);
    const code = error instanceof EtcdError ? error.status : status.UNAVAILABLE;
    return new EtcdError(code, `${call} at ${this.#endpoint}: ${text}`, { cause: error });
  }
}
