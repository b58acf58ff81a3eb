/** Reads a call's headers: its credentials, its deadline, and whether it needs a leader. */
import type { LimitsConfig, TimeoutsConfig } from "../../config/index.ts";
import type { Identity } from "../../service/index.ts";
import {
  type AdmittedCall,
  ApiError,
  type CallSource,
  type ClientCertificate,
  type MethodRules,
  type Service,
} from "../../service/index.ts";
import type { Call, Client } from "../rpc/index.ts";
import { GrpcError, statusCodes } from "../rpc/index.ts";
import type { RequestHeaders, ServerStream } from "./http2/index.ts";
import type { Origin } from "./listener.ts";

export const headerNames: ReadonlySet<string> = new Set([
  "content-type",
  "token",
  "authorization",
  "grpc-encoding",
  "grpc-timeout",
  "hasleader",
  // Clients of the JSON gateway send gRPC metadata in headers prefixed with `grpc-metadata-`.
  "grpc-metadata-token",
  "grpc-metadata-hasleader",
  "grpc-metadata-traceparent",
  "grpc-metadata-tracestate",
  "traceparent",
  "tracestate",
  "origin",
  "user-agent",
]);

const unitsMs: Readonly<Record<string, number>> = {
  H: 3_600_000,
  M: 60_000,
  S: 1000,
  m: 1,
  u: 1e-3,
  n: 1e-6,
};

/** Returns the call's timeout in milliseconds, or null if the client sets no deadline. */
function readTimeout(headers: RequestHeaders): number | null {
  const timeout = headers.get("grpc-timeout");
  const found = timeout === undefined ? null : /^(\d{1,8})([HMSmun])$/.exec(timeout);
  return found === null ? null : Number(found[1]) * (unitsMs[found[2] ?? ""] ?? 1);
}

/** Each connection's last token. Reusing that string spares the token cache from rehashing it. */
const bearers = new WeakMap<Origin, ReadonlyMap<string, string>>();
/** Length of the longest token that a connection caches, which bounds its memory. */
const KEPT_TOKEN_CHARS_MAX = 2048;

function toBearer(token: string, origin: Origin): string {
  // Compare tokens with a Map lookup, not `===`, whose timing could reveal another client's token.
  const known = bearers.get(origin)?.get(token);
  if (known !== undefined) return known;
  const authorization = `Bearer ${token}`;
  if (token.length <= KEPT_TOKEN_CHARS_MAX) bearers.set(origin, new Map([[token, authorization]]));
  return authorization;
}

/** Returns a call's credentials. etcd clients send a bare token, others an HTTP bearer token. */
function authorizationOf(headers: RequestHeaders, origin: Origin): string | undefined {
  const token = headers.get("token") ?? headers.get("grpc-metadata-token");
  if (token) return toBearer(token, origin);
  const authorization = headers.get("authorization");
  if (authorization === undefined || /^bearer /i.test(authorization)) return authorization;
  return `Bearer ${authorization}`;
}

/** A call on etcd's port, as admission control sees it. */
export class StreamSource implements CallSource {
  readonly name: string;
  readonly authorization: string | undefined;
  readonly certificate: ClientCertificate | null;
  readonly peer: Origin["peer"];
  readonly #stream: Pick<ServerStream, "headers" | "abort">;
  readonly #timeouts: TimeoutsConfig;
  readonly #origin: Origin;

  constructor(
    { name, origin }: { readonly name: string; readonly origin: Origin },
    stream: Pick<ServerStream, "headers" | "abort">,
    timeouts: TimeoutsConfig,
  ) {
    this.#timeouts = timeouts;
    this.name = name;
    this.authorization = authorizationOf(stream.headers, origin);
    this.certificate = origin.certificate;
    this.peer = origin.peer;
    this.#stream = stream;
    this.#origin = origin;
  }

  rejectCertificate(error: unknown): unknown {
    if (!(error instanceof ApiError && error.code === "TOKEN_EXPIRED")) return error;
    // Make the client reconnect, since it presents a new certificate only on a new connection.
    this.#origin.connection.drain();
    const detail = "kvcluster: the client's certificate has expired";
    return new GrpcError(statusCodes.unavailable, detail);
  }

  identified(identity: Identity): void {
    this.#origin.identified(identity);
  }

  timeoutMs(): number {
    const { requestMaxMs } = this.#timeouts;
    return Math.min(readTimeout(this.#stream.headers) ?? requestMaxMs, requestMaxMs);
  }

  traceHeader(name: string): string | undefined {
    const { headers } = this.#stream;
    return headers.get(name) ?? headers.get(`grpc-metadata-${name}`);
  }

  evict(): void {
    this.#stream.abort();
  }
}

/** What all calls of a server share. */
export interface Shared {
  readonly service: Service;
  readonly limits: LimitsConfig;
  readonly timeouts: TimeoutsConfig;
}

interface Request {
  readonly headers: RequestHeaders;
  readonly peer: Origin["peer"];
  readonly rules: MethodRules;
  readonly client: Client & { readonly admitted: AdmittedCall };
}

/** Builds the `Call` object that is passed to a method. */
export function toCall({ service, limits, timeouts }: Shared, request: Request): Call {
  const { headers, peer, rules, client } = request;
  const { requestDefaultMs, requestMaxMs } = timeouts;
  // Each request within a long-lived stream gets the default timeout, not the stream's deadline.
  const askedMs = rules.isOpenEnded ? null : readTimeout(headers);
  const timeoutMs = Math.max(1, Math.min(askedMs ?? requestDefaultMs, requestMaxMs));
  return {
    service,
    limits,
    peer,
    client,
    admitted: client.admitted,
    needsLeader: (headers.get("hasleader") ?? headers.get("grpc-metadata-hasleader")) === "true",
    timeoutMs,
    timeoutStart: rules.isOpenEnded ? "step" : askedMs === null ? "request" : "call",
    longTimeoutMs: askedMs === null ? requestMaxMs : timeoutMs,
  };
}
