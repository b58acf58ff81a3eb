/**
 * How a route is declared. Its schema is the only description of its input: fastify validates with
 * it, the handler's types derive from it, and the OpenAPI document is generated from it. A handler
 * calls the service and formats the response.
 */
import type { IncomingHttpHeaders, ServerResponse } from "node:http";
import Type, { type Static, type TProperties, type TSchema, type TUnsafe } from "typebox";
import type { LimitsConfig } from "../../config/index.ts";
import type { Access, AdmittedCall, Context, MethodRules, Service } from "../../service/index.ts";
import { type BodyRules, bodyBytesMax } from "./request/body.ts";
import { deadlineHeaders, deadlineParameters, elapsedHeaders } from "./request/deadline.ts";
import { type Fields, type FieldsSchema, headersCheck, isBinary } from "./request/validation.ts";
import type { ResponseHeader } from "./response/headers.ts";

/** The decoded values of query parameters. Every parameter is optional. */
export type QueryOf<P extends TProperties> = { readonly [Name in keyof P]?: Static<P[Name]> };

/** A complete request that matches its route's schema. */
export interface Call<Query = Fields, Body = unknown> {
  readonly context: Context;
  /** The request's caller and rate limit state. Absent if another node forwarded the request. */
  readonly admitted?: AdmittedCall;
  readonly service: Service;
  readonly limits: LimitsConfig;
  readonly headers: IncomingHttpHeaders;
  /** The path after `/v1/kv/` or `/console/`, percent-encoded; null on other routes. */
  readonly key: string | null;
  /** Path parameters, decoded. */
  readonly params: Readonly<Record<string, string>>;
  readonly query: Query;
  /** The request body: parsed JSON, or bytes if the schema is `binary`. */
  readonly body: Body;
}

/** A response that is sent in one piece. */
export interface PlainResponse {
  readonly type: "plain";
  readonly status: number;
  /** Headers in addition to the common ones, as a flat list: name, value, name, value, … */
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
  readonly write: (response: ServerResponse, admitted: AdmittedCall) => Promise<void>;
}

export type Response = PlainResponse | PiecesResponse | StreamResponse;

export type Method = "GET" | "HEAD" | "PUT" | "POST" | "PATCH" | "DELETE";

export interface RouteOptions<Query extends TProperties, Body>
  extends Pick<BodyRules, "emptyBody" | "jsonBytesMax" | "partsLimit">,
    Pick<MethodRules, "kind">,
    Partial<Pick<MethodRules, "isOpenEnded" | "isLogin" | "inNamespace">> {
  readonly method: Method;
  /** The route's path in fastify's syntax, such as `/v1/cluster/members/:id`. */
  readonly url: string;
  readonly access: Access;
  /** Set if the route's handler may return a `StreamResponse`. */
  readonly streams?: "responses";
  /** Whether the route changes data or membership, so a failure can leave its outcome unknown. */
  readonly mutates: boolean;
  readonly schema: {
    readonly summary: string;
    readonly params?: TProperties;
    /** The schema of the query parameters. Any others are rejected, except `timeout`. */
    readonly querystring?: Query;
    /** The schema of the headers. An unlisted conditional header (RFC 9110 §13.1) is rejected. */
    readonly headers?: TProperties;
    /** The schema of the body, which is JSON unless the schema is `binary`. */
    readonly body?: TUnsafe<Body>;
    /** The response schemas by status. Every route can also respond with a problem document. */
    readonly response: Readonly<Record<number, TSchema>>;
    /** The headers that the responses in `response` may have. */
    readonly responseHeaders?: readonly ResponseHeader[];
  };
  /**
   * Serves a request. It rejects bad input before any change.
   * @throws ApiError, ReplicaError
   */
  readonly handler: (call: Call<QueryOf<NoInfer<Query>>, NoInfer<Body>>) => Promise<Response>;
}

/** A route, ready to be registered with fastify. */
export interface Route extends BodyRules, MethodRules {
  readonly method: Method;
  readonly url: string;
  /** The path in OpenAPI's syntax, for metrics and logs: `/v1/cluster/members/{id}`. */
  readonly path: string;
  /** The route's name: its HTTP method and its path. */
  readonly name: string;
  readonly mutates: boolean;
  /** fastify's `schema` option. */
  readonly schema: {
    readonly summary: string;
    readonly params?: FieldsSchema;
    readonly querystring: FieldsSchema;
    readonly headers: FieldsSchema;
    readonly body?: TSchema;
    readonly response: Readonly<Record<number, TSchema>>;
    readonly responseHeaders?: readonly ResponseHeader[];
  };
  /** The declared headers, in lower case. */
  readonly headerNames: readonly string[];
  /**
   * Validates headers on the fast path.
   * @throws ApiError INVALID_HEADER
   */
  readonly checkHeaders: (headers: Fields) => void;
  handler(call: Call<object>): Promise<Response>;
  /** Handles the request locally instead of forwarding it to another shard. Set by `shardRoute`. */
  handleHere?(call: Call<object>): Promise<Response>;
}

function fields(properties: TProperties): FieldsSchema {
  return { type: "object", properties };
}

/** Declares a route, and adds the deadline's parameter and headers to its schema. */
export function route<Query extends TProperties, Body>(options: RouteOptions<Query, Body>): Route {
  const { method, url, access, mutates, emptyBody, partsLimit, handler } = options;
  const { params, querystring, headers, ...schema } = options.schema;
  const allHeaders = fields({ ...headers, ...deadlineHeaders, ...(mutates ? elapsedHeaders : {}) });
  const path = url.replaceAll(/:(\w+)/g, "{$1}");
  const body: BodyRules = {
    bodyType: schema.body === undefined ? "none" : isBinary(schema.body) ? "value" : "json",
    emptyBody,
    partsLimit,
    jsonBytesMax: options.jsonBytesMax,
  };
  return {
    method,
    url,
    path,
    name: `${method} ${path}`,
    kind: options.kind,
    access,
    inNamespace: options.inNamespace,
    streams: options.streams ?? "nothing",
    isOpenEnded: options.isOpenEnded ?? false,
    isLogin: options.isLogin,
    requestBytesMax: (limits) => bodyBytesMax(body, limits),
    mutates,
    ...body,
    schema: {
      ...schema,
      ...(params === undefined ? {} : { params: fields(params) }),
      querystring: fields({ ...querystring, ...deadlineParameters }),
      headers: allHeaders,
    },
    headerNames: Object.keys(allHeaders.properties).map((name) => name.toLowerCase()),
    checkHeaders: headersCheck(allHeaders),
    handler,
  };
}

/** The schema of raw bytes: a body, or a percent-encoded query parameter. */
export function binary(description: string): TUnsafe<Uint8Array> {
  return Type.Unsafe({ type: "string", format: "binary", description });
}

/** The schema of a response without a body. */
export function noContent(description: string): TSchema {
  return Type.Null({ description });
}

/** The schema of a response that isn't JSON. */
export function content(mediaType: string, description: string, schema: TSchema): TSchema {
  return { description, content: { [mediaType]: { schema } } };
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
