/** What a route is: it reads a request, makes one call of the service, and formats the response. */
import type { IncomingHttpHeaders, ServerResponse } from "node:http";
import type { JsonSchema, Verb } from "@kvcluster/protocol";
import type { LimitsConfig } from "../../config/index.ts";
import type { Caller, Service } from "../../service/index.ts";
import type { Query } from "./request/query.ts";

/** A request whose body is complete. */
export interface Call {
  readonly caller: Caller;
  /** Checks the token or certificate again, for calls that last. @throws ApiError */
  readonly identify: () => Caller["identity"];
  readonly service: Service;
  readonly limits: LimitsConfig;
  readonly headers: IncomingHttpHeaders;
  /** The path after `/v1/kv/` or `/console/`, percent-encoded; null on other routes. */
  readonly key: string | null;
  /** Path parameters, decoded. */
  readonly params: Readonly<Record<string, string>>;
  readonly query: Query;
  /** Empty when there was none. */
  readonly body: Uint8Array;
}

/** A response that is sent in one piece. */
export interface PlainResponse {
  readonly type: "plain";
  readonly status: number;
  /** Name, value, name, value, … beside those that every response has. */
  readonly headers: readonly string[];
  readonly body: string | Uint8Array;
}

/** A long response, in pieces that were made one by one. */
export interface PiecesResponse {
  readonly type: "pieces";
  readonly headers: readonly string[];
  readonly pieces: readonly Uint8Array[];
}

/** A response of unknown length. */
export interface StreamResponse {
  readonly type: "stream";
  readonly headers: readonly string[];
  /** Writes the body with back-pressure and ends it; resolves when done or the client is gone. */
  readonly write: (response: ServerResponse) => Promise<void>;
}

export type Response = PlainResponse | PiecesResponse | StreamResponse;

export type Method = "GET" | "HEAD" | "PUT" | "POST" | "PATCH" | "DELETE";

/** A query parameter or header as the OpenAPI document shows it. */
export interface ParameterDoc {
  readonly name: string;
  readonly in: "query" | "header" | "path";
  readonly description: string;
  readonly type: "string" | "integer" | "boolean";
}

/** What the OpenAPI document says of a route. */
export interface RouteDoc {
  readonly summary: string;
  readonly parameters?: readonly ParameterDoc[];
  readonly requestBody?: JsonSchema<unknown> | "bytes";
  /** Status → what it carries. Errors are added from the table for all routes. */
  readonly responses: Readonly<Record<number, JsonSchema<unknown> | "bytes" | "text" | "none">>;
}

/** A request header that decides whether the request does anything (RFC 9110 §13.1). */
export type ConditionHeader = "if-match" | "if-none-match" | "idempotency-key";

export interface Route {
  readonly method: Method;
  /** As OpenAPI writes it: `/v1/cluster/members/{id}`. */
  readonly path: string;
  /**
   * `public`: no token. `token`: what the request needs depends on its body. Else the verb that it
   * needs: whoever has it on no key at all is rejected before the body is read.
   */
  readonly access: Verb | "token" | "public";
  readonly body: "none" | "value" | "json";
  /** Changes data or membership: an unexpected failure leaves the outcome unknown. */
  readonly mutates: boolean;
  /** Names of query parameters it knows, beside `timeout`. */
  readonly query: readonly string[];
  /** Conditions that it honors. A request with any other one is rejected. */
  readonly conditions: readonly ConditionHeader[];
  readonly doc: RouteDoc;
  /** @throws ApiError or ReplicaError; for everything malformed before it changes anything */
  readonly respond: (call: Call) => Promise<Response>;
}

export const jsonHeaders: readonly string[] = ["content-type", "application/json"];

/** A response with a JSON body. */
export function jsonResponse(
  body: unknown,
  status: number = 200,
  headers: readonly string[] = [],
): PlainResponse {
  return {
    type: "plain",
    status,
    headers: headers.length === 0 ? jsonHeaders : [...jsonHeaders, ...headers],
    body: JSON.stringify(body),
  };
}
