/**
 * The deliberate differences from etcd that docs/etcd.md lists. Where it can, this sends etcd an
 * equivalent request that avoids its bug, so that the whole response is still compared.
 */
import {
  RangeRequest_SortOrder as Order,
  type RangeRequest,
  type RangeResponse,
  type RequestOp,
  RangeRequest_SortTarget as Target,
  type TxnRequest,
  type TxnResponse,
} from "@kvcluster/protocol/etcd";

export function rangeForEtcd(request: RangeRequest): RangeRequest {
  return {
    ...request,
    // Ask etcd for values, since `keysOnly` would omit leases. `rangeFromEtcd` drops the values.
    keysOnly: false,
    // Always request a sort order. Without one, etcd sorts only the first limit + 1 keys.
    sortOrder: request.sortOrder === Order.NONE ? Order.ASCEND : request.sortOrder,
    // In a transaction, etcd treats a negative revision as a compacted one.
    revision: request.revision < 0n ? 0n : request.revision,
  };
}

export function rangeFromEtcd({ keysOnly }: RangeRequest, response: RangeResponse): RangeResponse {
  if (!keysOnly) return response;
  return { ...response, kvs: response.kvs.map((kv) => ({ ...kv, value: new Uint8Array(0) })) };
}

function isSortedStream({ sortTarget, sortOrder }: RangeRequest): boolean {
  return sortTarget !== Target.KEY && sortOrder === Order.NONE;
}

/**
 * Limits a sorted stream to one key or to the keys before "c". etcd sorts each chunk of a stream by
 * itself, so the order is only comparable if all keys fit into the first chunk, which has ten.
 */
export function comparableStream(request: RangeRequest): RangeRequest {
  if (!isSortedStream(request)) return request;
  const { rangeEnd } = request;
  const last = Buffer.from("c");
  const isBeyond = Buffer.compare(rangeEnd, last) > 0 || (rangeEnd.length === 1 && !rangeEnd[0]);
  return { ...request, limit: 0n, rangeEnd: isBeyond ? last : rangeEnd };
}

export function streamForEtcd(request: RangeRequest): RangeRequest {
  return { ...rangeForEtcd(request), sortOrder: request.sortOrder };
}

export function transactionForEtcd({ compare, success, failure }: TxnRequest): TxnRequest {
  const convert = ({ request }: RequestOp): RequestOp => {
    if (request?.$case === "requestRange") {
      return { request: { ...request, value: rangeForEtcd(request.value) } };
    }
    if (request?.$case !== "requestTxn") return { request };
    return { request: { ...request, value: transactionForEtcd(request.value) } };
  };
  return { compare, success: success.map(convert), failure: failure.map(convert) };
}

export function transactionFromEtcd(sent: TxnRequest, received: TxnResponse): TxnResponse {
  const branch = received.succeeded ? sent.success : sent.failure;
  const responses = received.responses.map(({ response }, at) => {
    const request = branch[at]?.request;
    if (request?.$case === "requestRange" && response?.$case === "responseRange") {
      return { response: { ...response, value: rangeFromEtcd(request.value, response.value) } };
    }
    if (request?.$case !== "requestTxn" || response?.$case !== "responseTxn") return { response };
    return { response: { ...response, value: transactionFromEtcd(request.value, response.value) } };
  });
  return { ...received, responses };
}

function leavesOf({ request }: RequestOp): readonly RequestOp[] {
  if (request?.$case !== "requestTxn") return [{ request }];
  return [...request.value.success, ...request.value.failure].flatMap(leavesOf);
}

/** Whether one operation deletes a key that the other puts, in a way etcd fails to reject. */
function isMissed(putting: RequestOp, deleting: RequestOp): boolean {
  const keys = leavesOf(putting).flatMap(({ request }) =>
    request?.$case === "requestPut" ? [request.value.key] : [],
  );
  const areNested = [putting, deleting].every(({ request }) => request?.$case === "requestTxn");
  return leavesOf(deleting).some(({ request }) => {
    if (request?.$case !== "requestDeleteRange") return false;
    const { key: start, rangeEnd } = request.value;
    const isOpen = rangeEnd.length === 1 && rangeEnd[0] === 0;
    const end = rangeEnd.length === 0 ? Uint8Array.of(...start, 0) : rangeEnd;
    return keys.some(
      (key) =>
        Buffer.compare(start, key) <= 0 && (isOpen || (areNested && Buffer.compare(key, end) < 0)),
    );
  });
}

/** Whether etcd may put and delete a key in one revision, where KVCluster rejects the duplicate. */
export function hasMissedDuplicate({ success, failure }: TxnRequest): boolean {
  return [success, failure].some((branch) =>
    branch.some(
      (one) =>
        branch.some((other) => other !== one && isMissed(one, other)) ||
        (one.request?.$case === "requestTxn" && hasMissedDuplicate(one.request.value)),
    ),
  );
}

/** Restores the error code that etcd's Election service drops from errors of the KV service. */
export function rethrowFromEtcd(error: Error): never {
  throw new Error(error.message.replace(/^2(?=: etcdserver: requested lease not found$)/, "5"));
}
