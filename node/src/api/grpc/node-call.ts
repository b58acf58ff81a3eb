/** A call as its method sees it: the caller, the deadline and the memory of its response. */
import { timingSafeEqual } from "node:crypto";
import type { LimitsConfig, TimeoutsConfig } from "../../config/index.ts";
import { ApiError, type Identity, type MemoryClient, type Service } from "../../service/index.ts";
import type { Call, Client } from "../rpc/index.ts";
import { GrpcError, statusCodes } from "../rpc/index.ts";
import type { RequestHeaders } from "./http2/index.ts";
import type { Origin } from "./listener.ts";

export const headerNames: ReadonlySet<string> = new Set([
  "content-type",
  "token",
  "authorization",
  "grpc-encoding",
  "grpc-timeout",
  "hasleader",
  // For the JSON gateway.
  "grpc-metadata-token",
  "grpc-metadata-hasleader",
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

/** Milliseconds from now, or null if the client names no deadline. */
function readTimeout(headers: RequestHeaders): number | null {
  const timeout = headers.get("grpc-timeout");
  const found = timeout === undefined ? null : /^(\d{1,8})([HMSmun])$/.exec(timeout);
  return found === null ? null : Number(found[1]) * (unitsMs[found[2] ?? ""] ?? 1);
}

/** Each connection's last token. The token cache finds the same string without hashing it. */
const bearers = new WeakMap<Origin, ReadonlyMap<string, string>>();

function toBearer(token: string, origin: Origin): string {
  // A Map compares hashes first, so its timing doesn't reveal a prefix of another client's token.
  const known = bearers.get(origin)?.get(token);
  if (known !== undefined) return known;
  const authorization = `Bearer ${token}`;
  if (origin.connection.isAuthenticated) bearers.set(origin, new Map([[token, authorization]]));
  return authorization;
}

/** Clients of etcd send a bare token. Others send it as HTTP clients do. */
function authorizationOf(headers: RequestHeaders, origin: Origin): string | undefined {
  const token = headers.get("token") ?? headers.get("grpc-metadata-token");
  if (token) return toBearer(token, origin);
  const authorization = headers.get("authorization");
  if (authorization === undefined || /^bearer /i.test(authorization)) return authorization;
  return `Bearer ${authorization}`;
}

/** What all calls of a server share. */
export interface Shared extends Pick<Call, "service" | "limits"> {
  readonly timeouts: TimeoutsConfig;
}

interface Request {
  readonly headers: RequestHeaders;
  readonly origin: Origin;
  readonly client: Client;
  /** Its deadline is for the whole stream, not for each of its requests. */
  readonly isStream: boolean;
}

/**
 * The latest login on each gRPC connection. Its token doesn't expire on that connection, which has
 * presented the password. python-etcd3 logs in only once, and etcd's default tokens last while
 * they're in use (server/auth/simple_token.go).
 */
const logins = new WeakMap<
  object,
  { readonly authorization: Buffer; readonly identity: Identity }
>();

export class NodeCall implements Call {
  readonly service: Service;
  readonly limits: LimitsConfig;
  readonly peer: Call["peer"];
  readonly client: Client;
  readonly needsLeader: boolean;
  readonly deadlineMs: number;
  readonly longDeadlineMs: number;
  readonly #origin: Origin;
  readonly #authorization: string | undefined;
  readonly #isGrpc: boolean;
  /** Set by the server once it has authenticated the call. */
  owner: MemoryClient = null;
  #heldBytes = 0;

  constructor(shared: Shared, { headers, origin, client, isStream }: Request) {
    const { requestDefaultMs, requestMaxMs } = shared.timeouts;
    const askedMs = isStream ? null : readTimeout(headers);
    this.service = shared.service;
    this.limits = shared.limits;
    this.peer = origin.peer;
    this.client = client;
    this.needsLeader =
      (headers.get("hasleader") ?? headers.get("grpc-metadata-hasleader")) === "true";
    this.deadlineMs = Math.max(1, Math.min(askedMs ?? requestDefaultMs, requestMaxMs));
    this.longDeadlineMs = askedMs === null ? requestMaxMs : this.deadlineMs;
    this.#origin = origin;
    this.#authorization = authorizationOf(headers, origin);
    this.#isGrpc = headers.get("content-type")?.startsWith("application/grpc") === true;
  }

  identify(): Identity {
    const { gate } = this.service;
    const { certificate } = this.#origin;
    if (this.#authorization !== undefined || certificate === null) {
      return (
        gate.resume(this.owner ?? this.#findLogin(), this.peer) ??
        gate.authenticate(this.#authorization, null, this.peer)
      );
    }
    try {
      return gate.authenticateCertificate(certificate, this.peer);
    } catch (error) {
      if (!(error instanceof ApiError && error.code === "TOKEN_EXPIRED")) throw error;
      // Clients present a new certificate only when they reconnect, which they avoid.
      this.#origin.connection.drain();
      const detail = "kvcluster: the client's certificate has expired";
      throw new GrpcError(statusCodes.unavailable, detail);
    }
  }

  loggedIn(token: string, identity: Identity): void {
    if (!this.#isGrpc) return;
    const { connection } = this.#origin;
    connection.isAuthenticated = true;
    logins.set(connection, { authorization: Buffer.from(`Bearer ${token}`), identity });
  }

  #findLogin(): Identity | null {
    const login = logins.get(this.#origin.connection);
    if (login === undefined) return null;
    const sent = Buffer.from(this.#authorization ?? "");
    const { authorization, identity } = login;
    return sent.length === authorization.length && timingSafeEqual(sent, authorization)
      ? identity
      : null;
  }

  hold(bytes: number): void {
    this.service.memory.responses.reserve(this.owner, bytes, this.#heldBytes);
    this.#heldBytes += bytes;
  }

  release(bytes: number = this.#heldBytes): void {
    if (bytes === 0) return;
    this.service.memory.responses.release(this.owner, bytes);
    this.#heldBytes -= bytes;
  }
}
