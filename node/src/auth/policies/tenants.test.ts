import assert from "node:assert/strict";
import { test } from "node:test";
import type { Verb } from "@kvcluster/protocol";
import { compileGrant } from "./grants.ts";
import { findTenants, type Principal } from "./tenants.ts";

function user(name: string, prefixes: readonly string[], verb: Verb = "write"): Principal {
  const grants = prefixes.map((prefix) => compileGrant({ prefix, verbs: [verb] }));
  return { kind: "users", name, grants };
}

test("a tenant is a namespace, or the only prefix of a client that may write", () => {
  const key = { ...compileGrant({ prefix: "k", verbs: ["write"] }), end: Buffer.from("k\0") };
  const tenants = findTenants([
    user("kamaji", ["/red/"]),
    user("viewer", ["/red/"], "read"),
    { ...user("blue", ["a", "b"], "read"), kind: "policies", namespace: "blue/" },
    user("reader", ["config/"], "read"),
    user("both", ["/red/", "blue/"]),
    user("admin", [""]),
    user("nobody", []),
    { ...user("one key", []), grants: [key] },
  ]);
  assert.deepEqual(tenants, [
    { name: "red", prefix: "/red/", users: ["kamaji", "viewer"], policies: [] },
    { name: "blue", prefix: "blue/", users: [], policies: ["blue"] },
  ]);
});

test("tenants whose prefixes differ only in their slashes have different names", () => {
  const prefixes = ["/", "/a/", "a", "a/"];
  const names = findTenants(prefixes.map((one) => user(one, [one]))).map(({ name }) => name);
  assert.deepEqual(names, prefixes);
});
