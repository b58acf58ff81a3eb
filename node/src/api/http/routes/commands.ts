/** Commands with a JSON body: batch and compact. */
import {
  type BatchOperation,
  type BatchRequest,
  batchRequestSchema,
  batchResponseSchema,
  type CompactRequest,
  compactRequestSchema,
  compactResponseSchema,
  headers,
} from "@kvcluster/protocol";
import { type DeleteOperation, type PutOperation, toRevision } from "../../../kv/index.ts";
import { ApiError, batchTooLarge } from "../../../service/index.ts";
import { idempotencyHeaders } from "../request/idempotency.ts";
import { decodeBase64, keyFromJson } from "../request/key-input.ts";
import { type Call, jsonResponse, type Response, type Route, route } from "../route.ts";
import { leaseOfPut } from "./leases.ts";

/** @throws ApiError INVALID_KEY, INVALID_BODY */
function decodeOperation(operation: BatchOperation, place: number): PutOperation | DeleteOperation {
  const where = `operations[${place}]`;
  const key = keyFromJson(operation, where);
  if (operation.type === "delete") return { type: "delete", key };
  const value = decodeBase64(operation.value);
  if (value === null) throw new ApiError("INVALID_BODY", `${where}.value is not base64`);
  return { type: "put", key, value, ...leaseOfPut(operation.lease, `${where}.lease`) };
}

async function respondToBatch(call: Call<object, BatchRequest>): Promise<Response> {
  const { service, caller } = call;
  const endsAt = performance.now() + caller.deadlineMs;
  // Megabytes at once would hold up everything else.
  const operations = await service.scheduler.bodies.map(call.body.operations, decodeOperation);
  const deadlineMs = Math.max(1, endsAt - performance.now());
  const write = { type: "batch", operations } as const;
  const { revision, puts, deletes } = await service.keys.write({ ...caller, deadlineMs }, write);
  return jsonResponse({ revision, puts, deletes }, 200, [headers.revision, String(revision)]);
}

async function respondToCompact(call: Call<object, CompactRequest>): Promise<Response> {
  const { revision, compactRevision } = await call.service.keys.write(call.caller, {
    type: "compact",
    revision: toRevision(call.body.revision),
  });
  return jsonResponse({ revision, compactRevision });
}

/** `/v1/batch` and `/v1/compact`. */
export const commandRoutes: readonly Route[] = [
  route({
    method: "POST",
    url: "/v1/batch",
    access: "write",
    partsLimit: ({ batchOperationsMax }) => ({
      // The object and its list, then each operation with up to four fields.
      partsMax: 2 + 5 * batchOperationsMax,
      tooMany: () => batchTooLarge(batchOperationsMax),
    }),
    mutates: true,
    schema: {
      summary: "Apply many puts and deletes atomically, in one revision",
      headers: idempotencyHeaders,
      body: batchRequestSchema,
      response: { 200: batchResponseSchema },
    },
    handler: respondToBatch,
  }),
  route({
    method: "POST",
    url: "/v1/compact",
    access: "admin",
    mutates: true,
    schema: {
      summary: "Discard the history before a revision",
      body: compactRequestSchema,
      response: { 200: compactResponseSchema },
    },
    handler: respondToCompact,
  }),
];
