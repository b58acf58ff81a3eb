/** Tests that the examples in docs/security.md behave as the page describes. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { grantsOfPolicies, parsePolicies } from "../../../node/src/auth/policies/policies.ts";

const page = readFileSync(join(import.meta.dirname, "../../../docs/security.md"), "utf8");

function blockOf(language: string): string {
  return new RegExp(`\`\`\`${language}\n([\\s\\S]*?)\`\`\``).exec(page)?.[1] ?? "";
}

const KUBERNETES = "https://kubernetes.default.svc.cluster.local";

function namesOf(claims: object): string[] {
  return grantsOfPolicies(parsePolicies(blockOf("yaml"), "docs/security.md"), { ...claims }).map(
    ({ start, verbs }) => `${Buffer.from(start)}:${[...verbs].join("+")}`,
  );
}

test("the policies in docs/security.md grant what the page describes", () => {
  const sub = "system:serviceaccount:shop:web";
  assert.deepEqual(namesOf({ iss: KUBERNETES, sub }), ["shop/:read+write"]);
  const projected = { iss: KUBERNETES, sub, "kubernetes.io": { namespace: "shop" } };
  assert.deepEqual(namesOf(projected), ["shop/:read+write", "config/:read"]);
  const person = { iss: "https://login.example.com", groups: ["dev", "sre"] };
  assert.deepEqual(namesOf({ ...person, email_verified: true }), [":read+write+admin"]);
  assert.deepEqual(namesOf({ ...person, email_verified: false }), []);
  assert.deepEqual(namesOf({ iss: "https://login.example.com", sub }), []);
});

test("the example token in docs/security.md is valid JSON with two grants", () => {
  const claims: { kv: unknown[] } = JSON.parse(blockOf("json"));
  assert.equal(claims.kv.length, 2);
});
