import assert from "node:assert/strict";
import { test } from "node:test";
import { challengeFor } from "./problem.ts";

test("the WWW-Authenticate challenge follows RFC 6750", () => {
  assert.equal(challengeFor("UNAUTHENTICATED"), 'Bearer realm="kvcluster"');
  assert.equal(challengeFor("TOKEN_EXPIRED"), 'Bearer realm="kvcluster", error="invalid_token"');
  assert.equal(challengeFor("FORBIDDEN"), 'Bearer realm="kvcluster", error="insufficient_scope"');
  assert.equal(challengeFor("KEY_NOT_FOUND"), null);
});
