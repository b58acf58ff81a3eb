/** `/v1/leases`: keys that go away when their owner does. */
import {
  deleteAnswerSchema,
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
import { type Answer, type Call, jsonAnswer, type ParameterDoc, type Route } from "../route.ts";

const readRequest = jsonReader(leaseRequestSchema);

/** Leases of one page. */
const pageMax = 1000;

/** @throws ApiError INVALID_PARAMETER */
export const leaseFromText = (text: string, where: string): bigint => {
  const id = /^\d{1,20}$/.test(text) ? BigInt(text) : 0n;
  if (id > 0n && BigInt.asUintN(64, id) === id) return id;
  throw new ApiError("INVALID_PARAMETER", `${where} must be a lease ID from 1 to 2^64 - 1`);
};

/** Of a put: absent, an ID, or `kept`. @throws ApiError INVALID_PARAMETER */
export const leaseOfPut = (
  lease: string | null | undefined,
  where: string,
): Pick<PutOperation, "lease"> => {
  if (lease === null || lease === undefined) return {};
  return { lease: lease === "kept" ? lease : leaseFromText(lease, where) };
};

const leaseOf = ({ params }: Call): bigint => leaseFromText(params["id"] ?? "", "the path");

async function answerGrant(call: Call): Promise<Answer> {
  const { id, ttlMs } = readRequest(call);
  const wanted = id === undefined ? null : leaseFromText(id, "id");
  const lease = await call.service.leases.grant(call.caller, wanted, ttlMs);
  return jsonAnswer({ id: String(lease), ttlMs }, 201);
}

async function answerList({ caller, service, query }: Call): Promise<Answer> {
  const from = query.text("from");
  const first = from === null ? 1n : leaseFromText(from, "parameter from");
  const found = await service.leases.list(caller, first, pageMax + 1);
  const leases = found.slice(0, pageMax).map(({ id, ttlMs }) => ({ id: String(id), ttlMs }));
  const next = found[pageMax];
  return jsonAnswer(next === undefined ? { leases } : { leases, next: String(next.id) });
}

async function answerGet(call: Call): Promise<Answer> {
  const id = leaseOf(call);
  const { ttlMs, remainingMs, keys } = await call.service.leases.get(call.caller, id);
  return jsonAnswer({ id: String(id), ttlMs, remainingMs, keys: keys.map(keyToJson) });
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
      answers: { 201: leaseSummarySchema },
    },
    answer: answerGrant,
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
      answers: { 200: leaseListSchema },
    },
    answer: answerList,
  },
  {
    ...common,
    method: "GET",
    path: "/v1/leases/{id}",
    mutates: false,
    doc: {
      summary: "What a lease has left, and its keys",
      parameters,
      answers: { 200: leaseDetailsSchema },
    },
    answer: answerGet,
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
      answers: { 200: leaseRenewalSchema },
    },
    answer: async (call) =>
      jsonAnswer({ remainingMs: await call.service.leases.renew(call.caller, leaseOf(call)) }),
  },
  {
    ...common,
    method: "DELETE",
    path: "/v1/leases/{id}",
    doc: {
      summary: "End a lease and delete its keys, in one revision",
      parameters,
      answers: { 200: deleteAnswerSchema },
    },
    answer: async (call) =>
      jsonAnswer(await call.service.leases.revoke(call.caller, leaseOf(call))),
  },
];
