import assert from "node:assert/strict";
import { test } from "node:test";
import { ABANDONED_MAX, HANDLERS_MAX, Handlers } from "./handlers.ts";

test("a namespace's canceled calls don't count against another one with the same subject", () => {
  const handlers = new Handlers();
  const red = { issuer: "issuer", subject: "a", namespace: "red/" };
  const blue = { ...red, namespace: "blue/" };
  for (let count = 0; count <= HANDLERS_MAX; count += 1) handlers.start();
  for (let count = 0; count < ABANDONED_MAX; count += 1) handlers.abandon(red);
  assert.deepEqual([handlers.allows(red, 0), handlers.allows(blue, 0)], [false, true]);
});
