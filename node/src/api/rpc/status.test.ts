/** Checks each error against how etcd's Go client reacts (client/v3: retry.go, watch.go). */
import assert from "node:assert/strict";
import { test } from "node:test";
import { concernsNode, errorTable, isErrorCode } from "@kvcluster/protocol";
import { ApiError } from "../../service/index.ts";
import { statusCodes, toCancelReason, toGrpcError, toStreamError } from "./status.ts";

const errors = Object.keys(errorTable)
  .filter(isErrorCode)
  .map((code) => new ApiError(code, "detail"));

test("clients log in again only if a new token can help", () => {
  const found = errors.filter(
    (one) => toGrpcError(one, false).status === statusCodes.unauthenticated,
  );
  assert.deepEqual(
    found.map(({ code }) => code),
    ["TOKEN_INVALID", "TOKEN_EXPIRED", "TOKEN_NOT_YET_VALID"],
  );
});

test("errors that affect only one node become gRPC Unavailable, so that clients retry on another node", () => {
  for (const error of errors.filter(({ code }) => concernsNode(code))) {
    assert.equal(toGrpcError(error, false).status, statusCodes.unavailable, error.code);
    assert.throws(() => toCancelReason(error), error);
  }
});

test("clients resume their watches after every temporary error, and after no permanent one", () => {
  for (const error of errors.filter(({ code }) => code !== "OUTCOME_UNKNOWN")) {
    const { status, message } = toStreamError(error, false);
    const resumes = status === statusCodes.unavailable && message !== "etcdserver: no leader";
    assert.equal(resumes, errorTable[error.code].retryable, error.code);
  }
  assert.equal(toStreamError(new ApiError("NO_LEADER", ""), true).message, "etcdserver: no leader");
});
