import assert from "node:assert/strict";
import { test } from "node:test";
import { Cancellation } from "../../replica/index.ts";
import { realRuntime } from "../../runtime/index.ts";
import { VerificationQueue } from "./verification-queue.ts";

test("token verifications are round-robin by address, and addresses with failures come last", async () => {
  const queue = new VerificationQueue(realRuntime);
  for (const address of ["forger", "other forger"]) queue.charge(address, 8, false);
  assert.ok(queue.isBusy);
  const served: string[] = [];
  const addresses = ["forger", "forger", "other forger", "client", "client"];
  await Promise.all(
    addresses.map((one) => queue.wait(one, new Cancellation()).then(() => served.push(one))),
  );
  assert.deepEqual(served, ["client", "client", "forger", "other forger", "forger"]);
});
