/**
 * A small client of etcd's API, for `kv copy-etcd`. All of its calls can be repeated, so a call
 * moves on to the next endpoint until it has a response.
 */
import { once } from "node:events";
import { type ClientHttp2Session, type ClientHttp2Stream, connect } from "node:http2";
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

/** How long a call is tried: an election takes seconds, a wrong address never works. */
const RETRY_MS = 60_000;
const FIRST_CALL_RETRY_MS = 2_000;
const RETRY_PAUSE_MS = 250;
const CALL_MS_MAX = 20_000;
const CONNECT_MS_MAX = 5_000;
/** etcd allows no more than one each five seconds. */
const PING_MS = 10_000;
/** Bytes that a server may send ahead. */
const WINDOW_BYTES = 4 * 1024 * 1024;
const PREFIX_BYTES = 5;
/** Longer answers are cut off. The longest value of a KVCluster fits. */
const MESSAGE_BYTES_MAX = 72 * 1024 * 1024;

const STATUS_CANCELED = 1;
const STATUS_UNKNOWN = 2;
const STATUS_DEADLINE_EXCEEDED = 4;
const STATUS_RESOURCE_EXHAUSTED = 8;
const STATUS_UNAVAILABLE = 14;

/** The server gave up, not the client, which sends no deadline. */
const PASSING: ReadonlySet<number> = new Set([
  STATUS_CANCELED,
  STATUS_UNKNOWN,
  STATUS_DEADLINE_EXCEEDED,
  STATUS_UNAVAILABLE,
]);
/** Tokens of etcd end after 5 minutes without a call, and when users or roles change. */
const SIGNED_OUT = /invalid auth token|revision of auth store is old|user name is empty/;

/** A response that isn't one: gRPC's status, and the server's text. */
export class EtcdError extends Error {
  override readonly name = "EtcdError";
  readonly status: number;

  constructor(status: number, message: string, options?: ErrorOptions) {
    super(message, options);
    this.status = status;
  }

  get isCompacted(): boolean {
    return this.message.includes("required revision has been compacted");
  }

  get isWithoutLease(): boolean {
    return this.message.includes("requested lease not found");
  }

  get isSignedOut(): boolean {
    return SIGNED_OUT.test(this.message);
  }

  get isOverloaded(): boolean {
    return this.message.includes("too many requests");
  }

  /** The response would be too long: ask for less. */
  get isTooLong(): boolean {
    return this.status === STATUS_RESOURCE_EXHAUSTED && !this.isOverloaded;
  }
}

export interface EtcdClientOptions {
  /** Tried one after the other. */
  readonly endpoints: readonly string[];
  readonly tls: TlsSettings;
  /** Sent with each call. */
  readonly getToken?: () => Promise<string | null>;
  /** Instead of a token: the client signs in with it. */
  readonly user?: { readonly name: string; readonly password: string };
}

type Codecs<Request, Answer> = readonly [Message<Request>, Message<Answer>];

function frame(message: Uint8Array): Buffer {
  const prefix = Buffer.alloc(PREFIX_BYTES);
  prefix.writeUInt32BE(message.length, 1);
  return Buffer.concat([prefix, message]);
}

/** The messages of a body. @throws EtcdError for one that is too long */
async function* readMessages(stream: ClientHttp2Stream): AsyncGenerator<Buffer, void, void> {
  let pieces: Buffer[] = [];
  let bytes = 0;
  let wanted = PREFIX_BYTES;
  for await (const received of stream) {
    const piece: Buffer = received;
    pieces.push(piece);
    bytes += piece.length;
    while (bytes >= wanted) {
      const all = Buffer.concat(pieces);
      const end = PREFIX_BYTES + all.readUInt32BE(1);
      if (end > MESSAGE_BYTES_MAX) {
        throw new EtcdError(STATUS_RESOURCE_EXHAUSTED, `the response has ${end} bytes`);
      }
      pieces = [all];
      wanted = end;
      if (bytes < end) break;
      yield all.subarray(PREFIX_BYTES, end);
      pieces = [all.subarray(end)];
      bytes -= end;
      wanted = PREFIX_BYTES;
    }
  }
}

/** Settles when a call has ended. @throws EtcdError unless it succeeded */
async function settle(stream: ClientHttp2Stream): Promise<void> {
  let found: Record<string, unknown> = {};
  const take = (headers: object): void => {
    found = { ...found, ...headers };
  };
  stream.on("response", take).on("trailers", take);
  await once(stream, "close");
  const status = Number(found["grpc-status"] ?? STATUS_UNAVAILABLE);
  if (status === 0) return;
  const text = String(found["grpc-message"] ?? "the connection was lost");
  throw new EtcdError(status, decodeURIComponent(text));
}

/** A quiet watch would never notice that the network is cut. */
function checkAlive({ session }: ClientHttp2Stream): void {
  const timer = setTimeout(() => session?.destroy(), PING_MS / 2);
  session?.ping(() => clearTimeout(timer));
}

/** Another endpoint, or the same one a little later, may do better. */
function isPassing(error: unknown): boolean {
  return !(error instanceof EtcdError) || PASSING.has(error.status) || error.isOverloaded;
}

async function openSession(
  endpoint: string,
  tls: TlsSettings,
  closed: AbortSignal,
): Promise<ClientHttp2Session> {
  const session = connect(endpoint, {
    ...tls,
    rejectUnauthorized: true,
    settings: { enablePush: false, initialWindowSize: WINDOW_BYTES },
  });
  session.on("error", () => undefined);
  const late = AbortSignal.timeout(CONNECT_MS_MAX);
  try {
    await once(session, "connect", { signal: AbortSignal.any([late, closed]) });
  } catch (error) {
    session.destroy();
    throw late.aborted ? new Error("it didn't respond", { cause: error }) : error;
  }
  session.setLocalWindowSize(WINDOW_BYTES);
  return session;
}

export class EtcdClient {
  readonly #options: EtcdClientOptions;
  readonly #closed = new AbortController();
  /** How many endpoints were left. */
  #left = 0;
  /** All calls share it. */
  #session: Promise<ClientHttp2Session> | null = null;
  #token: string | null = null;
  #hasWorked = false;

  constructor(options: EtcdClientOptions) {
    this.#options = options;
  }

  /** One request, one response. @throws EtcdError */
  async call<Request, Answer>(
    method: string,
    codecs: Codecs<Request, Answer>,
    request: Request,
  ): Promise<Answer> {
    const { endpoints, user } = this.#options;
    const endMs = performance.now() + (this.#hasWorked ? RETRY_MS : FIRST_CALL_RETRY_MS);
    for (let tries = 1; ; tries += 1) {
      const left = this.#left;
      try {
        return await this.#ask(method, codecs, request);
      } catch (error) {
        this.#closed.signal.throwIfAborted();
        const isSignedOut = user !== undefined && error instanceof EtcdError && error.isSignedOut;
        const isOver = tries >= endpoints.length && performance.now() > endMs;
        if (isOver || !(isSignedOut || isPassing(error))) throw this.#explain(method, error);
        if (isSignedOut) this.#token = null;
        else this.#leave(left);
        await pause(RETRY_PAUSE_MS, this.#closed.signal);
      }
    }
  }

  /**
   * Changes until the signal fires or the connection is lost. The caller then goes on after the
   * last one.
   * @throws EtcdError unless another try may do better
   */
  async *watch(
    request: WatchCreateRequest,
    signal: AbortSignal,
  ): AsyncGenerator<WatchResponse, void, void> {
    const method = "etcdserverpb.Watch/Watch";
    const left = this.#left;
    try {
      const stream = await this.#open(method, AbortSignal.any([signal, this.#closed.signal]));
      const settled = settle(stream);
      settled.catch(() => undefined);
      const pings = setInterval(() => checkAlive(stream), PING_MS);
      try {
        const union = { $case: "createRequest", value: request } as const;
        stream.write(frame(WatchRequest.encode({ requestUnion: union })));
        for await (const message of readMessages(stream)) {
          const response = WatchResponse.decode(message);
          // The next connection signs in again.
          if (response.canceled && SIGNED_OUT.test(response.cancelReason)) break;
          yield response;
        }
      } finally {
        clearInterval(pings);
        stream.close();
      }
      await settled;
    } catch (error) {
      if (signal.aborted) return;
      if (!isPassing(error)) throw this.#explain(method, error);
    }
    this.#leave(left);
  }

  close(): void {
    this.#closed.abort(new Error("the copy was stopped: run the command again to continue"));
    this.#leave(this.#left);
  }

  async #ask<Request, Answer>(
    method: string,
    [requests, responses]: Codecs<Request, Answer>,
    request: Request,
  ): Promise<Answer> {
    const stream = await this.#open(method, AbortSignal.timeout(CALL_MS_MAX));
    const settled = settle(stream);
    // What can't be read is the first reason to fail.
    settled.catch(() => undefined);
    stream.end(frame(requests.encode(request)));
    let response: Answer | null = null;
    for await (const message of readMessages(stream)) response = responses.decode(message);
    await settled;
    if (response === null) throw new EtcdError(STATUS_UNAVAILABLE, "there was no response");
    this.#hasWorked = true;
    return response;
  }

  async #open(method: string, signal: AbortSignal): Promise<ClientHttp2Stream> {
    const session = await this.#connect();
    const token = await this.#getToken(method);
    const headers = {
      ":method": "POST",
      ":path": `/${method}`,
      "content-type": "application/grpc",
      te: "trailers",
      ...(token === null ? {} : { token }),
    };
    const stream = session.request(headers, { signal });
    // What went wrong is in how the stream ends, or in what reads it.
    stream.on("error", () => undefined);
    return stream;
  }

  async #getToken(method: string): Promise<string | null> {
    const { user, getToken } = this.#options;
    if (getToken !== undefined) return await getToken();
    const isSigningIn = method.endsWith("/Authenticate");
    if (user === undefined || isSigningIn) return null;
    this.#token ??= await this.#signIn(user);
    return this.#token;
  }

  async #signIn(user: { readonly name: string; readonly password: string }): Promise<string> {
    const codecs = [AuthenticateRequest, AuthenticateResponse] as const;
    return (await this.#ask("etcdserverpb.Auth/Authenticate", codecs, user)).token;
  }

  async #connect(): Promise<ClientHttp2Session> {
    this.#closed.signal.throwIfAborted();
    this.#session ??= openSession(this.#endpoint, this.#options.tls, this.#closed.signal);
    const opened = this.#session;
    const session = await opened;
    if (!session.closed && !session.destroyed) return session;
    // The server takes no more calls on it, but a watch may go on there.
    if (this.#session === opened) this.#session = null;
    return await this.#connect();
  }

  get #endpoint(): string {
    const { endpoints } = this.#options;
    return endpoints[this.#left % endpoints.length] ?? "";
  }

  /** @param left as it was when a call began: another one that failed may have been quicker */
  #leave(left: number): void {
    if (left !== this.#left) return;
    this.#left += 1;
    this.#session?.then(
      (session) => session.destroy(),
      () => undefined,
    );
    this.#session = null;
    this.#token = null;
  }

  #explain(method: string, error: unknown): Error {
    const call = method.slice(method.lastIndexOf("/") + 1);
    const text = error instanceof Error ? error.message : String(error);
    const status = error instanceof EtcdError ? error.status : STATUS_UNAVAILABLE;
    return new EtcdError(status, `${call} at ${this.#endpoint}: ${text}`, { cause: error });
  }
}
