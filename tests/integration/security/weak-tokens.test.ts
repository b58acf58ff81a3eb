/**
 * Tests that clients with valid tokens but few permissions can't keep a node busy with requests
 * that it must reject.
 */
import assert from "node:assert/strict";
import { before, test } from "node:test";
import type { KvClaim } from "@kvcluster/protocol";
import { RawConnection, statusesOf } from "./raw-connection.test-kit.ts";
import { DEADLINE, rejectionOf, startTarget, type Target } from "./target.test-kit.ts";

let target: Target;
before(async () => {
  target = await startTarget();
});

test(
  "a token without the required permission is rejected before the body is read",
  DEADLINE,
  async (t) => {
    const rejected: readonly (readonly [string, KvClaim])[] = [
      ["POST /v1/batch", []],
      ["POST /v1/batch", [{ prefix: "", verbs: ["read", "admin"] }]],
      ["PUT /v1/kv/a", [{ prefix: "a", verbs: ["read"] }]],
      ["POST /v1/compact", [{ prefix: "a", verbs: ["admin"] }]],
    ];
    for (const [request, grants] of rejected) {
      const connection = await RawConnection.open(t, target.node.clientAddress);
      const lines = [
        `${request} HTTP/1.1`,
        "Host: x",
        `Authorization: Bearer ${target.token(grants)}`,
        "Content-Type: application/json",
        "Content-Length: 1000000",
      ];
      connection.write(`${lines.join("\r\n")}\r\n\r\n`);
      assert.deepEqual(statusesOf(await connection.gets(/\r\n\r\n/)), [403], request);
      connection.socket.destroy();
    }
    await target.isUnharmed();
  },
);

test("a batch of millions of parts is rejected before it is parsed", DEADLINE, async () => {
  const writer = target.token([{ prefix: "a/", verbs: ["write"] }]);
  const headers = { authorization: `Bearer ${writer}`, "content-type": "application/json" };
  const zeros = `[${"0,".repeat(1_000_000)}0]`;
  const nested = "[".repeat(1_000_000);
  for (const body of [
    `{"operations":${zeros}}`,
    zeros,
    `{"operations":[{"key":${zeros}}]}`,
    nested,
  ]) {
    const response = await target.send("/v1/batch", { method: "POST", headers, body });
    await rejectionOf(response, 413, "BATCH_TOO_LARGE");
  }
  const deep = `${'{"success":[{"type":"txn",'.repeat(1_000)}"x":1${"}]}".repeat(1_000)}`;
  const response = await target.send("/v1/txn", { method: "POST", headers, body: deep });
  await rejectionOf(response, 413, "BODY_TOO_LARGE");
  await target.isUnharmed();
});
