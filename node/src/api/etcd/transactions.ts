/** Txn, Put, DeleteRange and Compact. All but the last are transactions of the service. */

import {
  CompactionRequest,
  CompactionResponse,
  type Compare,
  DeleteRangeRequest,
  DeleteRangeResponse,
  PutRequest,
  PutResponse,
  type RequestOp,
  type ResponseHeader,
  type ResponseOp,
  Compare_CompareResult as Result,
  Compare_CompareTarget as Target,
  TxnRequest,
  TxnResponse,
} from "@kvcluster/protocol/etcd";
import type { OperationResult } from "../../kv/index.ts";
import {
  ApiError,
  type ClientComparison,
  type ClientOperation,
  type ClientTransaction,
  type KeyOfRange,
  type TransactionResult,
} from "../../service/index.ts";
import {
  type Call,
  callerOf,
  etcdError,
  etcdErrors,
  GrpcError,
  type Method,
  statusCodes,
  unary,
} from "../rpc/index.ts";
import { fromInt64, fromRevision, isEmpty, toHeader, toKeyValue, toRange } from "./keys.ts";
import { arrangeLazily, checkOrder, respondToRange, skipsValues } from "./ranges.ts";

const operators: Readonly<Record<Result, ClientComparison["operator"]>> = {
  [Result.EQUAL]: "=",
  [Result.GREATER]: ">",
  [Result.LESS]: "<",
  [Result.NOT_EQUAL]: "!=",
};

const numbers = {
  [Target.VERSION]: ["version", "version"],
  [Target.CREATE]: ["createRevision", "createRevision"],
  [Target.MOD]: ["modRevision", "modRevision"],
  [Target.LEASE]: ["lease", "lease"],
} as const;

function toComparison({ key, rangeEnd, result, target, targetUnion }: Compare): ClientComparison {
  // Enumerations are open: clients may send any number.
  if (!(result in operators && (target === Target.VALUE || target in numbers))) {
    const detail = `kvcluster: unknown comparison ${result} of ${target}`;
    throw new GrpcError(statusCodes.invalidArgument, detail);
  }
  const about = { range: toRange(key, rangeEnd), operator: operators[result] };
  if (target === Target.VALUE) {
    const operand = targetUnion?.$case === "value" ? targetUnion.value : new Uint8Array(0);
    return { ...about, target: "value", operand };
  }
  const [name, field] = numbers[target];
  const value = targetUnion?.$case === field ? targetUnion.value : 0n;
  // Revisions and versions are numbers: a bigint would be as good, but slower.
  const operand = name === "lease" ? fromInt64(value) : Number(value);
  return { ...about, target: name, operand };
}

function toPut(request: PutRequest): Extract<ClientOperation, { readonly type: "put" }> {
  const { key, value, lease, prevKv, ignoreLease, ignoreValue } = request;
  if (key.length === 0) throw etcdError(etcdErrors.emptyKey);
  if (ignoreValue && value.length > 0) throw etcdError(etcdErrors.valueProvided);
  if (ignoreLease && lease !== 0n) throw etcdError(etcdErrors.leaseProvided);
  const put = { type: "put", key, value, returnsPrevious: prevKv, ...leaseOf(request) } as const;
  return ignoreLease || ignoreValue ? { ...put, mustExist: true, keepsValue: ignoreValue } : put;
}

function leaseOf({ lease, ignoreLease }: PutRequest): { readonly lease?: bigint | "kept" } {
  if (ignoreLease) return { lease: "kept" };
  return lease === 0n ? {} : { lease: fromInt64(lease) };
}

const blank: ClientTransaction = { comparisons: [], success: [], failure: [] };
/** Stands for the operation on an empty range, which the service calls a mistake. */
const nothing: ClientOperation = { type: "transaction", ...blank };

function toOperation({ request }: RequestOp): ClientOperation {
  switch (request?.$case) {
    case "requestPut":
      return toPut(request.value);
    case "requestDeleteRange": {
      const { key, rangeEnd, prevKv } = request.value;
      const range = toRange(key, rangeEnd);
      return isEmpty(range) ? nothing : { type: "delete", range, returnsPrevious: prevKv };
    }
    case "requestRange": {
      const { key, rangeEnd, revision } = request.value;
      checkOrder(request.value);
      if (revision > 0n) {
        const why = "reads earlier revisions only if it does nothing else";
        throw new GrpcError(statusCodes.unimplemented, `kvcluster: a transaction ${why}`);
      }
      // All of them: the response has their number, and may have another order.
      const range = toRange(key, rangeEnd);
      if (isEmpty(range)) return nothing;
      return { type: "range", range, limit: null, keysOnly: skipsValues(request.value) };
    }
    case "requestTxn":
      return { type: "transaction", ...toTransaction(request.value) };
    case undefined:
      throw etcdError(etcdErrors.keyNotFound);
  }
}

function toTransaction({ compare, success, failure }: TxnRequest): ClientTransaction {
  return {
    comparisons: compare.map(toComparison),
    success: success.map(toOperation),
    failure: failure.map(toOperation),
  };
}

function toPrevious(key: KeyOfRange | null) {
  return key === null ? undefined : toKeyValue(key);
}

/** Whether an operation has changed the store. */
function hasChanged(result: OperationResult<KeyOfRange>): boolean {
  switch (result.type) {
    case "put":
      return true;
    case "delete":
      return result.deleted > 0;
    case "range":
      return false;
    case "transaction":
      return result.results.some(hasChanged);
  }
}

/** Clients read the revision from each response: until the first change, it's the one before. */
interface Headers {
  readonly before: ResponseHeader;
  readonly after: ResponseHeader;
}

function toResponse(
  { request }: RequestOp,
  result: OperationResult<KeyOfRange>,
  headers: Headers,
): ResponseOp {
  const header = headers.after;
  switch (result.type) {
    case "put": {
      const value = { header, prevKv: toPrevious(result.previous) };
      return { response: { $case: "responsePut", value } };
    }
    case "delete": {
      const prevKvs = result.previous.map((key) => toKeyValue(key));
      const value = { header, deleted: BigInt(result.deleted), prevKvs };
      return { response: { $case: "responseDeleteRange", value } };
    }
    case "range": {
      if (request?.$case !== "requestRange")
        throw new Error("the result of a range doesn't match its request");
      const value = { header, ...arrangeLazily(result.keys, request.value) };
      return { response: { $case: "responseRange", value } };
    }
    case "transaction": {
      if (request?.$case === "requestTxn") {
        const value = toTxnResponse(request.value, result, headers);
        return { response: { $case: "responseTxn", value } };
      }
      // Of an empty range.
      return request?.$case === "requestRange"
        ? toResponse({ request }, { type: "range", keys: [], more: false }, headers)
        : toResponse({ request }, { type: "delete", deleted: 0, previous: [] }, headers);
    }
  }
}

function toTxnResponse(
  { success, failure }: TxnRequest,
  { succeeded, results }: Omit<TransactionResult, "revision">,
  { before, after }: Headers,
): TxnResponse {
  const branch = succeeded ? success : failure;
  let header = before;
  const responses = results.map((result, at) => {
    const headers = { before: header, after: hasChanged(result) ? after : header };
    header = headers.after;
    return toResponse(branch[at] ?? missing(), result, headers);
  });
  return { header, succeeded, responses };
}

function missing(): never {
  throw new Error("a transaction has more results than operations");
}

/** A transaction that names no key has nothing to do, and etcd lets it succeed. */
function isBlank({ comparisons, success, failure }: ClientTransaction): boolean {
  return (
    comparisons.length === 0 &&
    [...success, ...failure].every((one) => one.type === "transaction" && isBlank(one))
  );
}

function blankResult(one: ClientOperation): OperationResult<KeyOfRange> {
  return {
    type: "transaction",
    succeeded: true,
    results: one.type === "transaction" ? one.success.map(blankResult) : [],
  };
}

/**
 * Reads of earlier revisions, which clients send together. Mixed with anything else, they would
 * need a view of two revisions.
 */
async function readPast({ compare, success }: TxnRequest, call: Call): Promise<TxnResponse | null> {
  const ranges = success.flatMap(({ request }) =>
    request?.$case === "requestRange" && request.value.revision > 0n ? request.value : [],
  );
  if (ranges.length === 0 || compare.length > 0 || ranges.length < success.length) return null;
  const { batchOperationsMax } = call.limits;
  if (ranges.length > batchOperationsMax) {
    throw new ApiError("BATCH_TOO_LARGE", `more than ${batchOperationsMax} reads`);
  }
  const responses: ResponseOp[] = [];
  for (const range of ranges) {
    const value = await respondToRange(range, call);
    responses.push({ response: { $case: "responseRange", value } });
  }
  const header = toHeader(call.service.gate.positionFor(callerOf(call)));
  return { header, succeeded: true, responses };
}

/** As etcd's IsTxnSerializable, except that comparisons alone are linearizable. */
function isSerializable({ success, failure }: TxnRequest): boolean {
  const isStaleRead = ({ request }: RequestOp): boolean =>
    request?.$case === "requestRange" && request.value.serializable;
  return success.length + failure.length > 0 && [...success, ...failure].every(isStaleRead);
}

async function transact(request: TxnRequest, call: Call): Promise<TxnResponse> {
  const past = await readPast(request, call);
  if (past !== null) return past;
  const caller = callerOf(call);
  const position = call.service.gate.positionFor(caller);
  const transaction = toTransaction(request);
  const stale = isSerializable(request) ? { maxAgeMs: null } : null;
  if (isBlank(transaction)) {
    const results = transaction.success.map(blankResult);
    const header = toHeader(await call.service.gate.positionAt(caller, { revision: null, stale }));
    return toTxnResponse(request, { succeeded: true, results }, { before: header, after: header });
  }
  return await call.service.transactions.run(caller, { ...transaction, stale }, async (result) => {
    const { revision, results } = result;
    const after = toHeader({ ...position, revision });
    const before = results.some(hasChanged)
      ? toHeader({ ...position, revision: revision - 1 })
      : after;
    return toTxnResponse(request, result, { before, after });
  });
}

const always = { type: "none" } as const;

async function put(request: PutRequest, call: Call): Promise<PutResponse> {
  const caller = callerOf(call);
  const position = call.service.gate.positionFor(caller);
  const { returnsPrevious, ...operation } = toPut(request);
  if (!(returnsPrevious || operation.mustExist)) {
    const write = { ...operation, condition: always };
    const { revision } = await call.service.keys.write(caller, write);
    return { header: toHeader({ ...position, revision }), prevKv: undefined };
  }
  const success = [{ request: { $case: "requestPut", value: request } }] as const;
  const reply = await transact({ compare: [], success, failure: [] }, call);
  const response = reply.responses[0]?.response;
  if (response?.$case === "responsePut") return response.value;
  throw new Error("a put came to another response");
}

async function deleteRange(request: DeleteRangeRequest, call: Call): Promise<DeleteRangeResponse> {
  const range = toRange(request.key, request.rangeEnd);
  const caller = callerOf(call);
  const position = call.service.gate.positionFor(caller);
  if (isEmpty(range)) {
    const header = toHeader(await call.service.gate.newestPositionFor(caller));
    return { header, deleted: 0n, prevKvs: [] };
  }
  if (!request.prevKv) {
    const { start, end } = range;
    const keysMax = call.limits.rangeDeleteKeysMax;
    const { revision, count } =
      end === null
        ? await call.service.keys.write(caller, { type: "delete", key: start, condition: always })
        : await call.service.keys.write(caller, { type: "deleteRange", start, end, keysMax });
    return { header: toHeader({ ...position, revision }), deleted: BigInt(count), prevKvs: [] };
  }
  const success = [{ request: { $case: "requestDeleteRange", value: request } }] as const;
  const reply = await transact({ compare: [], success, failure: [] }, call);
  const response = reply.responses[0]?.response;
  if (response?.$case === "responseDeleteRange") return response.value;
  throw new Error("a deletion came to another response");
}

async function compact({ revision }: CompactionRequest, call: Call): Promise<CompactionResponse> {
  const caller = callerOf(call);
  const position = call.service.gate.positionFor(caller);
  const write = { type: "compact", revision: fromRevision(revision) } as const;
  const result = await call.service.keys.write(caller, write);
  return { header: toHeader(position, result.revision) };
}

const mutates = { mutates: true };

export const transactionMethods: Readonly<Record<string, Method>> = {
  "/etcdserverpb.KV/Txn": unary([TxnRequest, TxnResponse], transact, mutates),
  "/etcdserverpb.KV/Put": unary([PutRequest, PutResponse], put, mutates),
  "/etcdserverpb.KV/DeleteRange": unary(
    [DeleteRangeRequest, DeleteRangeResponse],
    deleteRange,
    mutates,
  ),
  "/etcdserverpb.KV/Compact": unary([CompactionRequest, CompactionResponse], compact, mutates),
};
