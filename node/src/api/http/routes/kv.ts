/** The single-key routes: get, put, delete. The hot path: no schema, no object without need. */
import {
  deleteResponseSchema,
  formatEtag,
  headers,
  LEASE_TTL_MS_MAX,
  LEASE_TTL_MS_MIN,
  putResponseSchema,
} from "@kvcluster/protocol";
import type { PutOperation } from "../../../kv/index.ts";
import { ApiError, type GetResult, type StoredKey } from "../../../service/index.ts";
import { consistencyParameters, keyParameter, timeoutParameters } from "../parameter-docs.ts";
import {
  evaluateRead,
  type ReadConditions,
  readConditions,
  writeCondition,
} from "../request/conditions.ts";
import { ageHeaders, readRevision, readStaleLimit } from "../request/consistency.ts";
import { keyFromPath } from "../request/key-input.ts";
import { KEY_ROUTE_PATH } from "../request/target.ts";
import type { Call, ParameterDoc, PlainResponse, Response, Route } from "../route.ts";
import { leaseOfPut } from "./leases.ts";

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

async function respondToGet(call: Call): Promise<PlainResponse> {
  const { caller, service, query } = call;
  const conditions = readConditions(call.headers);
  const stale = readStaleLimit(query);
  const revision = readRevision(query);
  const result = await service.keys.get(caller, { key: keyFromPath(call.key), revision, stale });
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

/** `?lease=ID`, or `kept` for the lease that the key has. @throws ApiError INVALID_PARAMETER */
function readLease({ query }: Call): Pick<PutOperation, "lease"> {
  const lease = query.text("lease");
  if (lease !== null && query.has("ttl")) {
    throw new ApiError("INVALID_PARAMETER", "a key can't have both a lease and a ttl");
  }
  return leaseOfPut(lease, "parameter lease");
}

async function respondToPut(call: Call): Promise<Response> {
  const { caller, service } = call;
  const put = {
    type: "put",
    key: keyFromPath(call.key),
    value: call.body,
    condition: writeCondition(call.headers, service.facts.clusterId()),
    ...readLease(call),
  } as const;
  const ttlMs = call.query.integer("ttl", LEASE_TTL_MS_MIN, LEASE_TTL_MS_MAX);
  const result =
    ttlMs === null
      ? await service.keys.write(caller, put)
      : await service.keys.putWithTtl(caller, put, ttlMs);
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
  const { caller, service } = call;
  const { revision, count } = await service.keys.write(caller, {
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

const leaseParameters: readonly ParameterDoc[] = [
  {
    name: "lease",
    in: "query",
    description: "Lease with which the key is deleted; kept: the one that it has",
    type: "string",
  },
  {
    name: "ttl",
    in: "query",
    description: "Delete the key after so many ms: it gets a lease of its own",
    type: "integer",
  },
];

const get: Route = {
  method: "GET",
  path: KEY_ROUTE_PATH,
  access: "read",
  body: "none",
  mutates: false,
  query: ["consistency", "maxStaleness", "revision"],
  conditions: ["if-match", "if-none-match"],
  doc: {
    summary: "Read a key",
    parameters: [keyParameter, ...consistencyParameters, ...timeoutParameters],
    responses: { 200: "bytes", 304: "none" },
  },
  respond: respondToGet,
};

/** The routes of `/v1/kv/{key}`. */
export const kvRoutes: readonly Route[] = [
  get,
  {
    ...get,
    method: "HEAD",
    doc: { ...get.doc, summary: "Headers of a key", responses: { 200: "none", 304: "none" } },
  },
  {
    method: "PUT",
    path: KEY_ROUTE_PATH,
    access: "write",
    body: "value",
    mutates: true,
    query: ["lease", "ttl"],
    conditions: ["if-match", "if-none-match", "idempotency-key"],
    doc: {
      summary: "Write a key; with If-Match or If-None-Match a compare-and-set",
      parameters: [keyParameter, ...leaseParameters, ...timeoutParameters],
      requestBody: "bytes",
      responses: { 200: putResponseSchema, 201: putResponseSchema },
    },
    respond: respondToPut,
  },
  {
    method: "DELETE",
    path: KEY_ROUTE_PATH,
    access: "write",
    body: "none",
    mutates: true,
    query: [],
    conditions: ["if-match", "idempotency-key"],
    doc: {
      summary: "Delete a key; 404 when there was nothing",
      parameters: [keyParameter, ...timeoutParameters],
      responses: { 200: deleteResponseSchema },
    },
    respond: respondToDelete,
  },
];
