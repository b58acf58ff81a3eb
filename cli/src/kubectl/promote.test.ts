import assert from "node:assert/strict";
import { test } from "node:test";
import { type FakeKubectl, fakeKubectl, store } from "../../testing/kubectl.ts";

const spec = { bootstrap: { restore: { archive: { follow: true } } } };

function standby(status: object): FakeKubectl {
  const out = { ...store, spec, status };
  return fakeKubectl({ "get kvclusters.kvcluster.io store": { out }, patch: {} });
}

test("a store that exists isn't promoted, and a loss needs a confirmation", async () => {
  for (const [status, error] of [
    [{ clusterId: "a" }, /isn't a standby/],
    [{}, /--yes/],
  ] as const) {
    const kubectl = standby(status);
    assert.match((await kubectl.plugin(["promote", "store", "--force"])).err, error);
    assert.doesNotMatch(kubectl.calls().join(), /patch/);
  }
});

test("a standby that is Ready isn't taken for a promoted one", async () => {
  const kubectl = standby({ conditions: [{ type: "Ready", status: "True" }] });
  const { err } = await kubectl.plugin(["promote", "store", "--wait=1s"]);
  assert.match(err, /isn't Ready after 1s/);
  assert.match(kubectl.calls().join(), /"promote":"Planned"/);
});

test("a repeated promotion reports the loss, and changes nothing", async () => {
  const conditions = [{ type: "Ready", status: "True" }];
  const kubectl = standby({ clusterId: "a", conditions, restore: { lostSecondsMax: 4 } });
  assert.match((await kubectl.plugin(["promote", "store"])).out, /at most 4 s are lost/);
  assert.doesNotMatch(kubectl.calls().join(), /patch/);
});
