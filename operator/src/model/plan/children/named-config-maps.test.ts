import assert from "node:assert/strict";
import { test } from "node:test";
import { defaults, makeSpec } from "../../../../testing/model/plan.ts";
import { observe } from "../../../../testing/model/scene.ts";
import type { KVClusterSpec } from "../../api/types.ts";
import { plan } from "../plan.ts";
import { configMapErrors } from "./named-config-maps.ts";

function issuerOf(name: string, key: string) {
  return {
    name,
    issuer: `https://${name}`,
    audiences: ["kv"],
    jwks: { configMapKeyRef: { name: "tokens", key } },
  };
}

const auth: KVClusterSpec["auth"] = {
  ...makeSpec().auth,
  issuers: [issuerOf("dex", "dex.json"), issuerOf("vault", "vault.json")],
};

function seen(configMaps: ReadonlyMap<string, readonly string[]>) {
  return {
    ...observe({ spec: { auth } }),
    configMaps,
  };
}

test("a missing ConfigMap or ConfigMap key that the spec names is reported with a fix", () => {
  assert.deepEqual(configMapErrors(seen(new Map())), [
    "ConfigMap tokens of issuer dex in spec.auth.issuers is missing: create it with key dex.json",
    "ConfigMap tokens of issuer vault in spec.auth.issuers is missing: " +
      "create it with key vault.json",
  ]);
  assert.deepEqual(configMapErrors(seen(new Map([["tokens", ["dex.json"]]]))), [
    "ConfigMap tokens of issuer vault in spec.auth.issuers has no key vault.json: add it",
  ]);
  assert.deepEqual(configMapErrors(seen(new Map([["tokens", ["dex.json", "vault.json"]]]))), []);
});

test("a missing ConfigMap makes the cluster Degraded, but its nodes still run", () => {
  const { status, statusEvents } = plan(seen(new Map()), defaults);
  const reported = (type: string) => status.conditions?.find((one) => one.type === type);
  assert.equal(reported("Degraded")?.reason, "Misconfigured");
  assert.match(reported("Degraded")?.message ?? "", /ConfigMap tokens of issuer dex/);
  assert.equal(status.leader, "demo-0");
  assert.ok(statusEvents.some(({ reason }) => reason === "Misconfigured"));
});
