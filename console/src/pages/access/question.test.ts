import assert from "node:assert/strict";
import { test } from "node:test";
import type { PolicyInForce } from "@kvcluster/protocol";
import { pathOf, questionIn, questionOf, summarize } from "./question.ts";

const policy: PolicyInForce = { name: "a", match: { iss: "b" }, grants: [] };
const dead: PolicyInForce = { ...policy, warning: "no key" };

function sentenceOf(query: string, ...policies: readonly PolicyInForce[]): string {
  return summarize({ policies, keys: [], quotas: [] }, questionOf(new URLSearchParams(query)))
    .sentence;
}

test("only a complete access query is sent to the node", () => {
  for (const [query, path] of [
    ["", ""],
    ["verb=write", ""],
    ["verb=write&key=a+b", "?verb=write&key=a+b"],
    ["verb=admin&key=a", "?verb=admin"],
    ["verb=delete&key=a", ""],
  ] as const) {
    assert.equal(pathOf(questionOf(new URLSearchParams(query))), `/v1/access/rules${path}`);
  }
});

test("an access query can be recovered from its request path", () => {
  for (const query of ["", "verb=write&key=a+b%26verb%3Dread", "verb=admin"]) {
    const question = questionOf(new URLSearchParams(query));
    assert.deepEqual(questionIn(pathOf(question)), question);
  }
});

test("the access page's headline summarizes the user's permission query, or without one the worst policy problem", () => {
  assert.equal(sentenceOf("verb=write&key=a", policy), "1 policy allows writing a");
  assert.equal(sentenceOf("verb=read&key=a"), "No policies allow reading a");
  assert.equal(sentenceOf("verb=read&key=a", dead), "No policies allow reading a");
  assert.equal(sentenceOf(""), "There are no policies: roles and tokens grant access");
  assert.equal(sentenceOf("", policy, dead), "1 policy matches no token");
  assert.equal(sentenceOf("verb=read", policy, policy), "2 policies control access");
});
