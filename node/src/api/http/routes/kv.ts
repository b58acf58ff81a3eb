/** The single-key routes: get, put, delete. This is the hot path, so it avoids allocations. */
import {
  deleteResponseSchema,
  formatEtag,
  headers,
  LEASE_TTL_MS_MAX,
  LEASE_TTL_MS_MIN,
  putResponseSchema,
} from "@kvcluster/protocol";
import Type from "typebox";
import type { PutOperation } from "../../../kv/index.ts";
import { ApiError, type GetResult, type StoredKey } from "../../../service/index.ts";
import {
  conditionHeaders,
  evaluateRead,
  ifMatchHeaders,
  type ReadConditions,
  readConditions,
  writeCondition,
} from "../request/conditions.ts";
import { idempotencyHeaders } from "../request/idempotency.ts";
import { keyFromPath } from "../request/keys.ts";
import {
  ageHeaders,
  readStaleLimit,
  revisionParameter,
  stalenessParameters,
} from "../request/parameters.ts";
import { KEY_ROUTE_PATH } from "../request/target.ts";
import {
  binary,
  type Call,
  content,
  noContent,
  type PlainResponse,
  type QueryOf,
  type Response,
  type Route,
  route,
} from "../route.ts";
import { leaseOfPut } from "./leases.ts";

/** The key parameter, only for OpenAPI. The router never sees a key (request/target.ts). */
const params = {
  key: Type.String({ description: "The key's bytes, percent-encoded. A / may be literal or %2F" }),
};

const getParameters = { ...stalenessParameters, revision: revisionParameter };

const putParameters = {
  lease: Type.String({
    description: "ID of the lease to attach the key to, or `kept` to keep its current lease",
  }),
  ttl: Type.Integer({
    minimum: LEASE_TTL_MS_MIN,
    maximum: LEASE_TTL_MS_MAX,
    description: "Time to live in milliseconds. The key gets a lease of its own",
  }),
};

function valueHeaders(
  { metadata }: StoredKey,
  { revision, age }: GetResult,
  clusterId: string | null,
): string[] {
  return [
    "content-type",
    "application/octet-stream",
    "x-content-type-options",
    "nosniff",
    "cache-control",
    "private, no-cache",
    "etag",
    formatEtag(clusterId, metadata.modRevision),
    headers.revision,
    String(revision),
    headers.createRevision,
    String(metadata.createRevision),
    headers.version,
    String(metadata.version),
    ...(metadata.lease === 0n ? [] : [headers.lease, String(metadata.lease)]),
    ...ageHeaders(age),
  ];
}

function notFound(
  revision: number | null,
  conditions: ReadConditions | null,
  { age }: GetResult,
): ApiError {
  return conditions?.ifMatch != null
    ? new ApiError("CONDITION_FAILED", "If-Match: the key does not exist", { revision: 0, age })
    : new ApiError(
        "KEY_NOT_FOUND",
        `the key does not exist${revision === null ? "" : ` at revision ${revision}`}`,
        { age },
      );
}

async function respondToGet(call: Call<QueryOf<typeof getParameters>>): Promise<PlainResponse> {
  const { context, service, query } = call;
  const conditions = readConditions(call.headers);
  const stale = readStaleLimit(query);
  const revision = query.revision ?? null;
  const result = await service.keys.get(context, { key: keyFromPath(call.key), revision, stale });
  const { found } = result;
  if (found === null) throw notFound(revision, conditions, result);
  const clusterId = service.facts.clusterId();
  const responseHeaders = valueHeaders(found, result, clusterId);
  const { modRevision } = found.metadata;
  const outcome =
    conditions === null ? "proceed" : evaluateRead(conditions, clusterId, modRevision);
  switch (outcome) {
    case "proceed":
      return { type: "plain", status: 200, headers: responseHeaders, body: found.value() };
    case "notModified":
      return { type: "plain", status: 304, headers: responseHeaders, body: "" };
    case "failed":
      throw new ApiError("CONDITION_FAILED", "If-Match does not name the key's revision", {
        revision: modRevision,
      });
  }
}

type PutQuery = QueryOf<typeof putParameters>;

/**
 * Reads `?lease=`: an ID, or `kept` for the current one.
 * @throws ApiError INVALID_PARAMETER
 */
function readLease({ lease, ttl }: PutQuery): Pick<PutOperation, "lease"> {
  if (lease !== undefined && ttl !== undefined) {
    throw new ApiError("INVALID_PARAMETER", "a key can't have both a lease and a ttl");
  }
  return leaseOfPut(lease, "parameter lease");
}

async function respondToPut(call: Call<PutQuery, Uint8Array>): Promise<Response> {
  const { context, service } = call;
  const put = {
    type: "put",
    key: keyFromPath(call.key),
    value: call.body,
    condition: writeCondition(call.headers, service.facts.clusterId()),
    ...readLease(call.query),
  } as const;
  const ttlMs = call.query.ttl ?? null;
  const result =
    ttlMs === null
      ? await service.keys.write(context, put)
      : await service.keys.putWithTtl(context, put, ttlMs);
  const { revision, created } = result;
  return {
    type: "plain",
    status: created ? 201 : 200,
    headers: [
      "content-type",
      "application/json",
      "etag",
      formatEtag(service.facts.clusterId(), revision),
      headers.revision,
      String(revision),
      ...(ttlMs === null ? [] : [headers.lease, String(result.lease)]),
    ],
    body: created
      ? `{"revision":${revision},"created":true}`
      : `{"revision":${revision},"created":false}`,
  };
}

async function respondToDelete(call: Call): Promise<Response> {
  const { context, service } = call;
  const { revision, count } = await service.keys.write(context, {
    type: "delete",
    key: keyFromPath(call.key),
    condition: writeCondition(call.headers, service.facts.clusterId()),
  });
  if (count === 0) throw new ApiError("KEY_NOT_FOUND", "there was nothing to delete");
  return {
    type: "plain",
    status: 200,
    headers: ["content-type", "application/json", headers.revision, String(revision)],
    body: `{"revision":${revision},"deleted":${count}}`,
  };
}

const value = binary("The value");
const notModified = noContent("The key has an ETag that If-None-Match lists");
const readHeaders = [
  "ETag",
  "X-KV-Revision",
  "X-KV-Create-Revision",
  "X-KV-Version",
  "X-KV-Lease",
  "X-KV-Staleness",
] as const;

/** The routes of `/v1/kv/{key}`. */
export const kvRoutes: readonly Route[] = [
  route({
    method: "GET",
    url: KEY_ROUTE_PATH,
    kind: "read",
    access: "read",
    inNamespace: true,
    mutates: false,
    schema: {
      summary: "Read a key",
      params,
      querystring: getParameters,
      headers: conditionHeaders,
      response: { 200: content("application/octet-stream", "OK", value), 304: notModified },
      responseHeaders: readHeaders,
    },
    handler: respondToGet,
  }),
  route({
    method: "HEAD",
    url: KEY_ROUTE_PATH,
    kind: "read",
    access: "read",
    inNamespace: true,
    mutates: false,
    schema: {
      summary: "Read a key's metadata",
      params,
      querystring: getParameters,
      headers: conditionHeaders,
      response: { 200: noContent("The key exists"), 304: notModified },
      responseHeaders: readHeaders,
    },
    handler: respondToGet,
  }),
  route({
    method: "PUT",
    url: KEY_ROUTE_PATH,
    kind: "write",
    access: "write",
    inNamespace: true,
    mutates: true,
    schema: {
      summary: "Write a key. With If-Match or If-None-Match, this is a compare-and-set",
      params,
      querystring: putParameters,
      headers: { ...conditionHeaders, ...idempotencyHeaders },
      body: value,
      response: { 200: putResponseSchema, 201: putResponseSchema },
      responseHeaders: ["ETag", "X-KV-Revision", "X-KV-Lease"],
    },
    handler: respondToPut,
  }),
  route({
    method: "DELETE",
    url: KEY_ROUTE_PATH,
    kind: "write",
    access: "write",
    inNamespace: true,
    mutates: true,
    schema: {
      summary: "Delete a key. Responds with 404 if it doesn't exist",
      params,
      headers: { ...ifMatchHeaders, ...idempotencyHeaders },
      response: { 200: deleteResponseSchema },
      responseHeaders: ["X-KV-Revision"],
    },
    handler: respondToDelete,
  }),
];
