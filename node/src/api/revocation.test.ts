/** Shows that removing a tenant's user never lets the tenant reach anything new. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { USER_ISSUER } from "@kvcluster/protocol";
import { generatePassword } from "../../../client/src/password.ts";
import { putOf, rangeOf } from "../../testing/api/grpc/requests.ts";
import { makeApi, until } from "../../testing/api/http/api.ts";
import { endpoints, type Sample, startApis } from "../../testing/api/methods.ts";
import { makeDirectory } from "../../testing/auth/auth.ts";
import { CERTIFICATE_ISSUER } from "../auth/tokens/verifier.ts";

const { hash, password } = await generatePassword();
const red = { passwords: [hash], roles: ["root"], namespace: "red/" };

const reads: Readonly<Record<string, Sample>> = {
  "GET /v1/kv/{key}": { path: "/v1/kv/a" },
  "GET /v1/kv": { path: "/v1/kv?prefix=" },
  "POST /v1/txn": { body: JSON.stringify({ success: [{ type: "get", key: "a" }] }) },
  "/etcdserverpb.KV/Range": { message: rangeOf("a") },
  "/etcdserverpb.KV/Put": { message: putOf("a", "x", { prevKv: true }) },
  "/etcdserverpb.KV/Txn": {
    message: { success: [{ request: { $case: "requestRange", value: rangeOf("a") } }] },
  },
};
const revocations = {
  "its user is deleted": { method: "DELETE" },
  "its role is revoked": { method: "PUT", payload: { ...red, roles: ["other"] } },
} as const;

for (const [what, revocation] of Object.entries(revocations)) {
  test(`a request that waits for a lagging node gets no later data if ${what}`, async () => {
    await using node = await startApis();
    const permissions = [{ key: "other", verbs: ["read", "write"] }];
    await node.send({ method: "PUT", url: "/v1/roles/other", payload: { permissions } });
    await node.send({ method: "PUT", url: "/v1/users/red", payload: red });
    const login = { name: "red", password };
    const { token } = (
      await node.send({ method: "POST", url: "/v1/login", payload: login })
    ).json();
    const { memory } = node.node;
    const leaks: string[] = [];
    for (const [name, sample] of Object.entries(reads)) {
      await node.send({ method: "PUT", url: "/v1/users/red", payload: red });
      const endpoint = endpoints.find((one) => one.name === name) ?? assert.fail(name);
      const [caughtUp, { barriers }] = [Promise.withResolvers<void>(), memory];
      memory.gate = caughtUp.promise;
      const call = node.call(endpoint, `Bearer ${token}`, sample);
      await until(() => memory.barriers > barriers || memory.waiting > 0);
      memory.gate = Promise.resolve();
      await node.send({ ...revocation, url: "/v1/users/red" });
      await node.send({ method: "PUT", url: "/v1/kv/red/a", payload: "secret" });
      caughtUp.resolve();
      if (/secret|c2VjcmV0/.test(await call.read())) leaks.push(name);
      else if (endpoint.rules.mutates) {
        assert.match(`${await call.head} ${call.received}`, /OUTCOME_UNKNOWN|timed out/, name);
      }
    }
    assert.deepEqual(leaks, []);
  });
}

test("a certificate can't rely on its user to confine a policy that would outlast the user", async () => {
  const grants = [{ prefix: "", verbs: ["read"] }];
  const everyone = { name: "all", match: { iss: CERTIFICATE_ISSUER, sub: "*" }, grants };
  const ofUsers = { name: "users", match: { iss: USER_ISSUER, sub: "*" }, grants };
  const cases = [
    [red, [everyone], false],
    [{ roles: [] }, [everyone, { ...ofUsers, namespace: "red/" }], false],
    [red, [{ ...everyone, namespace: "red/" }], true],
    [red, [ofUsers], true],
    [red, [{ ...everyone, grants: [], limits: { watches: 1 } }], true],
  ] as const;
  for (const [user, policies, isServed] of cases) {
    using directory = makeDirectory();
    const file = directory.write("policies", JSON.stringify({ policies }));
    await using api = await makeApi(`--auth.policiesFile=${file}`);
    const { authorizer } = api.auth;
    const certificate = { commonName: "red", notBeforeMs: 0, notAfterMs: 2 * Date.now() };
    const mayRead = (key: string): boolean =>
      authorizer.allows(authorizer.authenticateCertificate(certificate), {
        verb: "read",
        ranges: [{ start: Buffer.from(key), end: null }],
      });
    await api.send({ method: "PUT", url: "/v1/users/red", payload: user });
    const worked = mayRead("red/a");
    await api.send({ method: "DELETE", url: "/v1/users/red" });
    assert.ok(!(worked && mayRead("blue/a")), "deleting the user has freed its certificate");
    assert.equal(worked, isServed);
  }
});
