import assert from "node:assert/strict";
import { test } from "node:test";
import { type FakeKubectl, fakeKubectl, store } from "../../testing/kubectl.ts";

const spec = { bootstrap: { restore: { archive: { follow: true } } } };

function standby(status: object): FakeKubectl {
  const out = { ...store, spec, status };
  return fakeKubectl({ "get kvclusters.kvcluster.io store": { out }, patch: {} });
}

test("a running store isn't promoted, and a promotion that loses writes needs a confirmation", async () => {
  for (const [status, error] of [
    [{ clusterId: "a" }, /isn't a standby/],
    [{}, /--yes/],
  ] as const) {
    const kubectl = standby(status);
    assert.match((await kubectl.plugin(["promote", "store", "--force"])).err, error);
    assert.doesNotMatch(kubectl.calls().join(), /patch/);
  }
});

test("kubectl kv promote doesn't report success just because the standby was already Ready before the promotion", async () => {
  const kubectl = standby({ conditions: [{ type: "Ready", status: "True" }] });
  const { err } = await kubectl.plugin(["promote", "store", "--wait=1s"]);
  assert.match(err, /isn't Ready after 1s/);
  assert.match(
    kubectl.calls().join(),
    /--field-manager=kvcluster-cli .*"annotations":\{"kvcluster.io\/promote":"Planned"/,
  );
});

test("kubectl kv promote on a promoted store changes nothing, and reports how many seconds of writes may be lost", async () => {
  const conditions = [{ type: "Ready", status: "True" }];
  const kubectl = standby({ clusterId: "a", conditions, restore: { lostSecondsMax: 4 } });
  assert.match((await kubectl.plugin(["promote", "store"])).out, /at most 4 s are lost/);
  assert.doesNotMatch(kubectl.calls().join(), /patch/);
});

const ready = [{ type: "Ready", status: "True" }];

test("a standby that the operator has blocked isn't changed, and the error says why", async () => {
  const conditions = [{ type: "Progressing", status: "False", message: "delete pvc/data-store-0" }];
  const kubectl = standby({ conditions, blocked: ["RestoreBlocked"] });
  const { err } = await kubectl.plugin(["promote", "store", "--force", "--yes"]);
  assert.match(err, /nothing was changed: delete pvc\/data-store-0/);
  assert.doesNotMatch(kubectl.calls().join(), /patch/);
});

test("kubectl kv promote doesn't patch a standby whose status has an outdated observedGeneration", async () => {
  const kubectl = standby({ observedGeneration: -1 });
  assert.match((await kubectl.plugin(["promote", "store", "--wait=1s"])).err, /hasn't reported/);
  assert.doesNotMatch(kubectl.calls().join(), /patch/);
});

test("a stalled promotion fails without waiting for the deadline", async () => {
  const kubectl = standby({ conditions: [{ type: "Stalled", status: "True", message: "Denied" }] });
  assert.match((await kubectl.plugin(["promote", "store"])).err, /can't continue: Denied/);
});

test("kubectl kv promote reports a failure to record in the archive that the old primary must stop writing", async () => {
  const restore = { lostSecondsMax: 4, fenceError: "AccessDenied: no" };
  const kubectl = standby({ clusterId: "a", conditions: ready, restore });
  assert.match((await kubectl.plugin(["promote", "store"])).out, /isn't recorded .*AccessDenied/);
});

test("kubectl kv promote fails for a store that was promoted earlier but has since been demoted", async () => {
  const conditions = [...ready, { type: "Degraded", status: "True", reason: "Demoted" }];
  const kubectl = standby({ clusterId: "a", conditions, restore: { lostSecondsMax: 0 } });
  assert.match((await kubectl.plugin(["promote", "store"])).err, /is now demoted/);
});

test("kubectl kv promote --force works after a normal promotion has failed to make the old primary read-only", async () => {
  const conditions = [{ type: "Progressing", status: "False", message: "FENCE_FAILED: denied" }];
  const kubectl = standby({ conditions, blocked: ["RestoreBlocked", "NeedsForce"] });
  await kubectl.plugin(["promote", "store", "--force", "--yes", "--wait=1s"]);
  assert.match(kubectl.calls().join(), /"kvcluster.io\/promote":"Forced"/);
});

test("kubectl kv promote recognizes a promoted store whose manifest no longer has follow", async () => {
  const status = { clusterId: "a", conditions: ready, restore: { lostSecondsMax: 0 } };
  const out = { ...store, spec: {}, status };
  const kubectl = fakeKubectl({ "get kvclusters.kvcluster.io store": { out } });
  assert.match((await kubectl.plugin(["promote", "store"])).out, /was already promoted/);
});

test("kubectl kv promote without --force doesn't withdraw a forced promotion", async () => {
  const metadata = { ...store.metadata, annotations: { "kvcluster.io/promote": "Forced" } };
  const out = { ...store, metadata, spec, status: {} };
  const kubectl = fakeKubectl({ "get kvclusters.kvcluster.io store": { out }, patch: {} });
  await kubectl.plugin(["promote", "store", "--wait=1s"]);
  assert.match(kubectl.calls().join(), /"kvcluster.io\/promote":"Forced"/);
});

test("a promotion that would drop archived writes needs --accept-loss, and --force isn't enough", async () => {
  const conditions = [{ type: "Progressing", status: "False", message: "3 writes" }];
  const kubectl = standby({ conditions, blocked: ["RestoreBlocked", "NeedsAcceptLoss"] });
  const words = ["promote", "store", "--force", "--yes", "--wait=1s"];
  assert.match((await kubectl.plugin(words)).err, /nothing was changed: 3 writes/);
  await kubectl.plugin([...words, "--accept-loss"]);
  assert.match(kubectl.calls().join(), /"kvcluster.io\/accept-loss":"true"/);
});
