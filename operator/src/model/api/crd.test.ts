import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { test } from "node:test";
import { checkSchemaVersion, SCHEMA_VERSION, SCHEMA_VERSION_ANNOTATION } from "./crd.ts";
import type { Json } from "./json.ts";
import { rootStructure } from "./schema.ts";

function judge(version: string): string | undefined {
  return checkSchemaVersion("kvclusters.kvcluster.io", { [SCHEMA_VERSION_ANNOTATION]: version })
    ?.code;
}

test("a CRD with the same or a newer schema version is accepted", () => {
  assert.equal(judge(String(SCHEMA_VERSION)), undefined);
  assert.equal(judge(String(SCHEMA_VERSION + 1)), undefined);
  assert.equal(judge("999999999"), undefined);
});

test("an older CRD is rejected with instructions for upgrading it", () => {
  const error = checkSchemaVersion(
    "kvclusters.kvcluster.io",
    { [SCHEMA_VERSION_ANNOTATION]: "9" },
    10,
  );
  assert.equal(error?.code, "CRD_OLD");
  assert.match(error?.message ?? "", /has schema version 9, .* needs 10 or more: apply the CRD/);
  assert.equal(
    checkSchemaVersion("kvclusters.kvcluster.io", { [SCHEMA_VERSION_ANNOTATION]: "10" }, 9),
    null,
  );
});

test("a CRD without a version is rejected", () => {
  assert.equal(judge("0"), "CRD_UNVERSIONED");
  for (const version of ["", "one", "1.5", "-1", "1 ", "01"]) {
    assert.equal(judge(version), "CRD_UNVERSIONED", version);
  }
  assert.equal(checkSchemaVersion("kvclusters.kvcluster.io", undefined)?.code, "CRD_UNVERSIONED");
  const development = { "kvcluster.io/schema-version": "10" };
  assert.equal(checkSchemaVersion("kvclusters.kvcluster.io", development)?.code, "CRD_UNVERSIONED");
  assert.equal(checkSchemaVersion("kvclusters.kvcluster.io", {})?.code, "CRD_UNVERSIONED");
  assert.match(
    checkSchemaVersion("kvclusters.kvcluster.io", {})?.message ?? "",
    /has no annotation .* apply the CRD/,
  );
});

/** Returns a schema without its human-readable texts. */
function withoutWords(schema: Json): string {
  return JSON.stringify(schema, (key, value) =>
    ["description", "message"].includes(key) && typeof value === "string" ? undefined : value,
  );
}

test("a change to the CRD's schema fails this test until its hash and schema version are recorded here", () => {
  const digest = createHash("sha256")
    .update(withoutWords(rootStructure))
    .digest("hex")
    .slice(0, 16);
  const reported =
    "The schema changed. If a release has had the former one, raise SCHEMA_VERSION in " +
    "crd.ts; then put the new pair here, so that operators reject the older CRD.";
  assert.deepEqual([SCHEMA_VERSION, digest], [2, "eceb41d43f7993ca"], reported);
});
