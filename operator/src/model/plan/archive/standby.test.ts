import assert from "node:assert/strict";
import { test } from "node:test";
import { clusterWith } from "../../../../testing/model/desired.ts";
import { CLUSTER_ID, observe } from "../../../../testing/model/scene.ts";
import { restoreStateOf } from "../recovery/restore-backup.ts";
import type { RestoreState } from "../recovery/restore-state.ts";

function withRetainedVolumes(archive: Record<string, string | boolean>): RestoreState | null {
  const spec = { backup: { s3: { url: "s3://b/p" } }, bootstrap: { restore: { archive } } };
  const cluster = clusterWith(spec);
  const scene = { ...observe({}), cluster, statefulSet: null, pods: [], nodes: [] };
  const claims = scene.claims.map((one) => ({ ...one, savedStatus: { clusterId: CLUSTER_ID } }));
  return restoreStateOf({ ...scene, claims }, null);
}

test("a standby doesn't become a second primary on retained volumes", () => {
  assert.equal(withRetainedVolumes({ follow: true })?.type, "blocked");
});

test("a restored or promoted store that is created again starts with its volumes", () => {
  assert.equal(withRetainedVolumes({}), null);
  assert.equal(withRetainedVolumes({ follow: true, promote: "Planned" }), null);
});
