/** `/v1/leases`: grant, renew, inspect and revoke leases. */
import {
  deleteResponseSchema,
  type LeaseRequest,
  leaseDetailsSchema,
  leaseListSchema,
  leaseRenewalSchema,
  leaseRequestSchema,
  leaseSummarySchema,
} from "@kvcluster/protocol";
import Type from "typebox";
import type { PutOperation } from "../../../kv/index.ts";
import { ApiError, keyToJson } from "../../../service/index.ts";
import { idempotencyHeaders } from "../request/idempotency.ts";
import { type Call, jsonResponse, type Response, type Route, route } from "../route.ts";

/** Maximum number of leases in one page. */
const PAGE_MAX = 1000;

/**
 * Parses a lease ID.
 * @throws ApiError INVALID_PARAMETER
 */
export function leaseFromText(text: string, where: string): bigint {
  const id = /^\d{1,20}$/.test(text) ? BigInt(text) : 0n;
  if (id > 0n && BigInt.asUintN(64, id) === id) return id;
  throw new ApiError("INVALID_PARAMETER", `${where} must be a lease ID from 1 to 2^64 - 1`);
}

/**
 * Parses a put's lease: absent, an ID, or `kept`.
 * @throws ApiError INVALID_PARAMETER
 */
export function leaseOfPut(
  lease: string | null | undefined,
  where: string,
): Pick<PutOperation, "lease"> {
  if (lease === null || lease === undefined) return {};
  return { lease: lease === "kept" ? lease : leaseFromText(lease, where) };
}

function leaseOf({ params }: Call): bigint {
  return leaseFromText(params["id"] ?? "", "the path");
}

async function respondToGrant(call: Call<object, LeaseRequest>): Promise<Response> {
  const { id, ttlMs } = call.body;
  const wanted = id === undefined ? null : leaseFromText(id, "id");
  const lease = await call.service.leases.grant(call.context, wanted, ttlMs);
  return jsonResponse({ id: String(lease), ttlMs }, 201);
}

async function respondToList({
  context,
  service,
  query,
}: Call<{ from?: string }>): Promise<Response> {
  const { from } = query;
  const first = from === undefined ? 1n : leaseFromText(from, "parameter from");
  const found = await service.leases.list(context, first, PAGE_MAX + 1);
  const prefixOf = service.leases.creatorPrefixes(context);
  const leases = found.slice(0, PAGE_MAX).map((lease) => {
    const creatorPrefix = prefixOf(lease);
    return { id: String(lease.id), ttlMs: lease.ttlMs, ...(creatorPrefix && { creatorPrefix }) };
  });
  const next = found[PAGE_MAX];
  return jsonResponse(next === undefined ? { leases } : { leases, next: String(next.id) });
}

async function respondToGet(call: Call): Promise<Response> {
  const id = leaseOf(call);
  const { keys, ...lease } = await call.service.leases.get(call.context, id, {
    withKeys: true,
  });
  return jsonResponse({ id: String(id), ...lease, keys: keys.map(keyToJson) });
}

const params = { id: Type.String({ description: "ID of the lease" }) };

/** The routes of `/v1/leases`. */
export const leaseRoutes: readonly Route[] = [
  route({
    method: "POST",
    url: "/v1/leases",
    kind: "write",
    access: "write",
    inNamespace: true,
    mutates: true,
    schema: {
      summary: "Grant a lease",
      headers: idempotencyHeaders,
      body: leaseRequestSchema,
      response: { 201: leaseSummarySchema },
    },
    handler: respondToGrant,
  }),
  route({
    method: "GET",
    url: "/v1/leases",
    kind: "list",
    access: "token",
    inNamespace: true,
    mutates: false,
    schema: {
      summary: "List the leases whose keys the caller may read",
      querystring: { from: Type.String({ description: "First ID of the page" }) },
      response: { 200: leaseListSchema },
    },
    handler: respondToList,
  }),
  route({
    method: "GET",
    url: "/v1/leases/:id",
    kind: "read",
    access: "token",
    inNamespace: true,
    mutates: false,
    schema: {
      summary: "Get a lease's remaining time, and those of its keys that the caller may read",
      params,
      response: { 200: leaseDetailsSchema },
    },
    handler: respondToGet,
  }),
  route({
    method: "POST",
    url: "/v1/leases/:id/renew",
    kind: "write",
    access: "write",
    inNamespace: true,
    // Renewals are safe to retry: an expired lease stays expired, and a repeat changes nothing.
    mutates: false,
    schema: {
      summary: "Renew a lease for its full time to live",
      params,
      response: { 200: leaseRenewalSchema },
    },
    handler: async (call) =>
      jsonResponse({ remainingMs: await call.service.leases.renew(call.context, leaseOf(call)) }),
  }),
  route({
    method: "DELETE",
    url: "/v1/leases/:id",
    kind: "write",
    access: "write",
    inNamespace: true,
    mutates: true,
    schema: {
      summary: "Revoke a lease and delete its keys, in one revision",
      params,
      response: { 200: deleteResponseSchema },
    },
    handler: async (call) =>
      jsonResponse(await call.service.leases.revoke(call.context, leaseOf(call))),
  }),
];
