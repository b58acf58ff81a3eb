import assert from "node:assert/strict";
import { test } from "node:test";
import { signInScopes } from "./scopes.ts";

test("by default, a sign-in asks only for scopes that the provider can be expected to know", () => {
  assert.deepEqual(signInScopes(undefined, undefined), ["openid", "profile", "email"]);
  assert.deepEqual(signInScopes(["openid", "phone"], undefined), ["openid"]);
  assert.deepEqual(signInScopes(["groups", "email"], undefined), ["openid", "email", "groups"]);
});

test("configured OAuth scopes replace the default ones, even if the identity provider doesn't advertise them", () => {
  assert.deepEqual(signInScopes(["email"], ["roles", "openid"]), ["openid", "roles"]);
  assert.deepEqual(signInScopes(["email"], []), ["openid"]);
});
