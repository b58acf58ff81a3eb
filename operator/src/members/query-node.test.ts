import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { test } from "node:test";
import { KVStoreClient } from "@kvcluster/client";
import { listenOn } from "../../../tests/listen.test-kit.ts";
import { queryNode } from "./query-node.ts";

test("a node that doesn't respond is unreachable after 1.5 s", { timeout: 30_000 }, async (t) => {
  const silent = createServer();
  t.after(() => silent.close().closeAllConnections());
  const endpoints = `http://127.0.0.1:${await listenOn(silent)}`;
  const limits = { timeoutMs: 60_000, readAttemptTimeoutMs: 60_000 };
  await using client = new KVStoreClient({ endpoints, limits });
  let nowMs = performance.now();
  t.mock.method(performance, "now", () => nowMs);
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const view = queryNode("kv-0", client);
  await once(silent, "request");
  nowMs += 1_501;
  t.mock.timers.tick(1_501);
  assert.deepEqual(await view, { pod: "kv-0", type: "unreachable", why: "DEADLINE_EXCEEDED" });
});
