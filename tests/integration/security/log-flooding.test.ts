/**
 * Regression tests for requests without a valid token that used to cause internal errors, each with
 * a stack trace in the log.
 */
import assert from "node:assert/strict";
import { METHODS } from "node:http";
import { before, test } from "node:test";
import { exchangeRaw, statusesOf } from "./raw-connection.test-kit.ts";
import { DEADLINE, fetchOnce, rejectionOf, startTarget, type Target } from "./target.test-kit.ts";

let target: Target;
before(async () => {
  target = await startTarget();
});

function errorLines(): number {
  return target.node.log().split('"request failed"').length - 1;
}

test("a forged token with a byte order mark is rejected like any other", DEADLINE, async () => {
  const encode = (text: string): string => Buffer.from(text).toString("base64url");
  const [header, claims] = ['{"alg":"HS256","typ":"JWT"}', '{"iss":"kvcluster"}'];
  const signature = Buffer.alloc(32, 7).toString("base64url");
  for (const parts of [
    [header, `\ufeff${claims}`],
    [`\ufeff${header}`, claims],
  ]) {
    const token = [...parts.map(encode), signature].join(".");
    const init = { headers: { authorization: `Bearer ${token}` } };
    const response = await fetchOnce(`${target.node.clientAddress}/v1/kv/a`, init);
    await rejectionOf(response, 401, "TOKEN_INVALID");
  }
  assert.equal(errorLines(), 0);
});

test("no HTTP method causes an internal server error", DEADLINE, async (t) => {
  // CONNECT asks for a tunnel and is closed without a response.
  for (const method of METHODS.filter((name) => name !== "CONNECT")) {
    for (const path of ["/a", "/v1/kv/a"]) {
      const request = `${method} ${path} HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n`;
      const [status = 0] = statusesOf(await exchangeRaw(t, target.node.clientAddress, request));
      assert.ok(status >= 400 && status < 500, `${method} ${path}: ${status}`);
    }
  }
  assert.equal(errorLines(), 0);
});
