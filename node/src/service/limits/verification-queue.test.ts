import assert from "node:assert/strict";
import { test } from "node:test";
import { VerificationQueue } from "./verification-queue.ts";

test("token verifications are round-robin by address, and addresses with failures come last", async () => {
  const queue = new VerificationQueue();
  for (const address of ["forger", "other forger"]) queue.charge(address, 8, false);
  assert.ok(queue.isBusy);
  const served: string[] = [];
  const addresses = ["forger", "forger", "other forger", "client", "client"];
  await Promise.all(
    addresses.map((one) => queue.wait(one, { ends: null }).then(() => served.push(one))),
  );
  assert.deepEqual(served, ["client", "client", "forger", "other forger", "forger"]);
});
