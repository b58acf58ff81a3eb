import assert from "node:assert/strict";
import { test } from "node:test";
import { errorOfResponse } from "./kube-error.ts";

test("evicting a pod that two PodDisruptionBudgets select is a permanent error", () => {
  const message =
    "Internal error occurred: This pod has more than one PodDisruptionBudget, which the " +
    "eviction subresource does not support.";
  const body = JSON.stringify({ kind: "Status", reason: "InternalError", message });
  const response = {
    requestLine: "POST /eviction",
    status: 500,
    retryAfter: "",
    isConcealed: false,
  };
  assert.equal(errorOfResponse({ ...response, body }).code, "invalid");
  assert.equal(errorOfResponse({ ...response, body: "{}" }).code, "unavailable");
});
