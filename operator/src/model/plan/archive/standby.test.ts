import assert from "node:assert/strict";
import { test } from "node:test";
import { clusterWith } from "../../../../testing/model/desired.ts";
import { CLUSTER_ID, observe } from "../../../../testing/model/scene.ts";
import type { Observed } from "../../observed.ts";
import { factsOf } from "../facts/facts.ts";

const running = observe({});
const stopped = { ...running, statefulSet: null, pods: [], nodes: [] };
const saved = stopped.claims.map((one) => ({ ...one, savedStatus: { clusterId: CLUSTER_ID } }));
const leftovers = [stopped, { ...stopped, claims: saved }, running];

function recreate(archive: Record<string, string | number | boolean | object>, scene: Observed) {
  const spec = { backup: { s3: { url: "s3://b/p" } }, bootstrap: { restore: { archive } } };
  return factsOf({ ...scene, cluster: clusterWith(JSON.parse(JSON.stringify(spec))) });
}

test("a standby or a point-in-time restore never starts from volumes that an earlier KVCluster left behind", () => {
  for (const archive of [
    { follow: true },
    { follow: true, promote: "Planned" },
    { follow: true, promote: "Forced" },
    { toRevision: 5 },
    { toTime: "2026-05-04T13:59:00Z" },
    { timeline: "abc" },
    { asOf: "2026-05-04T13:59:00Z" },
    { s3: { url: "s3://b/other" } },
  ]) {
    for (const scene of leftovers) {
      const { restore, clusterId } = recreate(archive, scene);
      assert.deepEqual([restore?.type, clusterId], ["blocked", null], JSON.stringify(archive));
      assert.match(restore?.why ?? "", /kubectl -n \S+ delete .*pvc\/data-demo-0/);
    }
  }
});

test("a recreated KVCluster reuses its retained volumes instead of restoring its own latest backup", () => {
  for (const scene of leftovers) assert.equal(recreate({}, scene).restore, null);
});

test("a promoted standby's status takes the cluster ID from the running nodes if the restore pod is already deleted", () => {
  const claims = running.claims.map((one) => ({ ...one, isForRestore: one.ordinal === 0 }));
  const facts = recreate({ follow: true, promote: "Planned" }, { ...running, claims });
  assert.deepEqual([facts.restore, facts.clusterId], [null, CLUSTER_ID]);
});
