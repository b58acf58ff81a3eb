import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { USER_ISSUER } from "@kvcluster/protocol";
import { parse } from "yaml";
import {
  grantsOfPolicies,
  limitsOfPolicies,
  namespacesOfPolicies,
  parsePolicies,
} from "../../../../../node/src/auth/policies/policies.ts";
import { fullSpec } from "../../../../../tests/kubernetes/api/specs.test-kit.ts";
import { apiIssuer, childOf, inputsWith } from "../../../../testing/model/desired.ts";
import type { IssuerView } from "../../observed.ts";
import { valueAt } from "../json.ts";
import { policyErrors } from "./policies.ts";

const [iss] = apiIssuer.issuers;

/** Claims of a projected token of a service account. */
function accountOf(namespace: string, name: string): object {
  return {
    iss,
    sub: `system:serviceaccount:${namespace}:${name}`,
    "kubernetes.io": { namespace, serviceaccount: { name, uid: "u" } },
  };
}

/** The prefixes that the node grants to a token with these claims. */
function granted(auth: object, claims: object, issuer: IssuerView = apiIssuer): string[] {
  const map = childOf(inputsWith({ auth }, { issuer }), "ConfigMap/store-access");
  const policies = parsePolicies(String(valueAt(map, "data", "policies.yaml")), "policies.yaml");
  const verified = claims as Record<string, unknown>;
  return grantsOfPolicies(policies, verified).map(({ start }) => Buffer.from(start).toString());
}

function policy(whom: object): object {
  return {
    policies: [{ name: "p", ...whom, grants: [{ prefix: "p/", verbs: ["read", "write"] }] }],
  };
}

test("a policy for a service account matches only that account in the KVCluster's namespace", () => {
  const auth = policy({ serviceAccounts: [{ name: "web" }, { name: "job", namespace: "batch" }] });
  assert.deepEqual(granted(auth, accountOf("shop", "web")), ["p/"]);
  assert.deepEqual(granted(auth, accountOf("batch", "job")), ["p/"]);
  assert.deepEqual(granted(auth, accountOf("batch", "web")), []);
  assert.deepEqual(granted(auth, accountOf("shop", "web2")), []);
});

test("a policy for a namespace matches every service account in it and no other", () => {
  const auth = policy({ namespaces: ["batch", "jobs"] });
  assert.deepEqual(granted(auth, accountOf("batch", "any")), ["p/"]);
  assert.deepEqual(granted(auth, accountOf("jobs", "any")), ["p/"]);
  assert.deepEqual(granted(auth, accountOf("batch2", "any")), []);
});

test("a policy for claims needs every claim, and the issuer that it names", () => {
  const login = {
    issuers: [
      {
        name: "login",
        issuer: "https://login.example",
        audiences: ["kv"],
        jwks: { configMapKeyRef: { name: "keys", key: "set" } },
      },
    ],
    ...policy({
      claims: { issuer: "https://login.example", match: { team: ["a", "b"], level: ["7"] } },
    }),
  };
  const claims = { iss: "https://login.example", team: "b", level: 7 };
  assert.deepEqual(granted(login, claims), ["p/"]);
  assert.deepEqual(granted(login, { ...claims, level: 6 }), []);
  assert.deepEqual(granted(login, { ...claims, iss }), []);
  const own = policy({ claims: { match: { "kubernetes.io.serviceaccount.name": ["web"] } } });
  assert.deepEqual(granted(own, accountOf("anywhere", "web")), ["p/"]);
  assert.deepEqual(
    granted(own, { ...accountOf("anywhere", "web"), iss: "https://evil.example" }),
    [],
  );
});

test("a token that names an allowed service account gets no permissions if it comes from another issuer", () => {
  const auth = policy({ serviceAccounts: [{ name: "web" }], namespaces: ["shop"] });
  const forged = { ...accountOf("shop", "web"), iss: "https://evil.example" };
  assert.deepEqual(granted(auth, forged), []);
  const match = { iss: ["https://evil.example"], team: ["a"] };
  const overruled = policy({ claims: { match } });
  assert.deepEqual(granted(overruled, { iss: "https://evil.example", team: "a" }), []);
});

test("policies for service accounts are omitted while the API server's issuer is unknown", () => {
  const auth = policy({ serviceAccounts: [{ name: "web" }], namespaces: ["shop"] });
  const unknown = { type: "unknown", why: "no response" } as const;
  assert.deepEqual(granted(auth, accountOf("shop", "web"), unknown), []);
});

test("a policy for service accounts, namespaces, users and claims becomes four uniquely named policies for the nodes", () => {
  const map = childOf(inputsWith(fullSpec), "ConfigMap/store-access");
  const file = JSON.parse(String(valueAt(map, "data", "policies.yaml")));
  const names = file.policies.map((entry: { name: string }) => entry.name);
  const own = ["app/service-accounts", "app/namespaces", "app/users", "app/claims"];
  assert.deepEqual(names, [...own, "user:patroni/namespace"]);
});

test("a policy's limits apply to every client that it matches", () => {
  const limits = { requestsPerSecond: 5, watches: 2 };
  const whom = { serviceAccounts: [{ name: "web" }], namespaces: ["batch"] };
  const auth = {
    policies: [{ name: "p", ...whom, limits, grants: [{ prefix: "p/", verbs: ["read"] }] }],
  };
  const map = childOf(inputsWith({ auth }), "ConfigMap/store-access");
  const policies = parsePolicies(String(valueAt(map, "data", "policies.yaml")), "policies.yaml");
  for (const [namespace, name] of [
    ["shop", "web"],
    ["batch", "any"],
  ] as const) {
    const claims = accountOf(namespace, name) as Record<string, unknown>;
    assert.deepEqual(limitsOfPolicies(policies, claims), limits);
  }
});

test("the hosting guide's store limits Kamaji's tenants, and grants them nothing", () => {
  const guide = readFileSync(new URL("../../../../../docs/hosting.md", import.meta.url), "utf8");
  const { spec } = parse(/^apiVersion: kvcluster\.io[^`]+/m.exec(guide)?.[0] ?? "");
  const map = childOf(inputsWith(spec), "ConfigMap/store-access");
  const policies = parsePolicies(String(valueAt(map, "data", "policies.yaml")), "policies.yaml");
  const tenant = { iss: "client-certificate", sub: "tenant-red" };
  assert.deepEqual(grantsOfPolicies(policies, tenant), []);
  assert.deepEqual(limitsOfPolicies(policies, tenant), { requestsPerSecond: 1000, watches: 2000 });
  assert.equal(grantsOfPolicies(policies, { ...tenant, sub: "kamaji" }).length, 1);
});

test("a policy that nodes would reject is omitted and reported, and the others still apply", () => {
  const grants = [{ prefix: "p/", verbs: ["read"] }];
  const good = { name: "good", namespaces: ["shop"], grants };
  const bad: readonly (readonly [RegExp, object])[] = [
    [/prefix/, { namespaces: ["shop"], grants: [{ prefix: "ü".repeat(2049), verbs: ["read"] }] }],
    [/more than 8 parts/, { claims: { match: { "a.b.c.d.e.f.g.h.i": ["x"] } }, grants }],
    [/1000 characters/, { claims: { match: { ["a".repeat(1001)]: ["x"] } }, grants }],
  ];
  for (const [error, fields] of bad) {
    const auth = { policies: [{ name: "bad", ...fields }, good] };
    assert.deepEqual(granted(auth, accountOf("shop", "web")), ["p/"]);
    const reported = policyErrors(inputsWith({ auth }).cluster);
    assert.equal(reported.length, 1);
    assert.match(reported[0] ?? "", error);
    assert.match(reported[0] ?? "", /^policy bad is ignored: /);
  }
  const longest = [{ prefix: "ü".repeat(2048), verbs: ["read"] }];
  const full = { policies: [{ ...good, grants: longest }] };
  assert.deepEqual(policyErrors(inputsWith({ auth: full }).cluster), []);
  assert.deepEqual(granted(full, accountOf("shop", "web")), ["ü".repeat(2048)]);
});

test("an asterisk in a name is matched literally, not as a wildcard", () => {
  const inputs = inputsWith({ auth: policy({ namespaces: ["shop"] }) });
  const [first] = inputs.cluster.spec.auth.policies;
  assert.ok(first !== undefined);
  const policies = [{ ...first, namespaces: ["*"], serviceAccounts: [{ name: "*" }] }];
  const auth = { ...inputs.cluster.spec.auth, policies };
  const cluster = { ...inputs.cluster, spec: { ...inputs.cluster.spec, auth } };
  const map = childOf({ ...inputs, cluster }, "ConfigMap/store-access");
  const parsed = parsePolicies(String(valueAt(map, "data", "policies.yaml")), "policies.yaml");
  const claims = accountOf("shop", "web") as Record<string, unknown>;
  assert.deepEqual(grantsOfPolicies(parsed, claims), []);
});

test("a user's namespace is in the file with its grants, as the stored user may not have it yet", () => {
  const auth = { ...policy({ users: ["app"] }), users: [{ name: "app", namespace: "red/" }] };
  const map = childOf(inputsWith({ auth }), "ConfigMap/store-access");
  const policies = parsePolicies(String(valueAt(map, "data", "policies.yaml")), "policies.yaml");
  const namespacesOf = (sub: string) => namespacesOfPolicies(policies, { iss: USER_ISSUER, sub });
  assert.deepEqual([namespacesOf("app"), namespacesOf("other")], [["red/"], []]);
});
