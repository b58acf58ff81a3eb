import assert from "node:assert/strict";
import { test } from "node:test";
import { generatePassword } from "../../../../../client/src/password.ts";
import { makeApi, problemOf } from "../../../../testing/api/http/api.ts";
import { makeDirectory } from "../../../../testing/auth/auth.ts";
import { directoryOf } from "../../../../testing/auth/users.ts";

const login = {
  method: "POST",
  url: "/v1/login",
  headers: { authorization: "Bearer stale" },
} as const;

test("a login ignores any token sent with it, and counts against the user's request rate limit", async () => {
  using directory = makeDirectory();
  const { password, hash } = await generatePassword();
  const limits = { requestsPerSecond: 1 };
  const file = JSON.stringify({
    policies: [{ name: "all", match: { iss: "kvcluster-users" }, grants: [], limits }],
  });
  await using api = await makeApi(
    `--auth.policiesFile=${directory.write("policies", file)}`,
    "--auth.tokenLifetimeMaxMs=60000",
  );
  api.auth.authorizer.setUsers(directoryOf({ app: [hash] }));
  const request = { ...login, payload: { name: "app", password } };
  const [first, second] = await Promise.all([api.send(request), api.send(request)]);
  assert.equal(first.json().ttlMs, 60_000);
  assert.equal(first.headers["cache-control"], "no-store");
  assert.equal(problemOf(second).code, "LIMIT_REACHED");
});

test("a login can't have a large body", async () => {
  await using api = await makeApi();
  const response = await api.send({ ...login, payload: { name: "a", password: "x".repeat(4096) } });
  assert.equal(problemOf(response).code, "BODY_TOO_LARGE");
});
