import assert from "node:assert/strict";
import { test } from "node:test";
import { childOf, inputsWith, settled, templateField } from "../../../../testing/model/desired.ts";
import type { IssuerView } from "../../observed.ts";
import { valueAt } from "../json.ts";
import { issuerErrors, knownIssuer } from "./access-config-map.ts";

const issuer: IssuerView = {
  type: "known",
  issuers: ["https://api.example"],
  jwks: '{"keys":[7]}',
};
const silent = { type: "unknown", why: "no response" } as const;

test("nodes get the API server's signing keys unmodified", () => {
  const map = childOf(inputsWith({}, { issuer }), "ConfigMap/store-access");
  assert.equal(valueAt(map, "data", "jwks.json"), '{"keys":[7]}');
});

test("nodes get no signing keys if service account tokens are disabled", () => {
  const off = inputsWith({ auth: { serviceAccountTokens: false } }, { issuer });
  const map = childOf(off, "ConfigMap/store-access");
  assert.deepEqual(Object.keys(map["data"] as object), ["policies.yaml"]);
});

test("nodes keep their signing keys while the API server doesn't respond", () => {
  const inputs = inputsWith({}, { issuer });
  assert.deepEqual(knownIssuer(settled(inputs, { issuer: silent })), issuer);
  const other = { ...issuer, jwks: '{"keys":[8]}' };
  assert.deepEqual(knownIssuer(settled(inputs, { issuer: other })), other);
});

test("a token issuer stays in the nodes' ConfigMap even if a restarted operator hasn't rediscovered it yet", () => {
  const both = { ...issuer, issuers: ["https://api.example", "https://old.example"] };
  const inputs = inputsWith({}, { issuer: both });
  const partial = { ...issuer, isPartial: true };
  const known = knownIssuer(settled(inputs, { issuer: partial }));
  assert.deepEqual(known, { ...both, isPartial: true });
  assert.deepEqual(templateField(inputsWith({}, { issuer: known })), templateField(inputs));
  assert.deepEqual(knownIssuer(settled(inputs, { issuer })), issuer);
});

test("service account signing keys that the API server no longer lists are kept while the list may be incomplete", () => {
  const other = ["https://other.example"];
  const both = { ...issuer, issuers: [...issuer.issuers, ...other], jwks: '{"keys":[7,8]}' };
  const inputs = inputsWith({}, { issuer: both });
  const partial = { ...issuer, issuers: other, jwks: '{"keys":[8,9]}', isPartial: true };
  const known = knownIssuer(settled(inputs, { issuer: partial }));
  assert.deepEqual(known, { ...both, jwks: '{"keys":[7,8,9]}', isPartial: true });
  const all = { ...both, jwks: '{"keys":[9]}', isPartial: true };
  assert.deepEqual(knownIssuer(settled(inputs, { issuer: all })), all);
});

test("the service account token issuer stays unknown if neither the API server nor the ConfigMap has named it", () => {
  const inputs = inputsWith({}, { issuer: silent });
  assert.deepEqual(knownIssuer(settled(inputs)), silent);
  assert.deepEqual(knownIssuer(settled(inputs, { children: new Map() })), silent);
});

test("an error is reported only if service account tokens are enabled and their signing keys are unknown", () => {
  const inputs = inputsWith({}, { issuer: silent });
  assert.deepEqual(issuerErrors(settled(inputs)), [
    "service-account tokens are rejected because the API server's keys are unknown: no response",
  ]);
  assert.deepEqual(issuerErrors(settled(inputsWith({}, { issuer }), { issuer: silent })), []);
  const off = inputsWith({ auth: { serviceAccountTokens: false } }, { issuer: silent });
  assert.deepEqual(issuerErrors(settled(off)), []);
});

test("the policies file has the quotas of the spec", () => {
  const inputs = inputsWith({ auth: { quotas: [{ prefix: "q/", keys: 1 }] } });
  const file = valueAt(childOf(inputs, "ConfigMap/store-access"), "data", "policies.yaml");
  assert.deepEqual(JSON.parse(String(file)).quotas, [{ prefix: "q/", keys: 1 }]);
});
