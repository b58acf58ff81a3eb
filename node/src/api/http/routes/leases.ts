/** `/v1/leases`: keys that go away when their owner does. */
import {
  deleteResponseSchema,
  leaseDetailsSchema,
  leaseListSchema,
  leaseRenewalSchema,
  leaseRequestSchema,
  leaseSummarySchema,
} from "@kvcluster/protocol";
import type { PutOperation } from "../../../kv/index.ts";
import { ApiError, keyToJson } from "../../../service/index.ts";
import { timeoutParameters } from "../parameter-docs.ts";
import { jsonReader } from "../request/json-body.ts";
import { type Call, jsonResponse, type ParameterDoc, type Response, type Route } from "../route.ts";

const readRequest = jsonReader(leaseRequestSchema);

/** Leases of one page. */
const PAGE_MAX = 1000;

/** @throws ApiError INVALID_PARAMETER */
export function leaseFromText(text: string, where: string): bigint {
  const id = /^\d{1,20}$/.test(text) ? BigInt(text) : 0n;
  if (id > 0n && BigInt.asUintN(64, id) === id) return id;
  throw new ApiError("INVALID_PARAMETER", `${where} must be a lease ID from 1 to 2^64 - 1`);
}

/** Of a put: absent, an ID, or `kept`. @throws ApiError INVALID_PARAMETER */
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

async function respondToGrant(call: Call): Promise<Response> {
  const { id, ttlMs } = readRequest(call);
  const wanted = id === undefined ? null : leaseFromText(id, "id");
  const lease = await call.service.leases.grant(call.caller, wanted, ttlMs);
  return jsonResponse({ id: String(lease), ttlMs }, 201);
}

async function respondToList({ caller, service, query }: Call): Promise<Response> {
  const from = query.text("from");
  const first = from === null ? 1n : leaseFromText(from, "parameter from");
  const found = await service.leases.list(caller, first, PAGE_MAX + 1);
  const leases = found.slice(0, PAGE_MAX).map(({ id, ttlMs }) => ({ id: String(id), ttlMs }));
  const next = found[PAGE_MAX];
  return jsonResponse(next === undefined ? { leases } : { leases, next: String(next.id) });
}

async function respondToGet(call: Call): Promise<Response> {
  const id = leaseOf(call);
  const { ttlMs, remainingMs, keys } = await call.service.leases.get(call.caller, id);
  return jsonResponse({ id: String(id), ttlMs, remainingMs, keys: keys.map(keyToJson) });
}

const leaseParameter: ParameterDoc = {
  name: "id",
  in: "path",
  description: "ID of a lease",
  type: "string",
};
const parameters = [leaseParameter, ...timeoutParameters];

const common = { access: "write", body: "none", mutates: true, query: [], conditions: [] } as const;

/** The routes of `/v1/leases`. */
export const leaseRoutes: readonly Route[] = [
  {
    ...common,
    method: "POST",
    path: "/v1/leases",
    body: "json",
    conditions: ["idempotency-key"],
    doc: {
      summary: "Create a lease",
      parameters: timeoutParameters,
      requestBody: leaseRequestSchema,
      responses: { 201: leaseSummarySchema },
    },
    respond: respondToGrant,
  },
  {
    ...common,
    method: "GET",
    path: "/v1/leases",
    access: "admin",
    mutates: false,
    query: ["from"],
    doc: {
      summary: "All leases",
      parameters: [
        { name: "from", in: "query", description: "First ID of the page", type: "string" },
        ...timeoutParameters,
      ],
      responses: { 200: leaseListSchema },
    },
    respond: respondToList,
  },
  {
    ...common,
    method: "GET",
    path: "/v1/leases/{id}",
    mutates: false,
    doc: {
      summary: "What a lease has left, and its keys",
      parameters,
      responses: { 200: leaseDetailsSchema },
    },
    respond: respondToGet,
  },
  {
    ...common,
    method: "POST",
    path: "/v1/leases/{id}/renew",
    // An expired lease stays expired, and renewing one twice is the same as once.
    mutates: false,
    doc: {
      summary: "Give a lease its whole time again",
      parameters,
      responses: { 200: leaseRenewalSchema },
    },
    respond: async (call) =>
      jsonResponse({ remainingMs: await call.service.leases.renew(call.caller, leaseOf(call)) }),
  },
  {
    ...common,
    method: "DELETE",
    path: "/v1/leases/{id}",
    doc: {
      summary: "End a lease and delete its keys, in one revision",
      parameters,
      responses: { 200: deleteResponseSchema },
    },
    respond: async (call) =>
      jsonResponse(await call.service.leases.revoke(call.caller, leaseOf(call))),
  },
];
