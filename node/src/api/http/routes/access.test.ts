/** Tests how administrators query the loaded access rules. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { AccessRules } from "@kvcluster/protocol";
import { makeApi, problemOf, type TestApi } from "../../../../testing/api/http/api.ts";
import { ISSUER, makeDirectory } from "../../../../testing/auth/auth.ts";

const policies = [
  {
    name: "shop",
    match: { iss: ISSUER, sub: "shop:*" },
    grants: [
      { prefix: "shop/", verbs: ["read", "write"] },
      { prefix: "config/", verbs: ["read"] },
    ],
  },
  {
    name: "operators",
    match: { iss: ISSUER, groups: ["sre", "db"] },
    grants: [{ prefix: "", verbs: ["read", "write", "admin"] }],
  },
];

function query(parameters: Readonly<Record<string, string>>): string {
  return `/v1/access/rules?${new URLSearchParams(parameters)}`;
}

async function rulesOf(
  api: TestApi,
  parameters: Readonly<Record<string, string>>,
): Promise<AccessRules> {
  const response = await api.send({ url: query(parameters) });
  assert.equal(response.statusCode, 200, response.body);
  return response.json();
}

function namesOf({ policies: found }: AccessRules): readonly string[] {
  return found.map(({ name, grants }) => `${name} ${grants.map(({ prefix }) => prefix).join("|")}`);
}

test("access rules can be filtered by what they allow, and to whom", async () => {
  using directory = makeDirectory();
  const file = directory.write("policies.yaml", JSON.stringify({ policies }));
  await using api = await makeApi(`--auth.policiesFile=${file}`);
  const everything = await rulesOf(api, {});
  assert.deepEqual(namesOf(everything), ["shop shop/|config/", "operators "]);
  assert.deepEqual(Object.keys(everything.keys[0] ?? {}).sort(), [
    ...["algorithm", "audiences", "fingerprint", "grants", "issuer", "name"],
  ]);
  const web = JSON.stringify({ sub: "shop:web" });
  const lena = JSON.stringify({ sub: "lena", groups: ["dev", "sre"] });
  for (const [parameters, names] of [
    [{ verb: "read", key: "config/a" }, ["shop config/", "operators "]],
    [{ verb: "write", key: "config/a" }, ["operators "]],
    [{ verb: "admin" }, ["operators "]],
    [{ verb: "read", key: "config/a", as: web }, ["shop config/"]],
    [{ verb: "write", key: "config/a", as: web }, []],
    [{ as: web }, ["shop shop/|config/"]],
    [{ as: lena }, ["operators "]],
  ] as const) {
    assert.deepEqual(namesOf(await rulesOf(api, parameters)), names, JSON.stringify(parameters));
  }
});

test("an incomplete or malformed query for access rules is rejected", async () => {
  await using api = await makeApi();
  for (const parameters of [
    { key: "a" },
    { verb: "read" },
    { verb: "admin", key: "a" },
    { verb: "delete", key: "a" },
    { as: "anna" },
    { as: "{}" },
    { as: '{"sub":7}' },
    { as: '{"iss":["a","b"],"sub":"anna"}' },
    { as: '{"iss":"a","sub":["anna","bob"]}' },
  ]) {
    const response = await api.send({ url: query(parameters) });
    assert.equal(problemOf(response).code, "INVALID_PARAMETER", JSON.stringify(parameters));
  }
});

test("a query for a subject without an issuer is rejected if policies name several issuers", async () => {
  using directory = makeDirectory();
  const [shop] = policies;
  const other = { ...shop, name: "other", match: { iss: "https://other.test" } };
  const file = directory.write("policies.yaml", JSON.stringify({ policies: [shop, other] }));
  await using api = await makeApi(`--auth.policiesFile=${file}`);
  const response = await api.send({ url: query({ as: '{"sub":"anna"}' }) });
  assert.match(problemOf(response).detail ?? "", /need iss, as policies name/);
});

test("tokens of an issuer without a key have no permissions, regardless of policies", async () => {
  using directory = makeDirectory();
  const gone = "https://gone.test";
  const both = { ...policies[0], match: { iss: [ISSUER, gone] } };
  const file = directory.write("policies.yaml", JSON.stringify({ policies: [both] }));
  await using api = await makeApi(`--auth.policiesFile=${file}`);
  const warningFor = async (iss: string): Promise<string | undefined> =>
    (await rulesOf(api, { as: JSON.stringify({ iss }) })).policies[0]?.warning;
  assert.equal(await warningFor(ISSUER), undefined);
  assert.match((await warningFor(gone)) ?? "", /no key for tokens of https:\/\/gone\.test/);
});

test("a policy that matches no identity is named in the log and in the response", async () => {
  using directory = makeDirectory();
  const stray = { ...policies[0], match: { iss: "https://elsewhere.test" } };
  const unproven = { ...stray, name: "unproven", match: { iss: "client-certificate" } };
  const certified = { iss: "client-certificate", groups: "ops" };
  const nobody = {
    ...stray,
    name: "nobody",
    match: { iss: "i", sub: "system:serviceaccount:web" },
  };
  const file = directory.write(
    "policies.yaml",
    JSON.stringify({
      policies: [stray, unproven, { ...stray, name: "certified", match: certified }, nobody],
    }),
  );
  await using api = await makeApi(`--auth.policiesFile=${file}`);
  const [first, second, third, fourth] = (await rulesOf(api, {})).policies;
  assert.match(third?.warning ?? "", /a certificate has no claim groups, only iss and sub/);
  assert.match(fourth?.warning ?? "", /is system:serviceaccount:NAMESPACE:NAME, not system:servic/);
  assert.match(first?.warning ?? "", /no key for tokens of https:\/\/elsewhere\.test is loaded/);
  assert.match(second?.warning ?? "", /tls\.identityCaFile is empty/);
  assert.match(api.logged.join(""), /a policy matches no identity: no key/);
});
