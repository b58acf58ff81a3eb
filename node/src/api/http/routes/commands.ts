/** Commands with a JSON body: batch and compact. */
import {
  type BatchOperation,
  batchRequestSchema,
  batchResponseSchema,
  compactRequestSchema,
  compactResponseSchema,
  headers,
} from "@kvcluster/protocol";
import { type DeleteOperation, type PutOperation, toRevision } from "../../../kv/index.ts";
import { ApiError, batchTooLarge } from "../../../service/index.ts";
import { timeoutParameters } from "../parameter-docs.ts";
import { jsonReader } from "../request/json-body.ts";
import { decodeBase64, keyFromJson } from "../request/key-input.ts";
import { type Call, jsonResponse, type Response, type Route } from "../route.ts";
import { leaseOfPut } from "./leases.ts";

const readBatch = jsonReader(batchRequestSchema);
const readCompact = jsonReader(compactRequestSchema);

/** @throws ApiError INVALID_KEY, INVALID_BODY */
function decodeOperation(operation: BatchOperation, place: number): PutOperation | DeleteOperation {
  const where = `operations[${place}]`;
  const key = keyFromJson(operation, where);
  if (operation.type === "delete") return { type: "delete", key };
  const value = decodeBase64(operation.value);
  if (value === null) throw new ApiError("INVALID_BODY", `${where}.value is not base64`);
  return { type: "put", key, value, ...leaseOfPut(operation.lease, `${where}.lease`) };
}

async function respondToBatch(call: Call): Promise<Response> {
  const { batchOperationsMax } = call.limits;
  const request = readBatch(call, {
    // The object and its list; then each operation with up to four fields.
    partsMax: 2 + 5 * batchOperationsMax,
    tooMany: () => batchTooLarge(batchOperationsMax),
  });
  const { service, caller } = call;
  const endsAt = performance.now() + caller.deadlineMs;
  // Megabytes at once would hold up everything else.
  const operations = await service.jsonTurns.map(request.operations, decodeOperation);
  const deadlineMs = Math.max(1, endsAt - performance.now());
  const write = { type: "batch", operations } as const;
  const { revision, puts, deletes } = await service.keys.write({ ...caller, deadlineMs }, write);
  return jsonResponse({ revision, puts, deletes }, 200, [headers.revision, String(revision)]);
}

async function respondToCompact(call: Call): Promise<Response> {
  const { revision, compactRevision } = await call.service.keys.write(call.caller, {
    type: "compact",
    revision: toRevision(readCompact(call).revision),
  });
  return jsonResponse({ revision, compactRevision });
}

/** `/v1/batch` and `/v1/compact`. */
export const commandRoutes: readonly Route[] = [
  {
    method: "POST",
    path: "/v1/batch",
    access: "write",
    body: "json",
    mutates: true,
    query: [],
    conditions: ["idempotency-key"],
    doc: {
      summary: "Many puts and deletes, all or nothing, in one revision",
      parameters: timeoutParameters,
      requestBody: batchRequestSchema,
      responses: { 200: batchResponseSchema },
    },
    respond: respondToBatch,
  },
  {
    method: "POST",
    path: "/v1/compact",
    access: "admin",
    body: "json",
    mutates: true,
    query: [],
    conditions: [],
    doc: {
      summary: "Forget history before a revision",
      parameters: timeoutParameters,
      requestBody: compactRequestSchema,
      responses: { 200: compactResponseSchema },
    },
    respond: respondToCompact,
  },
];
