import assert from "node:assert/strict";
import { test } from "node:test";
import { restoredManifestOf } from "./whole-store.ts";

test("the consistent alternative to a recovery restores the store's own timeline under another name", () => {
  const spec = { backup: { s3: { url: "s3://b/p" } }, sharding: { shards: 3 } };
  const store = { metadata: { name: "store", namespace: "prod", uid: "1" }, spec };
  assert.throws(() => restoredManifestOf(store), /needs an archive/);
  const manifest = restoredManifestOf({ ...store, status: { backup: { timeline: "t" } } });
  assert.partialDeepStrictEqual(manifest, {
    metadata: { name: "store-restored", annotations: { "kvcluster.io/accept-loss": "true" } },
    spec: { ...spec, bootstrap: { restore: { archive: { timeline: "t" } } } },
  });
});
